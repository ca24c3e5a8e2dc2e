package client

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/tablet"
)

const (
	// checkEvery is the average number of reads of which one goes to a random replica. So frequent
	// reads also find damage in copies that are usually not read.
	checkEvery = 64
	// lateAfter is how long a read may take before another replica is asked too.
	lateAfter = time.Second
	// A read that waits in the queue of a busy store is not late, because a second one would only add to the load. A store is busy if it
	// does busyWork in lateAfter, which a sound hard disk does. Work is in bytes, and each read adds seekWork.
	busyWork = 32 << 20
	seekWork = 1 << 20
	// maxBusyWait limits that wait, because the page cache may serve other reads while the disk hangs.
	maxBusyWait = 3 * lateAfter
)

// storeCounts has a counter for each store.
type storeCounts struct{ stores sync.Map } // of chain.StoreID to *atomic.Int64

func (l *storeCounts) of(id chain.StoreID) *atomic.Int64 {
	if n, ok := l.stores.Load(id); ok {
		return n.(*atomic.Int64)
	}
	n, _ := l.stores.LoadOrStore(id, &atomic.Int64{})
	return n.(*atomic.Int64)
}

// Read reads len(p) bytes of an extent, starting at off, from any replica that can read them, and
// verifies them. The result is p, or other memory if a replica did not respond in time. Then, and after
// an error, that replica may still write to p, so p must not be used again. Read returns RefusedGone
// only if the whole chain confirms that the chunk does not exist. It gives up early if no member can read
// the chunk: see errDamaged.
func (c *Client) Read(ctx context.Context, e tablet.Extent, p []byte, off uint32) ([]byte, error) {
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	if !e.Code.IsZero() {
		return c.readCoded(ctx, e, p, off)
	}
	retry := c.retries(false)
	for {
		r := reading{c: c, e: e, off: off, size: len(p), free: p}
		b, err := r.run(ctx)
		if err == nil || isFinal(err) {
			retry.served(e.Chain)
			return b, err
		}
		if r.damaged && blockRest(e.Offset+off) < r.size {
			return c.readBlocks(ctx, e, r.size, off)
		}
		var again bool
		if r.unreadable {
			again = retry.retryUnreadable(ctx)
		} else {
			again = retry.next(ctx, e.Chain)
		}
		if !again && r.damaged {
			return nil, c.errDamaged(e.Chain, err)
		}
		if !again {
			return nil, retry.notDone(e.Chain, err)
		}
		p = r.free
		if p == nil {
			p = make([]byte, r.size)
		}
	}
}

// reading is one attempt to read from the replicas of a chain.
type reading struct {
	c    *Client
	e    tablet.Extent
	off  uint32
	size int
	// free is memory that no read uses, or nil.
	free []byte
	// order has the replicas that were not asked yet. asked is the number of reads in progress.
	order []chain.ReplicaID
	asked int
	// results is buffered, so that a read that outlives run never blocks.
	results chan readResult
	// unreadable is set if every member of the newest configuration has failed to read the chunk.
	unreadable bool
	// damaged is set if, in addition, each has a damaged copy or none.
	damaged bool
}

// readResult is the result of a read, or a notice that it is late.
type readResult struct {
	late  bool
	bytes []byte
	err   error
}

// run asks one replica after the other until one has the bytes.
func (r *reading) run(ctx context.Context) ([]byte, error) {
	cfg, err := r.c.configOf(r.e.Chain)
	if err != nil {
		return nil, err
	}
	if len(cfg.Serving) == 0 {
		return nil, &chain.Refusal{Kind: chain.RefusedNotReady, Chain: r.e.Chain, Newest: cfg, Detail: "chain has no serving replica"}
	}
	r.results = make(chan readResult, 2*len(cfg.Serving))
	r.askFirst(ctx, &cfg)
	var last error
	gone, failed, damaged := 0, 0, 0
	var again <-chan time.Time
	for r.asked > 0 {
		select {
		case <-again:
			again = r.hedge(ctx)
		case n := <-r.results:
			switch {
			case n.late:
				again = r.hedge(ctx)
				continue
			case n.err == nil:
				return n.bytes, nil
			}
			r.asked--
			r.free, last = n.bytes, n.err
			if chain.IsRefusal(n.err, chain.RefusedGone) {
				gone++
			} else if chain.IsRefusal(n.err, chain.RefusedFailed) {
				failed++
			}
			if isDamage(n.err) {
				damaged++
			}
			r.ask(ctx)
		case <-ctx.Done():
			return nil, errNotDone(r.e.Chain, ctx.Err())
		}
	}
	r.damaged = damaged > 0 && damaged+gone == len(cfg.Serving) && r.c.isNewest(&cfg)
	r.unreadable = r.damaged || failed == len(cfg.Serving) && r.c.isNewest(&cfg)
	return nil, r.c.confirmGone(ctx, cfg, gone, last)
}

// askFirst orders the replicas, and asks the first. A long read goes to the local store with the fewest reads, so that all disks work.
func (r *reading) askFirst(ctx context.Context, cfg *chain.Config) {
	r.order = r.c.readOrder(cfg, r.e.Chunk)
	if r.size > maxLinkRead {
		r.c.choosing.Lock()
		defer r.c.choosing.Unlock()
		slices.SortStableFunc(r.order, func(a, b chain.ReplicaID) int {
			return cmp.Compare(r.c.longReadCost(a.Store), r.c.longReadCost(b.Store))
		})
	}
	r.ask(ctx)
}

func (c *Client) longReadCost(store chain.StoreID) int64 {
	switch {
	case c.late.of(store).Load() > 0:
		return math.MaxInt64
	case !c.node.IsLocal(store):
		return math.MaxInt64 - 1
	}
	return c.running.of(store).Load()
}

// IsLocal reports whether reads of an extent are expected to cross no link.
func (c *Client) IsLocal(e tablet.Extent) bool {
	m := c.node.Map()
	if m == nil {
		return false
	}
	if e.Code.IsZero() {
		return slices.ContainsFunc(m.Chains[e.Chain].Serving, func(r chain.ReplicaID) bool { return c.node.IsLocal(r.Store) && c.late.of(r.Store).Load() == 0 })
	}
	for number := range chain.ChainID(e.Code.Width()) {
		cfg := m.Chains[e.Chain+number]
		if store := cfg.Tail().Store; m.IsLive(store) && !c.node.IsLocal(store) {
			return false
		}
	}
	return true
}

// hedge asks the next replica whose store has no late reads. If all stores are slow, more reads would
// only make it worse, so hedge returns a timer for the next attempt.
func (r *reading) hedge(ctx context.Context) <-chan time.Time {
	i := slices.IndexFunc(r.order, func(id chain.ReplicaID) bool { return r.c.late.of(id.Store).Load() == 0 })
	switch {
	case len(r.order) == 0:
		return nil
	case i < 0:
		return time.After(lateAfter)
	}
	r.order[0], r.order[i] = r.order[i], r.order[0]
	r.ask(ctx)
	return nil
}

// ask starts a read from the next replica, if there is one.
func (r *reading) ask(ctx context.Context) {
	if len(r.order) == 0 {
		return
	}
	from, b := r.order[0], r.free
	r.order, r.free = r.order[1:], nil
	if b == nil {
		b = make([]byte, r.size)
	}
	r.asked++
	e, results := r.e, r.results
	e.Offset += r.off
	r.c.startRead(ctx, from, e, b, func(n readResult) { results <- n })
}

// startRead reads the first bytes of an extent from a replica, in the background. It calls notify with the result, and also if the
// read is late. The read outlives ctx, so that a silent store counts as late after another replica has served the caller.
func (c *Client) startRead(ctx context.Context, from chain.ReplicaID, e tablet.Extent, b []byte, notify func(readResult)) {
	running, work := c.running.of(from.Store), c.work.of(from.Store)
	running.Add(1)
	c.readers.Run(func() {
		ctx := context.WithoutCancel(ctx)
		late, before, ended := c.late.of(from.Store), work.Load(), make(chan struct{})
		timer := time.AfterFunc(lateAfter, func() {
			if endsWhileBusy(ended, work, before) {
				return
			}
			late.Add(1)
			defer late.Add(-1)
			notify(readResult{late: true})
			<-ended
		})
		err := c.node.ReadChunk(ctx, e.Chain, from, e.Chunk, b, e.Offset)
		timer.Stop()
		close(ended)
		running.Add(-1)
		if err == nil {
			work.Add(seekWork + int64(len(b)))
		}
		notify(readResult{bytes: b, err: err})
	})
}

// endsWhileBusy waits for a read that has taken lateAfter, as long as its store is busy. before is the store's work when the read began.
func endsWhileBusy(ended <-chan struct{}, work *atomic.Int64, before int64) bool {
	for waited := lateAfter; waited < maxBusyWait && work.Load()-before >= busyWork; waited += lateAfter {
		before = work.Load()
		select {
		case <-ended:
			return true
		case <-time.After(lateAfter):
		}
	}
	return false
}

// readOrder returns the Serving replicas in the order in which a read should ask them. A local replica
// comes first, because it needs no network. Among equals, the first one should have the chunk in memory.
func (c *Client) readOrder(cfg *chain.Config, id chain.ChunkID) []chain.ReplicaID {
	first := cfg.Position(cfg.Reader(id))
	check := rand.IntN(checkEvery) == 0
	if check {
		first = rand.IntN(len(cfg.Serving))
	}
	cost := func(r chain.ReplicaID) int {
		switch {
		case c.late.of(r.Store).Load() > 0:
			return 2
		case check || c.node.IsLocal(r.Store):
			return 0
		}
		return 1
	}
	order := slices.Concat(cfg.Serving[first:], cfg.Serving[:first])
	slices.SortStableFunc(order, func(a, b chain.ReplicaID) int { return cost(a) - cost(b) })
	return order
}

// confirmGone returns the error of a read that no replica could serve. gone is the number of replicas
// that returned RefusedGone. That is reliable only if all did, and if they still serve in the newest
// epoch.
func (c *Client) confirmGone(ctx context.Context, cfg chain.Config, gone int, last error) error {
	if gone < len(cfg.Serving) {
		return notGone(cfg, last)
	}
	if err := c.confirm(ctx, &cfg); err != nil {
		return notGone(cfg, err)
	}
	return last
}

// notGone converts an unconfirmed RefusedGone to an error that leads to a retry.
func notGone(cfg chain.Config, err error) error {
	if chain.IsRefusal(err, chain.RefusedGone) {
		return &chain.Refusal{Kind: chain.RefusedEpoch, Chain: cfg.Chain, Newest: cfg, Detail: "not all serving replicas confirm that the chunk is gone"}
	}
	return err
}
