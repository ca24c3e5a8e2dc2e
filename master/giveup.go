package master

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"catena/chain"
	"catena/master/state"
)

// LossOrder is an operator's order about lost chains. The zero value changes nothing.
type LossOrder struct {
	// Accept has the chains and groups to give up. The order is refused unless each is among state.LostChains.
	Accept []chain.ChainID `json:"accept,omitempty"`
	// Reason is stored permanently. Accept requires it.
	Reason string `json:"reason,omitempty"`
	// Release, unless it is 0, is state.ReleaseLosses.Expect.
	Release int `json:"release,omitempty"`
}

// LossOutcome is the state after a LossOrder.
type LossOutcome struct {
	// Lost has the chains that may be given up, and Losses those that were.
	Lost   []state.LostChain `json:"lost,omitempty"`
	Losses chain.Losses      `json:"losses,omitempty"`
	// Older has the chains that a forced start can bring back. It is set only for an order that changes nothing.
	Older []OlderChain `json:"older,omitempty"`
	// WasForced is set if a chain has ever started from an older replica.
	WasForced bool `json:"was_forced,omitempty"`
}

// OlderChain is a chain that is down, and has a replica left that may lack acknowledged writes.
type OlderChain struct {
	Chain chain.ChainID `json:"chain"`
	// Epoch is its current epoch, and Replica the newest one that can serve.
	Epoch    chain.Epoch     `json:"epoch"`
	Replica  chain.ReplicaID `json:"replica"`
	IsSystem bool            `json:"is_system,omitempty"`
	// Stores has the stores of the newer replicas.
	Stores []chain.StoreID `json:"stores,omitempty"`
}

// olderChains returns the chains that are down but not lost, each with the replica from which a forced start is allowed.
func olderChains(st *state.State, obs state.Observed, by state.Confirm, lost []state.LostChain) (out []OlderChain) {
	for _, c := range st.Chains {
		id := c.Config.Chain
		if c.Config.Kind == chain.KindCoded || !st.IsUnreadable(c, by) || slices.ContainsFunc(lost, func(l state.LostChain) bool { return l.Chain == id }) {
			continue
		}
		older := OlderChain{Chain: id, Epoch: c.Config.Epoch, IsSystem: st.Tablets[0].Chain == id}
		for _, s := range c.LastServed() {
			if state.CheckForce(st, obs, id, s.Replica, true /* withoutNewer */) == nil {
				older.Replica = s.Replica
				out = append(out, older)
				break
			}
			older.Stores = append(older.Stores, s.Replica.Store)
		}
	}
	return out
}

func (s *Server) handleLoss(ctx context.Context, o *LossOrder) (*LossOutcome, error) {
	var err error
	switch {
	case len(o.Accept) > 0:
		err = s.giveUp(ctx, o)
	case o.Release > 0:
		err = s.releaseLosses(ctx, o.Release)
	default:
		err = s.checkMajority()
	}
	if err != nil {
		return nil, err
	}
	st, obs, err := s.plannerInput()
	if err != nil {
		return nil, err
	}
	out := &LossOutcome{Lost: state.LostChains(st, obs), Losses: st.Losses}
	out.WasForced = slices.ContainsFunc(st.Forced, func(f state.Forced) bool { return !f.GivenUp })
	if len(o.Accept) == 0 && o.Release == 0 {
		out.Older = olderChains(st, obs, s.obs.Confirm(), out.Lost)
	}
	return out, nil
}

// giveUp commits one command for each chain. After a failure, the operator repeats the order for those that are still lost.
func (s *Server) giveUp(ctx context.Context, o *LossOrder) error {
	if err := s.checkFeature(chain.FeatureRecovery); err != nil {
		return err
	}
	st, obs, err := s.plannerInput()
	if err != nil {
		return err
	}
	cmds, err := state.GiveUpLost(st, obs, s.cfg.Wall().UnixMilli(), o.Reason)
	if err != nil {
		return &state.RefusedError{Reason: err.Error()}
	}
	cmds = slices.DeleteFunc(cmds, func(c state.Command) bool { return !slices.Contains(o.Accept, c.GiveUp.Chain) })
	for _, id := range o.Accept {
		if !slices.ContainsFunc(cmds, func(c state.Command) bool { return c.GiveUp.Chain == id }) {
			return &state.RefusedError{Reason: fmt.Sprintf("chain %d is not lost, or no longer, so nothing was given up; see `catena lost`", id)}
		}
	}
	defer s.wake()
	return s.withLeader(ctx, func(v *voter) error { return errors.Join(s.applyAll(ctx, v, cmds)...) })
}

func (s *Server) releaseLosses(ctx context.Context, expect int) error {
	if err := s.checkFeature(chain.FeatureRecovery); err != nil {
		return err
	}
	defer s.wake()
	return s.do(ctx, state.Command{Release: &state.ReleaseLosses{Expect: expect}})
}
