package data

// This file lets the driver pace the copies of a joiner's scan. Such a copy requests bytes only in a turn, and the driver
// decides when the turn begins and how many bytes it covers. Other copies never wait, because clients may wait for them.
//
// Invariant: each AskTurn is followed by exactly one EndTurn or another AskTurn with the same ID.

// fetch starts requesting the bytes of a copy whose space is reserved.
func (cp *copier) fetch(c *chunkCopy) {
	if !cp.cfg.Paced || !c.page || c.backlog {
		c.until = c.want.Header.Size
		cp.ask(c, copyFetching)
		return
	}
	req := cp.out.newRequest()
	c.state, c.req, c.turn, c.until = copyFetching, req, req, c.got
	cp.askTurn(c)
}

func (cp *copier) askTurn(c *chunkCopy) {
	cp.out.emit(AskTurn{ID: c.turn, Bytes: c.want.Header.Size - c.got})
}

// awaitsTurn reports whether a copy has received all the bytes it requested and needs more.
func (c *chunkCopy) awaitsTurn() bool { return c.state == copyFetching && c.got >= c.until }

// onTurn requests the next bytes of a copy. All requests of a copy carry the same number. A source running an older release sends
// the whole chunk at once and ignores the later requests as duplicates.
func (cp *copier) onTurn(ev Turn) {
	for _, c := range cp.queue {
		if c.turn == ev.ID && c.awaitsTurn() {
			c.until = c.got + min(max(ev.Bytes, 1), c.want.Header.Size-c.got)
			cp.sendFetch(c)
			return
		}
	}
}

// endTurn ends a copy's turn, or cancels its request for one.
func (cp *copier) endTurn(c *chunkCopy) {
	if c.turn != 0 {
		cp.out.emit(EndTurn{ID: c.turn})
		c.turn = 0
	}
}
