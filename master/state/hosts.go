package state

import (
	"fmt"
	"slices"

	"catena/chain"
)

// CheckHosts refuses the commands of a removal that leaves too few working hosts, unless AcceptHostRisk is set. Preview only warns.
// A removal can be final within seconds, so a warning in its plan would come too late.
func (p *Proposal) CheckHosts(st *State, obs Observed, cmds []Command) error {
	why := st.whyTooFewHosts(obs, p.Intent)
	if why == "" || p.AcceptHostRisk {
		return nil
	}
	if _, err := st.cloneAndExecute(cmds); err != nil {
		return nil // the log refuses it, with a better reason
	}
	why += "; a finished removal cannot be undone; first bring back or add a host, or finish a drain, or use --accept-host-risk"
	if len(st.Coding.Codes) > 0 {
		why += ", which also accepts that the loss of one host makes coded objects unreadable"
	}
	return &RefusedError{Reason: why}
}

// whyTooFewHosts describes the risk if c removes a working host, and leaves fewer than the factor. Otherwise it returns "".
// A standalone server is exempt.
func (st *State) whyTooFewHosts(obs Observed, c *SetIntent) string {
	if c == nil || c.Intent != chain.IntentRemove || len(st.Nodes) == 0 {
		return ""
	}
	stays := func(s *Store) bool { return s.Stays() && !c.names(st, s) }
	left := st.countHosts(func(s *Store) bool { return obs.up(st, s.ID) && stays(s) })
	// A new leader may not have heard from the store yet.
	isBeingRemoved := func(s *Store) bool { return c.names(st, s) && !obs.down(st, s.ID) && st.isInUse(s) }
	before := st.countHosts(func(s *Store) bool { return obs.up(st, s.ID) && stays(s) || isBeingRemoved(s) })
	if left >= int(st.Factor) || left == before {
		return ""
	}
	hosts := "hosts"
	if left == 1 {
		hosts = "host"
	}
	return fmt.Sprintf("only %d working %s would remain for %d copies, so chains could stop if one fails", left, hosts, st.Factor)
}

// isInUse reports whether a store stays, or has an unfinished drain. A store that is being removed does not count, so that
// an operator can repeat the order.
func (st *State) isInUse(s *Store) bool {
	hasMember := func(c *Chain) bool { return c.HasMember(s.ID) }
	return s.Stays() || s.Intent == chain.IntentDrain && slices.ContainsFunc(st.Chains, hasMember)
}
