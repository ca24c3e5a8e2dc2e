package versions

import (
	"context"
	"math/rand/v2"
	"time"

	"catena/s3api/objects"
)

const (
	// shortRetention is the limit for retentions that end while their key is in use.
	shortRetention = 6 * time.Second
	// longRetention is longer than any run.
	longRetention = 30 * 24 * time.Hour
)

// client chooses requests, and sends one at a time.
type client struct {
	*Load
	store Store
	rng   *rand.Rand
}

func (c *client) step(ctx context.Context) {
	switch n := c.rng.IntN(100); {
	case n < 2:
		c.toggle(ctx, c.store, objects.VersioningEnabled)
	case n < 4:
		c.toggle(ctx, c.store, objects.VersioningSuspended)
	case n < 5:
		c.deleteBucket(ctx)
	case n < 6:
		// The first call makes the tablet count a bucket that is changing. From then on, each entry must keep the count.
		_, _ = c.store.Usage(ctx, Buckets()[c.rng.IntN(2)])
	case n < 40:
		c.useKey(ctx, ToggledBucket)
	default:
		c.useKey(ctx, LockedBucket)
	}
}

func (c *client) deleteBucket(ctx context.Context) {
	err := c.store.DeleteBucket(ctx, LockedBucket)
	if err == nil || objects.KindOf(err) != objects.KindBucketNotEmpty && !isTemporary(err) {
		_ = c.report("the deletion of %s, which has a locked version, ended with %v", LockedBucket, err)
	}
}

func (c *client) useKey(ctx context.Context, bucket string) {
	k, id := c.chooseKey(bucket)
	_ = c.perform(ctx, c.store, k, c.choose(bucket == LockedBucket, id)) // findings are recorded
}

// chooseKey returns a key, and the id of one of its recent versions if there is any.
func (c *client) chooseKey(bucket string) (k *key, id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	slot := &c.active[bucket][c.rng.IntN(activeKeys)]
	if *slot == nil || len((*slot).ops) >= maxOps || (*slot).unknown >= maxUnknown {
		*slot = c.newKey(bucket)
	}
	k = *slot
	if old := c.keys[bucket][c.rng.IntN(len(c.keys[bucket]))]; c.rng.IntN(6) == 0 && len(old.ops) < 2*maxOps && old.unknown < 2*maxUnknown {
		k = old
	}
	if n := len(k.ids); n > 0 {
		id = k.ids[n-1-c.rng.IntN(1+c.rng.IntN(n))]
	}
	return k, id
}

func (c *client) choose(hasLock bool, id string) *operation {
	o := &operation{entry: entry{id: id}}
	switch n := c.rng.IntN(100); {
	case n < 22 || id == "" && n < 80:
		o.do, o.entry = put, entry{value: c.values.Add(1)}
		if hasLock {
			o.lock = c.chooseRetention()
			o.lock.isHeld = c.rng.IntN(6) == 0
		}
	case n < 28:
		o.do, o.id = addMarker, ""
	case n < 42 || id == "":
		o.do, o.id = list, ""
	case n < 48:
		o.do, o.id = get, ""
	case n < 56:
		o.do = get
	case n < 70 && hasLock:
		o.do, o.lock, o.bypass = setRetention, c.chooseRetention(), c.rng.IntN(2) == 0
	case n < 76 && hasLock:
		o.do, o.lock.isHeld = setHold, c.rng.IntN(2) == 0
	default:
		o.do, o.bypass = remove, hasLock && c.rng.IntN(2) == 0
	}
	return o
}

func (c *client) chooseRetention() lock {
	l := lock{mode: objects.LockMode(1 + c.rng.IntN(2))}
	switch n := c.rng.IntN(10); {
	case n < 2:
		return lock{}
	case n < 4:
		l.until = retentionEnd(longRetention)
	default:
		l.until = retentionEnd(time.Duration(c.rng.Int64N(int64(shortRetention))))
	}
	return l
}

// retentionEnd returns the first whole second that is more than d from now.
func retentionEnd(d time.Duration) int64 { return (time.Now().Add(d).Unix() + 1) * 1000 }
