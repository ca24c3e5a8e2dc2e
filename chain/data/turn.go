package data

import "catena/chain"

// This file lets the driver pace the copies of a joiner's scan. Such a copy requests bytes only in a turn, and the driver
// decides when the turn begins and how many bytes it covers. Other copies never wait, because clients may wait for them.
//
// Invariant: each AskTurn is followed by exactly one EndTurn or another AskTurn with the same ID.

// fetch starts requesting the bytes of a copy whose space is reserved.
func (r *Replica) fetch(c *chunkCopy) {
	if !r.cfg.Paced || !c.page || c.backlog {
		c.until = c.want.Header.Size
		r.ask(c, copyFetching)
		return
	}
	r.reqs++
	c.state, c.req, c.turn, c.until = copyFetching, r.reqs, r.reqs, c.got
	r.askTurn(c)
}

func (r *Replica) askTurn(c *chunkCopy) {
	r.emit(AskTurn{ID: c.turn, Bytes: c.want.Header.Size - c.got})
}

// TurnOf returns the ID with which the copy of a chunk asks for turns, or 0.
func (r *Replica) TurnOf(id chain.ChunkID) uint64 {
	if c := r.copies[id]; c != nil {
		return c.turn
	}
	return 0
}

// awaitsTurn reports whether a copy has received all the bytes it requested and needs more.
func (c *chunkCopy) awaitsTurn() bool { return c.state == copyFetching && c.got >= c.until }

// onTurn requests the next bytes of a copy. All requests of a copy carry the same number. A source running an older release sends
// the whole chunk at once and ignores the later requests as duplicates.
func (r *Replica) onTurn(ev Turn) {
	for _, c := range r.copyOrder {
		if c.turn == ev.ID && c.awaitsTurn() {
			c.until = c.got + min(max(ev.Bytes, 1), c.want.Header.Size-c.got)
			r.sendFetch(c)
			return
		}
	}
}

// endTurn ends a copy's turn, or cancels its request for one.
func (r *Replica) endTurn(c *chunkCopy) {
	if c.turn != 0 {
		r.emit(EndTurn{ID: c.turn})
		c.turn = 0
	}
}
