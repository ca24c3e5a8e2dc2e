package master

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"catena/chain"
	"catena/master/state"

	"github.com/hashicorp/raft"
)

// changeTrust commits a change of the cluster's secrets, and returns the version of a map that has it.
func (s *Server) changeTrust(ctx context.Context, c *state.ChangeTrust) (version uint64, err error) {
	if err := s.checkFeature(chain.FeatureSecrets); err != nil {
		return 0, err
	}
	if c.Kind == state.LockNode {
		unlock, err := s.lockProposals(ctx)
		if err != nil {
			return 0, err
		}
		defer unlock()
	}
	cmd := state.Command{Op: newOp(), Trust: c}
	err = s.withLeader(ctx, func(v *voter) error {
		if c.Kind == state.LockNode || c.Kind == state.RevokeCA {
			if err := s.checkRevocation(ctx, v, c); err != nil {
				return err
			}
		}
		err := s.applyAll(ctx, v, []state.Command{cmd})[0]
		version = v.fsm.version()
		return err
	})
	if err == nil && c.Kind != state.SetCredentials {
		s.cfg.Logger.Info("applied a change of secrets", "change", c.String())
	}
	return version, err
}

// checkRevocation refuses a lock or a revocation of the CA that would leave the masters without a majority. Nothing could undo that.
func (s *Server) checkRevocation(ctx context.Context, leader *voter, c *state.ChangeTrust) error {
	if err := s.barrier(ctx, leader); err != nil { // an earlier leader may have locked out another node
		return err
	}
	st, servers := leader.fsm.state(), leader.servers()
	count := func(match func(seat, *chain.Node) bool) int {
		return voters(slices.DeleteFunc(slices.Clone(servers), func(sv raft.Server) bool {
			at := s.seatOf(sv)
			n := st.Node(cmp.Or(at.node, s.cfg.self()))
			return n == nil || n.ID == c.Node || n.Trust.Locked || !match(at, n)
		}))
	}
	all := voters(servers)
	if left := count(func(at seat, _ *chain.Node) bool { return s.runs(at) }); c.Kind == state.LockNode && 2*left <= all {
		return &state.RefusedError{Reason: fmt.Sprintf("only %d of %d voters would work without node %s, so the masters would stop; "+
			"bring back the other voters, or cut its host off and restore the masters first", left, all, shortID(c.Node))}
	}
	// Without a CA, only recorded keys identify the voters that must commit the next one.
	if left := count(func(_ seat, n *chain.Node) bool { return !n.Trust.Key.IsZero() }); 2*left <= all {
		return &state.RefusedError{Reason: fmt.Sprintf("only %d of %d voters have recorded their node's key, so the masters would stop without the CA; "+
			"nodes do that just after an upgrade or a join: try again, or read their logs", left, all)}
	}
	return nil
}

// isReportOf reports whether the order only records the credentials of a node.
func (o Order) isReportOf(node chain.NodeID) bool {
	c := o.Trust
	o.Trust = nil
	return c != nil && c.Kind == state.SetCredentials && c.Node == node && o.isStatus()
}
