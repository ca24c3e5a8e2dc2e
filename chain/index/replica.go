package index

import (
	"errors"
	"fmt"

	"catena/chain"
)

// phase is a replica's progress in adopting its configuration.
type phase uint8

const (
	// phaseIdle means that there is no configuration, or that the replica is not a member.
	phaseIdle phase = iota
	// phasePersisting means that the configuration is not on disk yet. The replica does nothing.
	phasePersisting
	// phaseWaiting means that leases of older epochs have not expired. The replica does nothing.
	phaseWaiting
	// phaseActive means that the replica acts in the configuration's epoch.
	phaseActive
)

// Replica is one member of an index chain. It is not safe for concurrent use. It does no I/O and
// knows only the time that is passed to Step.
type Replica struct {
	cfg     Config
	machine Machine
	// now is the time of the current step. Its Mono never goes back.
	now chain.Now
	// stepped is set by the first call of Step.
	stepped bool
	out     outbox

	// state is the persisted state, including writes in flight. Its Config is the latest one known;
	// once it is set, messages of older epochs have no effect.
	state member
	phase phase
	// configToken is the token of the write that makes state.Config durable.
	configToken uint64
	// stopped is the reason why this replica has stopped; empty while it runs.
	stopped string

	log log
	// applied is the position of the rows. Invariant: entries are applied only once they are known
	// to be committed and are on this disk.
	applied Applied
	// sourceCommitted is the position up to which a joiner's source has committed.
	sourceCommitted uint64
	// durable is the end of the log on this disk. Invariant: applied.Seq <= durable <=
	// log.last().Seq on a Serving replica.
	durable uint64
	writes  writeQueue

	grants grants
	// heldLease is set once a lease was held in this start, in any epoch.
	heldLease bool
	// waitUntil is when phaseWaiting ends.
	waitUntil chain.Instant

	epochState

	install  install
	free     int64   // of the store, as last reported by the driver
	headroom int64   // likewise
	feature  uint32  // as last reported by the driver
	paused   bool    // as last set by PauseBacklog
	streams  counter // numbers streams and accepts
	probes   counter
	requests requests
	reports  reports
	// epochSent limits ConfigRequest and ConfigUpdate to one per tick.
	epochSent bool
}

// epochState is the state that is reset in every epoch.
type epochState struct {
	// agreed is set once this replica has everything that its successor has. Before that, it orders
	// nothing and answers no hello.
	agreed bool
	up     upLink
	down   *downLink // to the successor
	join   *downLink // to the joiner, at the tail
	// heldHello is a hello that arrived too early.
	heldHello *Hello
	// probe is the latest probe to be confirmed, confirmed the latest that reached the tail. Both
	// only grow within an epoch.
	probe, confirmed uint64
	// probeSent is the latest probe sent in this epoch, on any stream. An answer evaluated now
	// needs a higher one.
	probeSent uint64
	// barrier is the end of the log when this replica became tail, restarted as tail, or got its
	// first lease of the epoch, whichever was last. It serves no reads until that position is
	// committed.
	barrier uint64
	lease   lease
	path    commitPath
	// ackDue requests an Ack at the end of this step; ackGap makes it report a gap.
	ackDue, ackGap bool
	// mismatch is the digest that this replica is checking with the others; nil if none.
	mismatch *mismatch
}

// New creates a replica from the state that its store found. The caller carries out the effects
// like those of Step. An error means that the store's records are damaged or that the Config is
// invalid; the replica must not serve.
func New(cfg Config) (*Replica, []Effect, error) {
	cfg = cfg.WithDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, nil, err
	}
	r := &Replica{cfg: cfg, machine: cfg.Machine, free: unknownFree}
	r.state.self, r.out = cfg.Self, outbox{chain: cfg.Chain, self: cfg.Self}
	if err := r.recover(cfg.Recovered); err != nil {
		return nil, nil, fmt.Errorf("chain/index: chain %d replica %s: %w", cfg.Chain, cfg.Self, err)
	}
	r.cfg.Recovered = Recovered{}
	if r.state.hasConfig() {
		r.restart()
	}
	return r, r.out.effects, nil
}

// recover restores the replica from the store's records.
func (r *Replica) recover(rec Recovered) error {
	if rec.State == nil {
		if len(rec.Entries)+len(rec.Retained) > 0 || rec.Applied != (Applied{}) {
			return errors.New("entries or rows without a state record")
		}
		return nil
	}
	r.state.State = *rec.State
	r.applied = rec.Applied
	if r.state.Installing && !r.state.hasBase() {
		r.applied, rec.Entries = Applied{}, nil // of an earlier attempt, to be invalidated next
	}
	if r.state.Installing || r.applied.Seq < r.state.SnapshotAt.Seq {
		rec.Retained = nil
	}
	if r.applied.Seq < r.state.SnapshotAt.Seq { // the store has no position before EndInstall
		r.applied = r.state.SnapshotAt
	}
	var err error
	if r.log, err = recoverLog(markOf(r.applied), rec.Retained, rec.Entries); err != nil {
		return err
	}
	r.durable = r.log.last().Seq
	r.trim()
	if r.state.Installing {
		return nil
	}
	for seq := r.applied.Seq + 1; seq <= r.log.last().Seq; seq++ {
		if err := r.machine.Append(r.log.at(seq).e); err != nil {
			return fmt.Errorf("entry %d: %w", seq, err)
		}
	}
	return nil
}

// Step handles one event. The returned effects are valid until the next call.
func (r *Replica) Step(now chain.Now, ev Event) []Effect {
	r.out.begin()
	now.Mono = max(now.Mono, r.now.Mono)
	if !r.stepped {
		r.stepped = true
		r.onFirstStep(now)
	}
	if now.ResumedAt > r.now.ResumedAt {
		r.lease.until = 0 // it may have expired while the clock stood still
	}
	r.now = now
	if r.stopped != "" {
		r.stepStopped(ev)
		return r.out.effects
	}
	switch ev := ev.(type) {
	case Configure:
		r.configure(&ev.Config)
	case Deliver:
		r.deliver(&ev.Env)
	case Propose:
		r.propose(&ev)
	case Barrier:
		r.awaitConfirmation(ev.ID, nil, 0)
	case Durable:
		r.onDurable(ev.Token)
	case PageRead:
		r.join.onPageRead(&r.out, &ev, r.applied)
	case PageInstalled:
		r.onPageInstalled(ev.ID)
	case EntriesRead:
		r.onEntriesRead(&ev)
	case PauseBacklog:
		r.ackDue, r.paused = r.ackDue || r.paused != ev.Paused, ev.Paused
	case Feature:
		r.feature = ev.Level
	case Drain:
		r.drain()
	case Headroom:
		r.headroom = ev.Bytes
	case Free:
		r.free = ev.Bytes
	case Tick:
		r.tick()
	}
	r.flush()
	return r.out.effects
}

// flush does what the event made possible: it commits, forwards, acknowledges and publishes the
// lease. The order matters, because a tail applies entries before it acknowledges them.
func (r *Replica) flush() {
	if r.stopped != "" || r.phase != phaseActive {
		return
	}
	r.tailCommit()
	if r.state.isJoiner() && r.up.resumed {
		r.commitTo(r.sourceCommitted)
	}
	r.pump(r.down)
	r.pump(r.join)
	r.advanceJoin()
	r.grantWhenCaughtUp()
	if r.ackDue {
		r.sendAck()
	}
	r.lease.publish(&r.out, r.state.Config.Epoch, r.readsUntil(), r.now)
}

// tick resends lost messages, renews leases and ends waits.
func (r *Replica) tick() {
	r.epochSent = false
	r.reports.tick(r.now.Mono, r.cfg.RepeatEvery)
	r.grants.forget(r.now.Mono)
	if r.phase == phaseWaiting && r.now.Mono >= r.waitUntil {
		r.endWait()
	}
	if r.phase != phaseActive {
		return
	}
	r.tickUp()
	r.tickLink(r.down)
	r.tickLink(r.join)
	r.tickLease()
	r.tickInstall()
	r.tickMismatch()
	r.report()
}

// onDurable handles everything that was waiting for the disk.
func (r *Replica) onDurable(token uint64) {
	n, seq := r.writes.complete(token)
	r.durable = max(r.durable, seq)
	if r.phase == phasePersisting && token >= r.configToken {
		r.onConfigDurable()
	}
	r.path.onDurable(token, r.log.last().Seq)
	if token >= r.install.ended {
		r.install.ended = 0
	}
	if token >= r.install.truncated {
		r.install.truncated = 0
	}
	if r.phase == phaseActive && r.state.isJoiner() && n > 0 {
		r.ackDue = true
	}
}

// persistState writes the state record and returns its token.
func (r *Replica) persistState() uint64 {
	token := r.writes.add(writeState, 0)
	s := r.state.State
	s.Config = s.Config.Clone()
	r.out.emit(PersistState{Token: token, State: s})
	return token
}

// stop ends the replica permanently. Its report is still repeated on ticks.
func (r *Replica) stop(reason string) {
	if r.stopped != "" {
		return
	}
	r.stopped = reason
	r.lease.revoke(&r.out, r.state.Config.Epoch)
	r.requests.failProposals(r.refuse, chain.RefusedFailed, reason)
	r.out.emit(Stop{Reason: reason})
}

// stepStopped handles events for a stopped replica.
func (r *Replica) stepStopped(ev Event) {
	switch ev := ev.(type) {
	case Propose:
		r.refuse(ev.ID, chain.RefusedFailed, r.stopped)
	case Barrier:
		r.refuse(ev.ID, chain.RefusedFailed, r.stopped)
	case Tick:
		r.reports.tick(r.now.Mono, r.cfg.RepeatEvery)
		if r.reports.standing.Kind != 0 && r.reports.due {
			r.out.emit(Report{Report: r.reports.standing})
		}
	}
}
