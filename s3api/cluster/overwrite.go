package cluster

import (
	"context"
	"maps"
	"sync"
	"time"

	"catena/chain"
	"catena/s3api/objects"
	"catena/s3api/quota"
	"catena/s3api/stage"
)

// Each write of a key leaves a dead record in the log. On a nearly full disk, compaction copies up to seven bytes to free
// one, so a client that overwrites one key could use up the space faster than it returns. While a disk is nearly full, the
// writes of each key therefore take turns. Writes of different keys never wait for each other.

const (
	// overwriteRate is the number of bytes per second that the writes of one key may add to the log.
	overwriteRate = 512 << 10
	// minOverwriteSize is the least that a write counts for.
	minOverwriteSize = 4 << 10
	// maxOverwriteWait limits the wait for a turn, because a waiting request keeps its slot from other clients. A client
	// that writes a key one request at a time never waits that long.
	maxOverwriteWait = 250 * time.Millisecond
	// minSweepSize is the number of keys below which none is forgotten.
	minSweepSize = 1024
)

var errOverwrittenTooOften = &chain.Refusal{Kind: chain.RefusedBusy, Detail: "the key is written too often for a nearly full disk"}

// overwriteLimiter limits the rate of writes to each key. The zero value is ready to use.
type overwriteLimiter struct {
	mu sync.Mutex
	// next has the earliest time of the next write of each key. A time in the past means the same as no entry.
	next map[objectID]time.Time
	// sweepSize is the size of next at which such entries are removed.
	sweepSize int
}

type objectID struct {
	bucket chain.BucketID
	key    string
}

// reserve returns how long a write of size bytes must wait. If that exceeds maxOverwriteWait, it reserves nothing and
// returns false.
func (l *overwriteLimiter) reserve(id objectID, size int, now time.Time) (wait time.Duration, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.next == nil {
		l.next = map[objectID]time.Time{}
	}
	if len(l.next) >= l.sweepSize {
		maps.DeleteFunc(l.next, func(_ objectID, next time.Time) bool { return !next.After(now) })
		l.sweepSize = max(2*len(l.next), minSweepSize)
	}
	if wait = max(l.next[id].Sub(now), 0); wait > maxOverwriteWait {
		return 0, false
	}
	l.next[id] = now.Add(wait + time.Duration(max(size, minOverwriteSize))*time.Second/overwriteRate)
	return wait, true
}

// awaitOverwrite waits until the request may add a row with size bytes of content.
func (r *request) awaitOverwrite(ctx context.Context, bucket chain.BucketID, size int) error {
	if !r.c.cfg.NearlyFull() {
		return nil
	}
	now := time.Now()
	wait, ok := r.c.overwrites.reserve(objectID{bucket, r.key}, size, now)
	if !ok {
		return r.chainError(errOverwrittenTooOften, false)
	}
	if wait == 0 {
		return nil
	}
	defer stage.BeginWait(ctx)()
	if !pause(ctx, wait) {
		return r.chainError(ctx.Err(), false)
	}
	return nil
}

// awaitSetting is like awaitOverwrite for a setting, which counts as a key of the system bucket. A removal never waits, so that
// rules can always be stopped.
func (r *request) awaitSetting(ctx context.Context, p *objects.PutSetting) error {
	if len(p.Value) == 0 {
		return nil
	}
	if err := quota.FromContext(ctx).ChargeRewrite(len(p.Value)); err != nil {
		return err
	}
	return r.c.request(r.op, r.bucket, recordName(r.bucket)+"/"+p.Name).awaitOverwrite(ctx, chain.BucketID{}, len(p.Value))
}
