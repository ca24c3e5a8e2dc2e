package state

import (
	"fmt"

	"catena/chain"
)

// CheckRisks refuses the commands of a proposal that the operator has to confirm. Preview only warns.
// A removal can be final within seconds, so a warning in its plan would come too late.
func (p *Proposal) CheckRisks(st *State, obs Observed, cmds []Command) error {
	if err := p.checkDataLoss(st); err != nil {
		return err
	}
	if p.AcceptHostRisk {
		return nil
	}
	after, err := st.cloneAndExecute(cmds)
	if err != nil {
		return nil // the log refuses it, with a better reason
	}
	if why := p.whyTooFewHosts(st, after, obs); why != "" {
		why += "; a finished removal cannot be undone; first bring back or add a host, or finish a drain, or use --accept-host-risk"
		if len(st.Coding.Codes) > 0 {
			why += ", which also accepts that the loss of one host makes coded files unreadable"
		}
		return &RefusedError{Reason: why}
	}
	if why := st.whyLimitLifted(after); why != "" {
		return &RefusedError{Reason: why + "; first add disks elsewhere, or confirm with --accept-host-risk"}
	}
	return nil
}

// removal returns what the proposal removes, or nil.
func (p *Proposal) removal() *SetIntent {
	switch {
	case p.Layout != nil:
		return &SetIntent{Stores: p.Layout.Remove, Intent: chain.IntentRemove}
	case p.Intent != nil && p.Intent.Intent == chain.IntentRemove:
		return p.Intent
	}
	return nil
}

// checkDataLoss refuses an unconfirmed removal that may delete the only copies of writes that a forced start gave up.
// The removal of a store that a loss keeps needs no consent, because it waits for the release.
func (p *Proposal) checkDataLoss(st *State) error {
	removal := p.removal()
	if removal == nil || p.AcceptDataLoss {
		return nil
	}
	for _, s := range st.Stores {
		if st.unkeptOn(s.ID) > 0 && removal.names(st, s) {
			return &RefusedError{Reason: fmt.Sprintf("disk %s may have the only copies of writes that `catena recover` gave up, and a removal "+
				"deletes them: copy its directory if it still exists, and then confirm with --i-accept-data-loss", shortID(s.ID))}
		}
	}
	return nil
}

// whyTooFewHosts describes the risk if the proposal removes a working host, and leaves fewer than HostsFor in the state after it. Otherwise it returns "".
// A standalone server is exempt.
func (p *Proposal) whyTooFewHosts(st, after *State, obs Observed) string {
	c := p.removal()
	if c == nil || len(st.Nodes) == 0 {
		return ""
	}
	stays := func(s *Store) bool { return s.Stays() && !c.names(st, s) }
	left := st.stores().countHosts(func(s *Store) bool { return obs.up(st, s.ID) && stays(s) })
	// A new leader may not have heard from the store yet.
	isBeingRemoved := func(s *Store) bool { return c.names(st, s) && !obs.down(st, s.ID) && st.chains().isInUse(s) }
	before := st.stores().countHosts(func(s *Store) bool { return obs.up(st, s.ID) && stays(s) || isBeingRemoved(s) })
	if left >= HostsFor(after.Factor, after.Coding.Parity()) || left == before {
		return ""
	}
	hosts := "hosts"
	if left == 1 {
		hosts = "host"
	}
	return fmt.Sprintf("only %d working %s would remain for %d copies, so files could be unavailable if one fails", left, hosts, after.Factor)
}
