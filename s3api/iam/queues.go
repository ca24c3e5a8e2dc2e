package iam

import (
	"context"
	"sync"

	"golang.org/x/sync/semaphore"

	"catena/s3api/stage"
)

// maxQueued is how many transactions may wait in one queue.
const maxQueued = 128

// queues is a set of named first-in, first-out locks. A lock exists only while it is in use.
type queues struct {
	mu     sync.Mutex
	byName map[string]*queue
}

type queue struct {
	lock  *semaphore.Weighted
	users int
}

// gatewayQueue is the last queue of every transaction.
const gatewayQueue = "gateway"

// callerQueues returns the queues that a caller's transaction passes before gatewayQueue: its own and its account's. So a flood
// takes only one place in the next queue. Roots skip the account's queue and the operator skips both, so they can always revoke
// the keys of a flood.
func callerQueues(caller *Identity) []string {
	if caller == nil {
		return nil
	}
	own := "caller/" + caller.originName()
	if caller.Principal.Root {
		return []string{own}
	}
	return []string{own, "account/" + caller.Entity.Account}
}

// run takes the named locks in order and calls f.
func (qs *queues) run(ctx context.Context, names []string, f func() error) error {
	if len(names) == 0 {
		return f()
	}
	q, position := qs.join(names[0])
	defer qs.leave(names[0])
	if position > maxQueued || q.acquire(ctx) != nil {
		return errThrottled()
	}
	defer q.lock.Release(1)
	return qs.run(ctx, names[1:], f)
}

func (q *queue) acquire(ctx context.Context) error {
	defer stage.BeginWait(ctx)()
	return q.lock.Acquire(ctx, 1)
}

func errThrottled() error {
	return Errorf(Throttling, "Too many changes are waiting. Please reduce your request rate.")
}

func (qs *queues) join(name string) (q *queue, position int) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if qs.byName == nil {
		qs.byName = map[string]*queue{}
	}
	if q = qs.byName[name]; q == nil {
		q = &queue{lock: semaphore.NewWeighted(1)}
		qs.byName[name] = q
	}
	q.users++
	return q, q.users
}

func (qs *queues) leave(name string) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.byName[name]
	if q.users--; q.users == 0 {
		delete(qs.byName, name)
	}
}
