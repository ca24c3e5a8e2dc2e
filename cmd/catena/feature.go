package main

import (
	"context"
	"time"

	"catena/chain"
	"catena/cmd/internal/lifecycle"
)

// addFeatureMark adds the part that records the feature level and the parity of each map in all identity files. The stores do
// not rely on it: see objectd.Config.MarkFeature.
func (srv *server) addFeatureMark() {
	var cancel func()
	srv.Group.Add(lifecycle.Part{
		Name:  "feature level",
		Start: func(context.Context) error { cancel = srv.Subscribe(srv.markFeature); return nil },
		Stop:  func(context.Context) error { cancel(); return nil },
	})
}

func (srv *server) markFeature(m *chain.Map) {
	if err := srv.Identity.MarkFeature(m.Feature); err != nil {
		srv.Log.Warn("cannot record the feature level in most directories; retrying every minute", "err", err)
	}
	if err := srv.Identity.MarkParity(m.Coding.Parity()); err != nil {
		srv.Log.Warn("cannot record the parity of the code in most directories; retrying every minute", "err", err)
	}
}

// featureWait is the timeout of awaitFeature.
const featureWait = 5 * time.Second

// awaitFeature waits until this node uses a feature level and has marked its directories, so that requests after an upgrade
// see the new level. The upgrade is valid even if the wait ends early.
func (srv *server) awaitFeature(ctx context.Context, level uint32) {
	ctx, cancel := context.WithTimeout(ctx, featureWait)
	defer cancel()
	defer srv.Subscribe(func(m *chain.Map) {
		if m.Feature >= level {
			srv.markFeature(m)
			cancel()
		}
	})()
	<-ctx.Done()
}
