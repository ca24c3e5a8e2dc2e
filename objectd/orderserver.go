package objectd

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/wire"
	"catena/objectd/internal/sched"
	"catena/objectd/store"
)

// A store that fills another one lists its chunks in the order of its disk, and reads them in that order. This file has the side
// of the source, and orderclient.go that of the caller. A list is a hint: it lacks what was written after the sort, and has what
// was removed since.

const (
	// orderWait is how long a request waits for a sort. It is well below peerTimeout.
	orderWait = time.Second
	// orderLife is how long a store keeps a list without requests. A later request sorts again, and continues where it was.
	orderLife = 10 * time.Minute
	// orderPage is the most chunks in a page.
	orderPage = 1024
	// rememberedRows is the least number of listed chunks that a store can read without looking up their rows. On a large hard
	// disk, each lookup would cost a seek.
	rememberedRows = 8 * orderPage
)

var errBadOrderRequest = errors.New("the request names a replica that does not run, or reads too much")

// sortedList is a list that a store has sorted, or is sorting.
type sortedList struct {
	// pages is closed after an error. end ends the goroutine that fills it, and idle calls end.
	pages chan []store.Located
	end   context.CancelFunc
	idle  *time.Timer

	mu sync.Mutex
	// last is the last chunk that a reply has listed.
	last store.Located
	// recent and older have the last listed chunks.
	recent, older map[listedChunk]store.Located
}

type listedChunk struct {
	chain chain.ChainID
	id    chain.ChunkID
}

// AskOrder answers a request for a store of this node. The bytes are those of q.Read, one chunk after the other.
func (n *Node) AskOrder(ctx context.Context, at chain.StoreID, q wire.OrderRequest) (reply wire.OrderReply, b []byte, err error) {
	var first *dataReplica
	keys := make([]store.Key, len(q.Replicas))
	for i, r := range slices.Backward(q.Replicas) {
		if first = n.replicas.runningMember(r.Chain, chain.ReplicaID{Store: at, Incarnation: r.Incarnation}); first == nil {
			break
		}
		keys[i] = first.key
	}
	switch d := n.disks()[at]; {
	case d != nil && q.Close:
		d.endList(q.List)
	case first == nil:
		err = errBadOrderRequest
	case len(q.Read) > 0:
		return first.readInOrder(ctx, keys, q)
	case q.Max > 0:
		reply, err = n.listOf(d, keys, q).nextPage(ctx)
	default:
		d.list(q.List) // keeps it alive
		contents := d.st.Contents()
		for _, k := range keys {
			reply.Total = append(reply.Total, contents[k].Chunks)
		}
	}
	return reply, nil, err
}

// list returns a list of the disk and keeps it alive, or returns nil.
func (d *disk) list(id uint64) *sortedList {
	found, ok := d.lists.Load(id)
	if !ok {
		return nil
	}
	l := found.(*sortedList)
	l.idle.Reset(orderLife)
	return l
}

func (d *disk) endList(id uint64) {
	if l := d.list(id); l != nil {
		l.end()
	}
}

// listOf returns the list that continues after q.After. It starts a sort if there is none.
func (n *Node) listOf(d *disk, keys []store.Key, q wire.OrderRequest) *sortedList {
	if l := d.list(q.List); l != nil && l.continues(q.After) {
		return l
	}
	ctx, end := context.WithCancel(n.background)
	l := &sortedList{pages: make(chan []store.Located), end: end, idle: time.AfterFunc(orderLife, end)}
	l.last.Mark = slices.Clone(q.After)
	if old, ok := d.lists.Swap(q.List, l); ok {
		old.(*sortedList).end()
	}
	go l.sort(ctx, d, keys, l.last.Mark, min(q.Max, orderPage))
	go func() {
		select {
		case <-ctx.Done():
		case <-d.failedCh:
		}
		d.lists.CompareAndDelete(q.List, l)
		end()
		l.idle.Stop()
	}()
	return l
}

func (l *sortedList) continues(after []byte) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Equal(l.last.Mark, after)
}

// sort fills pages until ctx ends. An empty page follows the last chunk.
func (l *sortedList) sort(ctx context.Context, d *disk, keys []store.Key, after []byte, size int) {
	defer close(l.pages)
	defer l.end()
	if !d.tryEnter() {
		return
	}
	defer d.leave()
	order := d.st.InDiskOrder(ctx, keys, after)
	defer order.Close()
	for {
		var page []store.Located
		for len(page) < size {
			next, err := order.Next()
			if err == io.EOF {
				break
			} else if err != nil {
				return
			}
			page = append(page, next)
		}
		select {
		case l.pages <- page:
		case <-ctx.Done():
			return
		}
	}
}

var errNotSorted = errors.New("cannot list the chunks in the order of the disk")

func (l *sortedList) nextPage(ctx context.Context) (wire.OrderReply, error) {
	select {
	case page, ok := <-l.pages:
		if !ok {
			return wire.OrderReply{}, errNotSorted
		}
		return l.describe(page), nil
	case <-time.After(orderWait):
		return wire.OrderReply{}, nil
	case <-ctx.Done():
		return wire.OrderReply{}, ctx.Err()
	}
}

// describe returns the reply for a page, and remembers its rows.
func (l *sortedList) describe(page []store.Located) (reply wire.OrderReply) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.recent == nil || len(l.recent) >= rememberedRows {
		l.recent, l.older = map[listedChunk]store.Located{}, l.recent
	}
	for _, c := range page {
		isClone := c.Segment == l.last.Segment && c.Offset == l.last.Offset && c.Header.Size == l.last.Header.Size
		reply.Chunks = append(reply.Chunks, wire.OrderedChunk{Chain: c.Key.Chain, Header: c.Header, IsClone: isClone})
		l.recent[listedChunk{c.Key.Chain, c.Header.ID}], l.last = c, c
	}
	reply.Next, reply.Done = l.last.Mark, len(page) == 0
	return reply
}

// remembered returns a chunk that was listed recently. l may be nil.
func (l *sortedList) remembered(c listedChunk) (found store.Located, ok bool) {
	if l == nil {
		return found, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if found, ok = l.recent[c]; !ok {
		found, ok = l.older[c]
	}
	return found, ok
}

// readInOrder reads chunks of the replicas on this replica's disk, in one turn.
func (r *dataReplica) readInOrder(ctx context.Context, keys []store.Key, q wire.OrderRequest) (reply wire.OrderReply, b []byte, err error) {
	d, size := r.disk, totalSize(q.Read)
	if size > sched.MaxBatch+chain.MaxChunk {
		return reply, nil, errBadOrderRequest
	}
	defer d.sched.Read(ctx.Done(), sched.Urgency(q.Urgency), size)()
	b = make([]byte, size)
	reply.Failed, err = await(ctx, &r.actor, func() ([]int, error) {
		if err := r.enterStore(); err != nil {
			return nil, err
		}
		defer d.leave()
		return d.readListed(d.list(q.List), keys, q.Read, b), nil
	})
	return reply, b, err
}

// readListed reads chunks into b, and returns the indexes of those that are absent or damaged.
func (d *disk) readListed(l *sortedList, keys []store.Key, chunks []wire.OrderedChunk, b []byte) (failed []int) {
	all := make([]store.ChunkRead, len(chunks))
	var found []*store.ChunkRead
	for i, c := range chunks {
		read, ok := &all[i], false
		read.Bytes, b = b[:c.Header.Size], b[c.Header.Size:]
		read.Located, ok = l.remembered(listedChunk{c.Chain, c.Header.ID})
		if k := slices.IndexFunc(keys, func(k store.Key) bool { return k.Chain == c.Chain }); !ok && k >= 0 {
			read.Located, read.Err = d.st.Locate(keys[k], c.Header.ID)
		}
		if read.Header != c.Header || c.Header.Size == 0 {
			read.Err = store.ErrGone
			continue
		}
		found = append(found, read)
	}
	d.st.ReadChunks(found, d.sched.ReadDepth())
	for i := range all {
		if all[i].Err != nil {
			failed = append(failed, i)
		}
	}
	return failed
}

func totalSize(chunks []wire.OrderedChunk) (bytes int) {
	for i := range chunks {
		bytes += int(chunks[i].Header.Size)
	}
	return bytes
}
