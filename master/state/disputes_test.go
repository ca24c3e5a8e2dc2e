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

// Regression: the last two members stalled their chain for good, although one of them reached a third host.
func TestOneOfTheLastTwoMembersIsEvictedAfterPatience(t *testing.T) {
	s := scene(t, 3, 3)
	for i, store := range s.st.Stores {
		store.Domain[2] = fmt.Sprint(i)
	}
	c, members := s.cfg(1), []chain.ReplicaID{rep(1, 1), rep(2, 1)}
	c.Serving, c.Settled, c.Recoverable = members, members, members
	obs := s.observed(nil)
	plan := func(lasted int64) string {
		r := chain.Report{Kind: chain.ReportUnreachable, Chain: 1, Epoch: c.Epoch, From: rep(1, 1), Replica: rep(2, 1)}
		obs.Complaints = []Complaint{{Report: r, First: s.now.Add(-lasted), Last: s.now}}
		for id, h := range obs.Stores {
			h.Since = s.now.Add(-lasted)
			obs.Stores[id] = h
		}
		return Describe(Next(s.st, obs))
	}
	require.NotContains(t, plan(obs.Limits.Patience), "remove", "no third host was tried")

	c.Syncing = []chain.ReplicaID{rep(3, 2)}
	require.NotContains(t, plan(obs.Limits.Patience-1), "remove")
	require.Contains(t, plan(obs.Limits.Patience), "remove 01000000/1")

	c.Syncing, obs.Evictions = nil, []Eviction{{Chain: 1, Store: rep(3, 2).Store, At: s.now}}
	require.NotContains(t, plan(obs.Limits.Patience), "remove", "an evicted member shows nothing about the tail")
	obs.Evictions[0].WasJoiner = true
	require.Contains(t, plan(obs.Limits.Patience), "remove 02000000/1")
}
