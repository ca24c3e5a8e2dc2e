package state

import (
	"slices"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// setRange sets the health of the stores from first to last.
func (s *sim) setRange(first, last int, h Health) {
	for id := first; id <= last; id++ {
		s.set(id, h)
	}
}

func TestPositionsWaitForALostHost(t *testing.T) {
	s := withGroups(t, chain.DefaultCode, 3, 3, 2)
	s.setRange(7, 8, Health{})
	s.settleDown()
	require.Empty(t, s.st.CrowdedDomains())
	require.Contains(t, Explain(s.st, s.observed(nil)).Waits[s.positions()[5].Config.Chain],
		`in host "h2", because any other host would hold more than 2 positions`)

	s.addDisk("h3")
	s.addDisk("h3")
	s.settleDown()
	s.requireSpread(2, 2, 2)
}

func TestNewGroupsWaitForALostHost(t *testing.T) {
	s := scene(t, 8, 3)
	for i, store := range s.st.Stores {
		store.Domain[2] = string("aaabbbcc"[i])
	}
	s.setRange(7, 8, Health{})
	s.enable(chain.DefaultCode)
	require.Empty(t, s.st.Groups(chain.DefaultCode))
	require.Contains(t, Explain(s.st, s.observed(nil)).Notes,
		"no groups of 4+2 are added while stores are absent or full, because one host would hold more than 2 positions of each")
	s.setRange(7, 8, Health{Alive: true})
	s.settleDown()
	require.NotEmpty(t, s.st.Groups(chain.DefaultCode))
	s.requireSpread(2, 2, 2)
}

func TestADrainWaitsRatherThanCrowdAHost(t *testing.T) {
	s := withGroups(t, code21, 2, 1, 2)
	s.set(5, Health{})
	s.settleDown()
	require.NoError(t, s.checkRisks(intent(chain.IntentDrain, 4)))
	require.NoError(t, s.propose(intent(chain.IntentDrain, 4)))
	s.settleDown()
	s.requireSpread(1, 1, 1)
	require.Contains(t, newPlanner(s.st, s.observed(nil)).explainer.whyNotMoved(s.positions()[2]), `in host "h2"`)
}

// An even spread over the two zones would put three positions on the only host of one.
func TestTheLimitOnHostsComesBeforeTheSpreadOverZones(t *testing.T) {
	s := withGroups(t, chain.DefaultCode, 6)
	for _, host := range []string{"h1", "h1", "h2", "h2"} {
		s.addDisk(host)
		s.offer[len(s.offer)-1].Store.Domain[0] = "other"
		s.settleDown()
	}
	s.requireSpread(2, 2, 2)
}

func TestADrainThatLiftsTheLimitNeedsConfirmation(t *testing.T) {
	s := withGroups(t, chain.DefaultCode, 3, 3, 2)
	require.NoError(t, s.checkRisks(intent(chain.IntentDrain, 1)))
	removal := intent(chain.IntentRemove, 7, 8)
	require.ErrorContains(t, s.checkRisks(removal), "one host would hold more than 2 shards of each file with the code 4+2")
	f, err := Preview(s.st, s.observed(nil), removal)
	require.NoError(t, err)
	require.Contains(t, f.Notes[len(f.Notes)-1], "needs --accept-host-risk")

	s.setRange(7, 8, Health{})
	removal.AcceptHostRisk = true
	require.NoError(t, s.checkRisks(removal))
	require.NoError(t, s.propose(removal))
	s.settleDown()
	s.requireSpread(3, 3)
	require.True(t, s.st.CrowdedDomains()[0].IsHost())
}

func TestAFailingDiskIsNotDrainedIfThatLiftsTheLimit(t *testing.T) {
	for store, drains := range map[int]int{1: 1, 7: 0} {
		s := withGroups(t, chain.DefaultCode, 3, 2, 2)
		s.set(store, Health{Alive: true, Failing: true})
		require.Len(t, DrainFailing(s.st, s.observed(nil)), drains, "store %d", store)
	}
}

// Regression: a sibling moved to the new disk, and the limit kept the lost position from the store that it had left.
func TestAMoveLeavesTheOnlyTargetToARebuild(t *testing.T) {
	s := withGroups(t, chain.DefaultCode, 3, 2, 1)
	s.addDisk("h2")
	s.set(6, Health{})
	s.planAll()
	s.settleDown()
	s.requireWritableGroups(t)
}

// Regression: one rebuild took the new disk, although it had a replacement. The spread limit barred the other rebuild from that replacement.
func TestARebuildLeavesTheOnlyTargetToAnother(t *testing.T) {
	s := withGroups(t, chain.DefaultCode, 3, 2, 1)
	s.set(6, Health{})
	s.replace(1)
	s.addDisk("h2")
	s.planAll()
	s.settleDown()
	s.requireWritableGroups(t)
}

// Regression: two new disks counted as two targets, although their host had room for one position. A sibling moved there.
func TestAMoveLeavesTheLastPlaceOfAHostToARebuild(t *testing.T) {
	s := withGroups(t, chain.DefaultCode, 3, 1, 1, 1)
	s.set(6, Health{})
	s.addDisk("h1")
	s.addDisk("h1")
	s.planAll()
	s.settleDown()
	s.requireWritableGroups(t)
}

// Regression: the same happened with a rebuild that had a replacement of its own.
func TestARebuildLeavesTheLastPlaceOfAHostToAnother(t *testing.T) {
	s := withGroups(t, chain.DefaultCode, 3, 1, 1, 1)
	s.st.Paused = true
	s.set(6, Health{})
	s.replace(1)
	s.addDisk("h1")
	s.addDisk("h1")
	s.planAll()
	s.settleDown()
	s.requireWritableGroups(t)
}

// Regression: no store was kept while the group was unreadable, so a sibling moved to the new disk during a reboot.
func TestATargetIsKeptWhileAnotherHostRestarts(t *testing.T) {
	s := withGroups(t, chain.DefaultCode, 3, 2, 1)
	s.setRange(4, 6, Health{})
	s.addDisk("h2")
	s.planAll()
	s.setRange(4, 5, Health{Alive: true, Incarnation: 1})
	s.settleDown()
	s.requireWritableGroups(t)
}

func (s *sim) requireWritableGroups(t *testing.T) {
	for _, g := range s.st.Groups(chain.DefaultCode) {
		_, isWritable := s.st.Map().Positions(g.Config.Chain)
		require.True(t, isWritable, "group %d", g.Config.Chain)
	}
}

// Regression: all new stores were kept for positions that could not be rebuilt, so irreplaceable shards could not leave a disk.
func TestAStoreOfUnreadableGroupsCanBeDrained(t *testing.T) {
	s := withGroups(t, chain.DefaultCode, 6)
	s.setRange(4, 6, Health{})
	for range 4 {
		s.addDisk("h0")
	}
	s.settleDown()
	require.NoError(t, s.propose(intent(chain.IntentDrain, 1)))
	s.settleDown()
	require.Empty(t, s.st.chains().where(func(c *Chain) bool { return c.isCoded() && c.HasMember(sid(1)) }))
}

// Regression: the explanation blamed a reservation that the planner ignores in this case.
func TestTheDrainOfAnUnreadableGroupDoesNotWaitForReservations(t *testing.T) {
	s := withGroups(t, chain.DefaultCode, 6)
	s.setRange(4, 6, Health{})
	s.addDisk("h0")
	s.settleDown()
	require.NoError(t, s.propose(intent(chain.IntentDrain, 1)))
	p := newPlanner(s.st, s.observed(nil))
	c := s.st.chains().where(func(c *Chain) bool { return c.isCoded() && c.HasMember(sid(1)) })[0]
	require.True(t, slices.Contains(p.chooser.reservedForSiblings(p.cluster.view(c)), p.cluster.store(sid(7))))
	require.NotContains(t, p.explainer.whyNotMoved(c), "reserved")
}
