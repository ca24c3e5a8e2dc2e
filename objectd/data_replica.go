package objectd

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/transport"
	"catena/objectd/internal/flow"
	"catena/objectd/internal/frames"
	"catena/objectd/store"
)

// abandonAfter is how long an open chunk waits for its next frame. It exceeds the time for which the gateway fills a frame,
// plus the minute for which a client may stall.
const abandonAfter = 2 * time.Minute

// keepAliveAfter is well below a second, so that an idle replica tests its links at each of its ticks. The tests of a disk's
// replicas then share one write for each peer.
const keepAliveAfter = 700 * time.Millisecond

// dataReplica is the actor of one replica of a data chain.
type dataReplica struct {
	actor
	core *data.Replica
	// hasExtra is data.Replica.MayHaveExtraChunks. wasComplete is set once the replica has had all chunks, or has
	// been a joiner, since the node started.
	hasExtra, wasComplete atomic.Bool
	// rebuilt has the ids of the shards that the audit is writing. They are no work of clients.
	rebuilt sync.Map
	// removals has the shards that the audit must not restore.
	removals removalWatch

	// Only the actor's goroutine uses the fields below.
	waiting map[uint64]chan<- error
	nextID  uint64
	// local holds the results of synchronous effects. The machine is stepped with them
	// before the next item is handled.
	local  []data.Event
	frames frames.Recycler
	// gate holds the events of frames that wait for the links.
	gate flow.Gate[any]
}

// chunkRequest is a request to the machine. newEvent returns its event, or nil if its chunk was removed. It runs in the actor's goroutine.
type chunkRequest struct {
	newEvent func(id uint64) data.Event
	reply    chan<- error
}

// statusRequest is a request for the status of the machine. The channel is closed if there is none.
type statusRequest chan data.Status

func newDataReplica(n *Node, d *disk, rec store.Recovered) (*dataReplica, error) {
	r := &dataReplica{actor: newActor(n, d, rec.Key), waiting: map[uint64]chan<- error{}, gate: newFrameGate()}
	r.self = r
	r.frames.Recycle = transport.PutBuffer
	r.mayLackChunks.Store(true)
	r.reviewing.Store(true)
	var recovered data.Recovered
	if rec.State != nil {
		st, err := data.UnmarshalState(rec.State)
		if err != nil {
			return nil, err
		}
		recovered.State = &st
		r.updateConfig(st.Config)
		r.persisted.Store(&st.Config.Epoch)
	}
	core, err := data.New(data.Config{
		Self: r.addr.replica, Chain: r.addr.chain, Recovered: recovered, TickEvery: int64(n.cfg.TickEvery),
		AbandonAfter: int64(abandonAfter), KeepAliveAfter: int64(keepAliveAfter), Paced: true, MinOrdered: minOrdered,
	})
	if err != nil {
		return nil, err
	}
	r.core = core
	r.hasExtra.Store(rec.State != nil)
	return r, nil
}

func (r *dataReplica) base() *actor { return &r.actor }

func (r *dataReplica) free(b int64) {
	r.box.Post(data.Free{Bytes: b - r.disk.keptFrom(r.config().Kind)})
}

func (r *dataReplica) tick() {
	if !r.ticking.Swap(true) {
		r.box.Post(data.Tick{})
	}
}

func (r *dataReplica) configure(c chain.Config) {
	if r.updateConfig(c) {
		r.box.Post(data.Configure{Config: c})
	}
}

func (r *dataReplica) kind() chain.Kind { return chain.KindData }

func (r *dataReplica) serve(item any) {
	r.dispatch(item)
	r.admitFrames()
}

func (r *dataReplica) dispatch(item any) {
	switch it := item.(type) {
	case chunkRequest:
		r.nextID++
		event := it.newEvent(r.nextID)
		if event == nil {
			it.reply <- r.refusal(chain.RefusedGone, "the chunk was removed")
			return
		}
		r.waiting[r.nextID] = it.reply
		if r.needsLinks(event) {
			r.gate.Push(r.elapsed(), event)
		} else {
			r.dispatch(event)
		}
	case frames.Owned:
		r.frames.Current = it.Bytes
		r.dispatch(it.Event)
		r.frames.Current = nil
	case statusRequest:
		it <- r.core.Status()
	case data.Tick:
		r.ticking.Store(false)
		r.step(it)
	case data.Deliver:
		if isPageOfPass(it) {
			r.noteProgress()
		}
		r.step(it)
	case data.Durable:
		r.markDurable(it.Token)
		r.step(it)
	case data.Event:
		r.step(it)
	}
}

func (r *dataReplica) refuse(item any) {
	switch q := item.(type) {
	case chunkRequest:
		q.reply <- r.refusal(chain.RefusedFailed, "replica stopped")
	case statusRequest:
		close(q)
	}
}

// status returns the status of the machine. It returns false if the replica has stopped or the context ends.
func (r *dataReplica) status(ctx context.Context) (s data.Status, ok bool) {
	q := make(statusRequest, 1)
	if !r.box.Post(q) {
		return s, false
	}
	select {
	case s, ok = <-q:
		return s, ok
	case <-r.disk.failedCh: // the replica may wait for a disk that hangs
	case <-ctx.Done():
	}
	return s, false
}

// step steps the machine with an event, and then with the results of synchronous effects.
func (r *dataReplica) step(ev data.Event) {
	r.carryOut(r.core.Step(r.node.cfg.Clock.Now(), ev))
	for len(r.local) > 0 && !r.ended.Load() {
		next := r.local[0]
		r.local = r.local[1:]
		r.carryOut(r.core.Step(r.node.cfg.Clock.Now(), next))
	}
	r.frames.ReleaseAcked(r.core.Acked)
	lacks, reviewing := r.core.MayLackChunks(), r.core.IsReviewing()
	r.hasExtra.Store(r.core.MayHaveExtraChunks())
	r.idle.Store(r.core.IsIdle())
	if !r.wasComplete.Load() && (!lacks || isJoining(r)) {
		r.wasComplete.Store(true)
	}
	if r.mayLackChunks.Swap(lacks) != lacks || r.reviewing.Load() != reviewing {
		r.reviewing.Store(reviewing)
		r.disk.reportDue.Store(true)
	}
}

func (r *dataReplica) failPending(why error) {
	r.local = nil
	r.frames.Forget()
	r.gate.Clear()
	for id, ch := range r.waiting {
		ch <- why
		delete(r.waiting, id)
	}
}

// request sends a request to a replica of a data chain and waits for the reply.
func (s *replicaSet) request(ctx context.Context, c chain.ChainID, id chain.ReplicaID, newEvent func(id uint64) data.Event) error {
	r, ok := s.lookup(address{c, id}).(*dataReplica)
	if !ok {
		return s.noReplica(c)
	}
	reply := make(chan error, 1)
	if !r.box.Post(chunkRequest{newEvent: newEvent, reply: reply}) {
		return r.refusal(chain.RefusedFailed, "store failed")
	}
	select {
	case err := <-reply:
		return err
	case <-r.disk.failedCh: // the replica may wait for a disk that hangs
		return r.refusal(chain.RefusedUnknown, "store failed")
	case <-ctx.Done():
		return ctx.Err()
	}
}

// OpenChunk opens a chunk at the head of a chain and reserves space for it.
func (n *Node) OpenChunk(ctx context.Context, c chain.ChainID, id chain.ReplicaID, epoch chain.Epoch, h data.Header) error {
	if err := n.checkFence(c, epoch); err != nil {
		return err
	}
	return n.replicas.request(ctx, c, id, func(id uint64) data.Event { return data.Open{ID: id, Epoch: epoch, Header: h} })
}

// checkFence refuses new chunks at the positions of a code that is being left. Rebuilds, repairs and moves do not pass it.
func (n *Node) checkFence(c chain.ChainID, epoch chain.Epoch) error {
	m := n.Map()
	if m == nil {
		return n.noReplica(c)
	}
	return m.CheckFence(c, epoch)
}

// WriteChunk writes the next bytes of an open chunk. The caller may modify b only after SealChunk has
// succeeded.
func (n *Node) WriteChunk(ctx context.Context, c chain.ChainID, id chain.ReplicaID, chunk chain.ChunkID, off uint32, b []byte) error {
	return n.replicas.request(ctx, c, id, func(id uint64) data.Event { return data.Frame{ID: id, Chunk: chunk, Offset: off, Bytes: b} })
}

// WriteOwned is like WriteChunk, but takes ownership of the buffer b, even if it fails.
func (n *Node) WriteOwned(ctx context.Context, c chain.ChainID, id chain.ReplicaID, chunk chain.ChunkID, off uint32, b []byte) error {
	return n.replicas.request(ctx, c, id, func(id uint64) data.Event {
		return frames.Owned{Event: data.Frame{ID: id, Chunk: chunk, Offset: off, Bytes: b}, Bytes: b}
	})
}

// SealChunk completes a chunk. When it returns nil, the chunk is durable on every replica.
func (n *Node) SealChunk(ctx context.Context, c chain.ChainID, id chain.ReplicaID, chunk chain.ChunkID, sums data.Sums) error {
	return n.replicas.request(ctx, c, id, func(id uint64) data.Event { return data.Seal{ID: id, Chunk: chunk, Sums: sums} })
}

// AbortChunk discards an open chunk. It does not wait for the result.
func (n *Node) AbortChunk(_ context.Context, c chain.ChainID, id chain.ReplicaID, chunk chain.ChunkID) {
	if r, ok := n.replicas.lookup(address{c, id}).(*dataReplica); ok {
		r.box.Post(data.Abort{Chunk: chunk})
	}
}

// CloneChunk creates a chunk that shares part of the content of an existing one. It refuses if it finds that this has no
// intact copy, because the clone could replace an intact object, or the only one that an absent store can heal.
func (n *Node) CloneChunk(ctx context.Context, c chain.ChainID, id chain.ReplicaID, epoch chain.Epoch, h data.Header, old chain.ChunkID, off uint32) error {
	if err := n.checkFence(c, epoch); err != nil {
		return err
	}
	r := n.replicas.runningMember(c, id)
	verify := r != nil && r.acceptsWrites(epoch) && r.mustVerifySources() // retries of a refused clone must not load the disk
	if verify {
		if err := r.verifySource(ctx, old); err != nil {
			return err
		}
	}
	err := n.replicas.request(ctx, c, id, func(id uint64) data.Event {
		return data.Clone{ID: id, Epoch: epoch, Header: h, Old: old, Offset: off}
	})
	if err == nil && !verify && r != nil && r.mustVerifySources() { // the clone may have waited for a member to be removed
		if err := r.verifySource(ctx, old); err != nil {
			return r.refusal(chain.RefusedUnknown, err.Error()) // other kinds promise that no clone exists
		}
	}
	return err
}

// RemoveChunks removes chunks. Ids that do not exist are ignored.
func (n *Node) RemoveChunks(ctx context.Context, c chain.ChainID, id chain.ReplicaID, chunks []chain.ChunkID) error {
	return n.replicas.request(ctx, c, id, func(id uint64) data.Event { return data.Remove{ID: id, Chunks: chunks} })
}

// ProbeChain asks the head to confirm its epoch with every replica of the chain. If the
// probe succeeds, a RefusedGone from ReadChunk in that epoch is reliable. In an index chain, the tail of
// that epoch then has every write that was acknowledged before the call, whatever its clock does.
func (n *Node) ProbeChain(ctx context.Context, c chain.ChainID, id chain.ReplicaID, epoch chain.Epoch) error {
	if r, ok := n.replicas.lookup(address{c, id}).(*indexReplica); ok {
		_, err := r.submit(proposal{ctx: ctx, epoch: epoch})
		return err
	}
	return n.replicas.request(ctx, c, id, func(id uint64) data.Event { return data.Probe{ID: id, Epoch: epoch} })
}

// ReadChunk reads len(p) bytes of a sealed chunk at off from a replica, and verifies them.
// RefusedGone is reliable only from a Serving replica in the newest epoch: see ProbeChain.
// A read that has begun ignores ctx, because the disk cannot be stopped from writing to p.
func (n *Node) ReadChunk(ctx context.Context, c chain.ChainID, id chain.ReplicaID, chunk chain.ChunkID, p []byte, off uint32) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	r, ok := n.replicas.lookup(address{c, id}).(*dataReplica)
	if !ok {
		return n.noReplica(c)
	}
	if err := r.enterStore(); err != nil {
		return err
	}
	defer r.disk.leave()
	n.cfg.Idle.Use() // a download can outlast idle.RestAfter
	defer r.disk.sched.Leave(r.beginRead(len(p)))
	err := r.readChunk(r.disk.st.ReadChunk, chunk, p, off)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, store.ErrGone) && r.ended.Load() && r.config().Kind == chain.KindCoded:
		return n.noReplica(c) // its store is deleting its shards, so it is no witness of a removal
	case errors.Is(err, store.ErrGone):
		return r.refusal(chain.RefusedGone, chunk.String())
	}
	refusal := r.refusal(chain.RefusedFailed, err.Error())
	refusal.Damaged = r.disk.st.IsDamaged(r.key, chunk) && !r.disk.hasFailed()
	return refusal
}

// chunkPage is a part of the list of a replica's chunks.
type chunkPage struct {
	headers []data.Header
	more    bool
}

// ListChunks returns the headers of up to max sealed chunks whose ids follow after, in
// order, and whether there are more. The orphan scan uses it. See await for its errors.
func (n *Node) ListChunks(ctx context.Context, c chain.ChainID, id chain.ReplicaID, after chain.ChunkID, max int) ([]data.Header, bool, error) {
	r, ok := n.replicas.lookup(address{c, id}).(*dataReplica)
	if !ok {
		return nil, false, n.noReplica(c)
	}
	p, err := await(ctx, &r.actor, func() (chunkPage, error) { return r.listChunks(after, max) })
	return p.headers, p.more, err
}

func (r *dataReplica) listChunks(after chain.ChunkID, max int) (p chunkPage, err error) {
	if err := r.enterStore(); err != nil {
		return p, err
	}
	defer r.disk.leave()
	chunks, more, err := r.disk.st.List(r.key, after, max)
	if err != nil {
		r.reportDamage(err)
		return p, r.refusal(chain.RefusedFailed, err.Error())
	}
	p = chunkPage{make([]data.Header, len(chunks)), more}
	for i := range chunks {
		p.headers[i] = chunks[i].Header
	}
	return p, nil
}

// LostChunks is like ListChunks, for the chunks that a replica lacks because no member could read them.
func (n *Node) LostChunks(ctx context.Context, c chain.ChainID, id chain.ReplicaID, after chain.ChunkID, max int) ([]data.Header, bool, error) {
	r, ok := n.replicas.lookup(address{c, id}).(*dataReplica)
	if !ok {
		return nil, false, n.noReplica(c)
	}
	s, ok := r.status(ctx)
	if !ok {
		return nil, false, r.refusal(chain.RefusedFailed, "replica stopped or did not respond")
	}
	lost := slices.DeleteFunc(s.Lost, func(h data.Header) bool { return h.ID.Compare(after) <= 0 })
	return lost[:min(len(lost), max)], len(lost) > max, nil
}
