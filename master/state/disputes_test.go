package state

import (
	"fmt"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// The chain alone would evict its head. Another chain shows that the other side's host is at fault.
func TestTheHostWithMoreOpponentsIsEvicted(t *testing.T) {
	s := scene(t, 4, 3)
	for i, store := range s.st.Stores {
		store.Domain[2] = fmt.Sprint(i)
	}
	for id, members := range map[chain.ChainID][]chain.ReplicaID{1: {rep(1, 1), rep(2, 1), rep(3, 1)}, 2: {rep(4, 1), rep(2, 1), rep(3, 1)}} {
		c := s.cfg(id)
		c.Serving, c.Settled, c.Recoverable = members, members, members
	}
	obs := s.observed(nil)
	complain := func(id chain.ChainID, lasted int64) {
		c := s.cfg(id)
		r := chain.Report{Kind: chain.ReportUnreachable, Chain: id, Epoch: c.Epoch, From: c.Head(), Replica: rep(2, 1)}
		obs.Complaints = append(obs.Complaints, Complaint{Report: r, First: s.now.Add(-lasted), Last: s.now})
	}
	complain(1, obs.Limits.DisputeAfter)
	require.Contains(t, Describe(Next(s.st, obs)), "remove 01000000/1")
	complain(2, 0)
	require.Equal(t, "chain 1 after epoch 0.1: remove 02000000/1 (it and 01000000/1 cannot reach each other)\n", Describe(Next(s.st, obs)))
}
