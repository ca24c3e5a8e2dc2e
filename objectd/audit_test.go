package objectd

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/bubbletest"
	"catena/objectd/store"

	"github.com/stretchr/testify/require"
)

// startWith starts a node whose chains have a member on each disk.
func startWith(t *testing.T, disks int, change func(*Config)) (*host, *Node, []chain.ReplicaID) {
	h := newHost(t, disks)
	h.master = newFakeMaster()
	cfg := h.config()
	change(&cfg)
	n, err := Start(cfg)
	require.NoError(t, err)
	var members []chain.ReplicaID
	for i := range disks {
		members = append(members, on(i))
	}
	n.SetMap(chainsOn(1, 1, members...))
	return h, n, members
}

func quarantineOn(t *testing.T, n *Node, disk int, ids ...chain.ChunkID) {
	d := n.disks()[disk1(disk)]
	require.NoError(t, d.change(func(done func(error)) {
		d.st.Quarantine(store.Key{Chain: dataChain, Incarnation: 1}, ids, "test", done)
	}))
}

// reportsComplete reports whether the first disk tells the masters that it has everything in an epoch.
func reportsComplete(h *host, epoch uint64) bool {
	for _, r := range h.master.info(disk1(0)).Replicas {
		if r.Chain == dataChain {
			return r.Epoch.N == epoch && !r.LacksChunks
		}
	}
	return false
}

// Regression: an audit counted as passed although the tablet had not said whether a chunk in quarantine is needed.
func TestUnansweredAuditIsNotComplete(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var answers atomic.Bool
		h, n, members := startWith(t, 1, func(c *Config) {
			c.IsReferenced = func(data.Header) (bool, error) {
				if !answers.Load() {
					return false, errors.New("timeout")
				}
				return false, nil
			}
		})
		defer func() { require.NoError(t, n.Stop()) }()
		quarantineOn(t, n, 0, putChunk(t, n, on(0), 1, 1, []byte("content")))
		n.SetMap(chainsOn(2, 2, members...))
		time.Sleep(time.Minute)
		require.False(t, reportsComplete(h, 2))
		answers.Store(true)
		time.Sleep((maxAuditBackoff + 1) * time.Second)
		require.True(t, reportsComplete(h, 2))
	})
}

// Regression: an audit counted as passed although a member had refused to list its chunks.
func TestAuditWithoutAListIsNotComplete(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n, members := startWith(t, 2, func(*Config) {})
		defer func() { require.NoError(t, n.Stop()) }()
		n.disks()[disk1(0)].queries.Add(maxQueries)
		n.SetMap(chainsOn(2, 2, members...))
		time.Sleep(time.Minute)
		require.False(t, reportsComplete(h, 2))
		n.disks()[disk1(0)].queries.Add(-maxQueries)
		time.Sleep((maxAuditBackoff + 1) * time.Second)
		require.True(t, reportsComplete(h, 2))
	})
}

// Regression: the audit used a disk while it listed that disk's quarantine. A Stop in between waited forever.
func TestAuditHoldsNoDiskWhileItChecksAChunk(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		var n *Node
		var asked, held atomic.Int32
		_, n, members := startWith(t, 1, func(c *Config) {
			c.IsReferenced = func(data.Header) (bool, error) {
				time.Sleep(time.Millisecond) // other calls leave the disk
				asked.Add(1)
				if d := n.disks()[disk1(0)]; d.inUse.TryLock() {
					d.inUse.Unlock()
				} else {
					held.Add(1)
				}
				return false, nil
			}
		})
		defer func() { require.NoError(t, n.Stop()) }()
		quarantineOn(t, n, 0, putChunk(t, n, on(0), 1, 1, []byte("a")), putChunk(t, n, on(0), 1, 2, []byte("b")))
		n.SetMap(chainsOn(2, 2, members...))
		time.Sleep(time.Second)
		require.GreaterOrEqual(t, asked.Load(), int32(2))
		require.Zero(t, held.Load())
	})
}

// Regression: while another chunk was missing, the sweep went on although the only member had failed meanwhile.
func TestSweepEndsWhenTheLastMemberFails(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		_, n, _ := startWith(t, 2, func(c *Config) {
			c.QuarantineGrace, c.FullyReplicated = time.Minute, func(chain.ChainID) bool { return false }
			c.IsReferenced = func(data.Header) (bool, error) { return true, nil }
		})
		defer func() { _ = n.Stop() }() // a disk has failed
		var ids []chain.ChunkID
		for i := range 3 * dropBatch {
			ids = append(ids, putChunk(t, n, on(0), 1, byte(i+1), []byte{byte(i)}))
		}
		n.SetMap(chainsOn(2, 2, on(0)))
		time.Sleep(time.Second)
		quarantineOn(t, n, 1, ids...)
		n.audits.auditorOf(dataChain).lacksChunks.Store(true)
		left := func() int { return n.disks()[disk1(1)].st.Stats().Quarantined }
		waitFor(t, 5*time.Minute, func() bool { return left() < len(ids) })
		n.diskFailed(n.disks()[disk1(0)], errors.New("EIO"))
		time.Sleep(20 * time.Second)
		require.Equal(t, 2*dropBatch, left())
	})
}

// Regression: the audit skipped a chunk that one member knew to be damaged, although the others lacked it.
func TestAuditRestoresAChunkThatIsDamagedOnAnotherMember(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h, n, members := startWith(t, 3, func(c *Config) { c.IsReferenced = func(data.Header) (bool, error) { return true, nil } })
		defer func() { require.NoError(t, n.Stop()) }()
		body := []byte("content of a chunk that an object needs")
		id := putChunk(t, n, on(0), 1, 1, body)
		time.Sleep(time.Second)
		quarantineOn(t, n, 0, id)
		quarantineOn(t, n, 1, id)
		replaceContent(t, h.mems[2], body, damage(body))
		require.Error(t, n.disks()[disk1(2)].st.ReadChunk(store.Key{Chain: dataChain, Incarnation: 1}, id, make([]byte, len(body)), 0))
		n.SetMap(chainsOn(2, 2, members...))
		time.Sleep(time.Minute)
		require.Equal(t, []need{needNone}, n.audits.newSurvey().needsOfMembers(dataChain, id))
	})
}
