package data

import (
	"fmt"
	"math"
	"slices"

	"catena/chain"
)

// Replica is one replica of a data chain. It is not safe for concurrent use.
type Replica struct {
	cfg   Config
	self  chain.ReplicaID
	chain chain.ChainID

	now     chain.Instant
	out     []Effect
	started bool
	stopped bool

	// state is the latest state passed to PersistState. current is the configuration in force,
	// which is durable. Invariant: nothing is done under state.Config until active is set, and
	// nothing under an older configuration once state.Config has changed.
	state   State
	current chain.Config
	active  bool

	token   uint64
	durable uint64
	waits   []wait

	up, down *link
	// releasedSent is Released in the last Ack sent to the previous replica.
	releasedSent uint64
	// configSentAt limits how often a replica of an older epoch is sent the configuration.
	configSentAt map[chain.ReplicaID]chain.Instant
	// free is the store's free space, as last reported by the driver.
	free int64

	// ops are the operations of this epoch by this replica's number, byUp those by the
	// predecessor's number, and byChunk those that create a chunk. Invariant: a chunk id is in at
	// most one of byChunk and copies.
	lastOp  uint64
	ops     map[uint64]*op
	byUp    map[uint64]*op
	byChunk map[chain.ChunkID]*op
	// parked are the callers' frames whose replies are delayed for flow control.
	parked []parkedFrame
	// failed records, at a head, why a chunk failed until its caller has been told.
	failed map[chain.ChunkID]failedChunk
	// unanswered counts the responses that the driver still has to send for dropped chunks.
	unanswered map[chain.ChunkID]unanswered
	// cloning counts the clones of a chunk for which Cloned has not arrived. A removal waits for
	// them, so that every replica sees both in the same order.
	cloning map[chain.ChunkID]int
	// waitingRemoves are the removals that wait for a clone.
	waitingRemoves []*op
	// removing counts the removals that are not durable yet. Lists and reads for neighbours hide
	// these chunks, even while the store still has them.
	removing map[chain.ChunkID]int
	// sealing holds the seals and clones that are not durable yet, by token, including those of
	// operations that have failed since.
	sealing map[uint64]sealingChunk

	source source
	feed   *feed
	feeds  uint64 // number of feeds started in this start
	// pathDurable is set once the state record with CommitPath is durable.
	pathDurable           bool
	inSyncReported        bool
	inSyncReportedAt      chain.Instant
	unreachableReportedAt chain.Instant

	// mayHaveRemoved is set if this replica may have missed removals, because it is older than its feed.
	mayHaveRemoved bool

	join   join
	review review
	// copies are the chunks being copied from neighbours, copyOrder the same, oldest first.
	copies    map[chain.ChunkID]*chunkCopy
	copyOrder []*chunkCopy
	shares    shares
	// lost is State.Lost. lostChanged is set until the change is written.
	lost        map[chain.ChunkID]Header
	lostChanged bool
	// searchedAt is when searchLost last ran, and searchedTo the last chunk that it looked for.
	searchedAt chain.Instant
	searchedTo chain.ChunkID
	// reqs is the number of requests made to neighbours and to the store in this start.
	reqs uint64
}

type waitKind uint8

const (
	waitState waitKind = iota + 1
	waitOp
	waitRemove
	waitCopy
	waitPath
	waitDone
	waitBacklog
	waitQuarantine
	waitOther
)

// wait is an action that is due once a token is durable.
type wait struct {
	token uint64
	kind  waitKind
	epoch chain.Epoch
	op    uint64
	ids   []chain.ChunkID
}

// New creates a replica. Its first step, for any event, persists a new boot number.
func New(cfg Config) (*Replica, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.setDefaults()
	r := &Replica{
		cfg: cfg, self: cfg.Self, chain: cfg.Chain, free: math.MaxInt64, shares: shares{},
		ops: map[uint64]*op{}, byUp: map[uint64]*op{}, byChunk: map[chain.ChunkID]*op{},
		failed: map[chain.ChunkID]failedChunk{}, unanswered: map[chain.ChunkID]unanswered{},
		cloning: map[chain.ChunkID]int{}, removing: map[chain.ChunkID]int{}, sealing: map[uint64]sealingChunk{},
		configSentAt: map[chain.ReplicaID]chain.Instant{}, copies: map[chain.ChunkID]*chunkCopy{}, lost: map[chain.ChunkID]Header{},
		source: source{lists: map[uint64]listing{}, reads: map[uint64]reading{}},
	}
	if s := cfg.Recovered.State; s != nil {
		r.state, r.mayHaveRemoved = *s, true
		r.state.Config = s.Config.Clone()
		for _, h := range s.Lost {
			r.lost[h.ID] = h
		}
	}
	return r, nil
}

// Step handles one event and returns the resulting effects, in order.
func (r *Replica) Step(now chain.Now, ev Event) []Effect {
	if r.stopped {
		return nil
	}
	r.out = nil
	r.now = max(r.now, now.Mono, 1) // 0 means "never"
	if !r.started {
		r.started = true
		r.state.Boot = chain.NextBoot(r.state.Boot, now.WallMs)
		r.persistState(waitState)
	}
	r.step(ev)
	r.flushAcks()
	out := r.out
	r.out = nil
	return out
}

func (r *Replica) step(ev Event) {
	switch ev := ev.(type) {
	case Configure:
		r.configure(ev.Config)
	case Deliver:
		r.deliver(ev.Env)
	case Open:
		r.onOpen(ev)
	case Frame:
		r.onFrame(ev)
	case Seal:
		r.onSeal(ev)
	case Abort:
		r.onAbort(ev.Chunk)
	case Clone:
		r.onClone(ev)
	case Remove:
		r.onRemove(ev)
	case Probe:
		r.onProbe(ev)
	case Repair:
		r.onRepair(ev.Chunks)
	case MarkLost:
		r.onMarkLost(ev.Header)
	case Durable:
		r.onDurable(ev.Token)
	case Reserved:
		r.onReserved(ev)
	case Computed:
		r.onComputed(ev.Chunk, ev.Sums)
	case Cloned:
		r.onCloned(ev)
	case Listed:
		r.onListed(ev)
	case ChunkRead:
		r.onChunkRead(ev)
	case Turn:
		r.onTurn(ev)
	case Free:
		r.free = ev.Bytes
	case Tick:
		r.tick()
	}
}

func (r *Replica) emit(e Effect) { r.out = append(r.out, e) }

func (r *Replica) nextToken() uint64 {
	r.token++
	return r.token
}

// await registers an action for when the latest token is durable.
func (r *Replica) await(w wait) {
	w.token, w.epoch = r.token, r.newest().Epoch
	r.waits = append(r.waits, w)
}

func (r *Replica) persistState(kind waitKind) {
	s := r.state
	s.Config = s.Config.Clone()
	s.Lost, r.lostChanged = r.lostChunks(), false
	r.emit(PersistState{Token: r.nextToken(), State: s})
	r.await(wait{kind: kind})
}

func (r *Replica) onDurable(token uint64) {
	r.durable = max(r.durable, min(token, r.token))
	n := 0
	for n < len(r.waits) && r.waits[n].token <= r.durable {
		n++
	}
	due := slices.Clone(r.waits[:n])
	r.waits = slices.Delete(r.waits, 0, n)
	for _, w := range due {
		r.afterSync(w)
	}
}

// afterSync does what waited for a write.
func (r *Replica) afterSync(w wait) {
	sameEpoch := w.epoch == r.newest().Epoch
	switch w.kind {
	case waitState:
		if sameEpoch && !r.active && !r.state.Config.Epoch.IsZero() {
			r.activate()
		}
	case waitOp:
		r.opSynced(w)
	case waitRemove:
		r.endRemoving(w.ids)
		r.removeOpSynced(w)
	case waitBacklog:
		r.endRemoving(w.ids)
		r.backlogRemovalSynced(w)
	case waitQuarantine:
		r.quarantineSynced(w.ids)
		r.startFirstPage()
	case waitCopy:
		r.copySynced(w)
	case waitPath:
		if sameEpoch {
			r.pathDurable = true
			r.reportInSync()
		}
	case waitDone:
		if sameEpoch {
			r.scanDone()
		}
	}
}

// newest returns the latest known configuration, even while it is being installed.
func (r *Replica) newest() *chain.Config { return &r.state.Config }

func (r *Replica) isHead() bool { return r.active && r.current.Head() == r.self }
func (r *Replica) isTail() bool { return r.active && r.current.Tail() == r.self }

func (r *Replica) isJoiner() bool { return r.active && r.current.IsSyncing(r.self) }

// ackNeedsNext reports whether this replica may acknowledge only after the next one did. That is
// always the case in the middle of the chain, and at the tail if a joiner is on the commit path.
func (r *Replica) ackNeedsNext() bool {
	if !r.active || r.down == nil {
		return false
	}
	return !r.isTail() || r.state.CommitPath == r.down.peer
}

func (r *Replica) refusal(kind chain.RefusalKind, format string, args ...any) *chain.Refusal {
	return &chain.Refusal{Kind: kind, Chain: r.chain, Newest: r.newest().Clone(), Detail: fmt.Sprintf(format, args...)}
}

func (r *Replica) reply(id uint64, ref *chain.Refusal) {
	if ref == nil {
		r.emit(Reply{ID: id})
		return
	}
	r.emit(Reply{ID: id, Err: ref})
}

func (r *Replica) tick() {
	r.expire()
	if r.active {
		for _, l := range [...]*link{r.up, r.down} {
			if l != nil {
				r.resend(l)
				r.poll(l)
				r.keepAlive(l)
			}
		}
		r.retryJoin()
		r.resumeFeed()
		r.report()
		if r.lostChanged {
			r.persistState(waitOther)
		}
	}
	r.tickCopies()
	r.wakeFrames()
}

// report repeats the reports that currently apply to the master.
func (r *Replica) report() {
	if r.isJoiner() && r.now >= r.join.reportedAt.Add(r.cfg.ReportEvery) {
		r.reportJoining()
	}
	if r.now >= r.inSyncReportedAt.Add(r.cfg.ReportEvery) {
		r.reportInSync()
	}
	if r.now < r.unreachableReportedAt.Add(r.cfg.ReportEvery) {
		return
	}
	for _, l := range [...]*link{r.up, r.down} {
		if r.isStuck(l) || r.isSilent(l) {
			r.unreachableReportedAt = r.now
			r.emit(Report{Report: chain.Report{
				Kind: chain.ReportUnreachable, Chain: r.chain, Epoch: r.current.Epoch, From: r.self, Replica: l.peer,
				Detail: "no response",
			}})
		}
	}
}

// Status describes a replica for status pages and metrics.
type Status struct {
	Config chain.Config
	// Active reports that Config is durable and in force, Serving that this replica is a Serving
	// member of it.
	Active, Serving bool
	Operations      int
	// SyncedTo and SyncDone are a joiner's progress; Copying is the number of chunks being copied.
	SyncedTo chain.ChunkID
	SyncDone bool
	Copying  int
	// Reviewed reports that this Serving replica has compared its chunks with a neighbour's in this
	// epoch and copied the missing ones.
	Reviewed bool
	// Lost are the chunks that this replica does without.
	Lost []Header
	// CommitPath is the joiner on this tail's commit path.
	CommitPath chain.ReplicaID
}

// IsReviewedIn reports whether the replica has persisted an epoch, knows no newer one, and has ended its review. It then
// acknowledges nothing of an earlier epoch.
func (s *Status) IsReviewedIn(e chain.Epoch) bool { return s.Reviewed && s.Config.Epoch == e }

// IsReviewing reports whether this replica has not yet compared its chunks with a neighbour's in this epoch.
func (r *Replica) IsReviewing() bool { return !r.review.done }

// MayLackChunks reports whether this replica is reviewing, or lacks chunks that no member could read.
func (r *Replica) MayLackChunks() bool { return r.IsReviewing() || len(r.lost) > 0 }

// MayHaveExtraChunks reports whether this joiner may have chunks that the chain has removed.
func (r *Replica) MayHaveExtraChunks() bool {
	return r.newest().IsSyncing(r.self) && r.mayHaveRemoved && !(r.join.feeding && (r.join.comparedAll || r.state.SyncDone))
}

// mayLack reports whether a chunk may exist although this replica does not have it.
func (r *Replica) mayLack(id chain.ChunkID) bool { return !r.review.done || r.doesWithout(id) }

// IsCopying reports whether a chunk is being copied from a neighbour.
func (r *Replica) IsCopying(id chain.ChunkID) bool { return r.copies[id] != nil }

// Acked returns the length of the prefix of a chunk whose frames the replica will not resend. It returns 0 and false if the
// chunk is not being written.
func (r *Replica) Acked(id chain.ChunkID) (bytes uint32, isOpen bool) {
	if o := r.byChunk[id]; o != nil {
		return o.got - uint32(o.inflight), true
	}
	return 0, false
}

// Status returns the replica's current status.
func (r *Replica) Status() Status {
	return Status{
		Config: r.newest().Clone(), Active: r.active, Serving: r.active && r.current.Position(r.self) >= 0,
		Operations: len(r.ops), SyncedTo: r.state.SyncedTo, SyncDone: r.state.SyncDone,
		Copying: len(r.copies), Reviewed: r.review.done, Lost: r.lostChunks(), CommitPath: r.state.CommitPath,
	}
}
