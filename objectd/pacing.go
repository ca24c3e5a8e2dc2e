package objectd

import (
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/index"
	"catena/chain/tablet"
)

// This file connects the replicas to the pacer of their disk.

const (
	// minBusyRequests is the number of reads and writes per second at which a node becomes busy. Health checks stay below it. The
	// node stays busy down to stillBusyRequests, so that a light load does not make the pace flap.
	minBusyRequests   = 5
	stillBusyRequests = 2
	// busyFor is how long copies yield after the last sign of clients, so that the rate stays steady in short pauses.
	busyFor = 3 * time.Second
)

// clientLoad tracks whether clients use the replicas of a node.
type clientLoad struct {
	// requests counts their reads and writes since the last check.
	requests atomic.Int64
	wasBusy  atomic.Bool
}

// check updates wasBusy and resets the count. It is called once a second.
func (l *clientLoad) check() {
	n := l.requests.Swap(0)
	l.wasBusy.Store(n >= minBusyRequests || n >= stillBusyRequests && l.wasBusy.Load())
}

func (l *clientLoad) isBusy() bool { return l.wasBusy.Load() || l.requests.Load() >= minBusyRequests }

// countQuery counts a query as client load, unless the cluster's own workers also send queries of its kind.
func (l *clientLoad) countQuery(q *tablet.Query) {
	switch q.Ask.(type) {
	case tablet.AskObject, tablet.AskList, tablet.AskVersions:
		l.requests.Add(1)
	}
}

// send sends an envelope, and tells the receiver whether this node is busy.
func (a *actor) send(env chain.Envelope) {
	env.Busy = a.node.load.isBusy()
	a.node.cfg.Switch.send(env, a.self.kind())
}

// heedSource makes a joiner's disk yield to the clients of its source. A new node has no clients of its own.
func (a *actor) heedSource(env *chain.Envelope) {
	if c := a.conf.Load(); env.Busy && c != nil && c.IsSyncing(a.addr.replica) {
		a.disk.pacer.yield()
	}
}

// paceCopies makes the pacer of a disk yield to the node's own clients. The disk's ticker calls it.
func (n *Node) paceCopies(d *disk) {
	if n.load.isBusy() {
		d.pacer.yield()
	}
	d.pacer.tick()
}

func (r *dataReplica) urgency() urgency {
	c := r.config()
	return urgencyOf(&c)
}

func (r *dataReplica) beginTurn(id uint64, bytes int) {
	r.box.Post(data.Turn{ID: id, Bytes: uint32(bytes)})
}

// A joiner of an index chain requests the next page of a snapshot once the previous page is installed. To pace it, the driver
// withholds PageInstalled from the state machine until the next turn. The source chooses the size of a page.

// snapshotID identifies a snapshot to the pacer. A replica has only one snapshot, and no chunk has this id.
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
func (r *indexReplica) countEntry(e *index.Entry) {
	if isJoining(r) {
		r.pace.noteEntry(e)
	} else {
		r.node.load.requests.Add(1)
	}
}

func (r *indexReplica) urgency() urgency {
	if r.pace.isLate.Load() {
		return urgencyBlocked
	}
	c := r.config()
	return urgencyOf(&c)
}

func (r *indexReplica) beginTurn(uint64, int) { r.box.Post(pageTurn{}) }

// pageInstalled ends the turn of a page, and waits for the next one.
func (r *indexReplica) pageInstalled(ev index.PageInstalled) {
	if !r.pace.hasMore {
		r.disk.pacer.end(r, snapshotID)
		r.step(ev)
		return
	}
	r.pace.installed = &ev
	r.disk.pacer.ask(r, snapshotID, pageBytes)
}

// requestNextPage uses a turn. The machine ignores the event if the snapshot has started over.
func (r *indexReplica) requestNextPage() {
	if ev := r.pace.installed; ev != nil {
		r.pace.installed = nil
		r.step(*ev)
	}
}
