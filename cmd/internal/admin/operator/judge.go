package operator

import (
	"context"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

// This file judges all changes of disks, hosts, copies and code by the masters' forecast.

// describe converts a forecast, which is nil while it is unknown. added has the disks that the masters do not know yet.
func (o *Operator) describe(ctx context.Context, f *state.LayoutForecast, added ...adminapi.Store) *adminapi.LayoutForecast {
	if f == nil {
		return nil
	}
	var st adminapi.Status
	if f.Obstacle != nil {
		st, _ = o.Status(ctx) // without it, the text lacks only the name of a disk
	}
	st.Stores = append(st.Stores, added...)
	return new(status.ForecastOf(st, *f))
}

// judge converts the forecast after a change. It returns a refusal if the change cannot end, unless it makes nothing worse.
func (o *Operator) judge(ctx context.Context, after *state.LayoutForecast, added ...adminapi.Store) (*adminapi.LayoutForecast, error) {
	out := o.describe(ctx, after, added...)
	if out == nil || out.Obstacle == nil {
		return out, nil
	}
	now, err := o.server.Load().Operator.Propose(ctx, state.Proposal{}, true)
	if err != nil {
		return nil, operatorError(err)
	}
	if now.After != nil && isNoWorse(*now.After, *after) {
		return out, nil
	}
	return out, cannotEnd(*out.Obstacle)
}

// isNoWorse reports whether a change leaves an obstacle as it is, or reduces it. A change of the layout that cannot end is
// always worse, because it fills the disks with its unfinished work.
func isNoWorse(before, after state.LayoutForecast) bool {
	was, is := before.Obstacle, after.Obstacle
	switch {
	case is == nil, before.Layout.Code == after.Layout.Code && after.Layout.Factor < before.Layout.Factor: // fewer copies are a way out of full disks
		return true
	case was == nil, before.Layout.Code != after.Layout.Code, before.Layout.Factor < after.Layout.Factor:
		return false
	}
	lacked := was.Needs - was.Has
	return was.Kind == is.Kind && was.Store == is.Store && is.Needs-is.Has <= lacked+lacked/100 // clients write between two forecasts
}

func cannotEnd(o adminapi.Obstacle) error {
	return &adminapi.Refusal{Reason: "the change could not end. " + o.Cause + " " + o.Remedy}
}
