package state

import (
	"maps"
	"slices"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// waitReason returns the distinct reasons for which chains are waiting.
func (s *sim) waitReason() []string {
	out := map[string]bool{}
	for _, why := range Explain(s.st, s.observed(nil)).Waits {
		out[why] = true
	}
	return slices.Sorted(maps.Keys(out))
}

func TestWhatTheChainsWaitFor(t *testing.T) {
	t.Run("nothing", func(t *testing.T) { require.Empty(t, scene(t, 3, 3).waitReason()) })
	t.Run("another store", func(t *testing.T) {
		s := scene(t, 3, 3)
		s.set(2, Health{Broken: true, Reason: "EIO"})
		require.Empty(t, s.waitReason(), "a planned change is not a wait")
		s.round(nil, 100)
		require.Equal(t, []string{"every live store already has a copy: bring back a lost store or add a new one, unless the server is repairing one"}, s.waitReason())
	})
	t.Run("an only copy after an I/O error", func(t *testing.T) {
		s := scene(t, 3, 1)
		s.set(1, Health{Broken: true, Reason: "EIO"})
		s.round(nil, 100)
		s.set(1, Health{Alive: true, Incarnation: 2})
		s.round(nil, 100)
		require.Equal(t, []string{"a member's store has failed before, and there is no other copy to replace it with; a higher factor creates one"}, s.waitReason())
	})
	t.Run("an absent store", func(t *testing.T) {
		s := scene(t, 4, 3)
		s.set(1, Health{Reason: "silent"})
		s.round(nil, 100)
		require.Len(t, s.waitReason(), 1)
		require.Contains(t, s.waitReason()[0], "after an absence of 600 s, its copy is created elsewhere")
	})
	t.Run("a surplus member that failed", func(t *testing.T) {
		s := scene(t, 3, 3)
		for _, c := range s.st.Chains {
			c.Config.Factor = 2 // the planner has not removed the third member yet
		}
		s.set(1, Health{Broken: true})
		require.Empty(t, s.waitReason(), "a planned change is not a wait")
	})
	t.Run("an absent store that no other can stand in for", func(t *testing.T) {
		s := scene(t, 3, 3)
		s.set(1, Health{Reason: "silent"})
		s.round(nil, 100)
		require.Equal(t, []string{"every live store already has a copy: bring back a lost store or add a new one, unless the server is repairing one"}, s.waitReason())
	})
	t.Run("room", func(t *testing.T) {
		s := scene(t, 4, 3)
		for i := 2; i <= 4; i++ {
			s.set(i, Health{Alive: true, Full: true})
		}
		s.set(1, Health{Broken: true})
		s.round(nil, 100)
		require.Contains(t, s.waitReason()[0], "is full and accepts no copies")
	})
	// Regression: the chain was said to get a copy after a delay, although no store had room for it.
	t.Run("room, while a store is absent", func(t *testing.T) {
		s := awaitedStore(t)
		require.Contains(t, s.waitReason()[0], "its copy is created elsewhere")
		s.set(4, Health{Alive: true, Incarnation: 1, Full: true})
		require.Contains(t, s.waitReason()[0], "is full and accepts no copies")
	})
	t.Run("a flapping store", func(t *testing.T) {
		s := scene(t, 3, 3)
		s.set(3, Health{Broken: true})
		s.round(nil, 100)
		s.set(3, Health{Alive: true, Incarnation: 2, Flaps: 3})
		s.round(nil, 100)
		require.Contains(t, s.waitReason()[0], "was lost recently")
	})
	t.Run("a member that is needed to commit", func(t *testing.T) {
		s := scene(t, 2, 2)
		s.set(2, Health{Reason: "silent"})
		s.round(nil, 100)
		require.Contains(t, s.waitReason()[0], "without it the chain could not commit")
	})
	t.Run("a joiner", func(t *testing.T) {
		s := scene(t, 4, 3)
		s.set(1, Health{Broken: true})
		s.round(nil, 100)
		s.round(nil, 100)
		require.NotEmpty(t, s.waitReason())
		require.Contains(t, s.waitReason()[0], "is being filled from")
	})
	// Regression: the joiner was reported as being filled, although its source could not finish its review.
	t.Run("a joiner whose source lacks chunks and room", func(t *testing.T) {
		s := scene(t, 4, 3)
		s.set(1, Health{Broken: true})
		s.round(nil, 100)
		s.round(nil, 100)
		s.lackChunks = map[chain.ChainID]bool{}
		for _, c := range s.st.Chains {
			s.lackChunks[c.Config.Chain] = true
		}
		for _, c := range s.st.Chains {
			if len(c.Config.Syncing) == 0 {
				continue
			}
			obs := s.observed(nil)
			obs.Stores[c.Config.Tail().Store] = Health{Alive: true, Full: true}
			look := Explain(s.st, obs)
			require.Contains(t, look.Waits[c.Config.Chain], "make room on its disk")
			require.False(t, plan(s.st, obs).balancer.isBeingFilled(c))
			return
		}
		t.Fatal("no chain has a joiner")
	})
	t.Run("members that lost their rows", func(t *testing.T) {
		s := scene(t, 4, 3)
		var lost []chain.Report
		for _, r := range s.cfg(1).Serving {
			lost = append(lost, chain.Report{Kind: chain.ReportDiverged, Chain: 1, Epoch: s.cfg(1).Epoch, From: r, Replica: r, Detail: "files gone"})
		}
		look := Explain(s.st, s.observed(lost))
		require.Empty(t, look.Commands, "there is nothing to fill a joiner from")
		require.Contains(t, look.Waits[1], "no member serves")
		require.Contains(t, look.Waits[1], "files gone")
	})
	t.Run("one of the recoverable set", func(t *testing.T) {
		s := scene(t, 3, 3)
		for i := 1; i <= 3; i++ {
			s.set(i, Health{Reason: "unplugged"})
		}
		s.round(nil, 100)
		require.Contains(t, s.waitReason()[0], "no member serves. One of the replicas that have every acknowledged write must come back")
		require.Contains(t, s.waitReason()[0], "unplugged")
	})
}

func TestBlockedChainsAreNotBeingFilled(t *testing.T) {
	toCopy := func(s *sim) map[chain.ChainID]int64 {
		sizes := map[chain.ChainID]int64{}
		for _, c := range s.st.chains().where(plan(s.st, s.observed(nil)).balancer.isBeingFilled) {
			sizes[c.Config.Chain] = s.sizes[c.Config.Chain]
		}
		return sizes
	}
	lose := func(stores int, lost Health) *sim {
		s := scene(t, stores, 3)
		s.sizes = map[chain.ChainID]int64{1: 10, 2: 20, 3: 30}
		s.set(1, lost)
		s.round(nil, 100)
		return s
	}
	require.Empty(t, toCopy(scene(t, 3, 3)))
	s := lose(4, Health{Broken: true})
	var want int64
	for _, c := range s.st.Chains {
		if len(c.Config.Serving) < 3 {
			want += s.sizes[c.Config.Chain]
		}
	}
	sum := func(m map[chain.ChainID]int64) (n int64) {
		for _, size := range m {
			n += size
		}
		return n
	}
	require.NotZero(t, want)
	require.Equal(t, want, sum(toCopy(s)), "they wait for their turn")
	s.round(nil, 100)
	require.NotEmpty(t, s.cfg(1).Syncing)
	require.Equal(t, want, sum(toCopy(s)), "they are being copied")
	for i := 2; i <= 4; i++ {
		s.set(i, Health{Alive: true, Full: true})
	}
	require.Empty(t, toCopy(s), "the stores are full")
	require.Empty(t, toCopy(lose(4, Health{Reason: "silent"})), "the chains wait for the store")
	require.Empty(t, toCopy(lose(3, Health{Broken: true})), "no store can take the copies")
	s = lose(3, Health{Reason: "silent"})
	s.set(1, Health{Alive: true})
	s.round(nil, 100)
	require.Len(t, Explain(s.st, s.observed(nil)).Commands, 4)
	require.Empty(t, toCopy(s), "the store returns with its rows")
}

func TestForceIsTheLastResort(t *testing.T) {
	s := scene(t, 3, 3)
	s.set(3, Health{Broken: true})
	s.round(nil, 100)
	old := chain.ReplicaID{Store: sid(3), Incarnation: 1}
	require.ErrorContains(t, CheckForce(s.st, s.observed(nil), 99, old, false), "chain 99 is not known")
	require.ErrorContains(t, CheckForce(s.st, s.observed(nil), 1, old, false), "has every acknowledged write and can serve")
	s.set(1, Health{Broken: true})
	s.set(2, Health{Broken: true})
	require.ErrorContains(t, CheckForce(s.st, s.observed(nil), 1, old, false), "cannot serve")
	s.set(3, Health{Alive: true, Incarnation: 2})
	s.round(nil, 100)
	require.ErrorContains(t, CheckForce(s.st, s.observed(nil), 1, chain.ReplicaID{Store: sid(3), Incarnation: 8}, false), "knows no replica")
	require.NoError(t, CheckForce(s.st, s.observed(nil), 1, old, false))
	diverged := []chain.Report{{Kind: chain.ReportDiverged, Chain: 1, Epoch: s.cfg(1).Epoch, From: old, Replica: old, Detail: "bit rot"}}
	require.ErrorContains(t, CheckForce(s.st, s.observed(diverged), 1, old, false), "bit rot")
}

// Regression: a store that had lost its files, and only reported that it could not continue, counted as the one with
// the last copy. So an unmounted disk with the only complete one could seemingly be replaced.
func TestAStoppedReplicaIsNoCopy(t *testing.T) {
	s := scene(t, 2, 2)
	s.set(1, Health{Reason: "not mounted"})
	s.round(nil, 100)
	by := s.confirm()
	require.Empty(t, s.st.OnlyOn(sid(1), by))
	by.Stopped = func(_ chain.ChainID, r chain.ReplicaID) bool { return r.Store == sid(2) }
	require.Len(t, s.st.OnlyOn(sid(1), by), len(s.st.Chains))
	require.Empty(t, s.st.OnlyOn(sid(2), by))
	require.Len(t, s.st.Unwritable(by, true, nil), len(s.st.Chains))
	by.Stopped = func(chain.ChainID, chain.ReplicaID) bool { return true }
	require.Len(t, s.st.OnlyOn(sid(2), by), len(s.st.Chains), "its data may be all that is left")
}

// A replica that had just begun to be filled was called the only working copy, and a forced start from it
// was accepted. When the complete replica returned, it was filled from the empty one.
func TestForceRefusesAReplicaThatWasNeverFilled(t *testing.T) {
	s := scene(t, 2, 2)
	s.set(2, Health{Broken: true})
	s.round(nil, 100)
	s.offer = []Offer{{Store: newStores(1, 9)[0], Replaces: sid(2)}}
	s.set(9, Health{Alive: true, Incarnation: 1})
	for len(s.cfg(1).Syncing) == 0 {
		require.NotZero(t, s.round(nil, 100))
	}
	joiner := s.cfg(1).Syncing[0]
	require.Equal(t, sid(9), joiner.Store)
	s.set(1, Health{Reason: "unplugged"})
	s.round(nil, 100)
	require.Empty(t, s.st.OnlyOn(sid(9), s.confirm()))
	require.ErrorContains(t, CheckForce(s.st, s.observed(nil), 1, joiner, false), "never filled completely")

	s.offer = append(s.offer, Offer{Store: newStores(1, 10)[0], Replaces: sid(1)})
	s.set(10, Health{Alive: true, Incarnation: 1})
	s.round(nil, 100)
	s.round(nil, 100)
	require.NoError(t, CheckForce(s.st, s.observed(nil), 1, joiner, false), "the operator has given up the complete ones")

	s.offer = []Offer{{Store: newStores(1, 1)[0]}} // a replaced store is used again, but fails to open
	s.set(1, Health{Broken: true, Reason: "permission denied"})
	require.ErrorContains(t, CheckForce(s.st, s.observed(nil), 1, joiner, false), "never filled completely")
}

// After a forced start, a replica that had been given up joined again with its rows, which had writes that the
// chain no longer knew. The healthy members stopped.
func TestReplicasThatWereGivenUpNeverJoinWithTheirRows(t *testing.T) {
	s := scene(t, 3, 3)
	s.set(3, Health{Broken: true})
	s.round(nil, 100)
	s.set(1, Health{Reason: "unplugged"})
	s.set(2, Health{Reason: "unplugged"})
	s.set(3, Health{Alive: true, Incarnation: 2})
	s.round(nil, 100)
	s.apply(Command{Op: chain.OpID{7}, Change: &ChangeChain{Chain: 1, Expect: s.cfg(1).Epoch, Kind: ChangeForce, Replicas: []chain.ReplicaID{{Store: sid(3), Incarnation: 1}}, Reason: "lost"}})
	c := s.st.Chain(1)
	require.Len(t, c.Former, 2)
	for _, id := range []chain.StoreID{sid(1), sid(2)} {
		require.GreaterOrEqual(t, c.joiner(id).Incarnation, c.Next)
	}
}

func TestWhatAFactorWillDo(t *testing.T) {
	s := scene(t, 3, 3)
	for to, want := range map[uint8]string{0: "not between 1 and 9", 4: "needs 4 disks that work, and there are 3", 10: "not between 1 and 9"} {
		_, err := PreviewFactor(s.st, s.observed(nil), to)
		require.ErrorContains(t, err, want)
	}
	f, err := PreviewFactor(s.st, s.observed(nil), 2)
	require.NoError(t, err)
	require.Equal(t, 1, f.After.Survives.Disks)
	require.Equal(t, FactorChange{From: 3, To: 2, MinAck: 2, Shrink: 4, Live: 3, After: f.After}, f)
	f, err = PreviewFactor(s.st, s.observed(nil), 1)
	require.NoError(t, err)
	require.EqualValues(t, 1, f.MinAck)
	s.set(3, Health{Broken: true})
	s.round(nil, 100)
	f, err = PreviewFactor(s.st, s.observed(nil), 3)
	require.NoError(t, err, "the current factor is not refused because a store is lost")
	require.Equal(t, DiskAway, f.After.Obstacle.Kind)
	require.Equal(t, FactorChange{From: 3, To: 3, MinAck: 2, Live: 2, After: f.After}, f, "no store can take a third member")
	f, err = PreviewFactor(s.st, s.observed(nil), 2)
	require.NoError(t, err, "a lower factor makes two of two full")
	require.Zero(t, f.Grow+f.Shrink)
	_, err = PreviewFactor(s.st, s.observed(nil), 4)
	require.ErrorContains(t, err, "there are 2")
}

// Regression: status advised deleting objects that no member could read, although a store that had failed to open had
// the only intact copies. If the store had been replaced earlier and was used again, it was said to be lost.
func TestNothingIsDeletedWhileAStoreMayHaveIt(t *testing.T) {
	s := scene(t, 3, 3)
	s.set(3, Health{Broken: true})
	s.round(nil, 100)
	s.offer = []Offer{{Store: newStores(1, 9)[0], Replaces: sid(3)}}
	s.set(9, Health{Alive: true, Incarnation: 1})
	s.settleDown()
	require.Equal(t, chain.StoreReplaced, s.st.Store(sid(3)).State)
	s.lackChunks = map[chain.ChainID]bool{1: true}
	damage := []chain.Report{{Kind: chain.ReportDamaged, Chain: 2, Epoch: s.cfg(2).Epoch, Detail: "bit rot"}}
	var damaged []chain.Report
	for _, r := range s.cfg(2).Serving {
		damage[0].From, damage[0].Replica = r, r
		damaged = append(damaged, damage...)
	}
	for s.round(damaged, 100) > 0 { // the damage is recorded
	}
	waits := func() map[chain.ChainID]string { return Explain(s.st, s.observed(damaged)).Waits }
	require.Equal(t, "members may lack chunks; the server restores those that have an intact copy, once their tablets answer and the stores have room. If that lasts and a disk was removed, put it back; if it was replaced, start once with its directory "+
		"and --replaced-store DIR. Only if no such disk is left, delete the objects that the log names, or upload them again", waits()[1])
	require.Contains(t, waits()[2], "it may have intact copies. Only if no such disk is left, delete the damaged objects")

	s.offer = []Offer{{Store: newStores(1, 3)[0]}}
	s.set(3, Health{Broken: true, Reason: "permission denied"})
	const first = ", but store 03000000 may have an intact copy: see the advice about it"
	require.Equal(t, "members may lack chunks; the server restores those that have an intact copy, once their tablets answer and the stores have room"+first, waits()[1])
	require.Contains(t, waits()[2], "bit rot)"+first)
}
