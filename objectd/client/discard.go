package client

import (
	"context"
	"sync"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
)

// maxDiscard is the number of chunks that are discarded at once. A store removes them in a few milliseconds, while all
// other writes to it wait.
const maxDiscard = 256

// maxWaitingDiscards limits the chunks that wait for one chain, which may be down for good.
const maxWaitingDiscards = 1 << 16

// discards has the chunks that are to be removed. There is at most one removal at a time for each chain: thousands of
// copies that were aborted together stopped all writes for 20 s.
type discards struct {
	mu      sync.Mutex
	closed  bool
	waiting map[chain.ChainID][]chain.ChunkID // a chain is in it while its chunks are being removed
	running sync.WaitGroup
}

// Discard removes chunks that no command refers to. It works in the background, even after ctx
// ends, and retries until the chain serves. The orphan scan finds the chunks that are left.
func (c *Client) Discard(_ context.Context, es []tablet.Extent) {
	d := &c.discards
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return
	}
	if d.waiting == nil {
		d.waiting = map[chain.ChainID][]chain.ChunkID{}
	}
	for _, e := range tablet.Stored(es) {
		ids, running := d.waiting[e.Chain]
		if len(ids) >= maxWaitingDiscards {
			continue
		}
		d.waiting[e.Chain] = append(ids, e.Chunk)
		if !running {
			d.running.Go(func() { c.discardFrom(e.Chain) })
		}
	}
}

// discardFrom removes the waiting chunks of a chain until there are none.
func (c *Client) discardFrom(on chain.ChainID) {
	for ids := c.discards.next(on); len(ids) > 0; ids = c.discards.next(on) {
		c.removeEventually(on, ids)
	}
}

// removeEventually removes chunks, unless the chain refuses that for good or the client is closed first.
func (c *Client) removeEventually(on chain.ChainID, ids []chain.ChunkID) {
	for {
		if err := c.Remove(c.background, on, ids); err == nil || isFinal(err) {
			return
		}
		if !retry.Pause(c.background, c.tryFor) {
			return
		}
	}
}

// next returns the next chunks to remove from a chain, or none if the removals of the chain end.
func (d *discards) next(on chain.ChainID) []chain.ChunkID {
	d.mu.Lock()
	defer d.mu.Unlock()
	ids := d.waiting[on]
	if len(ids) == 0 || d.closed {
		delete(d.waiting, on)
		return nil
	}
	n := min(len(ids), maxDiscard)
	d.waiting[on] = ids[n:]
	return ids[:n:n]
}

// close waits for the removals in progress, whose context has ended. No other one starts.
func (d *discards) close() {
	d.mu.Lock()
	d.closed = true
	d.mu.Unlock()
	d.running.Wait()
}
