package objectd

import (
	"bytes"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/objectd/bubbletest"
	"catena/objectd/vfs"

	"github.com/stretchr/testify/require"
)

func TestCopyRate(t *testing.T) {
	var m rateMeter
	total, hasJoiners := int64(0), false
	add := func(checks int, bytes int64) (r CopyRate) {
		for range checks {
			total += bytes
			r = m.add(total, hasJoiners)
		}
		return r
	}
	require.Zero(t, add(100, 0))
	hasJoiners = true
	require.Zero(t, add(1, 7), "the first second is partial")
	require.Equal(t, CopyRate{Bytes: 1000, Current: true, Tentative: true}, add(minCopyChecks, 1000))
	add(rateChecks, 1000)
	require.EqualValues(t, 900, add(2, 0).Bytes, "a short pause counts")

	require.Equal(t, CopyRate{Bytes: 100, Current: true}, add(rateChecks, 100), "the rate follows the load")
	hasJoiners = false
	require.Equal(t, CopyRate{Bytes: 100, Current: true}, add(5, 0), "the next joiners may follow soon")
	require.Equal(t, CopyRate{Bytes: 100}, add(maxIdleChecks, 0))

	hasJoiners = true
	require.False(t, add(maxIdleChecks-1, 0).Stalled)
	require.True(t, add(1, 0).Stalled)
	require.Equal(t, CopyRate{Bytes: 50, Current: true}, add(1+steadyChecks, 50))
}

func TestAJoinerThatOnlyComparesHasNotStalled(t *testing.T) {
	d := &disk{}
	r := &dataReplica{actor: actor{disk: d}}
	r.updateConfig(chain.Config{Syncing: []chain.ReplicaID{r.addr.replica}})
	for range maxIdleChecks {
		d.checkCopies([]replica{r})
	}
	require.True(t, d.copies.rate.Load().Stalled)
	r.noteProgress()
	d.checkCopies([]replica{r})
	require.False(t, d.copies.rate.Load().Stalled)
}

func TestASortDoesNotLowerTheRate(t *testing.T) {
	d := &disk{}
	r := &dataReplica{actor: actor{disk: d}}
	r.updateConfig(chain.Config{Syncing: []chain.ReplicaID{r.addr.replica}})
	for range rateChecks {
		d.copies.bytes.Add(1000)
		d.copies.tabletBytes.Add(300)
		d.checkCopies([]replica{r})
	}
	for range 2 * maxIdleChecks {
		r.noteProgress()
		d.checkCopies([]replica{r})
		rate := d.copies.rate.Load()
		require.Equal(t, CopyRate{Bytes: 1000, TabletBytes: 300, Current: rate.Current}, *rate)
	}
}

// Only what a joiner copies from others counts, in index and data chains.
func TestCopiedBytesOfJoinersAreCounted(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newHost(t, 3)
		n := h.start()
		defer h.stop()
		m := chainsOn(1, 1, on(0), on(1))
		n.SetMap(m)
		content := bytes.Repeat([]byte("x"), 5000)
		putChunk(t, n, on(0), 1, 7, content)
		copied := func() (sum int64) {
			for _, r := range n.replicas.all() {
				sum += r.base().copied.Load()
			}
			return sum
		}
		require.Zero(t, copied())

		m = chainsOn(2, 2, on(0), on(1))
		for id, c := range m.Chains {
			c.Factor, c.Syncing = 3, []chain.ReplicaID{{Store: disk1(2), Incarnation: 2}}
			m.Chains[id] = c
		}
		n.SetMap(m)
		want := Contents{Chain: dataChain, Replica: m.Chains[dataChain].Syncing[0], Chunks: 1, Bytes: 5000, Size: 5000}
		waitFor(t, time.Minute, func() bool { return slices.Contains(n.CopyReport().Replicas, want) })
		require.EqualValues(t, len(content), copied())
		putChunk(t, n, on(0), 2, 8, content)
		require.EqualValues(t, len(content), copied(), "a new object is not copied")

		for _, r := range n.replicas.on(n.disks()[disk1(2)]) {
			if joiner, ok := r.(*dataReplica); ok {
				size := func() int64 {
					all := n.CopyReport().Replicas
					return all[slices.IndexFunc(all, func(c Contents) bool { return c.Chain == want.Chain && c.Replica == want.Replica })].Size
				}
				synctest.Wait()
				before := size()
				joiner.disk.sched.Ask(joiner, 99, 1000)
				joiner.disk.sched.Receive(joiner, 99, 600)
				require.Equal(t, before+600, size(), "an unfinished chunk counts")
				return
			}
		}
		t.Fatal("no joiner")
	})
}

// A copy costs one seek at its source, and bypasses the page cache there.
func TestCopyReachesTheDisksInOnePiece(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		const frames = 4
		h := newHost(t, 3)
		h.segmentSize = 4 << 20
		var reads, writes atomic.Int32
		for i := range h.disks {
			h.disks[i] = vfs.NewFault(&vfs.Hook{FS: h.mems[i], Before: func(op vfs.Op) error {
				switch {
				case op.Direct && i == 2:
					writes.Add(1)
				case op.Direct && op.Kind == vfs.OpRead && op.N >= chain.MaxFrame:
					reads.Add(1)
				}
				return nil
			}})
		}
		n := h.start()
		defer h.stop()
		n.SetMap(chainsOn(1, 1, on(0), on(1)))
		putChunk(t, n, on(0), 1, 1, make([]byte, frames*chain.MaxFrame))

		m := chainsOn(2, 2, on(0), on(1))
		c := m.Chains[dataChain]
		c.Factor, c.Syncing = 3, []chain.ReplicaID{{Store: disk1(2), Incarnation: 2}}
		m.Chains[dataChain] = c
		joiner := n.disks()[disk1(2)]
		n.SetMap(m)
		waitFor(t, time.Minute, func() bool { return joiner.st.Stats().Chunks == 1 })
		require.EqualValues(t, 1, writes.Load())
		require.EqualValues(t, 1, reads.Load())
	})
}
