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
	// out collects the effects of the current step.
	out []Effect

	// state is the persisted state, including writes in flight. Its Config is the latest one known;
	// once it is set, messages of older epochs have no effect.
	state State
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

	// token is the latest token assigned to a write. writes are those that are not durable yet, in
	// order.
	token  uint64
	writes []write

	// grants are the leases granted in any epoch, and the ones forgotten in a restart.
	grants []grant
	// heldLease is set once a lease was held in this start, in any epoch.
	heldLease bool
	// waitUntil is when phaseWaiting ends.
	waitUntil chain.Instant

	epochState

	install  install
	free     int64      // of the store, as last reported by the driver
	headroom int64      // likewise
	feature  uint32     // as last reported by the driver
	paused   bool       // as last set by PauseBacklog
	readID   uint64     // of the latest ReadPage or ReadEntries; responses to earlier ones are ignored
	streams  uint32     // number of streams and accepts numbered in this start
	probes   uint32     // number of probes numbered in this start
	proposed []proposal // in order of seq
	waiters  []waiter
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

type writeKind uint8

const (
	writeEntry writeKind = iota
	writeState
	writeOther
)

// write is a write that is not durable yet.
type write struct {
	token uint64
	kind  writeKind
	seq   uint64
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
	if err := r.recover(cfg.Recovered); err != nil {
		return nil, nil, fmt.Errorf("chain/index: chain %d replica %s: %w", cfg.Chain, cfg.Self, err)
	}
	r.cfg.Recovered = Recovered{}
	if r.hasConfig() {
		r.restart()
	}
	return r, r.out, nil
}

// recover restores the replica from the store's records.
func (r *Replica) recover(rec Recovered) error {
	if rec.State == nil {
		if len(rec.Entries)+len(rec.Retained) > 0 || rec.Applied != (Applied{}) {
			return errors.New("entries or rows without a state record")
		}
		return nil
	}
	r.state = *rec.State
	r.applied = rec.Applied
	if r.state.Installing && !r.hasBase() {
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
	clear(r.out)
	r.out = r.out[:0]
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
		return r.out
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
		r.onPageRead(&ev)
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
	return r.out
}

// flush does what the event made possible: it commits, forwards, acknowledges and publishes the
// lease. The order matters, because a tail applies entries before it acknowledges them.
func (r *Replica) flush() {
	if r.stopped != "" || r.phase != phaseActive {
		return
	}
	r.tailCommit()
	if r.isJoiner() && r.up.resumed {
		r.commitTo(r.sourceCommitted)
	}
	r.pump(r.down)
	r.pump(r.join)
	r.advanceJoin()
	r.grantWhenCaughtUp()
	if r.ackDue {
		r.sendAck()
	}
	r.publishLease()
}

// tick resends lost messages, renews leases and ends waits.
func (r *Replica) tick() {
	r.epochSent = false
	r.reports.tick(r.now.Mono, r.cfg.RepeatEvery)
	r.forgetGrants()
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
	n := 0
	for n < len(r.writes) && r.writes[n].token <= token {
		w := r.writes[n]
		n++
		if w.kind == writeEntry {
			r.durable = max(r.durable, w.seq)
		}
	}
	r.writes = append(r.writes[:0], r.writes[n:]...)
	if r.phase == phasePersisting && token >= r.configToken {
		r.onConfigDurable()
	}
	r.onCommitPathDurable(token)
	if token >= r.install.ended {
		r.install.ended = 0
	}
	if token >= r.install.truncated {
		r.install.truncated = 0
	}
	if r.phase == phaseActive && r.isJoiner() && n > 0 {
		r.ackDue = true
	}
}

// newWrite adds a write that is not durable yet and returns its token. seq is that of an entry.
func (r *Replica) newWrite(kind writeKind, seq uint64) uint64 {
	r.token++
	r.writes = append(r.writes, write{token: r.token, kind: kind, seq: seq})
	return r.token
}

// persistState writes the state record and returns its token.
func (r *Replica) persistState() uint64 {
	token := r.newWrite(writeState, 0)
	s := r.state
	s.Config = s.Config.Clone()
	r.emit(PersistState{Token: token, State: s})
	return token
}

// persistEntry writes an entry that is already in the log.
func (r *Replica) persistEntry(e *Entry) {
	r.emit(PersistEntry{Token: r.newWrite(writeEntry, e.Seq), Entry: e})
}

// ignoreWrites stops writes of entries above seq from advancing durable. These entries were removed
// from the log.
func (r *Replica) ignoreWrites(seq uint64) {
	for i := range r.writes {
		if w := &r.writes[i]; w.kind == writeEntry && w.seq > seq {
			w.kind = writeOther
		}
	}
}

func (r *Replica) emit(e Effect) { r.out = append(r.out, e) }

func (r *Replica) send(to chain.ReplicaID, msg Message) {
	r.emit(Send{Env: chain.Envelope{Chain: r.cfg.Chain, From: r.cfg.Self, To: to, Msg: msg}})
}

func (r *Replica) hasConfig() bool { return !r.state.Config.Epoch.IsZero() }

func (r *Replica) isHead() bool { return r.state.Config.Head() == r.cfg.Self }

func (r *Replica) isTail() bool { return r.state.Config.Tail() == r.cfg.Self }

func (r *Replica) isServing() bool { return r.state.Config.Position(r.cfg.Self) >= 0 }

func (r *Replica) isJoiner() bool { return r.state.Config.IsSyncing(r.cfg.Self) }

// writable reports whether the chain may order entries.
func (r *Replica) writable() bool {
	return r.state.Config.Writable()
}

// mayCommit reports whether the chain may commit. Below MinAck, pending entries are not committed
// if the chain may be restarted from a recoverable member that does not have them.
func (r *Replica) mayCommit() bool { return r.writable() || r.state.Config.IsSoleCopy() }

// stop ends the replica permanently. Its report is still repeated on ticks.
func (r *Replica) stop(reason string) {
	if r.stopped != "" {
		return
	}
	r.stopped = reason
	r.revokeLease()
	r.failProposals(chain.RefusedFailed, reason)
	r.emit(Stop{Reason: reason})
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
			r.emit(Report{Report: r.reports.standing})
		}
	}
}
