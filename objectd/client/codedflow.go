package client

import (
	"context"
	"sync"
	"time"

	"catena/chain"
	"catena/objectd/internal/flow"
)

// Shards pass no head that could hold them back, so the gateway limits the coded chunks in flight. A chunk counts only until
// its frames have arrived. Otherwise slow syncs would look like a slow link, and a gateway would use only a few of many disks.
// A chunk of short shards counts until it is durable, because put has only one reply. The least window has room for many of those.

// codedFlow admits coded chunks in one direction.
type codedFlow struct {
	began time.Time

	mu   sync.Mutex
	gate flow.Gate[*codedTurn]
}

// codedTurn is a chunk that waits or is in flight. codedFlow.mu guards it.
type codedTurn struct {
	// size is 0 once the turn has ended.
	size       int
	isAdmitted bool
	admitted   chan struct{}
}

func newCodedFlow() *codedFlow {
	// Each turn ends by itself, so the gate needs no limit of its own.
	return &codedFlow{began: time.Now(), gate: flow.Gate[*codedTurn]{Least: 2 * chain.MaxChunk, MaxWait: time.Hour, HangsAfter: time.Hour}}
}

// admitCoded waits until the links have room for a coded chunk, or until ctx ends. The caller must call end at least once.
func (c *Client) admitCoded(ctx context.Context, f *codedFlow, size int) (end func()) {
	if m := c.node.Map(); m == nil || len(m.Nodes) < 2 {
		return func() {}
	}
	turn := &codedTurn{size: size, admitted: make(chan struct{})}
	f.update(func(now time.Duration) { f.gate.Push(now, turn) })
	select {
	case <-turn.admitted:
	case <-ctx.Done():
	}
	release := func() {
		f.update(func(now time.Duration) {
			if turn.isAdmitted {
				f.gate.SetInFlight(now, f.gate.InFlight()-turn.size)
			}
			turn.size = 0
		})
	}
	hangs := time.AfterFunc(c.patience(), release) // a disk that hangs must not hold up the other groups
	return func() { hangs.Stop(); release() }
}

// update calls change under the lock, and then admits the chunks for which there is room.
func (f *codedFlow) update(change func(now time.Duration)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Since(f.began)
	change(now)
	for {
		turn, ok := f.gate.Pop(now)
		if !ok {
			return
		}
		f.gate.SetInFlight(now, f.gate.InFlight()+turn.size)
		turn.isAdmitted = true
		close(turn.admitted)
	}
}
