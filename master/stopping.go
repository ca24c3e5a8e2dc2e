package master

import (
	"context"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/transport"

	"github.com/hashicorp/raft"
)

// This file handles planned stops of nodes. Every step only shortens the pause: if one fails, the stop is handled like a crash.

// StopService takes a StopNotice and returns a StopAck.
const StopService = "master.stop"

// maxStopNotice limits an encoded StopNotice, in bytes.
const maxStopNotice = 1 << 10

// StopNotice announces that the sender's process is about to end. Its later heartbeats are ignored.
type StopNotice struct {
	// Start has the same value as in the sender's heartbeats.
	Start uint64 `json:"start"`
}

// StopAck is the reply to a StopNotice.
type StopAck struct {
	// Leads is set if the receiver is the leader. It then removes the sender's replicas from the chains that can spare them.
	Leads bool `json:"leads,omitempty"`
}

// stoppedReason is the reason for the absence of a node that has announced its stop.
const stoppedReason = "it was stopped"

func (n *nodes) serveStop(_ context.Context, from transport.Peer, notice StopNotice) (StopAck, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if o := n.byID[from.Node]; o == nil || o.start != notice.Start {
		return StopAck{}, nil // a late notice must not affect the next process
	}
	n.loseLocked(from.Node, stoppedReason)
	return StopAck{Leads: n.s.leader() != nil}, nil
}

// NoteOwnStop records that the stores of this process are about to stop. The caller must not report them as alive afterwards.
func (s *Server) NoteOwnStop() {
	var own []chain.StoreID
	if st := s.newest(); st != nil {
		for _, r := range st.Stores {
			if r.Node == s.cfg.self() && r.State == chain.StoreLive {
				own = append(own, r.ID)
			}
		}
	}
	s.obs.LoseTogether(own, "its node is absent: "+stoppedReason, false)
}

// Resign passes the leadership to a voter on another node, and waits until this process follows it. It does nothing unless this
// process leads and the other nodes have a majority without it.
func (s *Server) Resign(ctx context.Context) error {
	v := s.leader()
	if v == nil || !s.isMajority(v, func(*voter) bool { return false }) {
		return nil
	}
	servers, committed := v.servers(), v.raft.CommitIndex()
	i := slices.IndexFunc(servers, func(sv raft.Server) bool {
		at := s.seatOf(sv)
		return sv.Suffrage == raft.Voter && !at.node.IsZero() && s.hasReached(at, committed)
	})
	if i < 0 {
		return nil
	}
	to := servers[i]
	if err := s.wait(ctx, v, func() future { return v.raft.LeadershipTransferToServer(to.ID, to.Address) }); err != nil {
		return fmt.Errorf("master: transfer leadership to %s: %w", to.ID, err)
	}
	t := time.NewTicker(5 * time.Millisecond)
	defer t.Stop()
	for s.ledVoter() == nil {
		select {
		case <-t.C:
		case <-ctx.Done():
			return fmt.Errorf("master: wait for the election of %s: %w", to.ID, ctx.Err())
		}
	}
	return nil
}
