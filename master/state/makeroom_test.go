package state

import (
	"slices"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// repairedWhileFull returns a sim whose third disk had an I/O error while it was nearly full. It is back, and its
// old replicas leave no room for new ones.
func repairedWhileFull(t *testing.T) *sim {
	s := manyChains(t)
	s.sizes, s.capacity = map[chain.ChainID]int64{}, map[chain.StoreID]int64{}
	for _, c := range s.st.Chains {
		s.sizes[c.Config.Chain] = 25 * mib
	}
	for i := 1; i <= 3; i++ {
		s.capacity[sid(i)] = 45*25*mib + int64(3-i)*200*mib
		s.set(i, Health{Alive: true, Incarnation: 1})
	}
	s.settleDown()
	s.set(3, Health{Broken: true})
	s.settleDown()
	s.set(3, Health{Alive: true, Incarnation: 2})
	s.settleDown()
	require.Zero(t, s.on(3))
	return s
}

// Regression: the old replicas waited until their chains had all members, and the chains waited for the space of the old
// replicas. Deleting objects did not help, because only members delete them.
func TestOldReplicasMakeRoomForNewOnes(t *testing.T) {
	s := repairedWhileFull(t)
	s.run()
	require.Greater(t, s.on(3), 30)
	require.Positive(t, s.free(sid(3)))

	for id := range s.sizes { // objects are deleted
		s.sizes[id] = 12 * mib
	}
	s.run()
	require.Equal(t, 45, s.on(3))
}

// Regression: a new replica began to join before its store was full. Then the log no longer knew the old one, and the
// two waited for each other. Deleting objects did not help.
func TestAReplicaThatWasNeverFilledDoesNotWaitOnAFullStore(t *testing.T) {
	s := scene(t, 3, 3)
	s.set(3, Health{Broken: true})
	s.settleDown()
	s.set(3, Health{Alive: true, Incarnation: 2})
	s.round(nil, 100)
	s.round(nil, 100)
	joiner := s.cfg(1).Syncing[0]
	require.Equal(t, sid(3), joiner.Store)
	s.set(3, Health{Alive: true, Full: true, Leaving: 1 << 40})
	s.round(nil, 100)
	require.Empty(t, s.cfg(1).Syncing)
	require.Equal(t, "nothing to change\n", s.plan())
	s.applyAll(s.unneeded())
	require.Equal(t, []chain.ReplicaID{joiner}, s.st.Map().Discarded[1], "stores also remove the older ones")
	s.set(3, Health{Alive: true})
	s.settleDown()
	require.Equal(t, 4, s.on(3))
}

// Regression: it left for a store with room, came back as if it lacked only what had changed, and waited again.
func TestAReplicaThatWasNeverFilledDoesNotReturnToAFullStore(t *testing.T) {
	s := scene(t, 3, 3)
	s.set(2, Health{Broken: true})
	s.set(3, Health{Broken: true})
	s.settleDown()
	s.set(3, Health{Alive: true, Incarnation: 2})
	for s.joining(3) < 4 {
		require.NotZero(t, s.round(nil, 100))
	}
	s.set(3, Health{Alive: true, Full: true})
	s.round(nil, 100)
	require.Equal(t, 4, s.joining(3), "the chains have only one other copy")
	s.set(2, Health{Alive: true, Incarnation: 2})
	for s.joining(2) < 4 {
		require.NotZero(t, s.round(nil, 100))
	}
	s.settleDown()
	require.Equal(t, 4, s.on(2))
	require.Zero(t, s.on(3)+s.joining(3))
}

// Two stores share a disk that is too small for all their joiners. They must not be filled and emptied without end.
func TestStoresOnAFullDiskAreNotFilledAgainAndAgain(t *testing.T) {
	for _, capacity := range []int64{300, 400} {
		s := manyChains(t)
		s.sizes, s.capacity, s.disk = map[chain.ChainID]int64{}, map[chain.StoreID]int64{sid(4): capacity * mib, sid(5): capacity * mib}, map[chain.StoreID]int{sid(4): 1, sid(5): 1}
		for _, c := range s.st.Chains {
			s.sizes[c.Config.Chain] = 30 * mib
		}
		s.offer = []Offer{{Store: newStores(1, 4)[0]}, {Store: newStores(1, 5)[0]}}
		for i := 1; i <= 5; i++ {
			s.set(i, Health{Alive: true, Incarnation: 1})
		}
		s.set(3, Health{Broken: true})
		for i, quiet := 0, 0; quiet < 3; i++ {
			require.Less(t, i, 100, "%d MiB: %s", capacity, s.plan())
			s.now = s.now.Add(chain.Second)
			reports := slices.DeleteFunc(s.oneInSync(), func(r chain.Report) bool { return r.Kind == chain.ReportInSync && s.free(r.Replica.Store) <= 0 })
			n := s.round(reports, 1<<20) + len(s.unneeded())
			s.applyAll(s.unneeded())
			if quiet++; n > 0 {
				quiet = 0
			}
		}
		require.Positive(t, s.free(sid(4)), "%d MiB", capacity)
		require.Zero(t, s.joining(4)+s.joining(5), "%d MiB", capacity)
	}
}

func TestOldReplicasAreKeptWhileTheyMayBeNeeded(t *testing.T) {
	for name, change := range map[string]func(*sim){
		"another member is down": func(s *sim) { s.set(1, Health{Reason: "silent"}) },
		"another store can take its place": func(s *sim) {
			n := newStores(1, 4)[0]
			n.Domain = s.st.Stores[0].Domain // it would be the second choice
			s.offer = []Offer{{Store: n}}
			s.set(4, Health{Alive: true})
			s.round(nil, 1)
		},
		"a member is damaged": func(s *sim) {
			for _, c := range s.st.Chains {
				s.apply(Command{Op: chain.OpID{67, byte(c.Config.Chain)}, Change: &ChangeChain{Chain: c.Config.Chain, Expect: c.Config.Epoch, Kind: ChangeDamage, Replicas: c.Config.Serving[:1], Damaged: true}})
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := repairedWhileFull(t)
			require.NotEmpty(t, s.unneeded())
			change(s)
			require.Empty(t, s.unneeded())
		})
	}
}

// Without this rule, a chain that is too large for the disk would lose its old copy for nothing.
func TestAnOldReplicaIsKeptIfTheNewOneWouldNotFit(t *testing.T) {
	s := repairedWhileFull(t)
	s.sizes[1] = 1100 * mib
	s.applyAll(s.unneeded())
	f, _ := s.st.Chain(1).former(sid(3))
	require.False(t, f.Discarded)
	f, _ = s.st.Chain(2).former(sid(3))
	require.True(t, f.Discarded)
}
