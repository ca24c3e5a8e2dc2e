package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"catena/chain"
	"catena/chain/transport"
	"catena/chain/transport/retry"
	"catena/master"
	"catena/master/state"
)

// findLeaderTimeout is how long an order waits for a leader. An election takes less.
const findLeaderTimeout = 3 * time.Second

// errOlderLeader is returned if the leader has taken an order that it does not know for a request for its status.
var errOlderLeader = &state.RefusedError{Reason: "the leading master runs an older release; upgrade all nodes first"}

// Operator passes operators' orders to the leader, wherever it is. Its errors are those of master.Server.
type Operator struct {
	// Masters are those of this process; nil if it has none. Client is nil without a network.
	Masters *master.Server
	Client  *Client
}

// Status returns the leader's status. Without a leader, it returns that of this process if it has a voter.
func (o Operator) Status(ctx context.Context) (master.Status, error) {
	out, err := o.execute(ctx, master.Order{})
	if out.Status == nil && o.Masters != nil && o.Masters.HasVoter() {
		return o.Masters.Status(), nil
	}
	if out.Status == nil {
		return master.Status{}, errors.Join(master.ErrNoLeader, err)
	}
	return *out.Status, nil
}

// PreviewFactor is like master.Server.PreviewFactor.
func (o Operator) PreviewFactor(ctx context.Context, to uint8) (state.FactorChange, error) {
	out, err := o.execute(ctx, master.Order{PreviewFactor: &to})
	return out.Factor, err
}

// SetFactor is like master.Server.SetFactor.
func (o Operator) SetFactor(ctx context.Context, to uint8) error {
	_, err := o.execute(ctx, master.Order{SetFactor: &to})
	return err
}

// Force is like master.Server.Force.
func (o Operator) Force(ctx context.Context, f master.Force) error {
	_, err := o.execute(ctx, master.Order{Force: &f})
	return err
}

// Loss carries out an order about lost chains, and returns the state afterwards.
func (o Operator) Loss(ctx context.Context, order master.LossOrder) (master.LossOutcome, error) {
	out, err := o.execute(ctx, master.Order{Loss: &order})
	switch {
	case err != nil:
		return master.LossOutcome{}, err
	case out.Loss == nil:
		return master.LossOutcome{}, errOlderLeader
	}
	return *out.Loss, nil
}

// Upgrade raises the feature level to the newest one of the leader's release. It is refused while any node runs an
// older release. without are nodes that are gone for good.
func (o Operator) Upgrade(ctx context.Context, without []chain.NodeID) (from, to uint32, err error) {
	out, err := o.execute(ctx, master.Order{Upgrade: true, Without: without})
	return out.From, out.To, err
}

// Propose returns the forecast after a proposal. Unless dryRun is set, it carries the proposal out.
func (o Operator) Propose(ctx context.Context, p state.Proposal, dryRun bool) (state.Forecast, error) {
	order := master.Order{Apply: &p}
	if dryRun {
		order = master.Order{Preview: &p}
	}
	out, err := o.execute(ctx, order)
	switch {
	case err != nil:
		return state.Forecast{}, err
	case out.Forecast == nil:
		return state.Forecast{}, errOlderLeader
	}
	return *out.Forecast, nil
}

// SetCoding enables a code, and returns what that changes.
func (o Operator) SetCoding(ctx context.Context, order master.CodingOrder) (state.CodingChange, error) {
	out, err := o.execute(ctx, master.Order{Coding: &order})
	switch {
	case err != nil:
		return state.CodingChange{}, err
	case out.Coding == nil:
		return state.CodingChange{}, errOlderLeader
	}
	return *out.Coding, nil
}

// Layouts compares the present layout with the best one.
func (o Operator) Layouts(ctx context.Context, q state.LayoutQuery) (state.LayoutAdvice, error) {
	out, err := o.execute(ctx, master.Order{Layouts: &q})
	switch {
	case err != nil:
		return state.LayoutAdvice{}, err
	case out.Layouts == nil:
		return state.LayoutAdvice{}, errOlderLeader
	}
	return *out.Layouts, nil
}

// CheckFence returns a *state.RefusedError until the fence of a leaving code is in force. Each write or clone in its groups that begins
// afterwards fails. The result is the argument for RetireCode, once the caller has proved that no row names the code.
func (o Operator) CheckFence(ctx context.Context, code chain.Code) (state.RetireCode, error) {
	out, err := o.execute(ctx, master.Order{Fence: &code})
	switch {
	case err != nil:
		return state.RetireCode{}, err
	case out.Fence == nil:
		return state.RetireCode{}, errOlderLeader
	}
	return *out.Fence, nil
}

// RetireCode deletes the groups of a code. It is refused if the code may have been in use since CheckFence, and while a loss awaits its release.
func (o Operator) RetireCode(ctx context.Context, c state.RetireCode) error {
	out, err := o.execute(ctx, master.Order{Retire: &c})
	if err == nil && out.Version == 0 {
		return errOlderLeader
	}
	return err
}

// execute sends an order to the leader. It repeats the order only if that has had no effect.
func (o Operator) execute(ctx context.Context, order master.Order) (master.Outcome, error) {
	if o.Client == nil {
		return o.Masters.Execute(ctx, order)
	}
	search, cancel := context.WithTimeout(ctx, findLeaderTimeout)
	defer cancel()
	for {
		if o.Masters != nil && o.Masters.Leads() {
			return o.Masters.Execute(ctx, order)
		}
		if l := o.Client.recentLeader(); l != nil {
			out, err := o.send(ctx, l.node, order)
			if !out.NotLeader && !errors.Is(err, transport.ErrNotSent) {
				return out, err
			}
		}
		if !retry.Pause(search, o.Client.cfg.Every) {
			return master.Outcome{}, master.ErrNoLeader
		}
	}
}

func (o Operator) send(ctx context.Context, to chain.NodeID, order master.Order) (master.Outcome, error) {
	out, err := master.SendOrder(ctx, o.Client.cfg.Endpoint, to, order)
	switch {
	case err != nil:
		return out, fmt.Errorf("%w: %w", master.ErrNoLeader, err)
	case out.Refused != "":
		return out, &state.RefusedError{Reason: out.Refused}
	case out.Failed != "":
		return out, fmt.Errorf("%w: node %s: %s", master.ErrNoLeader, to, out.Failed)
	}
	return out, nil
}
