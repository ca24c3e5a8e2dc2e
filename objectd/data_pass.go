package objectd

import (
	"context"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/internal/sched"
	"catena/objectd/store"
)

// This file is the source's side of the passes in which joiners copy in the order of a disk (chain/data/order.go). One pass serves
// all chains of the disk whose joiners are equally urgent. It offers them one window of chunks at a time, and reads the next
// one meanwhile. The joiners fetch the chunks like any others.

const (
	// minOrdered is data.Config.MinOrdered. Fewer seeks take less time than the start of a pass.
	minOrdered = 8
	// gatherTime lets the joiners of one decision of the masters arrive before the sort.
	gatherTime = 200 * time.Millisecond
	// heartbeatEvery is the time after which a joiner gets an empty page, which shows that it is not stalled.
	heartbeatEvery = 2 * time.Second
	// A pass goes on without the joiners that have fetched nothing for passPatience, if they keep another store waiting.
	// After maxPassIdle, it does so in any case.
	passPatience, maxPassIdle = 10 * time.Second, 5 * time.Minute
	// workForDelay is how many times longer a pass works than it has sorted or waited in vain, before it admits more joiners.
	workForDelay = 8
	// maxPassRemovals limits the removals that a pass remembers for a chain. Beyond it, the chain needs a new sort.
	maxPassRemovals = 1 << 16
)

// passes has the passes over a disk. The zero value is ready to use.
type passes struct {
	// mu also guards the fields of each pass and passMember that change.
	mu      sync.Mutex
	running map[sched.Urgency]*pass
	members map[*dataReplica]*passMember
}

// pass sweeps a disk until its members have seen its end.
type pass struct {
	*passes
	node    *Node
	disk    *disk
	urgency sched.Urgency
	wake    chan struct{}
	// offered is the window that the members are fetching. activeAt is the time of the offer, or of the last fetch.
	offered  *window
	activeAt time.Time
	// sweeping has the members whose chunks were sorted. Only the pass's goroutine uses it, and admitAt.
	sweeping map[store.Key]*passMember
	admitAt  time.Time
}

// passMember is a replica whose joiner takes part in a pass. It has left once passes.members no longer has it.
type passMember struct {
	pass   *pass
	source *dataReplica
	joiner chain.ReplicaID
	// pages holds the next page until the joiner asks for it. isReady is set once the joiner has all bytes of the last one.
	pages   chan data.Listed
	isReady bool
	// from is the first segment that the joiner still needs.
	from uint64
	// removed has each chunk that the sort may have found, but that no longer exists. So a fetch needs no look at the row, which
	// would cost a seek on a large disk.
	removed map[chain.ChunkID]bool
}

// listInDiskOrder answers a joiner's request for the next page of its pass.
func (r *dataReplica) listInDiskOrder(e data.ListInDiskOrder) {
	m := r.disk.copies.passes.ask(r, e)
	r.runInBackground(func() {
		page := data.Listed{More: true}
		select {
		case page = <-m.pages:
			if !page.More {
				r.disk.copies.passes.leave(r)
			}
		case <-time.After(heartbeatEvery):
		case <-r.node.stop:
		}
		page.ID = e.ID
		r.box.Post(page)
	})
}

// ask records a request, and returns the member that gets its page. A new member waits for the next sort.
func (ps *passes) ask(r *dataReplica, e data.ListInDiskOrder) *passMember {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.running == nil {
		ps.running, ps.members = map[sched.Urgency]*pass{}, map[*dataReplica]*passMember{}
	}
	m := ps.members[r]
	if u, _ := r.Rank(); m == nil || m.joiner != r.joiner() || m.pass.urgency != u {
		if ps.running[u] == nil {
			ps.running[u] = &pass{passes: ps, node: r.node, disk: r.disk, urgency: u, wake: make(chan struct{}, 1), offered: newWindow()}
			r.runInBackground(ps.running[u].run)
		}
		m = &passMember{pass: ps.running[u], source: r, joiner: r.joiner(), pages: make(chan data.Listed, 1), from: e.From}
		m.removed = map[chain.ChunkID]bool{}
		m.watch(e.Removing)
		ps.members[r] = m
	}
	m.isReady = len(m.pages) == 0
	m.pass.signal()
	return m
}

// leave ends the part of a replica in its pass, if it has one.
func (ps *passes) leave(r *dataReplica) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if m := ps.members[r]; m != nil {
		delete(ps.members, r)
		m.pass.signal()
	}
}

// noteRemoval must be called before a replica removes chunks.
func (ps *passes) noteRemoval(r *dataReplica, ids []chain.ChunkID) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if m := ps.members[r]; m != nil {
		if m.watch(ids); len(m.removed) > maxPassRemovals {
			delete(ps.members, r)
		}
	}
}

func (m *passMember) watch(removed []chain.ChunkID) {
	for _, id := range removed {
		m.removed[id] = true
	}
}

// read returns a chunk of the offered window with all its bytes. Otherwise the caller reads the chunk, and handles its damage.
func (ps *passes) read(r *dataReplica, id chain.ChunkID) (c data.Chunk, b []byte) {
	ps.mu.Lock()
	m := ps.members[r]
	if m == nil || m.removed[id] {
		ps.mu.Unlock()
		return c, nil
	}
	p, w := m.pass, m.pass.offered
	i, isOffered := w.index[offeredChunk{m, id}]
	if isOffered {
		w.isWanted, p.activeAt = true, time.Now()
		p.signal()
	}
	ps.mu.Unlock()
	if !isOffered {
		return c, nil
	}
	if w.load(p); w.reads[i].Err != nil {
		return c, nil
	}
	return w.chunks[i], w.reads[i].Bytes
}

// joiner returns the replica that this one fills, or the zero value.
func (r *dataReplica) joiner() chain.ReplicaID {
	if c := r.config(); len(c.Syncing) > 0 && c.Tail() == r.addr.replica && !r.ended.Load() {
		return c.Syncing[0]
	}
	return chain.ReplicaID{}
}

func (p *pass) signal() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

func (p *pass) run() {
	ctx, cancel := context.WithCancel(p.node.background)
	defer cancel()
	go func() {
		select {
		case <-p.disk.failedCh: // A disk that is being closed waits for the sort.
			cancel()
		case <-ctx.Done():
		}
	}()
	for p.node.pause(gatherTime) && p.admit() {
		p.sweep(ctx)
	}
}

// admit adds the members that wait. It ends the pass if there are none.
func (p *pass) admit() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sweeping = map[store.Key]*passMember{}
	for r, m := range p.members {
		if m.pass == p && (m.joiner != r.joiner() || p.disk.hasFailed()) {
			delete(p.members, r)
		} else if m.pass == p && m.from != sweptAll {
			p.sweeping[r.key] = m
		}
	}
	if len(p.sweeping) == 0 {
		delete(p.running, p.urgency)
	}
	return len(p.sweeping) > 0
}

// sweptAll is passMember.from after the last page.
const sweptAll = ^uint64(0)

// sweep sorts the chunks of the members, and offers them. It returns early if other members should be admitted. An error ends the
// pass like the end of the disk, because the scans of the joiners handle it.
func (p *pass) sweep(ctx context.Context) {
	var keys []store.Key
	for k := range p.sweeping {
		keys = append(keys, k)
	}
	began := time.Now()
	order := p.disk.st.InDiskOrder(ctx, keys, nil)
	defer order.Close()
	l, err := order.Next()
	if p.admitAt.IsZero() {
		p.admitAt = began // Joiners that have just missed the first sort do not wait.
	} else {
		p.admitAt = time.Now().Add(workForDelay * time.Since(began))
	}
	w := newWindow()
	for ; err == nil; l, err = order.Next() {
		if m := p.sweeping[l.Key]; m != nil && l.Segment >= m.from {
			w.add(m, l)
		}
		if !w.isFull() {
			continue
		}
		if !p.offer(w) || p.hasNewMembers() && !time.Now().Before(p.admitAt) {
			p.offer(newWindow())
			return
		}
		w = newWindow()
	}
	p.offer(w)
	w = newWindow()
	w.reached = sweptAll
	p.offer(w)
}

func (p *pass) hasNewMembers() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for r, m := range p.members {
		if m.pass == p && m.from != sweptAll && p.sweeping[r.key] != m {
			return true
		}
	}
	return false
}

// offer sends the members their pages of a window, once they have fetched the previous one. It reads ahead only if they have needed
// that, because a joiner may have many of the chunks. It returns false if no member is left.
func (p *pass) offer(next *window) bool {
	for {
		previous, wasWanted, isFetched := p.check()
		if wasWanted {
			previous.load(p)
			next.load(p)
		}
		if isFetched {
			break
		}
		select {
		case <-p.wake:
		case <-time.After(time.Second):
		case <-p.node.stop:
			return false
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.offered, p.activeAt = next, time.Now()
	for _, m := range p.sweeping {
		m.from = max(m.from, next.reached)
		if page := next.pageOf(m); len(page.Chunks) > 0 || !page.More {
			m.isReady = false
			m.pages <- page
		}
	}
	return len(p.sweeping) > 0
}

// check returns the state of the offered window, and drops the members for which the pass does not wait. If their joiners ask
// again, they become new members.
func (p *pass) check() (w *window, isWanted, isFetched bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var ready, busy []chain.StoreID
	for k, m := range p.sweeping {
		switch {
		case p.members[m.source] != m || m.joiner != m.source.joiner():
			delete(p.sweeping, k)
		case m.isReady:
			ready = append(ready, m.joiner.Store)
		default:
			busy = append(busy, m.joiner.Store)
		}
	}
	isWaiting := func(id chain.StoreID) bool { return !slices.Contains(busy, id) }
	idle := time.Since(p.activeAt)
	if len(busy) == 0 || idle < passPatience || idle < maxPassIdle && !slices.ContainsFunc(ready, isWaiting) {
		return p.offered, p.offered.isWanted, len(busy) == 0
	}
	for k, m := range p.sweeping {
		if !m.isReady {
			delete(p.sweeping, k)
			delete(p.members, m.source)
		}
	}
	p.admitAt = time.Now().Add(workForDelay * passPatience)
	return p.offered, false, true
}
