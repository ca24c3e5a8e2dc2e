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
		if c.Kind == state.LockNode {
			if err := s.checkLock(ctx, v, c.Node); err != nil {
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

// checkLock refuses to lock out a node that the masters need for their majority. Nothing could undo that.
func (s *Server) checkLock(ctx context.Context, leader *voter, node chain.NodeID) error {
	if err := s.barrier(ctx, leader); err != nil { // an earlier leader may have locked out another node
		return err
	}
	st, servers := leader.fsm.state(), leader.servers()
	left := voters(slices.DeleteFunc(slices.Clone(servers), func(sv raft.Server) bool {
		at := s.seatOf(sv)
		n := st.Node(cmp.Or(at.node, s.cfg.self()))
		return n == nil || n.ID == node || n.Trust.Locked || !s.runs(at)
	}))
	if 2*left > voters(servers) {
		return nil
	}
	return &state.RefusedError{Reason: fmt.Sprintf("only %d of %d voters would work without node %s, so the masters would stop; "+
		"bring back the other voters, or cut its host off and restore the masters first", left, voters(servers), shortID(node))}
}

// isReportOf reports whether the order only records the credentials of a node.
func (o Order) isReportOf(node chain.NodeID) bool {
	c := o.Trust
	o.Trust = nil
	return c != nil && c.Kind == state.SetCredentials && c.Node == node && o.isStatus()
}
