package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/rungroup"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

// This file delays the gateway of a new cluster until that has its layout, and tells the operator what that means.

// firstGroupWait limits the wait for a group that takes objects, and then the one for the summary. Objects that come too early
// are replicated and converted, so they take more than twice their final space for a while.
const firstGroupWait = 10 * time.Second

// forecastPoll is the pause between two attempts to get the summary.
const forecastPoll = 20 * time.Millisecond

var errNoGroup = errors.New("no coding group has started")

// checkChosen returns an error while a new cluster waits for its peers to choose a code. m may be nil.
func checkChosen(m *chain.Map) error {
	if m == nil || m.Coding.Wish.IsZero() {
		return nil
	}
	return fmt.Errorf("waiting for peers: the new cluster chooses its erasure code once all %d have joined with their stores, and it has %d nodes; "+
		"start those that `catena node list` lacks or shows as absent", m.Coding.Wish.Nodes, len(m.Nodes))
}

func checkHasGroup(m *chain.Map) error {
	for id := range m.Chains {
		if _, ok := m.Positions(id); ok {
			return nil
		}
	}
	return errNoGroup
}

func (srv *server) addChoiceWait() {
	srv.Group.Add(rungroup.Part{Name: "choice", Start: srv.waitForChoice, Stop: func(context.Context) error { return nil }})
}

func (srv *server) waitForChoice(ctx context.Context) error {
	if err := srv.WaitMap(ctx); err != nil {
		return err
	}
	beganUnchosen := srv.network != nil && checkChosen(srv.network.Map) != nil
	if !isFounder(srv.Identity) && !beganUnchosen && checkChosen(srv.Map()) == nil {
		return nil
	}
	if err := srv.awaitMap(ctx, checkChosen); err != nil {
		return err
	}
	if srv.Coding().IsDefault {
		bounded, cancel := context.WithTimeout(ctx, firstGroupWait)
		defer cancel()
		_ = srv.awaitMap(bounded, checkHasGroup) // the gateway works without one
	}
	if len(srv.Map().Chains) == 0 { // the stores of other nodes have yet to join
		return nil
	}
	if err := srv.announceLayout(ctx); err != nil && ctx.Err() == nil {
		srv.Log.Warn("cannot describe the new cluster; run `catena layout`", "err", err)
	}
	return ctx.Err()
}

// announceLayout prints what fits in a new cluster, and what may fail.
func (srv *server) announceLayout(ctx context.Context) error {
	st, err := srv.awaitForecast(ctx)
	if err != nil {
		return err
	}
	facts, warnings := status.FirstSummary(st)
	if srv.Terminal != nil {
		fmt.Fprintf(srv.Terminal, "Created a new store. %s\n", strings.Join(facts, "\n"))
		if code := st.Layout.Present.Code; !code.IsZero() {
			fmt.Fprintf(srv.Terminal, "This code stores a large file as %d pieces, of which any %d restore it.\n", code.Width(), code.K)
		}
		for _, w := range warnings {
			fmt.Fprintln(srv.Terminal, "WARNING:", w)
		}
		return nil
	}
	srv.Log.Info("new cluster has its layout", "summary", strings.Join(facts, " "))
	for _, w := range warnings {
		srv.Log.Warn("check the layout before you store data", "reason", w)
	}
	return nil
}

// awaitForecast returns the first status with a forecast, which needs a report from each store.
func (srv *server) awaitForecast(ctx context.Context) (adminapi.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, firstGroupWait)
	defer cancel()
	for {
		st, err := srv.API.Status(ctx)
		if err != nil || st.Layout != nil {
			return st, err
		}
		if err := retry.Sleep(ctx, forecastPoll); err != nil {
			return st, state.ErrSpaceUnknown
		}
	}
}
