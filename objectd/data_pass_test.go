package objectd

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/longtest"
	"catena/objectd/bubbletest"
	"catena/objectd/disktest"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// passRig is a node whose chains have one member each, on disk 0. Its disks count seeks, and sync as slowly as hard disks.
type passRig struct {
	*host
	counters []*disktest.Disk
	current  *chain.Map
	chains   []chain.ChainID
	// written has the chunks in the order of their writes.
	written []passChunk
	bytes   int64
	rng     *rand.Rand
	// memory is that of each sort.
	memory int
	// limit is the cap of copies in the next map.
	limit int64
	// sortReads counts the reads of the sorts' scratch files. Each takes sortDelay.
	sortReads, sortDelay atomic.Int64
}

type passChunk struct {
	chain chain.ChainID
	data.Header
}

const passChains = 8

// newPassRig returns a rig with data chains that lack a copy, or with the first positions of groups of the default code.
func newPassRig(t *testing.T, kind chain.Kind, sortBytes int) *passRig {
	g := &passRig{host: newHost(t, 3), rng: rand.New(rand.NewPCG(1, 2))}
	g.segmentSize, g.memory = 32<<20, sortBytes
	for i := range g.disks {
		counter := disktest.New(&vfs.Hook{FS: g.mems[i], Before: slowSyncs()})
		counter.Ignore = g.isSorting // the page cache has these few bytes
		g.counters, g.disks[i] = append(g.counters, counter), vfs.NewFault(counter)
	}
	g.current = &chain.Map{Chains: map[chain.ChainID]chain.Config{}}
	for i := range passChains {
		c := chain.Config{Chain: chain.ChainID(4 + 4*i), Kind: kind, Factor: 2, MinAck: 1}
		if kind == chain.KindCoded {
			c.Factor, c.Shard = 1, chain.Shard{Code: chain.Code{K: 2, M: 2}}
		}
		g.chains, g.current.Chains[c.Chain] = append(g.chains, c.Chain), c
	}
	g.start()
	g.configure(g.chains, on(0))
	time.Sleep(time.Second)
	return g
}

// slowSyncs returns a hook that delays the syncs of segments. It spares those of headers, for which others wait on a mutex. That
// would stop the clock.
func slowSyncs() func(vfs.Op) error {
	var isHeader sync.Map
	return func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite && strings.Contains(op.Name, "/seg/") {
			isHeader.Store(op.Name, op.Off < 8<<10)
		}
		if last, _ := isHeader.Load(op.Name); op.Kind == vfs.OpSyncData && last == false {
			time.Sleep(10 * time.Millisecond)
		}
		return nil
	}
}

func (g *passRig) isSorting(op vfs.Op) bool {
	isScratch := strings.Contains(op.Name, "/sort")
	if isScratch && op.Kind == vfs.OpRead {
		g.sortReads.Add(1)
		time.Sleep(time.Duration(g.sortDelay.Load()))
	}
	return isScratch
}

func (g *passRig) start() {
	g.master = newFakeMaster()
	cfg := g.config()
	cfg.sortBytes = g.memory
	n, err := Start(cfg)
	require.NoError(g.t, err)
	g.node = n
}

// configure gives chains a new epoch.
func (g *passRig) configure(chains []chain.ChainID, member chain.ReplicaID, joiners ...chain.ReplicaID) {
	m := *g.current
	m.Repair.Cap = g.limit
	m.Version, m.Chains = m.Version+1, map[chain.ChainID]chain.Config{}
	for id, c := range g.current.Chains {
		if slices.Contains(chains, id) {
			c.Prev, c.Epoch.N, c.Syncing = c.Epoch, c.Epoch.N+1, joiners
			c.Serving, c.Settled, c.Recoverable = []chain.ReplicaID{member}, []chain.ReplicaID{member}, []chain.ReplicaID{member}
		}
		m.Chains[id] = c
	}
	g.current = &m
	g.node.SetMap(&m)
}

func (c passChunk) content() []byte {
	b := make([]byte, c.Size)
	copy(b, c.ID.Blob[:])
	return b
}

func (g *passRig) newChunk(on chain.ChainID, size uint32) passChunk {
	c := passChunk{on, data.Header{Size: size}}
	binary.BigEndian.PutUint64(c.ID.Blob[:], g.rng.Uint64())
	return c
}

// write adds chunks with random ids to random chains.
func (g *passRig) write(n int, size uint32) {
	ctx := context.Background()
	for range n {
		c := g.newChunk(g.chains[g.rng.IntN(passChains)], size)
		cfg, b := g.current.Chains[c.chain], c.content()
		require.NoError(g.t, g.node.OpenChunk(ctx, c.chain, cfg.Head(), cfg.Epoch, c.Header))
		require.NoError(g.t, g.node.WriteChunk(ctx, c.chain, cfg.Head(), c.ID, 0, b))
		require.NoError(g.t, g.node.SealChunk(ctx, c.chain, cfg.Head(), c.ID, store.Sums(b)))
		g.written, g.bytes = append(g.written, c), g.bytes+int64(size)
	}
}

func (g *passRig) store(i int) *store.Store { return g.node.disks()[disk1(i)].st }

// join makes a disk the joiner of all chains, and resets the counts.
func (g *passRig) join(from, to int) {
	for _, c := range g.counters {
		c.Take()
	}
	g.configure(g.chains, on(from), on(to))
}

// awaitSync waits until the joiners of the chains are in sync.
func (g *passRig) awaitSync(chains ...chain.ChainID) {
	waitFor(g.t, 10*time.Minute, func() bool {
		g.master.mu.Lock()
		defer g.master.mu.Unlock()
		return !slices.ContainsFunc(chains, func(id chain.ChainID) bool {
			return !slices.ContainsFunc(g.master.reports, func(r chain.Report) bool {
				return r.Kind == chain.ReportInSync && r.Chain == id && r.Epoch == g.current.Chains[id].Epoch
			})
		})
	})
}

// requireAll checks that a disk has the written chunks, and no others.
func (g *passRig) requireAll(disk int) {
	require.EqualValues(g.t, len(g.written), g.store(disk).Stats().Chunks)
	for _, c := range g.written {
		b := make([]byte, c.Size)
		require.NoError(g.t, g.store(disk).ReadChunk(store.Key{Chain: c.chain, Incarnation: 1}, c.ID, b, 0))
		require.True(g.t, slices.Equal(c.content(), b))
	}
}

// requireOrder checks that each chunk is within a distance of its place in the order of the writes.
func (g *passRig) requireOrder(disk, distance int) {
	var keys []store.Key
	for _, id := range g.chains {
		keys = append(keys, store.Key{Chain: id, Incarnation: 1})
	}
	order := g.store(disk).InDiskOrder(context.Background(), keys, nil)
	defer order.Close()
	for i := range g.written {
		l, err := order.Next()
		require.NoError(g.t, err)
		require.InDelta(g.t, i, slices.Index(g.written, passChunk{l.Key.Chain, l.Header}), float64(distance))
	}
}

// joinSlowly caps the copies, and waits until a disk has some chunks.
func (g *passRig) joinSlowly(chunks int) {
	g.limit = 4 << 20
	g.join(0, 1)
	waitFor(g.t, time.Minute, func() bool { return int(g.store(1).Stats().Chunks) >= chunks })
}

func TestJoinersFollowTheOrderOfTheDisk(t *testing.T) {
	longtest.SkipRace(t)
	const chunks = 768
	for name, kind := range map[string]chain.Kind{"repair of copies": chain.KindData, "drain of shards": chain.KindCoded} {
		// A row has about 120 bytes in a sort.
		for sorted, sortBytes := range map[string]int{"all rows": 0, "a hundredth of the rows": chunks * 120 / 100} {
			t.Run(name+" sorts "+sorted, func(t *testing.T) {
				bubbletest.Run(t, func(t *testing.T) {
					g := newPassRig(t, kind, sortBytes)
					defer g.stop()
					g.write(chunks, 128<<10)
					for from := range 2 { // the second copy reads what the first has written
						g.join(from, from+1)
						g.awaitSync(g.chains...)
						source, target := g.counters[from].Take(), g.counters[from+1].Take()
						t.Logf("source: %+v, target: %+v", source, target)
						require.Less(t, source.Seeks, chunks/20)
						require.Less(t, source.ReadBytes+source.SkippedBytes, g.bytes*11/10)
						require.Less(t, target.Seeks, chunks/10)
						require.Less(t, target.Flushes, chunks/10)
						g.requireAll(from + 1)
						g.requireOrder(from+1, (from+1)*windowBytes/(128<<10))
					}
				})
			})
		}
	}
}

func TestAJoinerThatLacksLittleCausesNoPass(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g := newPassRig(t, chain.KindData, 1000)
		defer g.stop()
		g.write(1600, 1000)
		g.join(0, 1)
		g.awaitSync(g.chains...)
		g.configure(g.chains, on(0))
		time.Sleep(time.Second)
		g.write(40, 1000)
		require.Positive(t, g.sortReads.Swap(0))
		g.join(0, 1)
		g.awaitSync(g.chains...)
		g.requireAll(1)
		require.Zero(t, g.sortReads.Load())
	})
}

func TestAPassContinuesAfterARestart(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g := newPassRig(t, chain.KindData, 0)
		defer g.stop()
		g.write(768, 128<<10)
		g.joinSlowly(500)
		g.stop()
		g.start()
		g.limit = 0
		left := g.bytes - int64(g.store(1).Stats().Chunks)*128<<10
		g.join(0, 1)
		g.awaitSync(g.chains...)
		source, target := g.counters[0].Take(), g.counters[1].Take()
		t.Logf("source: %+v, target: %+v", source, target)
		require.Less(t, source.Seeks, 140, "most are reads of rows and digests, which no cache has after the start")
		require.Less(t, source.ReadBytes, left+windowBytes+1<<20)
		require.Less(t, target.WrittenBytes, left+8<<20)
		g.requireAll(1)
	})
}

// The window that is offered, and the next one, have been read before the removal.
func TestRemovalsAndClonesDuringAPass(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g := newPassRig(t, chain.KindData, 0)
		defer g.stop()
		clone := func(old passChunk) {
			c := g.newChunk(old.chain, old.Size)
			require.NoError(t, g.node.CloneChunk(context.Background(), c.chain, on(0), g.current.Chains[c.chain].Epoch, c.Header, old.ID, 0))
		}
		g.write(512, 128<<10)
		for _, c := range g.written[:100] {
			clone(c)
		}
		g.joinSlowly(140)
		var removed int64
		for i, c := range slices.Backward(g.written[140:]) {
			if i%2 == 0 {
				removed++
				require.NoError(t, g.node.RemoveChunks(context.Background(), c.chain, on(0), []chain.ChunkID{c.ID}))
			}
		}
		for _, c := range g.written[100:120] {
			clone(c)
		}
		g.awaitSync(g.chains...)
		source, target := g.store(0).Stats(), g.store(1).Stats()
		require.EqualValues(t, 512+120-removed, target.Chunks)
		require.Equal(t, source.ChunkBytes, target.ChunkBytes, "clones share their bytes")
		require.Zero(t, target.Quarantined)
	})
}

func TestAPassLeavesADamagedChunkToTheScan(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g := newPassRig(t, chain.KindData, 0)
		defer g.stop()
		g.write(200, 128<<10)
		victim := g.written[100]
		key := store.Key{Chain: victim.chain, Incarnation: 1}
		l, err := g.store(0).Locate(key, victim.ID)
		require.NoError(t, err)
		names, err := g.mems[0].List("/d/store/seg")
		require.NoError(t, err)
		for _, name := range names {
			f, err := g.mems[0].OpenRW("/d/store/seg/" + name)
			require.NoError(t, err)
			found := make([]byte, len(victim.ID.Blob))
			if _, _ = f.ReadAt(found, l.Offset); slices.Equal(found, victim.ID.Blob[:]) {
				_, err = f.WriteAt([]byte("damage"), l.Offset)
			}
			require.NoError(t, errors.Join(err, f.Close()))
		}
		g.join(0, 1)
		g.awaitSync(g.chains...)
		require.True(t, g.store(0).IsDamaged(key, victim.ID))
		lost, _, err := g.node.LostChunks(context.Background(), victim.chain, on(1), chain.ChunkID{}, 10)
		require.NoError(t, err)
		require.Equal(t, []data.Header{victim.Header}, lost)
		g.written = slices.Delete(g.written, 100, 101)
		g.requireAll(1)
	})
}

func TestAHungJoinerDoesNotStopTheOthersOfItsPass(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g := newPassRig(t, chain.KindData, 0)
		defer g.stop()
		g.write(512, 128<<10)
		g.limit = 4 << 20
		g.configure(g.chains[:4], on(0), on(1))
		g.configure(g.chains[4:], on(0), on(2))
		waitFor(t, time.Minute, func() bool { return g.store(2).Stats().Chunks > 0 })
		thaw := make(chan struct{})
		for _, r := range g.node.replicas.on(g.node.disks()[disk1(2)]) {
			r.base().box.Post(chunkRequest{newEvent: func(uint64) data.Event { <-thaw; return nil }, reply: make(chan error, 1)})
		}
		began := time.Now()
		g.awaitSync(g.chains[:4]...)
		require.Less(t, time.Since(began), maxPassIdle)
		close(thaw)
		g.awaitSync(g.chains...)
		require.EqualValues(t, 512, g.store(1).Stats().Chunks+g.store(2).Stats().Chunks)
	})
}

func TestAJoinerHasNotStalledWhileItsSourceSorts(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		g := newPassRig(t, chain.KindData, 1000)
		defer g.stop()
		g.write(200, 1000)
		g.sortDelay.Store(int64(2 * time.Second))
		g.join(0, 1)
		time.Sleep((maxIdleChecks + 5) * time.Second)
		require.Zero(t, g.store(1).Stats().Chunks)
		require.False(t, g.node.CopyReport().Rates[disk1(1)].Stalled)
		g.awaitSync(g.chains...)
	})
}
