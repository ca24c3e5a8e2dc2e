package objectd

import (
	"context"
	"encoding/binary"
	"errors"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/objectd/store"
	"catena/objectd/vfs"

	"github.com/stretchr/testify/require"
)

// order sends an empty command to the head of the index chain until it is accepted, that is,
// until the chain has activated its epoch.
func order(t *testing.T, n *Node, r chain.ReplicaID, op byte) tablet.Answer {
	t.Helper()
	for range 100 {
		a, err := n.Propose(context.Background(), indexChain, r, &tablet.Command{Op: chain.OpID{op}, Tablet: 1, Generation: 1, Action: &tablet.Empty{}})
		if err == nil {
			return a
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Fatal("the index chain accepts no commands")
	return tablet.Answer{}
}

// waitForDataChain waits until the data chain accepts requests. Its head may still be
// installing the configuration when the index chain is ready.
func waitForDataChain(t *testing.T, n *Node, head chain.ReplicaID) {
	t.Helper()
	for range 100 {
		if n.RemoveChunks(context.Background(), dataChain, head, []chain.ChunkID{{Ordinal: 1 << 20}}) == nil {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Fatal("the data chain accepts no requests")
}

// readChunk returns n bytes of a sealed chunk at off.
func readChunk(n *Node, on chain.ChainID, r chain.ReplicaID, id chain.ChunkID, off, size uint32) ([]byte, error) {
	b := make([]byte, size)
	return b, n.ReadChunk(context.Background(), on, r, id, b, off)
}

// putChunk writes a chunk through the head of the data chain.
func putChunk(t *testing.T, n *Node, head chain.ReplicaID, e uint64, id byte, content []byte) chain.ChunkID {
	t.Helper()
	return putChunkAs(t, n, head, e, chain.ChunkID{Blob: chain.BlobID{id}}, content)
}

func putChunkAs(t *testing.T, n *Node, head chain.ReplicaID, e uint64, id chain.ChunkID, content []byte) chain.ChunkID {
	t.Helper()
	ctx := context.Background()
	h := data.Header{ID: id, Size: uint32(len(content))}
	for range 100 {
		if err := n.OpenChunk(ctx, dataChain, head, chain.Epoch{N: e}, h); err == nil {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	for at := 0; at < len(content); at += chain.MaxFrame {
		require.NoError(t, n.WriteChunk(ctx, dataChain, head, h.ID, uint32(at), content[at:min(at+chain.MaxFrame, len(content))]))
	}
	require.NoError(t, n.SealChunk(ctx, dataChain, head, h.ID, store.Sums(content)))
	return h.ID
}

func TestNodeServesAndComesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, n := onThree(t)
		require.Equal(t, tablet.StatusOK, order(t, n, on(0), 1).Status)
		id := putChunk(t, n, on(0), 1, 7, []byte("content"))
		for i := range 3 {
			b, err := readChunk(n, dataChain, on(i), id, 0, 7)
			require.NoError(t, err)
			require.Equal(t, "content", string(b))
		}
		time.Sleep(2 * time.Second)
		require.Equal(t, []ReplicaInfo{{indexChain, 1, chain.Epoch{N: 1}, false, nil}, {dataChain, 1, chain.Epoch{N: 1}, false, nil}}, sorted(h.master.info(disk1(1)).Replicas))
		h.stop()
		n = h.start()
		n.SetMap(chainsOn(9, 1, on(0), on(1), on(2)))
		b, err := readChunk(n, dataChain, on(2), id, 0, 7)
		require.NoError(t, err)
		require.Equal(t, "content", string(b))
		order(t, n, on(0), 2)
		h.stop()
	})
}

// The replicas from which a chunk is not read first drop its content from the page cache.
func TestOneReplicaKeepsAChunkInTheCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, n := onThree(t)
		cfg := n.Map().Chains[dataChain]
		for i := range 3 {
			for _, d := range h.disks {
				d.Fail(vfs.OpUncache, nil, 0, false, nil) // counts the calls
			}
			id := putChunk(t, n, on(0), 1, byte(i+1), []byte("content"))
			for j, d := range h.disks {
				want := 1
				if cfg.Reader(id) == on(j) {
					want = 0
				}
				require.Equal(t, want, d.Seen(), "chunk %d, disk %d", i, j)
			}
		}
		h.stop()
	})
}

func TestStartNeedsOneDisk(t *testing.T) {
	h := newHost(t, 2)
	h.disks[0].Fail(vfs.OpMutating, nil, 0, true, vfs.ErrIO)
	h.start()
	require.ErrorIs(t, h.master.failure(disk1(0)), vfs.ErrIO)
	require.NoError(t, h.master.failure(disk1(1)))
	h.stop()
	h.disks[1].Fail(vfs.OpMutating, nil, 0, true, vfs.ErrIO)
	_, err := Start(h.config())
	require.ErrorIs(t, err, vfs.ErrIO)
	_, err = Start(Config{TickEvery: time.Second})
	require.ErrorContains(t, err, "no Master")
	require.ErrorContains(t, err, "no Clock")
	require.ErrorContains(t, err, "TickEvery")
}

// Regression: an older release took the stores of a newer one for failed, and the others would have
// replaced their data.
func TestStartRefusesStoresOfANewerRelease(t *testing.T) {
	h := newHost(t, 2)
	h.start()
	h.stop()
	const fields = 16 // the offset in the file
	b, err := vfs.ReadFile(h.mems[0], "/d/store/STORE", 4096)
	require.NoError(t, err)
	require.Equal(t, []byte{1 << 3, 1}, b[fields:fields+2], "the version")
	b[fields+1] = 2
	binary.LittleEndian.PutUint32(b[fields-4:], crc(b[fields:fields+int(b[fields-8])]))
	require.NoError(t, vfs.WriteFile(h.mems[0], "/d/store", "STORE", b))
	_, err = Start(h.config())
	require.ErrorContains(t, err, "a newer release has written to store "+disk1(0).String()+"; start with that release")
	require.NoError(t, h.master.failure(disk1(0)))
}

func TestOlderMapsChangeNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 3)
		n := h.start()
		n.SetMap(chainsOn(5, 1, on(0), on(1), on(2)))
		n.SetMap(chainsOn(7, 3, on(1), on(2)))
		n.SetMap(chainsOn(6, 2, on(0), on(2)))
		require.EqualValues(t, 7, n.Map().Version)
		order(t, n, on(1), 1)
		// A newer map may still hold an older configuration of one chain.
		m := chainsOn(8, 3, on(1), on(2))
		m.Chains[indexChain] = chainsOn(0, 2, on(0), on(2)).Chains[indexChain]
		n.SetMap(m)
		order(t, n, on(1), 2)
		h.stop()
	})
}

// Regression: a map that arrived after Stop started replicas on closed stores.
func TestStopIsFinalAndMayBeCalledTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 3)
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1)))
		h.stop()
		h.stop()
		n.SetMap(chainsOn(2, 2, on(0), on(1), on(2)))
		require.EqualValues(t, 1, n.Map().Version)
		require.Len(t, n.replicas.all(), 4)
		kind := func(err error) chain.RefusalKind {
			var r *chain.Refusal
			require.ErrorAs(t, err, &r)
			return r.Kind
		}
		_, err := n.Propose(context.Background(), indexChain, on(0), &tablet.Command{Op: chain.OpID{1}, Action: &tablet.Empty{}})
		require.Equal(t, chain.RefusedFailed, kind(err))
		_, err = n.Query(t.Context(), indexChain, on(1), &tablet.Query{Ask: tablet.AskTime{}})
		require.Equal(t, chain.RefusedFailed, kind(err))
		_, err = readChunk(n, dataChain, on(1), chain.ChunkID{}, 0, 1)
		require.Equal(t, chain.RefusedFailed, kind(err))
		require.Equal(t, chain.RefusedFailed, kind(n.ProbeChain(context.Background(), dataChain, on(0), chain.Epoch{N: 1})))
	})
}

// Regression: Stop closed a store while a read was in flight.
func TestStopWaitsForReads(t *testing.T) {
	h := newHost(t, 1)
	var hangs atomic.Bool
	reading, goOn := make(chan struct{}), make(chan struct{})
	h.disks[0] = vfs.NewFault(&vfs.Hook{FS: h.mems[0], Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpRead && strings.Contains(op.Name, "/seg/") && hangs.Swap(false) {
			close(reading)
			<-goOn
		}
		return nil
	}})
	n := h.start()
	n.SetMap(chainsOn(1, 1, on(0)))
	id := putChunk(t, n, on(0), 1, 7, []byte("content"))
	hangs.Store(true)
	type answer struct {
		b   []byte
		err error
	}
	read := make(chan answer, 1)
	go func() {
		b, err := readChunk(n, dataChain, on(0), id, 0, 7)
		read <- answer{b, err}
	}()
	<-reading
	stopped := make(chan error, 1)
	go func() { stopped <- n.Stop() }()
	for inUse := &n.disks()[disk1(0)].inUse; inUse.TryRLock(); { // until Stop waits for the lock
		inUse.RUnlock()
		runtime.Gosched()
	}
	select {
	case <-stopped:
		t.Fatal("Stop did not wait for a read in flight")
	default:
	}
	close(goOn)
	a := <-read
	require.NoError(t, a.err)
	require.Equal(t, "content", string(a.b))
	require.NoError(t, <-stopped)
}

// Pending requests get a reply when their disk fails or the node stops. Otherwise the
// bubble reports a deadlock.
func TestPendingRequestsGetAReply(t *testing.T) {
	for _, end := range []string{"the node stops", "the disk fails", "the replica ends"} {
		t.Run(end, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, n := onThree(t)
				order(t, n, on(0), 1)
				waitForDataChain(t, n, on(0))
				// Without messages to the tail, requests stay pending.
				n.cfg.Switch.detach(address{indexChain, on(2)})
				n.cfg.Switch.detach(address{dataChain, on(2)})
				var wg sync.WaitGroup
				kinds := make(chan chain.RefusalKind, 64)
				for i := range 32 {
					wg.Go(func() {
						var err error
						if i%2 == 0 {
							_, err = n.Propose(context.Background(), indexChain, on(0), &tablet.Command{Op: chain.OpID{2, byte(i)}, Tablet: 1, Generation: 1, Action: &tablet.Empty{}})
						} else {
							err = n.RemoveChunks(context.Background(), dataChain, on(0), []chain.ChunkID{{Ordinal: uint32(i)}})
						}
						var r *chain.Refusal
						require.ErrorAs(t, err, &r)
						kinds <- r.Kind
					})
				}
				synctest.Wait()
				require.Empty(t, kinds, "the requests are pending")
				switch end {
				case "the node stops":
					require.NoError(t, n.Stop())
				case "the disk fails":
					n.diskFailed(n.disks()[disk1(0)], errors.New("gone"))
				default:
					n.replicas.lookup(address{indexChain, on(0)}).base().box.Post(storeError{errors.New("cannot")})
					n.replicas.lookup(address{dataChain, on(0)}).base().box.Post(storeError{errors.New("cannot")})
				}
				wg.Wait()
				close(kinds)
				for k := range kinds {
					require.Equal(t, chain.RefusedUnknown, k, "an accepted request may have taken effect")
				}
				h.stop()
			})
		})
	}
}

// Regression: a replica that was created while its disk failed stayed in service.
func TestReplicaCreatedWhileItsDiskFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 2)
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1)))
		d := n.disks()[disk1(0)]
		r, err := newDataReplica(n, d, store.Recovered{Key: store.Key{Chain: 3, Incarnation: 1}, Kind: chain.KindData})
		require.NoError(t, err)
		n.diskFailed(d, errors.New("gone"))
		n.mapMu.Lock()
		n.replicas.launch(r)
		n.mapMu.Unlock()
		require.False(t, r.box.Post(data.Tick{}))
		n.cfg.Switch.mu.RLock()
		require.Nil(t, n.cfg.Switch.boxes[r.addr])
		n.cfg.Switch.mu.RUnlock()
		synctest.Wait()
		require.True(t, r.ended.Load())
		require.Zero(t, h.master.lost(on(0), 3), "the disk is lost, not the replica")
		h.stop()
	})
}

// Regression: a replica that had failed on a working disk stayed a member of its chain,
// which could then commit nothing.
func TestFailedReplicaReportsToTheMaster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 2)
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1)))
		order(t, n, on(0), 1)
		for _, c := range []chain.ChainID{indexChain, dataChain} {
			n.replicas.lookup(address{c, on(0)}).base().box.Post(storeError{errors.New("state machine failed")})
			synctest.Wait()
			require.NotZero(t, h.master.lost(on(0), c))
			before := h.master.lost(on(0), c)
			time.Sleep(3 * time.Second)
			require.GreaterOrEqual(t, h.master.lost(on(0), c), before+2, "the report is repeated")
		}
		require.Empty(t, h.master.info(disk1(0)).Replicas, "it does not count as running")
		require.NotNil(t, h.master.info(disk1(0)).Replicas)
		require.Len(t, h.master.info(disk1(1)).Replicas, 2)
		require.NoError(t, h.master.failure(disk1(0)), "the disk works")
		h.stop()
	})
}

// Regression: a replica that could not be restored was replaced by an empty one if its
// chain was still in its first configuration.
func TestReplicaThatCannotBeRestoredIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 2)
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1)))
		order(t, n, on(0), 1)
		h.stop()
		cfg := h.config()
		cfg.setDefaults()
		st, err := store.Open(cfg.storeConfig(cfg.Disks[0], nil, nil))
		require.NoError(t, err)
		bad := make(chan error, 2)
		for c, kind := range map[chain.ChainID]chain.Kind{indexChain: chain.KindIndex, dataChain: chain.KindData} {
			st.Append(func(err error) { bad <- err }, store.State(store.Key{Chain: c, Incarnation: 1}, kind, []byte("no state")))
			require.NoError(t, <-bad)
		}
		require.NoError(t, st.Close())
		n = h.start()
		synctest.Wait() // the first round would repeat the reports
		n.SetMap(chainsOn(2, 1, on(0), on(1)))
		for _, c := range []chain.ChainID{indexChain, dataChain} {
			require.Nil(t, n.replicas.lookup(address{c, on(0)}))
			require.Equal(t, 1, h.master.lost(on(0), c))
			require.NotNil(t, n.replicas.lookup(address{c, on(1)}))
		}
		// The chain continues without it, and a new incarnation joins.
		n.SetMap(chainsOn(3, 2, on(1)))
		rejoined := chain.ReplicaID{Store: disk1(0), Incarnation: 2}
		m := chainsOn(4, 3, on(1))
		for id, c := range m.Chains {
			c.Factor, c.Syncing = 2, []chain.ReplicaID{rejoined}
			m.Chains[id] = c
		}
		n.SetMap(m)
		require.NotNil(t, n.replicas.lookup(address{indexChain, rejoined}))
		h.stop()
	})
}

// On a disk without replicas, a member may start empty even if the chain is past its first
// configuration, because nothing was committed without it. If the disk holds other replicas,
// it has lost this one.
func TestWhichReplicasStartEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 3)
		n := h.start()
		n.SetMap(chainsOn(4, 2, on(0), on(1)))
		require.NotNil(t, n.replicas.lookup(address{indexChain, on(0)}))
		require.Zero(t, h.master.lost(on(0), indexChain))
		order(t, n, on(0), 1)
		later := chain.ReplicaID{Store: disk1(2), Incarnation: 2}
		n.SetMap(chainsOn(5, 3, on(0), on(1), later))
		require.Nil(t, n.replicas.lookup(address{indexChain, later}), "a later incarnation must have joined before")
		require.NotZero(t, h.master.lost(later, indexChain))
		h.stop()
		n = h.start()
		m := chainsOn(6, 3, on(0), on(1))
		c := m.Chains[dataChain]
		c.Chain = 9
		m.Chains[9] = c
		n.SetMap(m)
		require.Nil(t, n.replicas.lookup(address{9, on(0)}))
		require.NotZero(t, h.master.lost(on(0), 9))
		h.stop()
	})
}

// Regression: if a process ended soon after it had opened a store without files, the next one no longer knew that they
// had been lost. Its replicas started empty and counted as up to date.
func TestLossOfAStoreIsRememberedAcrossRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 2)
		cfg := h.config()
		cfg.Disks[0].Refilled, cfg.Master = true, newFakeMaster()
		n, err := Start(cfg)
		require.NoError(t, err)
		require.NoError(t, n.Stop())
		n = h.start()
		synctest.Wait() // the first round would repeat the reports
		n.SetMap(chainsOn(1, 1, on(0), on(1)))
		for _, c := range []chain.ChainID{indexChain, dataChain} {
			require.Nil(t, n.replicas.lookup(address{c, on(0)}))
			require.Equal(t, 1, h.master.lost(on(0), c))
			require.NotNil(t, n.replicas.lookup(address{c, on(1)}))
		}
		h.stop()
	})
}

// Regression: commands whose callers had given up were executed nevertheless. Once the queue was longer than the
// callers' patience, it only grew, because they sent their commands again.
func TestCommandsOfCallersThatLeftAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 1)
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0)))
		order(t, n, on(0), 1)
		ctx, leave := context.WithCancel(context.Background())
		leave()
		r := n.replicas.lookup(address{indexChain, on(0)}).(*indexReplica)
		before := r.waiting.lastID
		_, err := n.Propose(ctx, indexChain, on(0), &tablet.Command{Op: chain.OpID{2}, Tablet: 1, Generation: 1, Action: &tablet.Empty{}})
		require.ErrorIs(t, err, context.Canceled)
		synctest.Wait()
		require.Equal(t, before, r.waiting.lastID)
		h.stop()
	})
}

// An old incarnation is kept until the new one on the same disk serves.
func TestSupersededIncarnationsAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 2)
		n := h.start()
		n.SetMap(chainsOn(1, 1, on(0), on(1)))
		order(t, n, on(0), 1)
		putChunk(t, n, on(0), 1, 7, []byte("content"))
		n.SetMap(chainsOn(2, 2, on(0)))
		rejoined := chain.ReplicaID{Store: disk1(1), Incarnation: 2}
		joining := chainsOn(3, 3, on(0))
		for id, c := range joining.Chains {
			c.Factor, c.Syncing = 2, []chain.ReplicaID{rejoined}
			joining.Chains[id] = c
		}
		n.SetMap(joining)
		time.Sleep(10 * time.Second)
		require.NotNil(t, n.replicas.lookup(address{indexChain, on(1)}), "the new one is still joining")
		n.SetMap(chainsOn(4, 4, on(0), rejoined))
		time.Sleep(keptPause + time.Second)
		for _, c := range []chain.ChainID{indexChain, dataChain} {
			require.Nil(t, n.replicas.lookup(address{c, on(1)}))
			require.NotNil(t, n.replicas.lookup(address{c, rejoined}))
		}
		require.Zero(t, h.master.lost(on(1), indexChain))
		h.stop()
		n = h.start()
		for _, rec := range n.disks()[disk1(1)].found {
			require.EqualValues(t, 2, rec.Key.Incarnation, "the old one is no longer on the disk")
		}
		require.Len(t, n.disks()[disk1(1)].found, 2)
		h.stop()
	})
}

// A replica in the recoverable set is never superseded.
func TestRecoverableReplicasAreKept(t *testing.T) {
	c := chainsOn(1, 5, on(0), chain.ReplicaID{Store: disk1(1), Incarnation: 3}).Chains[indexChain]
	require.True(t, isSuperseded(&c, on(1)))
	require.False(t, isSuperseded(&c, on(0)))
	require.False(t, isSuperseded(&c, on(2)))
	c.Recoverable = append(c.Recoverable, on(1))
	require.False(t, isSuperseded(&c, on(1)))
	c.Recoverable, c.Serving, c.Syncing = nil, c.Serving[:1], c.Serving[1:]
	require.False(t, isSuperseded(&c, on(1)), "a joiner does not have all data yet")
}

func TestDiskStatusIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t, 2)
		n := h.start()
		time.Sleep(500 * time.Millisecond)
		require.NotZero(t, h.master.aliveCount(disk1(0)), "reported before the first map")
		require.Nil(t, h.master.info(disk1(0)).Replicas, "the replicas are not known yet")
		require.EqualValues(t, diskIncarnation, h.master.info(disk1(0)).Incarnation)
		n.SetMap(chainsOn(1, 1, on(0), on(1)))
		order(t, n, on(0), 1)
		before := h.master.aliveCount(disk1(0))
		time.Sleep(10 * time.Second)
		require.InDelta(t, before+10, h.master.aliveCount(disk1(0)), 2, "every second")
		n.diskFailed(n.disks()[disk1(0)], errors.New("gone"))
		n.diskFailed(n.disks()[disk1(0)], errors.New("second failure"))
		require.EqualError(t, h.master.failure(disk1(0)), "gone", "the first cause is kept")
		before = h.master.aliveCount(disk1(0))
		time.Sleep(3 * time.Second)
		require.Equal(t, before, h.master.aliveCount(disk1(0)), "a failed disk is not reported alive")
		_, err := n.Query(t.Context(), indexChain, on(0), &tablet.Query{Ask: tablet.AskTime{}})
		require.ErrorContains(t, err, "store failed")
		require.NoError(t, n.disks()[disk1(0)].st.Close())
		h.stop()
	})
}

func sorted(in []ReplicaInfo) []ReplicaInfo {
	if len(in) == 2 && in[0].Chain > in[1].Chain {
		in[0], in[1] = in[1], in[0]
	}
	return in
}
