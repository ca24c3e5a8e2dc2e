package data

import "catena/chain"

// This file decides when the copier gives up a chunk that its source refuses.

const (
	// searchAttempts is how often a search for a lost chunk asks for it. Each neighbour gets its turn.
	searchAttempts = 2
	// refusalTimeouts is how long a source may refuse a chunk, in multiples of Config.FinishWithin. An operation that waited
	// for the chunk has failed by then, so it cannot be acknowledged without this replica's copy.
	refusalTimeouts = 6
)

// countRefusal records a response without bytes.
func (cp *copier) countRefusal(c *chunkCopy, m *MsgPiece) {
	c.refusals++
	if c.refusals == 1 {
		c.refusedAt = cp.out.now
	}
	if m.Kind == chain.RefusedFailed && (m.Lost || c.repair) {
		c.failures++
	}
}

// mayDoWithout reports whether a copy that was refused again may end. It ends early if the source knows the chunk as
// lost, unless an operation may wait for it. A repair holds up no join, and continues.
func (cp *copier) mayDoWithout(c *chunkCopy, isLostAtSource bool) bool {
	if c.repair || len(c.clones) > 0 || c.refusals < maxFailures {
		return false
	}
	isOverdue := cp.out.now >= c.refusedAt.Add(refusalTimeouts*cp.cfg.FinishWithin)
	return isOverdue || isLostAtSource && c.failures >= maxFailures && !c.backlog
}

// doWithout abandons a copy, because one chunk must not keep a chain from getting new members, which may hold all others.
// A source forgets a backlog chunk once it is confirmed, so that copy ends only when the loss is durable.
func (cp *copier) doWithout(c *chunkCopy) {
	cp.lost.add(c.want.Header)
	cp.release(c)
	if !c.backlog {
		cp.end(c, false)
		return
	}
	c.state, c.token = copyRecordingLoss, cp.disk.saveState(waitCopy, c.want.Header.ID)
}

// endsSearch reports whether a copy that was refused again is left to the next search.
func (cp *copier) endsSearch(c *chunkCopy) bool {
	return c.repair && c.failures >= searchAttempts && cp.lost.has(c.want.Header.ID) && len(c.clones) == 0
}
