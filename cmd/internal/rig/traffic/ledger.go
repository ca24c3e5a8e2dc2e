package traffic

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"catena/chain"
)

// ledgerPage is small, so that most listings of the ledger have several pages.
const ledgerPage = 10

// fate is what the clients know about an object of the ledger.
type fate uint8

const (
	// fatePending means that the write may have taken effect, or may still do so.
	fatePending fate = iota
	// fateStored means that the write was acknowledged, or that a client has seen the object.
	fateStored
	fateRefused
)

func (l *Load) ledgerPrefix(bucket string) string { return bucket + "/" + l.cfg.Prefix + "/ledger/" }

// fates returns a copy of the ledger of a bucket.
func (l *Load) fates(bucket string) map[string]fate {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.ledger[bucket])
}

// settle records that an object was stored or refused. It reports a finding if it was both.
func (l *Load) settle(g Gateway, bucket, path string, f fate) {
	l.mu.Lock()
	old := l.ledger[bucket][path]
	if old == fatePending {
		l.ledger[bucket][path] = f
	}
	l.mu.Unlock()
	if old != fatePending && old != f {
		l.report(&l.verdict.Stale, "%s exists although its write was refused (%s)", path, stamp(g))
	}
}

// writeLedger writes a new object. Keys are random, so that new ones appear on every page.
func (c *client) writeLedger(ctx context.Context, size int64) {
	bucket := c.bucket()
	path := fmt.Sprintf("%s%016x", c.ledgerPrefix(bucket), c.rng.Uint64())
	_, body := c.newContent(path, size)
	switch err := c.gateway.Put(ctx, path, body); {
	case err == nil:
		c.settle(c.gateway, bucket, path, fateStored)
		c.count(&c.verdict.Acked)
		if size > chain.MaxChunk {
			c.count(&c.verdict.MultiChunk)
		}
	case HadNoEffect(err):
		c.settle(c.gateway, bucket, path, fateRefused)
		fallthrough
	default:
		c.fail(c.gateway, "put "+path, err)
	}
}

// fillers is the number of clients of Fill.
const fillers = 4

// Fill adds large objects with the given total size to the ledger. The results are in Verdict.
func (l *Load) Fill(ctx context.Context, g Gateway, bytes int64) {
	var wg sync.WaitGroup
	for range fillers {
		c := l.newClient(g)
		wg.Go(func() {
			// The first object has two chunks.
			for left, size := bytes/fillers, multiChunkSize(c.rng); left > 0 && ctx.Err() == nil; size = 1<<20 + c.rng.Int64N(chain.MaxChunk) {
				c.writeLedger(ctx, size)
				left -= size
			}
		})
	}
	wg.Wait()
}

// stored returns the sorted paths of the objects that must exist.
func stored(fates map[string]fate) []string {
	maps.DeleteFunc(fates, func(_ string, f fate) bool { return f != fateStored })
	return slices.Sorted(maps.Keys(fates))
}

// readLedger gets a random object that must exist.
func (c *client) readLedger(ctx context.Context) {
	paths := stored(c.fates(c.bucket()))
	if len(paths) == 0 {
		return
	}
	path := paths[c.rng.IntN(len(paths))]
	if got, ok := c.read(ctx, c.gateway, path); ok && got.Absent() {
		c.report(&c.verdict.Stale, "%s is missing at %s", path, stamp(c.gateway))
	}
}

// listLedger lists the ledger of a bucket, and reports whether it got all pages.
func (c *client) listLedger(ctx context.Context, bucket string) bool {
	before := stored(c.fates(bucket))
	all, _, err := c.gateway.list(ctx, c.ledgerPrefix(bucket), ledgerPage)
	if err != nil {
		c.fail(c.gateway, "list "+c.ledgerPrefix(bucket), err)
		return false
	}
	c.count(&c.verdict.Lists)
	seen := map[string]bool{}
	for i, o := range all {
		seen[o.path] = true
		if i > 0 && o.path <= all[i-1].path {
			c.report(&c.verdict.WrongBytes, "listing at %s has %s after %s", stamp(c.gateway), o.path, all[i-1].path)
		}
		if _, ok := c.identifyListed(c.gateway, o); ok {
			c.settle(c.gateway, bucket, o.path, fateStored)
		}
	}
	if i := slices.IndexFunc(before, func(path string) bool { return !seen[path] }); i >= 0 {
		c.report(&c.verdict.Stale, "listing at %s lacks %s", stamp(c.gateway), before[i])
	}
	return true
}
