package operator

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
	"catena/objectd/store"
)

// This file connects the plan of the admin API to the masters' forecast.

func init() { bind(adminapi.OpPlan, (*Operator).Plan) }

// Plan handles adminapi.OpPlan.
func (o *Operator) Plan(ctx context.Context, in adminapi.PlanRequest) (adminapi.Plan, error) {
	srv := o.server.Load()
	if srv == nil {
		return adminapi.Plan{}, adminapi.ErrUnavailable
	}
	p, err := ProposalOf(in)
	if err != nil {
		return adminapi.Plan{}, err
	}
	f, after, err := o.previewPlan(ctx, in, p)
	if err != nil {
		return adminapi.Plan{}, err
	}
	if !in.DryRun && in.Action != "" {
		if f, err = srv.Operator.Propose(ctx, p, false); err != nil {
			return adminapi.Plan{}, operatorError(err)
		}
		listener.CallOf(ctx).Warn("plan changed", "action", in.Action, "stores", in.Stores, "node", in.Node)
	}
	out := planOf(&f)
	out.After = after
	if len(f.Moves) == 0 {
		return out, nil
	}
	// The change has been made, so the request must not fail for lack of an estimate.
	if st, views, err := srv.masterStatus(ctx); err == nil {
		e := status.ReplicasOf(&st, views, srv.Map()).Estimate(f.Moves)
		out.Bytes, out.Seconds, out.Rate, out.Basis = e.Bytes, e.Seconds, e.Rate, string(e.Basis)
	}
	return out, nil
}

// previewPlan returns the plan and the forecast after a request, or why it is refused.
func (o *Operator) previewPlan(ctx context.Context, in adminapi.PlanRequest, p state.Proposal) (state.Forecast, *adminapi.LayoutForecast, error) {
	srv := o.server.Load()
	f, err := srv.Operator.Propose(ctx, p, true)
	if err != nil {
		return f, nil, o.withWayOut(ctx, in, operatorError(err))
	}
	mayHarm := in.Action == adminapi.ActionRevert || in.Action == adminapi.ActionFactor
	if in.Action == adminapi.ActionDrain || in.Action == adminapi.ActionRemove {
		mayHarm = slices.ContainsFunc(f.Stores, func(s state.StoreForecast) bool { // a lost disk is no loss any more
			return s.Capacity > 0 && (slices.Contains(p.Intent.Stores, s.ID) || !p.Intent.Node.IsZero() && srv.Map().NodeOf(s.ID) == p.Intent.Node)
		})
	}
	if !mayHarm {
		return f, o.describe(ctx, f.After), nil
	}
	after, err := o.judge(ctx, f.After)
	return f, after, o.withWayOut(ctx, in, err)
}

// withWayOut extends the refusal of a drain or removal with the command that changes the layout to suit the other disks.
func (o *Operator) withWayOut(ctx context.Context, in adminapi.PlanRequest, err error) error {
	refusal, ok := errors.AsType[*adminapi.Refusal](err)
	if !ok || in.Action != adminapi.ActionDrain && in.Action != adminapi.ActionRemove {
		return err
	}
	st, _ := o.Status(ctx) // without it, the refusal stays as it is
	ask := adminapi.LayoutRequest{AcceptDataLoss: true, AcceptHostRisk: true}
	for _, s := range status.StoresInUse(st.Stores) {
		if slices.Contains(in.Stores, s.ID) || in.Node != "" && s.Node == in.Node {
			ask.Without = append(ask.Without, s.ID)
		}
	}
	other, err := o.Layout(ctx, ask)
	if err != nil || len(ask.Without) == 0 || other.Best.Obstacle != nil && other.Best.Obstacle.Kind != string(state.TooFewDisks) {
		return refusal
	}
	return &adminapi.Refusal{Reason: fmt.Sprintf("%s\nTo store the files in a way that suits the other disks instead, run:\n  catena layout apply%s",
		refusal.Reason, withoutFlags(st, ask.Without))}
}

// ProposalOf converts a valid request.
func ProposalOf(in adminapi.PlanRequest) (p state.Proposal, err error) {
	p.AcceptHostRisk = in.AcceptHostRisk
	switch in.Action {
	case adminapi.ActionDrain, adminapi.ActionRemove, adminapi.ActionCancel:
		p.Intent, p.AcceptDataLoss = &state.SetIntent{}, in.AcceptDataLoss
		if in.Action != adminapi.ActionCancel {
			p.Intent.Intent = chain.Intent(in.Action)
		}
		p.Intent.Stores, p.Intent.Node, err = in.Subjects()
	case adminapi.ActionAdd:
		for i, s := range in.Add {
			domain := [4]string{s.Zone, s.Rack, s.Host, fmt.Sprint("proposed disk ", i+1)}
			if s.Class == chain.ClassHDD {
				s.Class = "" // the masters have no name for this class
			}
			p.Add = append(p.Add, state.ProposedStore{Domain: domain, Class: s.Class, Capacity: max(store.Capacity(s.Capacity), 1)})
		}
	case adminapi.ActionFactor:
		p.Factor = uint8(min(in.Factor, math.MaxUint8)) // the masters refuse the largest one
	case adminapi.ActionStop, adminapi.ActionResume:
		p.Pause = new(in.Action == adminapi.ActionStop)
	case adminapi.ActionRevert:
		p.Revert = true
	}
	return p, err
}

// planOf converts a forecast. The caller sets the time.
func planOf(f *state.Forecast) adminapi.Plan {
	out := adminapi.Plan{
		Moves: []adminapi.Move{}, Bytes: f.Bytes, Splits: f.Splits, NewChains: f.NewChains, Stores: []adminapi.PlannedStore{},
		Notes: append([]string{}, f.Notes...), Paused: f.Paused, Reverts: f.Reverts,
	}
	for _, m := range f.Moves {
		out.Moves = append(out.Moves, adminapi.Move{
			Chain: m.Chain, Kind: m.Kind.String(), From: status.OptionalID(m.From), To: m.To.String(), Bytes: m.Bytes, Reason: m.Reason, Running: m.Running,
		})
	}
	for _, s := range f.Stores {
		out.Stores = append(out.Stores, adminapi.PlannedStore{
			ID: s.ID.String(), Capacity: s.Capacity, BytesNow: s.BytesNow, BytesAfter: s.BytesAfter, ReplicasNow: s.ReplicasNow, ReplicasAfter: s.ReplicasAfter,
		})
	}
	return out
}
