package state

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

var code21 = chain.Code{K: 2, M: 1}

// try applies a command that may be refused.
func (s *sim) try(cmd Command) error {
	s.index++
	cmd.Op = chain.OpID{4, byte(s.index), byte(s.index >> 8)}
	return s.st.Apply(s.index, cmd).Err()
}

// enable enables a code, and plans until its groups have started.
func (s *sim) enable(code chain.Code) {
	s.st.Feature = chain.FeatureCoding
	require.NoError(s.t, s.try(Command{Coding: &SetCoding{Code: code}}))
	s.settleDown()
}

// withGroups returns a sim with a code, and hosts that have the given numbers of disks. Stores are numbered from 1.
func withGroups(t *testing.T, code chain.Code, disks ...int) *sim {
	var hosts []string
	for host, n := range disks {
		hosts = append(hosts, slices.Repeat([]string{fmt.Sprint("h", host)}, n)...)
	}
	s := newSim(t, len(hosts), 3)
	for i, host := range hosts {
		s.st.Stores[i].Domain[2] = host
	}
	s.enable(code)
	return s
}

// addDisk offers a store on a host.
func (s *sim) addDisk(host string) {
	n := newStores(1, s.next)[0]
	n.Domain[2] = host
	s.offer = append(s.offer, Offer{Store: n})
	s.set(s.next, Health{Alive: true, Incarnation: 1})
	s.next++
}

// positions returns the chains of the first group.
func (s *sim) positions() []*Chain {
	first := s.st.Groups(s.st.Coding.Code)[0]
	return append([]*Chain{first}, s.st.Siblings(first)...)
}

// requireSpread checks that each group takes writes, and has these numbers of positions on its hosts, in ascending order.
func (s *sim) requireSpread(want ...int) {
	for _, g := range s.st.Groups(s.st.Coding.Code) {
		positions, ok := s.st.Map().Positions(g.Config.Chain)
		require.True(s.t, ok, dump(s.st))
		onHost := map[string]int{}
		for _, c := range positions {
			require.Len(s.t, c.Serving, 1)
			onHost[s.st.Store(c.Head().Store).Domain[2]]++
		}
		require.Equal(s.t, want, slices.Sorted(maps.Values(onHost)), "group %d", g.Config.Chain)
	}
}

// positionsOn returns the number of a store's positions whose shard number is below a limit.
func (s *sim) positionsOn(id chain.StoreID, below uint8) int {
	return len(s.st.chains().where(func(c *Chain) bool { return c.isCoded() && c.Config.Shard.Number < below && c.HasMember(id) }))
}

func TestGroupsAreSpreadOverHosts(t *testing.T) {
	for _, c := range []struct {
		disks, want []int
		isEven      bool
	}{
		{[]int{6}, []int{6}, true},
		{[]int{2, 2, 2}, []int{2, 2, 2}, true},
		{[]int{3, 3, 3}, []int{2, 2, 2}, true},
		{[]int{4, 2, 2}, []int{2, 2, 2}, false},
		{[]int{4, 2, 1}, []int{1, 2, 3}, false},
	} {
		t.Run(fmt.Sprint(c.disks), func(t *testing.T) {
			s := withGroups(t, chain.DefaultCode, c.disks...)
			s.requireSpread(c.want...)
			require.Len(t, s.st.Groups(chain.DefaultCode), positionsPerStore*len(s.st.Stores)/6)
			for _, store := range s.st.Stores {
				require.NotZero(t, s.positionsOn(store.ID, 4), "each store serves reads")
				if c.isEven {
					require.InDelta(t, positionsPerStore, s.positionsOn(store.ID, 6), 1)
				}
			}
		})
	}
}

func TestGrowthSpreadsGroupsByOneMoveAtATime(t *testing.T) {
	s := withGroups(t, chain.DefaultCode, 6)
	for _, host := range []string{"h1", "h1", "h2", "h2"} {
		s.addDisk(host)
	}
	most := 0
	for rounds := 0; s.round(s.reports(), 1<<20)+s.decode() > 0; rounds++ {
		require.Less(t, rounds, 200, "the moves do not end")
		s.work()
		for _, g := range s.st.Groups(chain.DefaultCode) {
			moving := 0
			for _, c := range append(s.st.Siblings(g), g) {
				moving += len(c.Config.Serving) + len(c.Config.Syncing) - 1
			}
			most = max(most, moving)
			require.Zero(t, g.Config.Shard.Generation, "a move needs no rebuild")
		}
	}
	require.Equal(t, 1, most)
	s.requireSpread(2, 2, 2)
	require.Len(t, s.st.Groups(chain.DefaultCode), positionsPerStore*10/6)
}

func TestADrainMovesPositionsIfEnoughStoresRemain(t *testing.T) {
	s := withGroups(t, chain.DefaultCode, 7)
	require.NoError(t, s.propose(intent(chain.IntentRemove, 1)))
	s.settleDown()
	require.False(t, s.st.IsNeeded(sid(1)))
	s.requireSpread(6)
	require.ErrorContains(t, s.propose(intent(chain.IntentDrain, 2)), "5 disks would remain, but the erasure code needs 6")
}

func TestCodesAndFactorsThatAreRefused(t *testing.T) {
	s := scene(t, 5, 2)
	enable := func(k, m uint8) error { return s.try(Command{Coding: &SetCoding{Code: chain.Code{K: k, M: m}}}) }
	s.st.Feature = chain.FeatureCoding - 1
	require.ErrorContains(t, enable(2, 1), ErrNeedsUpgrade.Error())
	s.st.Feature++
	require.ErrorContains(t, enable(1, 1), "want 2 to 16 data shards")
	require.ErrorContains(t, enable(5, 1), "the code 5+1 needs 6 disks, and there are 5")
	require.ErrorContains(t, enable(2, 2), "needs a factor of at least 3, not 2")
	require.False(t, s.st.Coding.IsEnabled())

	s.setFactor(3)
	for _, code := range []chain.Code{{K: 2, M: 2}, {K: 2, M: 1}, {K: 3, M: 1}, {K: 4, M: 1}, {K: 2, M: 1}} {
		require.NoError(t, enable(code.K, code.M))
	}
	require.ErrorContains(t, enable(3, 2), "has 4 codes already")
	s.st.Feature = chain.FeatureCapacity
	require.NoError(t, enable(3, 2), "a server that keeps growing needs more")
	require.ErrorContains(t, s.try(Command{Factor: &SetFactor{Expect: 3, Factor: 2}}), "needs a factor of at least 3")
	_, err := PreviewFactor(s.st, s.observed(nil), 2)
	require.ErrorContains(t, err, "needs a factor of at least 3")
}

func TestABucketsCodeLeavesTheDefaultAlone(t *testing.T) {
	s := withGroups(t, code21, 4)
	other := chain.Code{K: 3, M: 1}
	require.NoError(t, s.try(Command{Coding: &SetCoding{Code: other, ForBuckets: true, IsDefault: true}}))
	s.settleDown()
	require.Equal(t, chain.Coding{Code: code21, Codes: []chain.Code{code21, other}}, s.st.Map().Coding)
	require.Len(t, s.st.Groups(other), positionsPerStore)
}

func TestTabletsCommitAfterAsManyLossesAsTheCodeSurvives(t *testing.T) {
	s := withGroups(t, chain.DefaultCode, 6)
	want := map[chain.Kind]int{chain.KindIndex: 4, chain.KindData: 3, chain.KindCoded: 1}
	for _, c := range s.st.Chains {
		require.Len(t, c.Config.Serving, want[c.Config.Kind])
	}
}

func TestTheLogRefusesInvalidGroups(t *testing.T) {
	s := withGroups(t, code21, 4)
	add := func(after chain.ChainID, code chain.Code, stores ...chain.StoreID) error {
		return s.try(Command{AddGroups: &AddGroups{After: after, Code: code, Members: [][]chain.StoreID{stores}}})
	}
	last := s.st.chains().lastID()
	require.ErrorContains(t, add(last, chain.DefaultCode), "the code 4+2 is not enabled")
	require.ErrorContains(t, add(last-1, code21, sid(1), sid(2), sid(3)), "the last chain is")
	require.ErrorContains(t, add(last, code21, sid(1), sid(2)), "a group of 2 positions, want 3")
	require.ErrorContains(t, add(last, code21, sid(1), sid(2), sid(1)), "share a store")
	require.ErrorContains(t, add(last, code21, sid(1), sid(2), sid(9)), "unknown store")
	require.NoError(t, add(last, code21, sid(1), sid(2), sid(3)))
	_, ok := s.st.Map().Positions(last + 1)
	require.False(t, ok, "a new group takes no writes before it has started")

	p := s.positions()
	taken := chain.ReplicaID{Store: p[1].Config.Head().Store, Incarnation: p[0].Next}
	require.ErrorContains(t, s.change(p[0], ChangeJoin, taken), "has another position of the group")
	require.ErrorContains(t, s.change(p[0], ChangeRebuild, taken), "has another position of the group")
	require.ErrorContains(t, s.change(p[0], ChangeRebuild, p[0].Config.Head()), "would have to be incarnation")
	require.ErrorContains(t, s.change(p[0], ChangeRebuild, rep(9, 2)), "is not live")
	require.ErrorContains(t, s.change(p[0], ChangeForce, p[0].Config.Head()), "is rebuilt from the others")
	require.ErrorContains(t, s.change(s.st.Chain(1), ChangeRebuild, taken), "is not a position")
}

func (s *sim) change(c *Chain, kind ChangeKind, r chain.ReplicaID) error {
	return s.try(Command{Change: &ChangeChain{Chain: c.Config.Chain, Expect: c.Config.Epoch, Kind: kind, Replicas: []chain.ReplicaID{r}, Reason: "test"}})
}
