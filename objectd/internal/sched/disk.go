package sched

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
)

// The cost of work is measured in bytes.
const (
	// SeekCost is what a hard disk could transfer in the time of a seek.
	SeekCost = 1 << 20
	// MaxTurn is the size of a turn, unless a cap is low.
	MaxTurn = 4 << 20
	// MaxBatch is the size of a turn with many chunks, which share one seek at the source, and their syncs at the target.
	MaxBatch = 32 << 20
	// minCost limits the number of small turns in a window.
	minCost = chain.MaxFrame
	// The turns in progress fill a window, so that reading, sending and writing overlap.
	minWindow, maxWindow = 16 << 20, 32 << 20
)

const (
	// patience is how long a turn without progress keeps its place in the window, and how long a read waits for its turn.
	patience = 5 * time.Second
	// yieldsFor is how long Yields reports a wait.
	yieldsFor = 3 * time.Second
	// quietAfter is how long batches stay small after the work of a client.
	quietAfter = 10 * time.Second
)

// Copier is a replica that is being filled. Its methods are called from any goroutine. They must not block, or call the Disk.
type Copier interface {
	// Rank returns the urgency of its copies. Among equals, tablets go first, because they are small and all objects need them.
	Rank() (u Urgency, isTablet bool)
	// BeginTurn lets the copy with this id request up to that many bytes.
	BeginTurn(id uint64, bytes int)
}

// turn is a part of a copy that waits or is in progress.
type turn struct {
	of       Copier
	id       uint64
	urgency  Urgency
	isTablet bool
	// bytes is what the copy still needs, until the turn begins. From then on it is the size of the turn.
	bytes int
	// limit is the largest size of the turn.
	limit  int
	isRead bool
	// received counts the bytes of all turns of the copy.
	received int64
	// A turn that has begun uses the disk only once its bytes arrive. progressed is when it began, or last got bytes.
	hasBegun, usesDisk bool
	progressed         time.Time
}

func (t *turn) cost() int64 { return int64(max(t.bytes, minCost)) }

func (t *turn) precedes(o *turn) bool {
	return t.urgency < o.urgency || t.urgency == o.urgency && t.isTablet && !o.isTablet
}

// Disk schedules the copies of one disk. The zero value is ready to use.
type Disk struct {
	// clients is the cost of the clients' work in progress. Unless isActive is set, a client touches nothing else.
	clients  atomic.Int64
	isActive atomic.Bool

	mu       sync.Mutex
	settings chain.RepairSettings
	// in and out have the turns that write and read, oldest first. With one window for both, disks that fill each other would deadlock.
	in, out []*turn
	// copies is the cost of the turns that use the disk.
	copies  int64
	account account
	// excess is the number of bytes by which the copies are ahead of the cap.
	excess float64
	// served is when a client last used the disk while it had copies.
	updated, yielded, served time.Time
	timer                    *time.Timer
}

// Enter records that work of a client has begun. The caller must call Leave with the same cost, which is positive.
func (d *Disk) Enter(cost int) {
	if d.isActive.Load() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.advance()
		d.served = d.updated
	}
	d.clients.Add(int64(cost))
}

// Leave records that work of a client has ended.
func (d *Disk) Leave(cost int) { d.Enter(-cost) }

// Ask ends the previous turn of a copy onto this disk, if any, and requests the next one. left is what the copy still needs.
func (d *Disk) Ask(of Copier, id uint64, left int) { d.ask(of, id, left, MaxTurn) }

func (d *Disk) ask(of Copier, id uint64, left, limit int) {
	next := &turn{of: of, id: id, bytes: left, limit: limit}
	next.urgency, next.isTablet = of.Rank()
	d.update(func() {
		if i := d.find(of, id); i >= 0 {
			next.received = d.in[i].received
			d.in = slices.Delete(d.in, i, i+1)
		}
		d.in = append(d.in, next)
	})
}

// Receive records that bytes of a copy have arrived, and are being written. It ignores a copy that has not asked for a turn.
func (d *Disk) Receive(of Copier, id uint64, bytes int) {
	d.update(func() {
		if i := d.find(of, id); i >= 0 {
			t := d.in[i]
			t.received, t.usesDisk, t.progressed = t.received+int64(bytes), t.hasBegun, d.updated
		}
	})
}

// End forgets a copy, which is durable or has failed.
func (d *Disk) End(of Copier, id uint64) {
	d.remove(&d.in, func(t *turn) bool { return t.of == of && t.id == id })
}

// EndAll forgets all copies of a copier.
func (d *Disk) EndAll(of Copier) { d.remove(&d.in, func(t *turn) bool { return t.of == of }) }

// Read waits for a turn to read for a copy onto another disk. The caller must call end after the read. The wait is limited, because
// the other disk would take this one for silent. It also ends when stop is closed.
func (d *Disk) Read(stop <-chan struct{}, u Urgency, bytes int) (end func()) {
	w := NewWaiter(func() Urgency { return u })
	t := &turn{of: w, urgency: u, bytes: bytes, limit: MaxBatch, isRead: true}
	d.update(func() { d.out = append(d.out, t) })
	select {
	case <-w.Turns:
	case <-stop:
	case <-time.After(patience):
	}
	d.update(func() { t.hasBegun, t.usesDisk, t.progressed = true, true, d.updated })
	return func() { d.remove(&d.out, func(o *turn) bool { return o == t }) }
}

// Write waits for the turns to write a batch. ok is false if stop is closed first. The caller must call end once the batch is durable.
func (d *Disk) Write(stop <-chan struct{}, urgency func() Urgency, bytes int) (end func(), ok bool) {
	w := NewWaiter(urgency)
	end = func() { d.EndAll(w) }
	for bytes > 0 {
		d.ask(w, 0, bytes, MaxBatch)
		select {
		case size := <-w.Turns:
			d.Receive(w, 0, size)
			bytes -= size
		case <-stop:
			return end, false
		}
	}
	return end, true
}

// BatchSize returns the most that a batch should write. A client can wait behind two batches, so they are smaller beside clients.
func (d *Disk) BatchSize() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.served) < quietAfter {
		return maxWindow / 2
	}
	return MaxBatch
}

// ReadDepth returns how many reads of MaxTurn a batch should have in progress. One keeps a disk moving forward. Beside clients,
// the head moves anyway, and the batch needs a place in the queue for each part that it pays for.
func (d *Disk) ReadDepth() int {
	if d.clients.Load() > 0 {
		return minWindow / MaxTurn
	}
	return 1
}

// Tick applies the current settings and urgencies. It must be called several times a second.
func (d *Disk) Tick(s chain.RepairSettings) {
	d.update(func() {
		d.settings = s
		for _, t := range d.in {
			t.urgency, _ = t.of.Rank()
		}
	})
}

// Received returns the number of bytes that have arrived for the unfinished copies of a copier.
func (d *Disk) Received(of Copier) (bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, t := range d.in {
		if t.of == of {
			bytes += t.received
		}
	}
	return bytes
}

// IsCopying reports whether copies use the disk, or have just used it.
func (d *Disk) IsCopying() bool { return d.isActive.Load() }

// Yields reports whether copies have recently waited for clients.
func (d *Disk) Yields() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Since(d.yielded) < yieldsFor
}

func (d *Disk) remove(from *[]*turn, matches func(*turn) bool) {
	d.update(func() { *from = slices.DeleteFunc(*from, matches) })
}

// update makes a change, and begins the turns that are possible afterwards.
func (d *Disk) update(change func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.advance()
	change()
	urgency := Move
	d.copies = 0
	for _, turns := range [][]*turn{d.in, d.out} {
		for _, t := range turns {
			urgency = min(urgency, t.urgency)
			if t.usesDisk && !d.isStalled(t) {
				d.copies += t.cost()
			}
		}
	}
	hasTurns := len(d.in)+len(d.out) > 0
	d.isActive.Store(hasTurns || d.account.credit < 0)
	if hasTurns {
		d.account.share = urgency.Share(d.settings)
		d.grant(d.in, d.settings.Cap)
		d.grant(d.out, 0)
	}
}

// The callers of the remaining methods hold mu.

func (d *Disk) find(of Copier, id uint64) int {
	return slices.IndexFunc(d.in, func(t *turn) bool { return t.of == of && t.id == id })
}

func (d *Disk) isStalled(t *turn) bool { return t.hasBegun && d.updated.Sub(t.progressed) >= patience }

// advance accounts for the time since its last call.
func (d *Disk) advance() {
	now := time.Now()
	period := now.Sub(d.updated)
	d.updated = now
	d.account.advance(period, d.clients.Load(), d.copies)
	limit := float64(d.settings.Cap)
	d.excess = max(d.excess-limit*period.Seconds(), -limit*maxCredit.Seconds())
}

// grant begins the most urgent of these turns, until one has to wait. limit is in bytes per second, or 0.
func (d *Disk) grant(turns []*turn, limit int64) {
	for {
		t, inWindow := d.next(turns)
		if t == nil || inWindow >= d.account.window(d.clients.Load()) || inWindow > 0 && d.readsAlone(t) {
			return
		}
		switch {
		case t.urgency == Blocked:
		case d.account.credit < 0:
			d.yielded = d.updated
			d.wakeAfter(d.account.wait())
			return
		case limit > 0 && d.excess > 0:
			d.wakeAfter(time.Duration(d.excess / float64(limit) * float64(time.Second)))
			return
		case limit > 0: // a turn has whole frames, for at most a second
			t.bytes = int(min(int64(t.bytes), int64(t.limit), max(limit/chain.MaxFrame, 1)*chain.MaxFrame))
			d.excess += float64(t.bytes)
		}
		t.bytes, t.hasBegun, t.progressed = min(t.bytes, t.limit), true, d.updated
		t.of.BeginTurn(t.id, t.bytes)
	}
}

// next returns the turn to begin next, or nil, and the cost of the turns in the window. A copier with a stalled turn leaves the
// window to the others, so that a silent source stops only its own copies. Nor does a less urgent turn count while it waits for its source.
func (d *Disk) next(turns []*turn) (first *turn, inWindow int64) {
	var stalled []Copier
	for _, t := range turns {
		if d.isStalled(t) {
			stalled = append(stalled, t.of)
		}
	}
	for _, t := range turns {
		if !t.hasBegun && (first == nil || t.precedes(first)) && !slices.Contains(stalled, t.of) {
			first = t
		}
	}
	for _, t := range turns {
		if first != nil && t.hasBegun && !d.isStalled(t) && (t.usesDisk || t.urgency <= first.urgency) {
			inWindow += d.placeOf(t)
		}
	}
	return first, inWindow
}

// readsAlone reports whether a turn is a read that no other may overlap. The head would move between them several times in each.
// Beside clients it moves anyway, and copies need a place in the queue for their share.
func (d *Disk) readsAlone(t *turn) bool {
	return t.isRead && t.bytes >= SeekCost && d.clients.Load() == 0
}

// placeOf returns the part of its window that a turn takes. Two batches fit, so that one is written while the other is synced.
func (d *Disk) placeOf(t *turn) int64 {
	switch {
	case d.readsAlone(t):
		return maxWindow
	case t.isRead:
		return t.cost()
	case t.limit == MaxTurn && !t.isTablet && d.clients.Load() == 0 && d.updated.Sub(d.served) >= quietAfter:
		return int64(max(t.bytes, minCost/4)) / 2 // The store syncs the chunks of a joiner in batches too.
	}
	return min(t.cost(), minWindow/2)
}

func (d *Disk) wakeAfter(wait time.Duration) {
	if d.timer != nil {
		d.timer.Stop()
	}
	d.timer = time.AfterFunc(max(wait, time.Millisecond), func() { d.update(func() {}) })
}

// Waiter is the Copier of a goroutine that takes one turn at a time.
type Waiter struct {
	urgency func() Urgency
	// Turns receives the size of each turn that begins.
	Turns chan int
}

// NewWaiter returns a Waiter with the given urgency.
func NewWaiter(urgency func() Urgency) *Waiter { return &Waiter{urgency, make(chan int, 1)} }

// Rank implements Copier.
func (w *Waiter) Rank() (Urgency, bool) { return w.urgency(), false }

// BeginTurn implements Copier.
func (w *Waiter) BeginTurn(_ uint64, bytes int) { w.Turns <- bytes }
