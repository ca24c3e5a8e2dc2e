package master

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"catena/chain"
	"catena/master/state"
)

// This file has the operators' commands. They return a *state.RefusedError if the
// command was refused, ErrNoMajority if no leader can be elected, and ErrNoLeader if the
// command can be retried.

// Execute carries out an order. It sets only the results in the outcome, and returns errors itself.
func (s *Server) Execute(ctx context.Context, o Order) (out Outcome, err error) {
	switch {
	case o.PreviewFactor != nil:
		out.Factor, err = s.PreviewFactor(*o.PreviewFactor)
	case o.SetFactor != nil:
		err = s.SetFactor(ctx, *o.SetFactor)
	case o.Force != nil:
		err = s.Force(ctx, *o.Force)
	case o.Loss != nil:
		out.Loss, err = s.handleLoss(ctx, o.Loss)
	case o.Upgrade:
		out.From, out.To, err = s.upgrade(ctx, o.Without)
	case o.Preview != nil:
		out.Forecast, err = s.preview(*o.Preview)
	case o.Apply != nil:
		out.Forecast, err = s.applyProposal(ctx, *o.Apply)
	case o.Coding != nil:
		out.Coding, err = s.setCoding(ctx, *o.Coding)
	case o.Fence != nil:
		out.Fence, err = s.checkFence(*o.Fence)
	case o.Retire != nil:
		out.Version, err = s.retireCode(ctx, o.Retire)
	case o.Layouts != nil:
		out.Layouts, err = s.compareLayouts(*o.Layouts)
	case o.Repair != nil:
		out.Repair, err = s.setRepair(ctx, o.Repair)
	case o.Maintain != nil:
		out.Maintenance, err = s.maintain(ctx, *o.Maintain)
	case o.Trust != nil:
		out.Version, err = s.changeTrust(ctx, o.Trust)
	default:
		out.Status = new(s.Status())
	}
	return out, err
}

// upgrade raises the feature level to the newest one of this release. The log refuses that while the record of
// any node has an older release. If this release is the older one, it does not know the new level, and refuses itself.
func (s *Server) upgrade(ctx context.Context, without []chain.NodeID) (from, to uint32, err error) {
	if err := s.checkMajority(); err != nil {
		return 0, 0, err
	}
	st := s.newest()
	switch {
	case st == nil:
		return 0, 0, ErrNoLeader
	case slices.ContainsFunc(st.Nodes, func(n chain.Node) bool { return n.Feature > chain.NewestFeature }):
		return 0, 0, &state.RefusedError{Reason: fmt.Sprintf(
			"the leading master runs a release that supports only feature level %d, and other nodes run a newer one; upgrade all nodes first", chain.NewestFeature)}
	case st.Feature >= chain.NewestFeature:
		return st.Feature, st.Feature, nil
	}
	for _, n := range s.nodeStatus(st) {
		if n.Alive && slices.Contains(without, n.ID) {
			return 0, 0, &state.RefusedError{Reason: fmt.Sprintf("node %s on %s is running, so it cannot be left out; upgrade it first", shortID(n.ID), n.Host)}
		}
	}
	return st.Feature, chain.NewestFeature, s.do(ctx, state.Command{Feature: &state.SetFeature{Level: chain.NewestFeature, Without: without}})
}

// preview returns the forecast after a proposal. It changes nothing.
func (s *Server) preview(p state.Proposal) (*state.Forecast, error) {
	st, obs, err := s.plannerInput()
	if err != nil {
		return nil, err
	}
	f, err := state.Preview(st, obs, p)
	if err != nil {
		return nil, &state.RefusedError{Reason: err.Error()}
	}
	return &f, nil
}

// applyProposal commits a proposal, and returns the forecast after it.
func (s *Server) applyProposal(ctx context.Context, p state.Proposal) (*state.Forecast, error) {
	if p.Factor != 0 || len(p.Add) > 0 {
		return nil, &state.RefusedError{Reason: "another factor and new stores can only be previewed here; use `catena factor` or `catena store add`"}
	}
	unlock, err := s.lockProposals(ctx)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if err := s.checkMajority(); err != nil {
		return nil, err
	}
	cmds, err := s.commandsFor(ctx, &p)
	if err != nil {
		return nil, err
	}
	for i, cmd := range cmds {
		if err := s.doChecked(ctx, cmd, func(v *voter) error { return s.checkRisks(ctx, v, &p, cmds[i:]) }); err != nil {
			return nil, err
		}
		s.cfg.Logger.Info("applied an operator's change", "change", cmd.String())
	}
	s.wake()
	return s.preview(state.Proposal{})
}

// lockProposals serializes the changes that are checked for risks. Two may be safe alone, but not together.
func (s *Server) lockProposals(ctx context.Context) (unlock func(), err error) {
	select {
	case s.proposing <- struct{}{}:
		return func() { <-s.proposing }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: an earlier change has not committed: %w", ErrNoLeader, ctx.Err())
	}
}

// commandsFor returns the commands of a proposal.
func (s *Server) commandsFor(ctx context.Context, p *state.Proposal) ([]state.Command, error) {
	if p.Revert { // the latest change may still be in the log
		if err := s.withLeader(ctx, func(v *voter) error { return s.barrier(ctx, v) }); err != nil {
			return nil, err
		}
	}
	st, obs, err := s.plannerInput()
	if err != nil {
		return nil, err
	}
	cmds, err := p.Commands(st, obs)
	if err != nil {
		return nil, &state.RefusedError{Reason: err.Error()}
	}
	if len(cmds) > 0 && st.Feature < chain.FeatureGrowth { // a voter of an older release would stop at the command
		return nil, &state.RefusedError{Reason: state.ErrNeedsUpgrade.Error()}
	}
	return cmds, nil
}

// checkRisks refuses risky commands that the operator has not confirmed. The barrier applies all earlier entries first, including those of
// other leaders and of proposals whose callers gave up.
func (s *Server) checkRisks(ctx context.Context, leader *voter, p *state.Proposal, cmds []state.Command) error {
	if err := s.barrier(ctx, leader); err != nil {
		return err
	}
	st := leader.fsm.state()
	return p.CheckRisks(st, s.obs.Observed(st), cmds)
}

// plannerInput returns the newest state and the current observations.
func (s *Server) plannerInput() (*state.State, state.Observed, error) {
	st := s.newest()
	if st == nil || st.Cluster.IsZero() {
		return nil, state.Observed{}, ErrNoLeader
	}
	return st, s.observed(st), nil
}

// observed returns the planner's input that is not in the log.
func (s *Server) observed(st *state.State) state.Observed {
	obs := s.obs.Observed(st)
	obs.HasWitness = s.HasWitness()
	return obs
}

// checkMajority returns ErrNoMajority if no voter could be elected now.
func (s *Server) checkMajority() error {
	if slices.ContainsFunc(s.local.live(), s.hasQuorum) {
		return nil
	}
	return ErrNoMajority
}

// PreviewFactor returns what a change of the replication factor would do, and an error
// if it would be refused now. It changes nothing.
func (s *Server) PreviewFactor(to uint8) (state.FactorChange, error) {
	if err := s.checkMajority(); err != nil {
		return state.FactorChange{}, err
	}
	st, obs, err := s.plannerInput()
	if err != nil {
		return state.FactorChange{}, err
	}
	c, err := state.PreviewFactor(st, obs, to)
	if err != nil {
		return c, &state.RefusedError{Reason: err.Error()}
	}
	return c, nil
}

// SetFactor changes the replication factor. The chains then gain or lose members one
// at a time. Call PreviewFactor first: SetFactor accepts a factor above the number of
// stores, and the chains then wait for more stores.
func (s *Server) SetFactor(ctx context.Context, factor uint8) error {
	if err := s.checkMajority(); err != nil {
		return err
	}
	st := s.newest()
	if st == nil {
		return ErrNoLeader
	}
	err := s.do(ctx, state.Command{Factor: &state.SetFactor{Expect: st.Factor, Factor: factor}})
	s.wake()
	return err
}

// setRepair changes the settings of repair, and returns those that apply afterwards.
func (s *Server) setRepair(ctx context.Context, c *state.SetRepair) (*chain.RepairSettings, error) {
	if err := c.Validate(); err != nil {
		return nil, &state.RefusedError{Reason: err.Error()}
	}
	if err := s.checkFeature(chain.FeatureRepair); err != nil {
		return nil, err
	}
	if err := s.do(ctx, state.Command{Repair: c}); err != nil {
		return nil, err
	}
	s.wake()
	st := s.newest()
	if st == nil {
		return nil, ErrNoLeader
	}
	return new(s.repairSettings(st)), nil
}

// repairSettings returns the settings of repair with the defaults filled in.
func (s *Server) repairSettings(st *state.State) chain.RepairSettings {
	r := st.Repair
	r.Share, r.ReplaceAfterMs = uint8(r.EffectiveShare()), s.cfg.Limits.With(r).ReplaceAfter/chain.Millisecond
	return r
}

// checkFeature returns an error unless a command of a feature level can be committed. The log's own refusal would come
// too late, because a voter of an older release stops at an unknown command.
func (s *Server) checkFeature(level uint32) error {
	if st := s.newest(); st == nil || st.Cluster.IsZero() {
		return cmp.Or(s.checkMajority(), ErrNoLeader)
	} else if st.Feature < level {
		return &state.RefusedError{Reason: state.ErrNeedsUpgrade.Error()}
	}
	return s.checkMajority()
}

// Force is an operator's order to restart a chain from a replica that may lack
// acknowledged writes.
type Force struct {
	Chain chain.ChainID
	// Expect is the epoch that the operator saw. The order is refused in any other epoch.
	Expect  chain.Epoch
	Replica chain.ReplicaID
	// WithoutNewer is set if newer replicas on absent stores are lost for good.
	WithoutNewer bool
	// Reason is stored permanently. Required.
	Reason string
}

// Force restarts a dead chain from a replica that may lack acknowledged writes. It is
// refused while a member that has all of them, or a newer replica, can serve.
func (s *Server) Force(ctx context.Context, f Force) error {
	if err := s.checkMajority(); err != nil {
		return err
	}
	st, obs, err := s.plannerInput()
	if err != nil {
		return err
	}
	if err := state.CheckForce(st, obs, f.Chain, f.Replica, f.WithoutNewer); err != nil {
		return &state.RefusedError{Reason: err.Error()}
	}
	if f.Reason == "" {
		return &state.RefusedError{Reason: "a forced start needs a reason"}
	}
	err = s.do(ctx, state.Command{Change: &state.ChangeChain{
		Chain: f.Chain, Expect: f.Expect, Kind: state.ChangeForce, Replicas: []chain.ReplicaID{f.Replica}, Reason: f.Reason,
	}})
	s.wake()
	return err
}
