package operator

import (
	"context"
	"math"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
	"catena/master/state"
)

// isRemoved reports whether the masters have removed this node from the cluster.
func (srv *Server) isRemoved() bool {
	m := srv.Map()
	return srv.Network != nil && m != nil && slices.Contains(m.RemovedNodes, srv.Network.Self.ID)
}

// NewToken implements adminapi.Cluster.
func (o *Operator) NewToken(ttl time.Duration, roles chain.Roles) (string, error) {
	srv := o.server.Load()
	switch {
	case srv == nil:
		return "", adminapi.ErrUnavailable
	case srv.Network == nil:
		return "", &adminapi.Refusal{Reason: "other hosts cannot reach this server: restart it with --listen ADDRESS"}
	}
	token, err := srv.Network.NewToken(ttl, roles)
	if err != nil {
		return "", &adminapi.Refusal{Reason: err.Error()}
	}
	return token, nil
}

// Upgrade implements adminapi.Cluster.
func (o *Operator) Upgrade(ctx context.Context, without []chain.NodeID) (adminapi.UpgradeResponse, error) {
	srv := o.server.Load()
	if srv == nil {
		return adminapi.UpgradeResponse{}, adminapi.ErrUnavailable
	}
	from, to, err := srv.Operator.Upgrade(ctx, without)
	if err == nil {
		srv.awaitFeature(ctx, to)
	}
	return adminapi.UpgradeResponse{From: from, To: to}, operatorError(err)
}

// featureWait is the timeout of awaitFeature.
const featureWait = 5 * time.Second

// awaitFeature waits until this node uses a feature level and has marked its directories, so that requests after an upgrade
// see the new level. The upgrade is valid even if the wait ends early.
func (srv *Server) awaitFeature(ctx context.Context, level uint32) {
	ctx, cancel := context.WithTimeout(ctx, featureWait)
	defer cancel()
	defer srv.Subscribe(func(m *chain.Map) {
		if m.Feature >= level {
			srv.Local.MarkFeature(m)
			cancel()
		}
	})()
	<-ctx.Done()
}

// PreviewFactor implements adminapi.Cluster.
func (o *Operator) PreviewFactor(ctx context.Context, to int) (adminapi.FactorChange, error) {
	srv := o.server.Load()
	if srv == nil {
		return adminapi.FactorChange{}, adminapi.ErrUnavailable
	}
	// A factor that does not fit in a uint8 becomes the largest one, which the masters refuse.
	c, err := srv.Operator.PreviewFactor(ctx, uint8(min(max(to, 0), math.MaxUint8)))
	if err != nil {
		return adminapi.FactorChange{}, operatorError(err)
	}
	return adminapi.FactorChange{From: int(c.From), To: int(c.To), MinAck: int(c.MinAck), Grow: c.Grow, Shrink: c.Shrink, EndsGrowth: c.EndsGrowth}, nil
}

// SetFactor implements adminapi.Cluster.
func (o *Operator) SetFactor(ctx context.Context, to int) error {
	srv := o.server.Load()
	if srv == nil || to < 1 || to > state.MaxFactor {
		return adminapi.ErrUnavailable
	}
	return operatorError(srv.Operator.SetFactor(ctx, uint8(to)))
}

// Force implements adminapi.Cluster.
func (o *Operator) Force(ctx context.Context, f adminapi.ForceRequest) error {
	srv := o.server.Load()
	if srv == nil {
		return adminapi.ErrUnavailable
	}
	return operatorError(srv.Operator.Force(ctx, master.Force{
		Chain: f.Chain, Expect: f.Epoch, Replica: chain.ReplicaID(f.Replica), WithoutNewer: f.WithoutNewer, Reason: f.Reason,
	}))
}
