package raftlog

import "github.com/hashicorp/raft"

// Nudge is a former name.
//
// Deprecated: use StartElection.
func (h *Hub) Nudge(addr raft.ServerAddress) error { return h.StartElection(addr) }
