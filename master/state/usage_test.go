package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"catena/chain"
	"catena/chain/longtest"

	"github.com/stretchr/testify/require"
)

const gib = 1 << 30

// disk describes a store for growing.
type disk struct {
	zone, host, class string
	capacity          int64
}

func disksOn(host string, n int) []disk {
	return slices.Repeat([]disk{{host: host, capacity: 100 * gib}}, n)
}

// growing returns a sim that has begun with the first three disks, with 1 GiB in each data chain, and to which the others
// were offered. Stores are numbered from 1.
func growing(t *testing.T, disks ...disk) *sim {
	s := manyChains(t)
	s.sizes, s.capacity = map[chain.ChainID]int64{}, map[chain.StoreID]int64{}
	for _, c := range s.st.Chains {
		s.sizes[c.Config.Chain] = gib * int64(oneIf(c.Config.Kind == chain.KindData))
	}
	for i, d := range disks {
		n := NewStore{ID: sid(i + 1), Domain: [4]string{d.zone, "", d.host, fmt.Sprint("d", i)}, Class: d.class}
		if i < 3 {
			s.st.Stores[i].Domain, s.st.Stores[i].Class = n.Domain, n.Class
		}
		s.offer, s.capacity[n.ID] = append(s.offer, Offer{Store: n}), d.capacity
		s.set(i+1, Health{Alive: true, Incarnation: 1})
	}
	return s
}

// bytesOn returns the size of the serving replicas on a store.
func (s *sim) bytesOn(id int) (n int64) {
	for _, c := range s.st.chains().where(func(c *Chain) bool { return c.HasMember(sid(id)) }) {
		n += s.sizes[c.Config.Chain]
	}
	return n
}

// domains returns in how many different failure domains of a level a chain is.
func (s *sim) domains(c *Chain, level int) int {
	seen := map[string]bool{}
	for _, r := range c.Config.Serving {
		seen[fmt.Sprint(s.st.Store(r.Store).Domain[:level+1])] = true
	}
	return len(seen)
}

func TestStoresAreFilledInProportionToTheirCapacity(t *testing.T) {
	s := growing(t, append(disksOn("h", 4), disk{host: "h", capacity: 50 * gib}, disk{host: "h", capacity: 150 * gib})...)
	s.run()
	for i := 1; i <= 6; i++ {
		require.InEpsilon(t, 96*s.capacity[sid(i)]/600, s.bytesOn(i), 0.15, "store %d", i)
	}
}

func TestBalanceCountsBytesNotReplicas(t *testing.T) {
	s := growing(t, disksOn("h", 6)...)
	for id := chain.ChainID(14); id < 22; id++ {
		s.sizes[id] = 5 * gib
	}
	s.run()
	for i := 1; i <= 6; i++ {
		require.InEpsilon(t, 32*gib, s.bytesOn(i), 0.1, "store %d", i)
	}
}

func TestSmallDifferencesCauseNoMoves(t *testing.T) {
	s := growing(t, disksOn("h", 4)...)
	s.run()
	for _, c := range s.st.chains().where(func(c *Chain) bool { return c.HasMember(sid(1)) && !c.HasMember(sid(2)) }) {
		s.sizes[c.Config.Chain] += s.sizes[c.Config.Chain] / 10
	}
	s.sizes[45] = 0 // it would fit into any gap
	require.Less(t, s.run(), 2)
}

// Regression: a new cluster of equal disks moved dozens of replicas during its first gigabytes. Chance may still cause a single move.
func TestRandomWritesRarelyCauseMoves(t *testing.T) {
	longtest.Skip(t)
	const histories = 20
	moves := 0
	for seed := range uint64(histories) {
		s := growing(t, disksOn("h", 8)...)
		s.run()
		clear(s.sizes)
		chains := s.st.chains().where(func(c *Chain) bool { return c.Config.Kind == chain.KindData })
		rng := rand.New(rand.NewPCG(seed, 2))
		for range 4 {
			for range gib / chain.MaxChunk {
				s.sizes[chains[rng.IntN(len(chains))].Config.Chain] += chain.MaxChunk
			}
			moves += s.run()
		}
	}
	t.Logf("%d moves in %d histories", moves, histories)
	require.Less(t, moves, histories/2)
}

func TestStoresOnOneDiskShareItsCapacity(t *testing.T) {
	s := growing(t, disksOn("h", 6)...)
	s.offer[5].Store.Domain = s.offer[4].Store.Domain
	obs := s.observed(nil)
	s.round(nil, 100)
	obs.Stores[sid(5)], obs.Stores[sid(6)] = Health{Alive: true, Free: 60, Used: 30}, Health{Alive: true, Free: 60, Used: 10}
	got := map[chain.StoreID]int64{}
	for _, x := range newPlanner(s.st, obs).cluster.stores {
		got[x.ID] = x.usage.Capacity
	}
	require.Equal(t, []int64{100 * gib, 50, 50}, []int64{got[sid(4)], got[sid(5)], got[sid(6)]})
}

// A host with three disks that had grown by two hosts with one disk each kept 13 of 45 chains entirely on itself.
func TestChainsSpreadOverHostsWhateverTheirSize(t *testing.T) {
	s := growing(t, slices.Concat(disksOn("a", 3), disksOn("b", 1), disksOn("c", 1))...)
	s.run()
	for _, c := range s.st.Chains {
		require.Equal(t, 3, s.domains(c, 2), "chain %d", c.Config.Chain)
	}
	for i := 1; i <= 3; i++ {
		require.InDelta(t, 15, s.on(i), 2)
	}
}

func TestChainsFollowAChangeOfZonesOrRacks(t *testing.T) {
	longtest.Skip(t)
	var disks []disk
	for i := range 6 {
		disks = append(disks, disksOn(fmt.Sprint("h", i), 1)...)
	}
	for level, name := range []string{"zone", "rack"} {
		s := growing(t, disks...)
		s.run()
		for i := range s.offer {
			s.offer[i].Store.Domain[level] = fmt.Sprint(name, i/2)
		}
		require.Positive(t, s.run(), name)
		for _, c := range s.st.Chains {
			require.Equal(t, 3, s.domains(c, level), "%ss of chain %d", name, c.Config.Chain)
		}
	}
}

func TestIndexChainsPreferSSDsButNotOverHosts(t *testing.T) {
	ssd := func(host string) disk { return disk{host: host, class: chain.ClassSSD, capacity: 20 * gib} }
	s := growing(t, slices.Concat(disksOn("a", 1), disksOn("b", 1), disksOn("c", 1), []disk{ssd("a"), ssd("a"), ssd("b")})...)
	s.run()
	for _, c := range s.st.Chains[:13] {
		require.True(t, c.HasMember(sid(4)) != c.HasMember(sid(5)) && c.HasMember(sid(6)) && c.HasMember(sid(3)), "chain %d", c.Config.Chain)
	}
	s.set(4, Health{Broken: true})
	s.run()
	for _, c := range s.st.Chains[:13] {
		require.True(t, c.HasMember(sid(5)), "chain %d", c.Config.Chain)
	}
}

func TestClassesWaitForTheFeatureLevel(t *testing.T) {
	s := growing(t, append(disksOn("h", 3), disk{host: "h", class: chain.ClassSSD, capacity: 100 * gib})...)
	s.st.Feature = chain.FeatureGrowth - 1
	require.Zero(t, s.run())
	require.Empty(t, s.st.Store(sid(4)).Class, "an older release cannot read it")
	require.Contains(t, Explain(s.st, s.observed(nil)).Notes[0], "catena upgrade")
	s.st.Feature = chain.FeatureGrowth
	require.Positive(t, s.run())
	require.Equal(t, chain.ClassSSD, s.st.Store(sid(4)).Class)
}

func TestAFullOrAbsentStoreStopsNoMovesOfOtherChains(t *testing.T) {
	longtest.Skip(t)
	for name, h := range map[string]Health{"absent": {Reason: "not mounted"}, "full": {Alive: true, Full: true}} {
		t.Run(name, func(t *testing.T) {
			s := growing(t, disksOn("h", 7)...)
			last := s.offer[6]
			s.offer = s.offer[:6]
			s.run()
			s.set(1, h)
			s.offer = append(s.offer, last)
			for range 60 { // it is still awaited afterwards
				s.round(s.reports(), 1000)
			}
			require.Greater(t, s.on(7), 10)
		})
	}
}

func TestMoreStoresGetMoreDataChains(t *testing.T) {
	longtest.Skip(t)
	s := growing(t, slices.Concat(disksOn("a", 3), disksOn("b", 3), disksOn("c", 2))...)
	s.dataChains = 32
	s.run()
	require.Len(t, s.st.Chains, 13+64)
	for _, c := range s.st.Chains {
		require.Equal(t, 3, s.domains(c, 2))
		require.Equal(t, c.Config.Chain > 45, s.st.Map().Pending[c.Config.Chain])
	}
	s.applyAll(Started(s.st, s.confirm()))
	require.Nil(t, s.st.Map().Pending)

	for why, c := range map[string]AddChains{
		"the last chain is 77": {After: 45, Members: [][]chain.StoreID{{sid(1), sid(2), sid(3)}}},
		"has 2 members":        {After: 77, Members: [][]chain.StoreID{{sid(1), sid(2)}}},
		"more than one":        {After: 77, Members: [][]chain.StoreID{{sid(1), sid(2), sid(2)}}},
		"unknown store":        {After: 77, Members: [][]chain.StoreID{{sid(1), sid(2), sid(3)}, {sid(1), sid(2), sid(99)}}},
	} {
		require.ErrorContains(t, s.st.execute(Command{AddChains: &c}), why)
		require.Len(t, s.st.Chains, 77)
	}
}

// Regression: while the stores held a few chunks each, one had twice as many as another, and replicas moved.
func TestTheFirstChunksCauseNoMoves(t *testing.T) {
	longtest.Skip(t)
	s := growing(t, disksOn("h", 8)...)
	clear(s.sizes)
	s.run()
	chains := s.st.chains().where(func(c *Chain) bool { return c.Config.Kind == chain.KindData })
	for seed := range uint64(5) {
		clear(s.sizes)
		rng := rand.New(rand.NewPCG(seed, 2))
		for n := range 64 {
			s.sizes[chains[rng.IntN(len(chains))].Config.Chain] += chain.MaxChunk
			require.Zero(t, s.run(), "seed %d, chunk %d", seed, n)
		}
	}
}

// Chance does not explain why a new store is empty.
func TestANewStoreGetsSomeOfTheFirstChunks(t *testing.T) {
	s := growing(t, disksOn("h", 4)...)
	for id := range s.sizes {
		s.sizes[id] = min(s.sizes[id], chain.MaxChunk/4)
	}
	s.run()
	require.GreaterOrEqual(t, s.bytesOn(4), s.bytesOn(1)/2)
}

// Regression: a full cluster that gained one host got chains with all copies on that host.
func TestAddedChainsNeedRoomOnEnoughHosts(t *testing.T) {
	// Each letter is the host of a store. The first three stores are full.
	for hosts, want := range map[string]bool{"abcddd": false, "abcdde": false, "abcdef": true, "aaabbb": false, "aaaabb": true, "aaaaaa": true} {
		s := sceneOnHosts(t, hosts, 3)
		s.st.Feature, s.dataChains = chain.NewestFeature, 32
		for id := 1; id <= 3; id++ {
			s.set(id, Health{Alive: true, Full: true})
		}
		p := newPlanner(s.st, s.observed(nil))
		p.adder.addChains()
		require.Equal(t, want, len(p.out.cmds) > 0, hosts)
	}
}
