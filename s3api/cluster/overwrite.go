package cluster

import (
	"context"
	"time"

	"catena/chain"
	"catena/s3api/objects"
	"catena/s3api/quota"
	"catena/s3api/stage"
	"catena/s3api/throttle"
)

// Each write of a key leaves a dead record in the log. On a nearly full disk, compaction copies up to seven bytes to free
// one, so a client that overwrites one key could use up the space faster than it returns. While a disk is nearly full, the
// writes of each key therefore take turns. Writes of different keys never wait for each other.
//
// Changes of buckets always have a limit. They may revoke access, so no quota refuses them, and a full store accepts most.
// The limit belongs to the caller. The root of an account has its own, so that it can always revoke. The other identities share one, of
// which each user or role gets a quarter.

var (
	// A client that writes a key one request at a time never waits as long as MaxWait.
	objectRate   = throttle.Rate{BytesPerSecond: 512 << 10, MaxWait: 250 * time.Millisecond}
	identityRate = throttle.Rate{BytesPerSecond: 128 << 10, Burst: 16 * time.Second, MaxWait: 5 * time.Second}
	accountRate  = throttle.Rate{BytesPerSecond: 512 << 10, Burst: 16 * time.Second, MaxWait: 5 * time.Second}
)

const (
	// minOverwriteSize is the least that a write counts for.
	minOverwriteSize = 4 << 10
	// generationSize is what a new generation of a bucket counts for, because all its tablets store it.
	generationSize = 16 << 10
	// nearlyFullWeight multiplies the size of a bucket's change while a disk is nearly full.
	nearlyFullWeight = 4
)

var (
	errOverwrittenTooOften = &chain.Refusal{Kind: chain.RefusedBusy, Detail: "the key is written too often for a nearly full disk"}
	errChangedTooOften     = &chain.Refusal{Kind: chain.RefusedBusy, Detail: "the caller or its account changes buckets too often"}
)

// writeLimits makes writes wait for objectRate, identityRate and accountRate. Its errors are refusals, or that of the context.
type writeLimits struct {
	// nearlyFull is Config.NearlyFull.
	nearlyFull           func() bool
	objects              throttle.Limiter[objectID]
	identities, accounts throttle.Limiter[objects.Caller]
}

type objectID struct {
	bucket chain.BucketID
	key    string
}

// awaitOverwrite waits until a request may add a row with size bytes of content.
func (l *writeLimits) awaitOverwrite(ctx context.Context, bucket chain.BucketID, key string, size int) error {
	if !l.nearlyFull() {
		return nil
	}
	wait, ok := l.objects.Reserve(objectID{bucket, key}, max(size, minOverwriteSize), objectRate)
	if !ok {
		return errOverwrittenTooOften
	}
	return stage.Sleep(ctx, wait)
}

// awaitSetting waits until the request may write a setting. A removal never waits, so that rules can always be stopped.
func (r *request) awaitSetting(ctx context.Context, p *objects.PutSetting) error {
	if len(p.Value) == 0 {
		return nil
	}
	if err := r.c.limits.awaitChange(ctx, max(len(p.Value), minOverwriteSize)); err != nil {
		return r.chainError(err, false)
	}
	return quota.FromContext(ctx).ChargeRewrite(len(p.Value))
}

// awaitChange waits until a request may write size bytes for a bucket itself.
func (l *writeLimits) awaitChange(ctx context.Context, size int) error {
	caller := objects.GuardOf(ctx).Caller()
	if caller == nil {
		return nil
	}
	if l.nearlyFull() {
		size *= nearlyFullWeight
	}
	wait, ok := l.reserveChange(*caller, size)
	if !ok {
		return errChangedTooOften
	}
	return stage.Sleep(ctx, wait)
}

// reserveChange is like Limiter.Reserve, for both limits of a caller.
func (l *writeLimits) reserveChange(caller objects.Caller, size int) (wait time.Duration, ok bool) {
	if !caller.IsRoot {
		if wait, ok = l.identities.Reserve(caller, size, identityRate); !ok {
			return 0, false
		}
	}
	caller.Identity = ""
	accountWait, ok := l.accounts.Reserve(caller, size, accountRate)
	return max(wait, accountWait), ok
}
