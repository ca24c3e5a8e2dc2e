package client

import (
	"context"
	"sync"
	"time"

	"catena/chain"
)

// A store queues only a few MiB of frames. If many shards arrive at once, it writes each in short pieces, with a seek between them.
// A gateway has all bytes of a shard, so it sends few long ones to a local store at a time, in the order of their chunks. That
// also keeps this order nearly the same on all disks. Shards for other nodes must overlap their round trips: see codedFlow.

const (
	// longShard is the size from which a shard takes a turn. Shorter ones would wait longer than they gain.
	longShard = 4 * chain.MaxFrame
	// shardsAtOnce is the number of turns of a store.
	shardsAtOnce = 2
	// maxShardWait bounds the wait behind a disk that hangs, or behind the backlog of other clients.
	maxShardWait = time.Second
)

// shardTurns limits the long shards whose frames are sent to each store. The zero value is ready to use.
type shardTurns struct {
	// taken has a channel for each store, with a token for each turn in use.
	taken sync.Map
}

// await waits for a turn at a store, but at most for maxShardWait or until ctx ends. The caller must call end at least once.
func (s *shardTurns) await(ctx context.Context, store chain.StoreID) (end func()) {
	found, _ := s.taken.LoadOrStore(store, make(chan struct{}, shardsAtOnce))
	taken := found.(chan struct{})
	select {
	case taken <- struct{}{}:
		return sync.OnceFunc(func() { <-taken })
	case <-time.After(maxShardWait):
	case <-ctx.Done():
	}
	return func() {}
}
