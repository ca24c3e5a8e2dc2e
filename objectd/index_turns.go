package objectd

import (
	"sync/atomic"

	"catena/chain/index"
	"catena/objectd/internal/sched"
)

// A joiner of an index chain requests the next page of a snapshot once the previous page is installed. To pace it, the driver
// withholds PageInstalled from the state machine until the next turn. The source chooses the size of a page.

// snapshotID identifies a snapshot to the scheduler. A replica has only one snapshot, and no chunk has this id.
const snapshotID = 0

// snapshotPace is the state of a paced snapshot. Only the actor's goroutine uses it, except for isLate.
type snapshotPace struct {
	// installed is the event that waits for a turn, or nil. hasMore is set if another page follows it.
	installed *index.PageInstalled
	hasMore   bool
	// attempts counts the snapshots that this replica has begun. entries and bytes measure its log since the last one began.
	attempts, entries int
	bytes             int64
	// isLate is set if the snapshot must stop yielding. A snapshot starts over if the log outgrows its limit before it finishes.
	isLate atomic.Bool
}

// pageTurn begins a turn of a snapshot.
type pageTurn struct{}

// joinLimits has the limits of the log that a joiner keeps during a snapshot.
var joinLimits = index.Config{}.WithDefaults()

// noteAttempt records that a snapshot begins.
func (s *snapshotPace) noteAttempt() {
	s.attempts++
	s.entries, s.bytes = 0, 0
	s.isLate.Store(s.attempts > 1)
}

// noteEntry records a new entry in the log.
func (s *snapshotPace) noteEntry(e *index.Entry) {
	if !s.hasMore {
		return
	}
	s.entries++
	s.bytes += int64(len(e.Body) + len(e.Payload))
	if s.entries > joinLimits.JoinEntries/2 || s.bytes > joinLimits.JoinBytes/2 {
		s.isLate.Store(true)
	}
}

// countEntry counts a new entry in the log. A joiner's entries may be old, so they do not count as client load.
func (r *indexReplica) countEntry(e *index.Entry, done func(error)) func(error) {
	if isJoining(r) {
		r.pace.noteEntry(e)
		return done
	}
	return r.countWrite(len(e.Body)+len(e.Payload), done)
}

// Rank implements sched.Copier.
func (r *indexReplica) Rank() (u sched.Urgency, isTablet bool) {
	if r.pace.isLate.Load() {
		return sched.Blocked, true
	}
	return r.actor.Rank()
}

// BeginTurn implements sched.Copier.
func (r *indexReplica) BeginTurn(uint64, int) { r.box.Post(pageTurn{}) }

// pageInstalled ends the turn of a page, and waits for the next one.
func (r *indexReplica) pageInstalled(ev index.PageInstalled) {
	if !r.pace.hasMore {
		r.disk.sched.End(r, snapshotID)
		r.step(ev)
		return
	}
	r.pace.installed = &ev
	r.disk.sched.Ask(r, snapshotID, pageBytes)
}

// requestNextPage uses a turn. The machine ignores the event if the snapshot has started over.
func (r *indexReplica) requestNextPage() {
	if ev := r.pace.installed; ev != nil {
		r.pace.installed = nil
		r.step(*ev)
	}
}
