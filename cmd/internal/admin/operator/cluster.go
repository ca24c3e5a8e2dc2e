package operator

import (
	"context"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/manage/adminapi"
)

func init() {
	bind(adminapi.OpToken, (*Operator).Token)
	bind(adminapi.OpUpgrade, (*Operator).Upgrade)
}

// isRemoved reports whether the masters have removed this node from the cluster.
func (srv *Server) isRemoved() bool {
	m := srv.Map()
	return srv.Network != nil && m != nil && slices.Contains(m.RemovedNodes, srv.Network.Self.ID)
}

// Token handles adminapi.OpToken.
func (o *Operator) Token(ctx context.Context, in adminapi.TokenRequest) (adminapi.TokenResponse, error) {
	return issueToken(ctx, in, o.newToken)
}

// issueToken creates a token with newToken, and logs all but its secret.
func issueToken(ctx context.Context, in adminapi.TokenRequest, newToken func(time.Duration, chain.Roles) (string, error)) (out adminapi.TokenResponse, err error) {
	ttl, roles, err := in.Parse()
	if err != nil {
		return out, err
	}
	out.Token, err = newToken(ttl, roles)
	if err != nil {
		return out, err
	}
	call := listener.CallOf(ctx)
	out.Expires = call.Time.Add(ttl).UTC().Truncate(time.Second)
	call.Info("join token created", "roles", roles.String(), "expires", out.Expires)
	return out, nil
}

func (o *Operator) newToken(ttl time.Duration, roles chain.Roles) (string, error) {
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

// Upgrade handles adminapi.OpUpgrade.
func (o *Operator) Upgrade(ctx context.Context, in adminapi.UpgradeRequest) (out adminapi.UpgradeResponse, err error) {
	srv := o.server.Load()
	if srv == nil {
		return out, adminapi.ErrUnavailable
	}
	without, err := in.Nodes()
	if err != nil {
		return out, err
	}
	before, err := srv.Operator.Status(ctx)
	if err != nil {
		return out, statusError(err)
	}
	out.From, out.To, err = srv.Operator.Upgrade(ctx, without)
	if err != nil {
		return out, operatorError(err)
	}
	srv.awaitFeature(ctx, out.To)
	if out.From != out.To {
		listener.CallOf(ctx).Warn("feature level raised", "from", out.From, "to", out.To, "without", in.Without)
	}
	if !srv.Identity.Record().Shared {
		out.Effects = upgradeEffects(out, before.Factor, srv.witness())
	}
	return out, nil
}

// upgradeEffects returns the Effects for a single server. w is nil if it needs no witness.
func upgradeEffects(u adminapi.UpgradeResponse, factor uint8, w *adminapi.Witness) []string {
	if u.From >= chain.FeatureRecovery || u.To < chain.FeatureRecovery || factor != 2 || w == nil {
		return nil
	}
	when := "From now on"
	if !w.Active {
		when = "Once it has a witness (see `catena status`)"
	}
	return []string{
		when + ", this server goes on if a disk fails. If no other disk can take the second copy soon, it then ACKNOWLEDGES WRITES WITH ONE COPY, instead of refusing them.",
		"Clients will not notice the failure, so watch `catena status` or its alerts. To keep two copies of every write, use three disks and `catena factor 3`.",
	}
}

// featureWait is the timeout of awaitFeature.
const featureWait = 5 * time.Second

// awaitFeature waits until this node uses a feature level and has marked its directories, so that requests after an upgrade
// see the new level. The upgrade is valid even if the wait ends early.
func (srv *Server) awaitFeature(ctx context.Context, level uint32) {
	srv.awaitMap(ctx, featureWait, func(m *chain.Map) bool {
		if m.Feature < level {
			return false
		}
		srv.Local.MarkFeature(m)
		return true
	})
}
