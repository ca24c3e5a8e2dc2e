package operator

import (
	"context"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

func init() { bind(adminapi.OpTrust, (*Operator).ChangeTrust) }

// trustWait is how long a change of trust waits for the map.
const trustWait = 3 * time.Second

// ChangeTrust handles adminapi.OpTrust.
func (o *Operator) ChangeTrust(ctx context.Context, in adminapi.TrustRequest) (out struct{}, err error) {
	c, err := in.Command()
	if err != nil {
		return out, err
	}
	if err := o.changeTrust(ctx, c); err != nil {
		return out, err
	}
	listener.CallOf(ctx).Warn("secrets between nodes changed", "action", in.Action, "node", in.Node)
	return out, nil
}

func (o *Operator) changeTrust(ctx context.Context, c state.ChangeTrust) error {
	srv := o.server.Load()
	switch {
	case srv == nil:
		return adminapi.ErrUnavailable
	case srv.Network == nil:
		return &adminapi.Refusal{Reason: "this server runs without --listen, so it uses no tokens, certificates or gossip"}
	case srv.Config.InsecureDev:
		return &adminapi.Refusal{Reason: "a cluster with --insecure-dev admits every node"}
	case c.Kind == state.LockNode && c.Node == srv.Network.Self.ID:
		return &adminapi.Refusal{Reason: "a node cannot lock itself out: ask another one"}
	}
	if c.Kind == state.RevokeJoinSecrets {
		secret, err := srv.Network.ReadJoinSecret()
		if err != nil {
			return &adminapi.Refusal{Reason: err.Error()}
		} else if secret == nil {
			return &adminapi.Refusal{Reason: "this node has no join secret: ask one that runs with --peers"}
		}
		c.Digest = secret.Digest(srv.Identity.Record().Cluster)
	}
	// A node that has just joined, or was just upgraded, is about to record its key. It would need a token after a new CA.
	// The wait also applies below chain.FeatureSecrets, because this node's map may lag behind an upgrade.
	srv.awaitMap(ctx, trustWait, func(m *chain.Map) bool {
		return !slices.ContainsFunc(m.Nodes, func(n chain.Node) bool { return n.Trust.Key.IsZero() && !n.Trust.Locked })
	})
	err := srv.Operator.ChangeTrust(ctx, c)
	if err != nil && c.Kind == state.LockNode && srv.Map() != nil && srv.Map().ShutsOut(c.Node) {
		return nil // the locked node led the masters, so its reply was cut off
	}
	return operatorError(err)
}

// awaitMap waits up to limit for a map that meets a condition.
func (srv *Server) awaitMap(ctx context.Context, limit time.Duration, met func(*chain.Map) bool) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer srv.Subscribe(func(m *chain.Map) {
		if met(m) {
			cancel()
		}
	})()
	<-ctx.Done()
}
