package server

import (
	"context"

	"catena/chain"
	"catena/cmd/internal/base/rungroup"
)

// addFeatureMark adds the part that records the feature level and the codes of each map in all identity files. The stores do
// not rely on it: see objectd.Config.MarkFeature.
func (srv *server) addFeatureMark() {
	var cancel func()
	srv.Group.Add(rungroup.Part{
		Name:  "feature level",
		Start: func(context.Context) error { cancel = srv.Subscribe(srv.MarkFeature); return nil },
		Stop:  func(context.Context) error { cancel(); return nil },
	})
}

func (srv *server) MarkFeature(m *chain.Map) {
	if err := srv.Identity.MarkFeature(m.Feature); err != nil {
		srv.Log.Warn("cannot record the feature level in most directories; retrying every minute", "err", err)
	}
	if m.Feature >= chain.FeatureRecovery {
		srv.witness.allowed.Do(srv.reviewWitness)
	}
	if err := srv.Identity.MarkCoding(m.Coding); err != nil {
		srv.Log.Warn("cannot record a retired code in most directories; retrying every minute", "err", err)
	}
	if err := srv.Identity.MarkParity(m.Coding.Parity()); err != nil {
		srv.Log.Warn("cannot record the parity of the code in most directories; retrying every minute", "err", err)
	}
}
