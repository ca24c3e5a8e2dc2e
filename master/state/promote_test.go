package state

import (
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// lastMemberWithJoiner returns a sim in which store 1 is absent. In chains 1 (index) and 3 (data),
// store 2 is the only member left, and has just reported its joiner on store 3 in sync.
func lastMemberWithJoiner(t *testing.T) (*sim, []chain.Report) {
	s := scene(t, 3, 2)
	s.work()
	s.set(1, Health{Reason: "silent"})
	s.passWaitForAbsent()
	s.round(nil, 100)
	s.round(nil, 100)
	for _, id := range []chain.ChainID{1, 3} {
		require.Equal(t, []chain.ReplicaID{rep(2, 1)}, s.cfg(id).Serving)
		require.Equal(t, []chain.ReplicaID{rep(3, 2)}, s.cfg(id).Syncing)
	}
	return s, s.reports()
}

func TestAnIndexJoinerIsNotPromotedBehindAFailedTail(t *testing.T) {
	s, reports := lastMemberWithJoiner(t)
	s.set(2, Health{Broken: true})
	s.round(reports, 100)
	require.Len(t, s.cfg(1).Serving, 1, "the joiner would wait for a lease from the failed tail")
	require.Len(t, s.cfg(3).Serving, 2, "without leases, the joiner can continue alone")
	s.set(1, Health{Alive: true})
	s.settleDown()
	for _, c := range s.st.Chains {
		require.Len(t, c.Config.Serving, 2, dump(s.st))
	}
}

// A chain cannot continue from an unsettled tail alone. So status must not advise replacing the other member
// if that fails now.
func TestAMemberIsTheOnlyCopyUntilTheNextOneIsSettled(t *testing.T) {
	s, reports := lastMemberWithJoiner(t)
	s.round(reports, 100)
	only := func() (ids []chain.ChainID) {
		for _, c := range s.st.OnlyOn(sid(2), s.confirm()) {
			ids = append(ids, c.Config.Chain)
		}
		return ids
	}
	require.Contains(t, only(), chain.ChainID(1))
	require.NotContains(t, only(), chain.ChainID(3), "members of a data chain are settled at once")
	s.settleDown()
	require.Empty(t, only())
}

// Regression: status called chains down that were only being filled.
func TestAChainIsDownWithoutASettledMember(t *testing.T) {
	s, reports := lastMemberWithJoiner(t)
	index := func() *Chain { return s.st.Chain(1) }
	require.False(t, index().Writable(s.confirm(), true), "its joiner acknowledges nothing")
	require.False(t, index().Down(s.confirm()))
	s.round(reports, 100)
	require.Len(t, index().Config.Serving, 2)
	s.set(2, Health{Broken: true})
	require.True(t, index().Down(s.confirm()), "the other member is not settled")
}

func TestAFailedJoinerIsNotPromoted(t *testing.T) {
	s, reports := lastMemberWithJoiner(t)
	s.set(2, Health{Broken: true})
	s.set(3, Health{Broken: true})
	s.round(reports, 100)
	s.set(1, Health{Alive: true})
	s.settleDown()
	for _, id := range []chain.ChainID{1, 3} {
		require.Equal(t, []chain.ReplicaID{rep(1, 1)}, s.cfg(id).Serving, "it has every acknowledged write")
	}
}
