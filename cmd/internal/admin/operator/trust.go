package operator

import (
	"context"
	"errors"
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
	before := srv.Map()
	err := srv.Operator.ChangeTrust(ctx, c)
	if err == nil || errors.As(err, new(*state.RefusedError)) {
		return operatorError(err)
	}
	// Some orders close connections between nodes, which can cut off the leader's reply. The map then shows the outcome.
	isCarriedOut := func(m *chain.Map) bool { return showsOrder(before, m, c) }
	srv.awaitMap(ctx, trustWait, isCarriedOut)
	if isCarriedOut(srv.Map()) {
		return nil
	}
	return operatorError(err)
}

// showsOrder reports whether an order that closes connections has taken effect between two maps. Either may be nil.
func showsOrder(before, after *chain.Map, c state.ChangeTrust) bool {
	if before == nil || after == nil {
		return false
	}
	switch c.Kind {
	case state.LockNode:
		return after.ShutsOut(c.Node)
	case state.RevokeCA:
		return after.Trust.CANumber > before.Trust.CANumber
	case state.ReplaceNodeKey:
		was, is := before.Node(c.Node), after.Node(c.Node)
		return was != nil && is != nil && (is.Trust.ReplaceKey || is.Trust.Generation > was.Trust.Generation)
	}
	return false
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
