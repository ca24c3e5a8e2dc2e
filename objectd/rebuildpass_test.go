package objectd

import (
	"context"
	"fmt"
	"maps"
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
	"catena/chain/wire"
	"catena/objectd/bubbletest"
	"catena/objectd/disktest"
	"catena/objectd/erasure"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// codedHost is a cluster with coding groups on hard disks. The test plays the masters and the gateway.
type codedHost struct {
	*testing.T
	code  chain.Code
	m     *chain.Map
	nodes []*Node
	// disks count the work on segments. rowReads counts the reads of Pebble's tables.
	disks    []*disktest.Disk
	rowReads []atomic.Int64
	// beforeRead, if set, runs before each read of a segment.
	beforeRead atomic.Pointer[func(disk int)]
	// pages counts the requests for pages of other nodes.
	pages atomic.Int64
	// listed counts the chunks in the lists that other nodes have sent.
	listed atomic.Int64
	// seconds is the time of the next id, or 0 if the ids are random.
	seconds int64
	// sortedAt is when the sorts of other nodes end.
	sortedAt  time.Time
	sortBytes int
	// isOld makes the nodes refuse calls for the order of another node's disk.
	isOld bool
	// late has the positions that refuse such calls, until another node asks whether they are fenced.
	late   sync.Map
	rnd    *rand.Rand
	chunks []codedChunk
}

type codedChunk struct {
	group  chain.ChainID
	header data.Header
	shards [][]byte
}

const (
	testGroups = 8
	testShard  = 16 << 10
)

func newCodedHost(t *testing.T, code chain.Code, disks, nodes int) *codedHost {
	h := &codedHost{T: t, code: code, nodes: make([]*Node, nodes), rowReads: make([]atomic.Int64, disks), rnd: rand.New(rand.NewPCG(1, 2))}
	h.m = &chain.Map{Chains: map[chain.ChainID]chain.Config{}, Pending: map[chain.ChainID]bool{}}
	for i := range disks {
		h.disks = append(h.disks, h.newDisk(i))
		h.m.Stores = append(h.m.Stores, chain.Store{ID: disk1(i), State: chain.StoreLive, Node: nodeID(i % nodes)})
	}
	for g := range testGroups { // Each group has a position on the first disk.
		others := h.rnd.Perm(disks - 1)
		for j := range code.Width() {
			id, member := chain.ChainID(1+g*code.Width()+j), []chain.ReplicaID{on(0)}
			if j != g%code.Width() {
				member[0] = on(1 + others[0])
				others = others[1:]
			}
			h.m.Chains[id] = chain.Config{
				Chain: id, Kind: chain.KindCoded, Epoch: chain.Epoch{N: 1}, Serving: member, Settled: member, Recoverable: member,
				Factor: 1, MinAck: 1, Shard: chain.Shard{Code: code, Number: uint8(j)},
			}
		}
	}
	t.Cleanup(h.stop)
	h.start()
	return h
}

func (h *codedHost) newDisk(i int) *disktest.Disk {
	mem := vfs.NewMem()
	require.NoError(h, mem.MkdirAll("/d"))
	d := disktest.New(mem)
	var hasContent sync.Map
	d.Ignore = func(op vfs.Op) bool {
		isSegment := strings.Contains(op.Name, "/seg/")
		if before := h.beforeRead.Load(); before != nil && isSegment && op.Kind == vfs.OpRead && op.N >= testShard {
			(*before)(i)
		}
		if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, ".sst") {
			h.rowReads[i].Add(1)
		}
		if op.Kind == vfs.OpWrite {
			hasContent.Store(op.Name, op.Off >= 2*vfs.BlockSize)
		}
		// Seals share a sync only if it takes time. That of a header holds a mutex, which would stop the clock.
		if has, _ := hasContent.Load(op.Name); isSegment && op.Kind == vfs.OpSyncData && has == true {
			time.Sleep(8 * time.Millisecond)
		}
		return !isSegment
	}
	return d
}

// start starts the nodes, and forgets the work of that.
func (h *codedHost) start() { h.startWith(nil) }

// startWith is like start, and sets beforeRead once the stores have read their logs.
func (h *codedHost) startWith(beforeRead func(disk int)) {
	h.beforeRead.Store(nil)
	sw := NewSwitch()
	for n := range h.nodes {
		cfg := Config{Master: newFakeMaster(), Clock: &fakeClock{}, Switch: sw, SegmentSize: 16 << 20, CacheBytes: 1 << 20, sortBytes: h.sortBytes}
		for i := n; i < len(h.disks); i += len(h.nodes) {
			cfg.Disks = append(cfg.Disks, DiskConfig{ID: disk1(i), Incarnation: 1, FS: h.disks[i], Dir: "/d/store"})
		}
		node, err := Start(cfg)
		require.NoError(h, err)
		h.nodes[n] = node
	}
	h.take()
	if beforeRead != nil {
		h.beforeRead.Store(&beforeRead)
	}
	for _, n := range h.nodes {
		if n.SetPeers(h); h.isOld {
			n.SetPeers(struct{ Peers }{h})
		}
	}
	h.publish()
}

func (h *codedHost) stop() {
	for _, n := range h.nodes {
		require.NoError(h, n.Stop())
	}
}

func (h *codedHost) publish() {
	h.m.Version++
	m := *h.m
	m.Chains, m.Pending, m.Stores = maps.Clone(m.Chains), maps.Clone(m.Pending), slices.Clone(m.Stores)
	// A rebuild that begins before its sources run would restore its first page by id, and here that is all.
	rebuilds := map[*Node]int{}
	for id := range m.Pending {
		c := m.Chains[id]
		rebuilds[h.nodeOf(c.Head().Store)]++
	}
	for _, n := range slices.SortedFunc(slices.Values(h.nodes), func(a, b *Node) int { return rebuilds[a] - rebuilds[b] }) {
		n.SetMap(&m)
	}
}

func (h *codedHost) nodeOf(id chain.StoreID) *Node { return h.nodes[int(id[0]-1)%len(h.nodes)] }

func (h *codedHost) ListChunks(ctx context.Context, c chain.ChainID, r chain.ReplicaID, after chain.ChunkID, max int) ([]data.Header, bool, error) {
	page, more, err := h.nodeOf(r.Store).ListChunks(ctx, c, r, after, max)
	h.listed.Add(int64(len(page)))
	return page, more, err
}

func (h *codedHost) AskMember(ctx context.Context, c chain.ChainID, r chain.ReplicaID, q wire.MemberRequest) (wire.MemberReply, error) {
	if q.Review {
		h.late.Delete(c)
	}
	return h.nodeOf(r.Store).AskMember(ctx, c, r, q)
}

func (h *codedHost) ReadCopy(_ context.Context, at chain.StoreID, c chain.ChainID, q wire.CopyRequest) (Copy, error) {
	return h.nodeOf(at).ReadCopy(c, q)
}

func (h *codedHost) CheckDisks(_ context.Context, at chain.StoreID) ([]wire.DiskState, error) {
	return h.nodeOf(at).CheckDisks(), nil
}

func (h *codedHost) AskOrder(ctx context.Context, at chain.StoreID, q wire.OrderRequest) (wire.OrderReply, []byte, error) {
	if _, isLate := h.late.Load(q.Replicas[0].Chain); isLate {
		return wire.OrderReply{}, nil, errBadOrderRequest
	}
	if len(q.Read) > 1 && totalSize(q.Read) > chain.MaxChunk {
		h.Error("the reply does not fit in a message")
	}
	if q.Max > 0 {
		h.pages.Add(1)
	}
	if q.Max > 0 && time.Now().Before(h.sortedAt) {
		time.Sleep(orderWait)
		return wire.OrderReply{}, nil, nil
	}
	return h.nodeOf(at).AskOrder(ctx, at, q)
}

// eachPosition calls f for each position of a group.
func (h *codedHost) eachPosition(group chain.ChainID, f func(n *Node, c chain.Config)) {
	for j := range h.code.Width() {
		c := h.m.Chains[group+chain.ChainID(j)]
		f(h.nodeOf(c.Head().Store), c)
	}
}

func (h *codedHost) newHeader() (header data.Header) {
	for i := range header.ID.Blob {
		header.ID.Blob[i] = byte(h.rnd.Uint32())
	}
	if h.seconds > 0 {
		h.seconds += 600
		header.ID.Blob = chain.NewBlobID(h.seconds, header.ID.Blob)
	}
	header.Size = testShard
	return header
}

// put writes chunks with random ids. Each disk gets them in an order of its own, as from concurrent uploads.
func (h *codedHost) put(count int) {
	const concurrent = 16
	time.Sleep(2 * time.Second) // The members learn their free space.
	ctx, random := h.Context(), rand.NewChaCha8([32]byte{byte(len(h.chunks))})
	for range count / concurrent {
		var uploads []codedChunk
		for range concurrent {
			content := make([]byte, testShard*int(h.code.K))
			_, _ = random.Read(content)
			shards, err := erasure.Encode(h.code, content, func(size int) []byte { return make([]byte, size) })
			require.NoError(h, err)
			uploads = append(uploads, codedChunk{chain.ChainID(1 + h.rnd.IntN(testGroups)*h.code.Width()), h.newHeader(), shards})
		}
		var seals sync.WaitGroup
		for _, i := range h.rnd.Perm(concurrent * h.code.Width()) {
			k, j := uploads[i%concurrent], i/concurrent
			c := h.m.Chains[k.group+chain.ChainID(j)]
			n := h.nodeOf(c.Head().Store)
			require.NoError(h, n.OpenChunk(ctx, c.Chain, c.Head(), c.Epoch, k.header))
			seals.Go(func() {
				require.NoError(h, n.WriteChunk(ctx, c.Chain, c.Head(), k.header.ID, 0, k.shards[j]))
				require.NoError(h, n.SealChunk(ctx, c.Chain, c.Head(), k.header.ID, store.Sums(k.shards[j])))
			})
		}
		seals.Wait()
		h.chunks = append(h.chunks, uploads...)
	}
}

// replace stops the nodes, and gives the positions of a disk new members on an empty one.
func (h *codedHost) replace(disk int) {
	h.stop()
	h.disks[disk] = h.newDisk(disk)
	h.fence(disk, 1)
}

// fence makes the positions of a disk pending, and raises the incarnations of their members by step.
func (h *codedHost) fence(disk int, step uint64) {
	for id, c := range h.m.Chains {
		if member := c.Head(); member.Store == disk1(disk) {
			member.Incarnation += step
			c.Serving, c.Settled, c.Recoverable = []chain.ReplicaID{member}, []chain.ReplicaID{member}, []chain.ReplicaID{member}
			h.m.Pending[id] = true
		}
		c.Prev, c.Epoch = c.Epoch, c.Epoch.Next()
		c.Shard.Generation++
		h.m.Chains[id] = c
	}
}

// isRebuilt reports whether the audits of all pending positions have passed.
func (h *codedHost) isRebuilt() bool {
	for id := range h.m.Pending {
		c := h.m.Chains[id]
		if lacks, isKnown := h.nodeOf(c.Head().Store).audits.auditorOf(id).result(c.Epoch); lacks || !isKnown {
			return false
		}
	}
	return true
}

// diskWork is the work of a disk.
type diskWork struct {
	disktest.Counts
	rowReads int
}

func (h *codedHost) take() (work []diskWork) {
	for i, d := range h.disks {
		work = append(work, diskWork{d.Take(), int(h.rowReads[i].Swap(0))})
	}
	return work
}

// finish waits for the rebuilds, and returns their work. It checks every shard of the rebuilt positions.
func (h *codedHost) finish() []diskWork {
	waitFor(h.T, time.Hour, h.isRebuilt)
	work := h.take()
	h.beforeRead.Store(nil)
	want := map[chain.ChainID]int{}
	for _, k := range h.chunks {
		h.eachPosition(k.group, func(n *Node, c chain.Config) {
			if want[c.Chain]++; h.m.Pending[c.Chain] {
				got, err := readChunk(n, c.Chain, c.Head(), k.header.ID, 0, k.header.Size)
				require.NoError(h, err)
				require.True(h, slices.Equal(k.shards[c.Shard.Number], got))
			}
		})
	}
	for id := range h.m.Pending {
		c := h.m.Chains[id]
		listed, _, err := h.ListChunks(h.Context(), id, c.Head(), chain.ChunkID{}, len(h.chunks)+1)
		require.NoError(h, err)
		require.Len(h, listed, want[id], "position %d has an orphan", id)
	}
	clear(h.m.Pending)
	h.publish()
	return work
}

func (h *codedHost) rebuild(disk int) []diskWork {
	h.replace(disk)
	h.start()
	return h.finish()
}

// requireOrdered bounds the work of each disk. By id, the sources seek for each shard, and the target syncs for every few.
func (h *codedHost) requireOrdered(work []diskWork, shardsPerSeek int) {
	var read int64
	for i, w := range work {
		require.Less(h, w.Seeks, len(h.chunks)/shardsPerSeek, "seeks of disk %d", i)
		require.Less(h, w.Flushes, len(h.chunks)/shardsPerSeek, "flushes of disk %d", i)
		read += w.ReadBytes
	}
	require.Less(h, read, int64(len(h.chunks)*testShard*int(h.code.K))*5/4, "each shard needs K reads, which include short gaps")
}

var twoPlusTwo = chain.Code{K: 2, M: 2}

// Each disk is replaced in turn, so the last repairs read only what earlier ones have written.
func TestARebuildFollowsTheOrderOfTheDisks(t *testing.T) {
	longtest.SkipRace(t)
	bubbletest.Run(t, func(t *testing.T) {
		h := newCodedHost(t, twoPlusTwo, 4, 1)
		h.put(3200)
		for disk, sortBytes := range []int{0, 0, 0, len(h.chunks)} { // A sorted record has over 100 bytes.
			h.sortBytes = sortBytes
			h.requireOrdered(h.rebuild(disk), 30)
		}
	})
}

// The cache is too small for any row, so each lookup would read a table.
func TestTheSourcesOfARebuildLookUpNoRows(t *testing.T) {
	longtest.SkipRace(t)
	bubbletest.Run(t, func(t *testing.T) {
		h := newCodedHost(t, twoPlusTwo, 4, 1)
		h.put(3200)
		h.replace(0)
		audited := make(chan struct{})
		h.startWith(func(disk int) {
			<-audited
			if reads := int(h.rowReads[disk].Load()); reads > len(h.chunks)/8 { // Pebble also reads for itself.
				t.Errorf("disk %d has read %d blocks of rows", disk, reads)
			}
		})
		time.Sleep(5 * time.Second)
		sorting := h.take()
		close(audited)
		require.Positive(t, sorting[1].rowReads, "the sort and the audits read the rows")
		h.finish()
	})
}

// If the list expired, the other one would expire during its new sort, and so on for each page.
func TestAListOutlastsTheSortOfAnotherSource(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newCodedHost(t, twoPlusTwo, 4, 2)
		h.put(160)
		h.replace(0)
		h.sortedAt = time.Now().Add(orderLife + time.Minute)
		h.start()
		time.Sleep(time.Until(h.sortedAt) - time.Second)
		lists := 0
		for range h.nodes[0].disks()[disk1(2)].lists.Range {
			lists++
		}
		require.Equal(t, 1, lists)
		h.finish()
	})
}

func TestARebuildFollowsTheDisksOfWiderClusters(t *testing.T) {
	longtest.SkipRace(t)
	for _, c := range []struct {
		code         chain.Code
		disks, nodes int
	}{{chain.Code{K: 4, M: 2}, 6, 3}, {twoPlusTwo, 12, 1}, {chain.Code{K: 4, M: 2}, 12, 4}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			bubbletest.Run(t, func(t *testing.T) {
				h := newCodedHost(t, c.code, c.disks, c.nodes)
				h.put(1600)
				h.requireOrdered(h.rebuild(0), 15)
			})
		})
	}
}

func TestARebuildAvoidsADiskThatAnOldReleaseHasScrambled(t *testing.T) {
	longtest.SkipRace(t)
	bubbletest.Run(t, func(t *testing.T) {
		h := newCodedHost(t, twoPlusTwo, 4, 4)
		h.put(1600)
		h.isOld = true
		require.Greater(t, h.rebuild(0)[1].Seeks, len(h.chunks)/4, "it goes by id")
		h.isOld = false
		h.requireOrdered(h.rebuild(3), 15)
	})
}

func TestARebuildFollowsTheDisksOfSourcesThatStartLate(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newCodedHost(t, twoPlusTwo, 4, 4)
		h.put(1600)
		h.replace(0)
		for id := range h.m.Chains {
			h.late.Store(id, true)
		}
		h.start()
		h.requireOrdered(h.finish(), 15)
	})
}

// afterReads blocks the reads of segments after the given number. It returns once one waits.
func (h *codedHost) afterReads(reads int64) (resume func()) {
	var count atomic.Int64
	resumed := make(chan struct{})
	h.startWith(func(int) {
		if count.Add(1) > reads {
			<-resumed
		}
	})
	waitFor(h.T, time.Minute, func() bool { return count.Load() > reads })
	return func() { close(resumed) }
}

func TestARebuildResumesWithoutDecodingAgain(t *testing.T) {
	longtest.SkipRace(t)
	bubbletest.Run(t, func(t *testing.T) {
		h := newCodedHost(t, twoPlusTwo, 4, 1)
		h.put(3200)
		h.replace(0)
		resume := h.afterReads(16)
		time.Sleep(time.Second)
		resume()
		h.stop()
		left := int64(len(h.chunks))
		for _, has := range h.nodes[0].disks()[disk1(0)].st.Contents() {
			left -= has.Chunks
		}
		require.Less(t, left, int64(len(h.chunks)*3/4))
		require.Greater(t, left, int64(len(h.chunks)/10))
		h.start()
		work := h.finish()
		h.requireOrdered(work, 30)
		require.InEpsilon(t, left*testShard, work[1].ReadBytes, 0.05)
	})
}

// The sources still have the rows at hand, and the bytes too.
func TestARebuildRestoresNoShardThatWasRemovedAfterTheSort(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newCodedHost(t, twoPlusTwo, 4, 1)
		h.put(320)
		h.replace(0)
		resume := h.afterReads(0)
		for i, k := range slices.Backward(h.chunks) {
			if i%10 == 0 {
				h.eachPosition(k.group, func(n *Node, c chain.Config) {
					require.NoError(t, n.RemoveChunks(t.Context(), c.Chain, c.Head(), []chain.ChunkID{k.header.ID}))
				})
				h.chunks = slices.Delete(h.chunks, i, i+1)
			}
		}
		resume()
		h.finish()
	})
}

func TestARebuildKeepsItsOrderWhenASourceFails(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newCodedHost(t, twoPlusTwo, 4, 1)
		h.put(3200)
		h.replace(0)
		resume := h.afterReads(10)
		h.nodes[0].diskFailed(h.nodes[0].disks()[disk1(1)], vfs.ErrIO)
		resume()
		work := h.finish()
		require.Less(t, work[3].Seeks, len(h.chunks)/30)
		require.Positive(t, work[3].ReadBytes)
	})
}

func TestASmallGapSortsNothing(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newCodedHost(t, twoPlusTwo, 4, 4)
		h.put(800)
		k := h.chunks[0]
		h.eachPosition(k.group, func(n *Node, c chain.Config) {
			if c.Head() == on(0) {
				require.NoError(t, n.RemoveChunks(t.Context(), c.Chain, c.Head(), []chain.ChunkID{k.header.ID}))
			}
		})
		h.stop()
		h.fence(0, 0)
		h.start()
		h.finish()
		require.Zero(t, h.pages.Load())
	})
}

func TestAnOrderedRebuildClonesWhatItsSourcesShare(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newCodedHost(t, twoPlusTwo, 4, 1)
		h.put(160)
		originals := len(h.chunks)
		for i := range 3 * originals {
			old := h.chunks[max(i-2*originals, 0)] // One chunk has more clones than a batch.
			k := codedChunk{old.group, h.newHeader(), old.shards}
			h.eachPosition(k.group, func(n *Node, c chain.Config) {
				require.NoError(t, n.CloneChunk(t.Context(), c.Chain, c.Head(), c.Epoch, k.header, old.header.ID, 0))
			})
			h.chunks = append(h.chunks, k)
		}
		var read int64
		for _, w := range h.rebuild(0) {
			read += w.ReadBytes
		}
		require.InEpsilon(t, 2*originals*testShard, read, 0.05)
	})
}

// The estimate of the status divides what is left by this rate.
func TestTheRateOfARebuildPredictsItsEnd(t *testing.T) {
	bubbletest.Run(t, func(t *testing.T) {
		h := newCodedHost(t, twoPlusTwo, 4, 4)
		h.put(1600)
		h.replace(0)
		h.sortedAt = time.Now().Add(2 * maxIdleChecks * time.Second)
		h.startWith(func(int) { time.Sleep(700 * time.Millisecond) })
		var ends []time.Time
		for left := int64(1); left > 0; time.Sleep(time.Second) {
			report := h.nodes[0].CopyReport()
			left = int64(len(h.chunks) * testShard)
			for _, r := range report.Replicas {
				left -= r.Bytes
			}
			rate := report.Rates[disk1(0)]
			require.False(t, rate.Stalled, "a sort is no stall")
			if rate.Current && !rate.Tentative {
				ends = append(ends, time.Now().Add(time.Duration(left*int64(time.Second)/rate.Bytes)))
			}
		}
		require.Greater(t, len(ends), 10)
		for _, end := range ends {
			require.WithinDuration(t, time.Now(), end, time.Since(h.sortedAt)/5)
		}
		h.finish()
	})
}
