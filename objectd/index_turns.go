package objectd

import (
	"slices"

	"catena/chain"
	"catena/chain/index"
)

// A joiner of a tablet copies pieces: pages, and batches of the entries that it has missed. The source chooses their size, and
// they must be written in order with new entries. So the joiner writes each piece at once, and then waits for turns of that size
// before it asks for more. The last turn stays open for the next piece, so that the scheduler measures its write.
//
// New entries are the work of clients and take no turns. What takes turns is therefore finite, and ends under any cap.

// openTurnLife is how long a turn stays open without a piece.
const openTurnLife = chain.Second

// joinTurns has the turns of a joiner. Only the actor's goroutine uses it.
type joinTurns struct {
	lastID uint64
	// waiting has the pieces that are written, and open the turns that have begun.
	waiting []piece
	open    []openTurn
	// missedUntil is what the source had committed when stream began. batchBytes is the size of the missed entries in no piece.
	stream      index.Channel
	missedUntil uint64
	batchBytes  int
}

// piece is posted to the actor once it is durable.
type piece struct {
	turn uint64
	// bytes is the part for which it has had no turn.
	bytes int
	// page is the ID of its InstallPage, or 0 for entries.
	page uint64
}

type openTurn struct {
	id    uint64
	until chain.Instant
}

// turnBegun carries the arguments of BeginTurn to the actor.
type turnBegun struct {
	id    uint64
	bytes int
}

// BeginTurn implements sched.Copier.
func (r *indexReplica) BeginTurn(id uint64, bytes int) { r.box.Post(turnBegun{id, bytes}) }

// noteMissed learns from the first Append of a stream which entries are old.
func (t *joinTurns) noteMissed(env *chain.Envelope) {
	if m, ok := env.Msg.(*index.Append); ok && m.Channel != t.stream {
		t.stream, t.missedUntil = m.Channel, m.Committed
	}
}

// countEntry counts the write of an entry until the returned callback runs.
func (r *indexReplica) countEntry(e *index.Entry, done func(error)) func(error) {
	t := &r.turns
	if e.Seq > t.missedUntil || !isJoining(r) {
		return r.countWrite(len(e.Body)+len(e.Payload), done)
	}
	r.countCopied(e.Size())
	if t.batchBytes += e.Size(); t.batchBytes < backlogBytes {
		return done
	}
	written := r.beginPiece(piece{bytes: t.batchBytes})
	t.batchBytes = 0
	return func(err error) {
		done(err)
		written(err)
	}
}

// beginPiece returns the callback for the write of a piece.
func (r *indexReplica) beginPiece(p piece) func(error) {
	if t := &r.turns; len(t.open) > 0 {
		p.turn, t.open = t.open[0].id, t.open[1:]
		r.disk.sched.Receive(r, p.turn, p.bytes)
	} else {
		t.lastID++
		p.turn = t.lastID
	}
	return r.notify(func() any { return p })
}

// askTurn makes a piece wait for its next turn.
func (r *indexReplica) askTurn(p piece) {
	r.turns.waiting = append(r.turns.waiting, p)
	r.disk.sched.Ask(r, p.turn, p.bytes)
	r.pauseBacklog()
}

// useTurn lets the joiner continue once a piece has had all its turns.
func (r *indexReplica) useTurn(turn turnBegun) {
	t := &r.turns
	i := slices.IndexFunc(t.waiting, func(p piece) bool { return p.turn == turn.id })
	p := t.waiting[i]
	t.waiting = slices.Delete(t.waiting, i, i+1)
	if p.bytes -= turn.bytes; p.bytes > 0 {
		r.askTurn(p)
		return
	}
	t.open = append(t.open, openTurn{p.turn, r.node.cfg.Clock.Now().Mono.Add(openTurnLife)})
	r.pauseBacklog()
	if p.page != 0 {
		r.step(index.PageInstalled{ID: p.page})
	}
	r.endUnusedTurns()
}

func (r *indexReplica) pauseBacklog() {
	r.step(index.PauseBacklog{Paused: slices.ContainsFunc(r.turns.waiting, func(p piece) bool { return p.page == 0 })})
}

// endUnusedTurns leaves the scheduler's window to other copies.
func (r *indexReplica) endUnusedTurns() {
	for t := &r.turns; len(t.open) > 0; t.open = t.open[1:] {
		s := r.core.Status()
		if expectsMore := s.Installing || s.Last.Seq < t.missedUntil; expectsMore && r.node.cfg.Clock.Now().Mono < t.open[0].until {
			return
		}
		r.disk.sched.End(r, t.open[0].id)
	}
}
