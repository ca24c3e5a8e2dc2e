package objectd

import (
	"bytes"
	"context"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/bubbletest"
	"catena/objectd/store"
	"catena/objectd/vfs"

	"github.com/stretchr/testify/require"
)

func TestSpreadChainIsAuditedOnceAndPromptly(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s, _ := spreadWithChunk(t, 4)
		s.lists.Store(0)
		s.setMap(chainsOn(2, 2, on(0), on(1), on(2)))
		waitFor(t, time.Second, func() bool { return s.isComplete(2, 0, 1, 2) })
		require.EqualValues(t, 2, s.lists.Load(), "only the head's node asks the others, and their digests are equal")
	})
}

func TestSpreadChainIsIncompleteUntilItsMembersAnswer(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s, _ := spreadWithChunk(t, 3)
		s.silent[2].Store(true)
		s.setMap(chainsOn(2, 2, on(0), on(1), on(2)))
		time.Sleep(time.Minute)
		require.False(t, s.isComplete(2, 0))
		s.silent[2].Store(false)
		waitFor(t, 2*peerTimeout, func() bool { return s.isComplete(2, 0, 1, 2) })
	})
}

// The head's neighbour lacks the chunk too, and the tail is not its neighbour.
func TestChunkIsRestoredFromAMemberOnAnotherNode(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s, id := spreadWithChunk(t, 4)
		s.silent[3].Store(true)
		s.lose(id, 0, 1)
		s.setMap(chainsOn(2, 2, on(0), on(1), on(2)))
		waitFor(t, 5*time.Second, func() bool { return s.isComplete(2, 0, 1, 2) })
		require.True(t, s.has(id, 0, 1, 2))
	})
}

// The head's node has no reason to audit, because the epoch does not change.
func TestRestartedMemberAuditsItsChain(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s, id := spreadWithChunk(t, 3)
		s.lose(id, 1, 2)
		require.NoError(t, s.nodes[2].Stop())
		s.nodes[2] = s.startNode(2)
		s.nodes[2].SetMap(s.nodes[0].Map())
		waitFor(t, 5*time.Second, func() bool { return s.has(id, 0, 1, 2) })
	})
}

func TestFormerMemberOnAnotherNodeRestoresAChunkBeforeItIsRemoved(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s, id := spreadWithChunk(t, 3)
		s.lose(id, 1, 2)
		s.silent[0].Store(true) // the members cannot fetch its copy
		s.setMap(mapDiscardingFirst(2))
		time.Sleep(time.Minute)
		require.Equal(t, 1, s.stats(0).Chunks)
		require.False(t, s.isComplete(2, 1), "the chunk is marked as lost")
		s.silent[0].Store(false)
		waitFor(t, 3*time.Minute, func() bool { return s.stats(0).Chunks == 0 && s.isComplete(2, 1, 2) })
		require.True(t, s.has(id, 1, 2))
	})
}

func TestCopiesAreKeptUntilEveryMemberAnswers(t *testing.T) {
	for name, leave := range map[string]func(*spread, chain.ChunkID){
		"former member": func(s *spread, _ chain.ChunkID) { s.setMap(mapDiscardingFirst(2)) },
		"quarantine": func(s *spread, id chain.ChunkID) {
			s.setMap(mapWithoutFirst(2))
			quarantineOn(s.t, s.nodes[0], 0, id)
		},
	} {
		bubbletest.Run(t, func(t *testing.T) {
			s, id := spreadWithChunk(t, 3)
			copies := func() int { return s.stats(0).Chunks + s.stats(0).Quarantined }
			s.silent[2].Store(true)
			leave(s, id)
			time.Sleep(3 * time.Minute)
			require.Equal(t, 1, copies(), name)
			s.silent[2].Store(false)
			waitFor(t, 2*time.Minute, func() bool { return copies() == 0 })
		})
	}
}

// The node with the old map does not know who the members are.
func TestMemberAnswersOnlyInTheEpochOfTheCaller(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s, id := spreadWithChunk(t, 3)
		require.Equal(t, []need{needNone}, s.nodes[0].audits.newSurvey().needsOfMembers(dataChain, id))
		s.nodes[2].SetMap(withNodes(chainsOn(2, 2, on(1), on(2)), 3))
		require.Equal(t, []need{needUnknown}, s.nodes[0].audits.newSurvey().needsOfMembers(dataChain, id))
	})
}

func TestDamagedChunkIsRepairedFromOtherNodes(t *testing.T) {
	for name, tt := range map[string]struct {
		chains  *chain.Map
		damaged []int
		silent  bool
	}{
		"through the protocol": {chainsOn(2, 2, on(0), on(1), on(2)), []int{0, 1}, true},
		"from a former member": {mapWithoutFirst(2), []int{1, 2}, false},
	} {
		bubbletest.Run(t, func(t *testing.T) {
			s, id := spreadWithChunk(t, 3)
			s.setMap(tt.chains)
			time.Sleep(time.Second)
			for i := range s.silent {
				s.silent[i].Store(tt.silent)
			}
			for _, i := range tt.damaged {
				replaceContent(t, s.mems[i], spreadContent, damage(spreadContent))
			}
			for _, i := range tt.damaged {
				st, key := s.nodes[i].disks()[disk1(i)].st, store.Key{Chain: dataChain, Incarnation: 1}
				require.ErrorIs(t, st.ReadChunk(key, id, make([]byte, len(spreadContent)), 0), store.ErrDamaged, name)
			}
			waitFor(t, time.Minute, func() bool { return s.has(id, 0, 1, 2) })
		})
	}
}

// Regression: nothing repairs a former member. Its damage kept the alert on for a day, and status said that no copy was intact.
func TestDamageOfAFormerMemberCountsOnlyIfItsChainLacksACopy(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s, id := spreadWithChunk(t, 3)
		s.setMap(mapWithoutFirst(2))
		time.Sleep(time.Second)
		replaceContent(t, s.mems[0], spreadContent, damage(spreadContent))
		st, key := s.nodes[0].disks()[disk1(0)].st, store.Key{Chain: dataChain, Incarnation: 1}
		require.ErrorIs(t, st.ReadChunk(key, id, make([]byte, len(spreadContent)), 0), store.ErrDamaged)
		require.Zero(t, st.Stats().Damaged)
		require.NotZero(t, st.Stats().DamagedReads, "the disk is still suspect")

		m := mapWithoutFirst(3)
		short := m.Chains[dataChain]
		short.Factor = 3
		m.Chains[dataChain] = short
		s.setMap(m)
		require.Equal(t, 1, st.Stats().Damaged)
	})
}

func TestDamagedPayloadIsRepairedFromAnotherNode(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s := startSpread(newHost(t, 3))
		s.node = s.nodes[0]
		c := &onlyCopy{host: s.host}
		c.write('a', &tablet.SetBucket{Row: tablet.BucketRow{Generation: 1}})
		body := bytes.Repeat(bodyOf('a'), 10) // a shorter one is stored with its row
		c.write('a', &tablet.PutObject{Bytes: body, Object: tablet.Object{
			Size: int64(len(body)), VersionID: tablet.NullVersion, Layout: tablet.Layout{Kind: tablet.LayoutInline, Blob: chain.BlobID{1}},
		}})
		replaceContent(t, s.mems[2], body, damage(body))
		q := tablet.Query{Tablet: 1, Generation: 1, Bucket: chain.BucketID{7}, BucketGen: 1, Key: "a", Ask: tablet.AskObject{Bytes: true}}
		_, err := s.nodes[2].Query(t.Context(), indexChain, on(2), &q)
		require.NoError(t, err, "the read uses another node's copy")
		time.Sleep(2 * checkRowsEvery)
		s.silent[0].Store(true)
		s.silent[1].Store(true)
		res, err := s.nodes[2].Query(t.Context(), indexChain, on(2), &q)
		require.NoError(t, err)
		require.Equal(t, body, res.Object.Bytes)
	})
}

func TestOnlyDiskOfANodeIsGivenUpIfItsChainsCanGoOn(t *testing.T) {
	for name, tt := range map[string]struct {
		nodes  int
		frozen []int
		silent []int
		fails  bool
	}{
		"two others work":         {nodes: 3, frozen: []int{0}, fails: true},
		"one other is not enough": {nodes: 2, frozen: []int{0}},
		"the others are frozen":   {nodes: 3, frozen: []int{0, 1, 2}},
		"the others are silent":   {nodes: 3, frozen: []int{0}, silent: []int{1, 2}},
	} {
		bubbletest.Run(t, func(t *testing.T) {
			h := newHost(t, tt.nodes)
			var freeze []func()
			for _, i := range tt.frozen {
				begin, end := h.hangIn(i, vfs.OpMutating)
				freeze = append(freeze, begin)
				defer end()
			}
			s := startSpread(h)
			order(t, s.nodes[0], on(0), 1)
			time.Sleep(time.Minute)
			for _, f := range freeze {
				f()
			}
			for _, i := range tt.silent {
				s.silent[i].Store(true)
			}
			s.nodes[0].hangs.probeDue.Store(true) // only the first disk has a call in flight
			time.Sleep(time.Minute)
			require.Equal(t, tt.fails, h.master.failure(disk1(0)) != nil, name)
			require.Equal(t, !tt.fails, s.nodes[0].AwaitsDisks(), name)
		})
	}
}

// A node cannot ask the others before it has started.
func TestStartTrustsTheMapIfADiskOfTheNodeWorks(t *testing.T) {
	m := withNodes(chainsOn(1, 1, on(0), on(1), on(2)), 3)
	n := &hangWatch{nodeView: &nodeView{cfg: Config{FirstMap: func() *chain.Map { return m }}}}
	n.putDisk(&disk{id: disk1(0)})
	require.False(t, n.canSpare(n.disks()[disk1(0)], hangChecks))
	n.putDisk(&disk{id: disk1(3)})
	require.True(t, n.canSpare(n.disks()[disk1(0)], hangChecks))
}

// A node that does not answer may have the same pause as this one, for example of shared storage.
func TestMostDisksAreSparedOnlyIfAllOtherNodesWork(t *testing.T) {
	const local = 4
	m := withNodes(chainsOn(1, 1, on(0), on(local), on(local+1)), local+3)
	n := &hangWatch{nodeView: &nodeView{cfg: Config{FirstMap: func() *chain.Map { return m }}}}
	for i := range local {
		m.Stores[i].Node = nodeID(0)
		d := &disk{id: disk1(i)}
		d.stalledFor.Store(hangChecks)
		n.putDisk(d)
	}
	works := map[chain.StoreID]bool{disk1(local): true, disk1(local + 1): true}
	n.remoteDisks.Store(&works)
	require.False(t, n.canSpare(n.disks()[disk1(0)], hangChecks), "the last node is silent")
	works[disk1(local+2)] = false
	require.False(t, n.canSpare(n.disks()[disk1(0)], hangChecks), "its disk hangs")
	works[disk1(local+2)] = true
	require.True(t, n.canSpare(n.disks()[disk1(0)], hangChecks))
}

// The server would end the uploads on a local store because a store of another node is full.
func TestStoresOfASpreadChainAreUnknown(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		require.Empty(t, startSpread(newHost(t, 3)).nodes[0].StoresOf(dataChain))
	})
}

// The tail misses the new epoch. If its machine were paused, its lease would not expire either.
func TestProbeConfirmsOnlyTheEpochInForce(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		s := startSpread(newHost(t, 3))
		probe := func(epoch uint64) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return s.nodes[0].ProbeChain(ctx, indexChain, on(0), chain.Epoch{N: epoch})
		}
		order(t, s.nodes[0], on(0), 1)
		require.NoError(t, probe(1))
		s.sw.detach(address{indexChain, on(2)})
		require.Error(t, probe(1), "the tail must take part")
		for _, n := range s.nodes[:2] {
			n.SetMap(withNodes(chainsOn(2, 2, on(0), on(1)), 3))
		}
		order(t, s.nodes[0], on(0), 2)
		require.True(t, chain.IsRefusal(probe(1), chain.RefusedEpoch))
		require.NoError(t, probe(2))
	})
}
