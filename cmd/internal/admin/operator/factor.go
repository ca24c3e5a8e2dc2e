package operator

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

func init() { bind(adminapi.OpFactor, (*Operator).Factor) }

// Factor handles adminapi.OpFactor.
func (o *Operator) Factor(ctx context.Context, in adminapi.FactorRequest) (adminapi.FactorChange, error) {
	return ChangeFactor(ctx, o, in)
}

// Replication is the part of a cluster that ChangeFactor uses.
type Replication interface {
	Status(context.Context) (adminapi.Status, error)
	// PreviewFactor returns what a new factor would change, or why that could not end. It leaves Effects empty.
	PreviewFactor(ctx context.Context, to int) (adminapi.FactorChange, error)
	SetFactor(ctx context.Context, to int) error
}

// ChangeFactor describes the effects of a valid request, and carries it out unless it is a dry run or lacks a confirmation.
func ChangeFactor(ctx context.Context, cluster Replication, in adminapi.FactorRequest) (adminapi.FactorChange, error) {
	c, err := cluster.PreviewFactor(ctx, in.To)
	if err != nil {
		return c, err
	}
	if hasGrown := in.From < c.From && c.From == c.To; c.From != in.From && !hasGrown { // the factor can rise by itself
		return c, &adminapi.Refusal{Reason: fmt.Sprintf("the factor is now %d, not %d: check the effects again", c.From, in.From)}
	}
	c.Effects = factorEffects(c)
	if c.EndsGrowth && c.To < 3 {
		c.Effects = append(c.Effects, "With this choice, the factor no longer rises to 3 by itself when the cluster has three hosts.")
	}
	c.Effects = append(c.Effects, status.Afterwards(c.After)...)
	var refused error
	if !in.AcceptDataLoss && c.To < c.From {
		st, err := cluster.Status(ctx)
		if err != nil {
			return c, err
		}
		refused = checkLowerFactor(st, c.From, c.To)
	}
	if r := (*adminapi.Refusal)(nil); in.DryRun && errors.As(refused, &r) {
		c.Effects = append(c.Effects, "the change needs a confirmation: "+r.Reason)
	}
	if in.DryRun || c.From == c.To && !c.EndsGrowth {
		return c, nil
	}
	if refused != nil {
		return c, refused
	}
	listener.CallOf(ctx).Warn("changing replication factor", "from", c.From, "to", c.To)
	if err := cluster.SetFactor(ctx, in.To); err != nil {
		return c, err
	}
	c.Changed = c.From != c.To
	return c, nil
}

// checkLowerFactor refuses a lower factor that may lose data. If a disk has returned damaged data, the copies that
// would be removed may be the only intact ones.
func checkLowerFactor(st adminapi.Status, from, to int) error {
	if to >= from {
		return nil
	}
	var risks []string
	if to == 1 {
		risks = append(risks, "with one copy, a lost disk loses its files permanently")
	}
	hadDamage := func(s adminapi.Store) bool {
		return s.Space != nil && (s.Space.DamagedReads > 0 || s.Space.Damaged > 0)
	}
	advice := ": confirm with --i-accept-data-loss"
	if i := slices.IndexFunc(st.Stores, hadDamage); i >= 0 {
		risks = append(risks, fmt.Sprintf("disk %s has returned damaged data, and the copies to remove may be the only intact ones", status.DiskArgument(st, st.Stores[i])))
		advice = ": replace its disk first, as `catena status` says, or confirm with --i-accept-data-loss"
	}
	if len(risks) == 0 {
		return nil
	}
	return &adminapi.Refusal{Reason: strings.Join(risks, "; ") + advice}
}

// factorEffects describes what a change of the factor will do.
func factorEffects(c adminapi.FactorChange) []string {
	if c.From == c.To {
		return []string{fmt.Sprintf("The factor is already %d.", c.To)}
	}
	var out []string
	if c.Grow > 0 {
		out = append(out, "The files get their new copies in the background, while reads and writes continue.")
	}
	if c.Shrink > 0 {
		out = append(out, "The extra copies are removed after --quarantine-grace (by default a day), or at once if their disk is full. Reads and writes continue.")
	}
	if c.Live < c.To {
		out = append(out, fmt.Sprintf("Only %s now, so no file gets %d copies until disks return or are added.",
			phrase.CountText(int64(c.Live), "disk works", "disks work"), c.To))
	}
	switch c.To {
	case 1:
		out = append(out, "Every file then has a single copy: a lost disk loses its files permanently.")
	case 2:
		out = append(out, "If a disk is lost, a single server with a witness goes on, and acknowledges writes with the one copy that is left. "+
			"Elsewhere, some files can be neither read nor written until another disk has copies of them, "+
			"and with fewer than three disks, the loss of one can stop the cluster, because it needs most of its masters.")
	default:
		out = append(out, fmt.Sprintf("A write is acknowledged when all working disks with a copy have synced it. It needs at least %d of them.", c.MinAck))
	}
	return out
}

// PreviewFactor implements Replication.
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
	out := adminapi.FactorChange{From: int(c.From), To: int(c.To), MinAck: int(c.MinAck), Grow: c.Grow, Shrink: c.Shrink, Live: c.Live, EndsGrowth: c.EndsGrowth}
	out.After, err = o.judge(ctx, c.After)
	return out, err
}

// SetFactor implements Replication.
func (o *Operator) SetFactor(ctx context.Context, to int) error {
	srv := o.server.Load()
	if srv == nil || to < 1 || to > state.MaxFactor {
		return adminapi.ErrUnavailable
	}
	return operatorError(srv.Operator.SetFactor(ctx, uint8(to)))
}
