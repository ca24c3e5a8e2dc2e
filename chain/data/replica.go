package data

import (
	"fmt"
	"math"

	"catena/chain"
)

// Replica is one replica of a data chain. It is not safe for concurrent use.
//
// Replica routes events, changes the epoch, and takes each operation down the chain. Its parts own all other state. Each part
// points only to parts before it, apart from a few callbacks: see connectParts.
type Replica struct {
	cfg     Config
	started bool

	out      outbox
	role     role
	lost     lostSet
	disk     persister
	links    links
	ops      opTable
	late     lateAnswers
	removals removals
	copier   copier
	join     joiner
	review   review
	streamer streamer
	source   source

	// parked are the callers' frames whose replies are delayed for flow control.
	parked []parkedFrame
	// sealing holds the seals and clones that are not durable yet, by token, including those of
	// operations that have failed since.
	sealing               map[uint64]sealingChunk
	unreachableReportedAt chain.Instant
}

// New creates a replica. Its first step, for any event, persists a new boot number.
func New(cfg Config) (*Replica, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.setDefaults()
	r := &Replica{cfg: cfg, sealing: map[uint64]sealingChunk{}}
	r.connectParts()
	if s := cfg.Recovered.State; s != nil {
		r.disk.state, r.join.mayHaveRemoved = *s, true
		r.disk.state.Config = s.Config.Clone()
		r.lost.restore(s.Lost)
	}
	return r, nil
}

// connectParts gives each part the parts that it uses.
func (r *Replica) connectParts() {
	cfg, out := &r.cfg, &r.out
	r.role = role{self: cfg.Self, chain: cfg.Chain}
	r.lost = lostSet{chunks: map[chain.ChunkID]Header{}}
	r.disk = persister{out: out, lost: &r.lost}
	r.links = links{
		cfg: cfg, out: out, role: &r.role, state: &r.disk.state,
		free: math.MaxInt64, configSentAt: map[chain.ReplicaID]chain.Instant{},
	}
	r.ops = newOpTable()
	r.late = lateAnswers{}
	r.removals = removals{ops: &r.ops, writing: map[chain.ChunkID]int{}, cloning: map[chain.ChunkID]int{}}
	r.copier = copier{
		cfg: cfg, out: out, role: &r.role, lost: &r.lost, disk: &r.disk, links: &r.links, ops: &r.ops, late: r.late, user: r,
		byID: map[chain.ChunkID]*chunkCopy{}, shares: shares{},
	}
	newScan := scan{cfg: cfg, out: out, lost: &r.lost, links: &r.links}
	r.join = joiner{cfg: cfg, out: out, role: &r.role, lost: &r.lost, disk: &r.disk, links: &r.links, ops: &r.ops, copier: &r.copier, scan: newScan}
	r.review = review{
		lost: &r.lost, links: &r.links, ops: &r.ops, removals: &r.removals, copier: &r.copier, scan: newScan,
		onDone: r.streamer.reviewEnded, startedEmpty: cfg.Recovered.State == nil,
	}
	r.streamer = streamer{
		cfg: cfg, out: out, role: &r.role, disk: &r.disk, links: &r.links, ops: &r.ops, removals: &r.removals,
		isReviewed: r.review.isDone, onWithdrawn: r.checkOpened,
	}
	r.source = source{
		cfg: cfg, out: out, role: &r.role, lost: &r.lost, links: &r.links, removals: &r.removals, chunks: r, answerSelf: r.copier.handlePiece,
		lists: map[uint64]listing{}, reads: map[uint64]reading{},
	}
}

// Step handles one event and returns the resulting effects, in order.
func (r *Replica) Step(now chain.Now, ev Event) []Effect {
	r.out.begin(now.Mono)
	if !r.started {
		r.started = true
		r.disk.state.Boot = chain.NextBoot(r.disk.state.Boot, now.WallMs)
		r.disk.saveState(waitState)
	}
	r.step(ev)
	r.links.flushAcks()
	return r.out.take()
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
		r.source.onChunkRead(ev)
	case Turn:
		r.copier.onTurn(ev)
	case Free:
		r.links.free = ev.Bytes
	case Tick:
		r.tick()
	}
}

func (r *Replica) onDurable(token uint64) {
	for _, w := range r.disk.takeDue(token) {
		r.afterSync(w)
	}
}

// afterSync does what waited for a write.
func (r *Replica) afterSync(w wait) {
	sameEpoch := w.epoch == r.newest().Epoch
	switch w.kind {
	case waitState:
		if sameEpoch && !r.role.isActive && !r.disk.state.Config.Epoch.IsZero() {
			r.activate()
		}
	case waitOp:
		r.opSynced(w)
	case waitRemove:
		r.removals.endWrite(w.ids)
		r.removeOpSynced(w)
	case waitBacklog:
		r.removals.endWrite(w.ids)
		if sameEpoch {
			r.join.confirmRemovals(w.ids)
		}
	case waitQuarantine:
		r.copier.quarantineSynced(w.ids)
		r.join.startFirstPage()
	case waitCopy:
		r.copier.onSynced(w)
	case waitPath:
		if sameEpoch {
			r.streamer.pathSynced()
		}
	case waitDone:
		if sameEpoch {
			r.join.scanDone()
		}
	}
}

// newest returns the latest known configuration, even while it is being installed.
func (r *Replica) newest() *chain.Config { return &r.disk.state.Config }

func (r *Replica) refusal(kind chain.RefusalKind, format string, args ...any) *chain.Refusal {
	return &chain.Refusal{Kind: kind, Chain: r.role.chain, Newest: r.newest().Clone(), Detail: fmt.Sprintf(format, args...)}
}

func (r *Replica) tick() {
	r.expire()
	if r.role.isActive {
		r.links.tick()
		r.streamer.retryJoin()
		r.streamer.resume()
		r.report()
		r.disk.saveLost()
		r.tickCopies()
	}
	r.wakeFrames()
}

// report repeats the reports that currently apply to the master.
func (r *Replica) report() {
	r.join.repeatReport()
	r.streamer.repeatReport()
	if r.out.now < r.unreachableReportedAt.Add(r.cfg.ReportEvery) {
		return
	}
	for _, l := range [...]*link{r.links.up, r.links.down} {
		if r.links.isStuck(l) || r.links.isSilent(l) {
			r.unreachableReportedAt = r.out.now
			report := r.role.newReport(chain.ReportUnreachable, l.peer)
			report.Detail = "no response"
			r.out.emit(Report{Report: report})
		}
	}
}
