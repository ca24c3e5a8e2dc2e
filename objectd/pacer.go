package objectd

import (
	"slices"
	"sync"
	"time"

	"catena/chain"
)

// The joiners of a disk take turns to copy. A turn lasts from a request until its bytes have arrived, and the last turn of
// a chunk until the chunk is durable. DESIGN.md gives the reasons for these limits.
const (
	// Without clients, turns overlap. The window is smaller than a connection's queue, which drops messages on overflow.
	fastTurn   = 4 << 20
	fastWindow = 16 << 20
	// With clients, there is one short turn at a time. Each is followed by a rest of up to maxRest. For a chunk, the pace
	// sets its length. The size of a snapshot's page is unknown, so it rests for restFactor times its duration.
	slowTurn   = chain.MaxFrame
	restFactor = 9
	maxRest    = time.Second
	// turnTimeout ends a turn whose source does not respond, so that it does not block the others.
	turnTimeout = 5 * time.Second
)

// urgency is the priority of a joiner's copies. Lower values get their turns first.
type urgency int

const (
	// urgencyBlocked never yields to clients: the chain cannot commit, or the copy would not finish otherwise.
	urgencyBlocked urgency = iota
	// urgencyLastCopy takes short turns, but needs no rest.
	urgencyLastCopy
	urgencyRepair
	urgencyMove
)

// urgencyOf returns the urgency of a chain's joiner.
func urgencyOf(c *chain.Config) urgency {
	switch {
	case !c.Writable():
		return urgencyBlocked
	case len(c.Serving) >= int(c.Factor):
		return urgencyMove
	case len(c.Serving) == 1:
		return urgencyLastCopy
	}
	return urgencyRepair
}

// copier is a joiner that takes turns. The pacer calls its methods from any goroutine, and they must not block.
type copier interface {
	urgency() urgency
	// beginTurn lets the copy with this id request up to that many bytes.
	beginTurn(id uint64, bytes int)
}

// pacedCopy is a chunk or a snapshot that waits for a turn or has one.
type pacedCopy struct {
	of copier
	id uint64
	// left is the number of bytes that it still needs, and initial the number that it needed at first.
	left, initial int
	// granted is the size of its turn, or 0 while it waits. needsRest is set if a rest follows the turn.
	granted   int
	began     time.Time
	needsRest bool
}

// pacer hands out the turns of one disk. The zero value is ready to use.
type pacer struct {
	mu sync.Mutex
	// copies is in the order in which equally urgent copies get turns: see insertionIndex.
	copies []*pacedCopy
	// busyUntil is when the pacer stops yielding to clients. restUntil is when the current rest ends.
	busyUntil, restUntil time.Time
	pace                 pace
	// isPaced is set if no copy was exempt from the pace at the last request of a chunk. A snapshot never sets it.
	isPaced bool
}

// yield makes the copies yield to clients for the next busyFor.
func (p *pacer) yield() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.busyUntil = time.Now().Add(busyFor)
}

// isYielding reports whether the copies yield to clients.
func (p *pacer) isYielding() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Now().Before(p.busyUntil)
}

// currentPace returns the target rate of copies that yield, in bytes per second, and whether it limits the current ones.
func (p *pacer) currentPace() (rate float64, applies bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pace.current(), p.isPaced
}

// received returns the number of bytes that a joiner has received for its unfinished chunks.
func (p *pacer) received(of copier) (bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.copies {
		if c.of == of {
			bytes += int64(max(c.initial-c.left, 0))
		}
	}
	return bytes
}

// ask ends the previous turn of a copy, if any, and requests the next one.
func (p *pacer) ask(of copier, id uint64, left int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.IndexFunc(p.copies, func(c *pacedCopy) bool { return c.of == of && c.id == id })
	if i < 0 {
		i = p.insertionIndex(of, id)
		p.copies = slices.Insert(p.copies, i, &pacedCopy{of: of, id: id, initial: left})
	}
	p.finishTurn(p.copies[i])
	p.copies[i].left = left
	if id != snapshotID {
		p.isPaced = !slices.ContainsFunc(p.copies, func(c *pacedCopy) bool { return c.of.urgency() <= urgencyLastCopy })
	}
	p.grant()
}

// insertionIndex returns the index for a new copy. Snapshots come first. A chunk follows the others of its joiner, so that
// chains finish one after the other. The caller holds mu.
func (p *pacer) insertionIndex(of copier, id uint64) int {
	for i, c := range slices.Backward(p.copies) {
		if c.of == of || id == snapshotID && c.id == snapshotID {
			return i + 1
		}
	}
	if id == snapshotID {
		return 0
	}
	return len(p.copies)
}

// end forgets a copy.
func (p *pacer) end(of copier, id uint64) {
	p.remove(func(c *pacedCopy) bool { return c.of == of && c.id == id })
}

// endAll forgets all copies of a joiner.
func (p *pacer) endAll(of copier) { p.remove(func(c *pacedCopy) bool { return c.of == of }) }

// tick drops the copies whose turns have timed out. It also grants those that have become possible.
func (p *pacer) tick() {
	now := time.Now()
	hasTimedOut := func(c *pacedCopy) bool { return c.granted > 0 && now.Sub(c.began) >= turnTimeout }
	p.moveJoinerToEnd(hasTimedOut) // its retries must not starve the joiners whose sources respond
	p.remove(hasTimedOut)
}

// moveJoinerToEnd moves all copies of a joiner behind the others. It is the joiner of the first copy that matches, if any.
func (p *pacer) moveJoinerToEnd(matches func(*pacedCopy) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.IndexFunc(p.copies, matches)
	if i < 0 {
		return
	}
	var own, others []*pacedCopy
	for _, c := range p.copies {
		if c.of == p.copies[i].of {
			own = append(own, c)
		} else {
			others = append(others, c)
		}
	}
	p.copies = append(others, own...)
}

func (p *pacer) remove(matches func(*pacedCopy) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.copies = slices.DeleteFunc(p.copies, func(c *pacedCopy) bool {
		if !matches(c) {
			return false
		}
		p.finishTurn(c)
		return true
	})
	p.grant()
}

// finishTurn starts the rest after a turn. The caller holds mu.
func (p *pacer) finishTurn(c *pacedCopy) {
	if c.needsRest {
		var rest time.Duration
		switch c.id {
		case snapshotID:
			rest = min(restFactor*time.Since(c.began), maxRest)
		case rebuildID:
			rest = p.pace.restAfter(int(DecodeCost(int64(c.granted))), c.began, time.Now())
		default:
			rest = p.pace.restAfter(c.granted, c.began, time.Now())
		}
		p.restUntil = time.Now().Add(rest)
		time.AfterFunc(rest, p.tick)
	}
	c.granted, c.needsRest = 0, false
}

// grant begins turns for the most urgent copies, until one has to wait. The caller holds mu.
func (p *pacer) grant() {
	for {
		c, inFlight := p.next()
		if c == nil {
			return
		}
		now, u := time.Now(), c.of.urgency()
		switch yields := now.Before(p.busyUntil) && u != urgencyBlocked; {
		case !yields && inFlight+min(c.left, fastTurn) <= fastWindow:
			c.granted = min(c.left, fastTurn)
		case yields && inFlight == 0 && (u == urgencyLastCopy || !now.Before(p.restUntil)):
			c.granted, c.needsRest = min(c.left, slowTurn), u != urgencyLastCopy
		default:
			return
		}
		c.began = now
		c.of.beginTurn(c.id, c.granted)
	}
}

// next returns the waiting copy with the highest priority, or nil, and the total bytes of the turns in progress.
// The caller holds mu.
func (p *pacer) next() (first *pacedCopy, inFlight int) {
	for _, c := range p.copies {
		inFlight += c.granted
		if c.granted == 0 && (first == nil || c.of.urgency() < first.of.urgency()) {
			first = c
		}
	}
	return first, inFlight
}
