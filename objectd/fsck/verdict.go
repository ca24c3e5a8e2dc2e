package fsck

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"catena/chain"
)

// A comparison reads all members, so one is enough for the passes of all their stores. No role decides which store runs it,
// because a role can move to a store whose pass is over. Instead, each member remembers the verdict of its own store's last
// comparison. A verdict that is lost, or that a node cannot report, only causes another comparison.

// Verdict is the result of comparing a whole tablet.
type Verdict struct {
	// Age is the time since the comparison began. It is relative because the clocks of nodes differ.
	Age   time.Duration
	Equal bool
}

// LastVerdict holds the Verdict of an index replica. The zero value has none. It is safe for concurrent use.
type LastVerdict struct {
	mu sync.Mutex
	// The verdict holds only in this epoch, because the next one may have a new member.
	epoch chain.Epoch
	began time.Time
	equal bool
}

// Serve answers OpVerdict.
func (v *LastVerdict) Serve(q *Request) Reply {
	v.mu.Lock()
	defer v.mu.Unlock()
	if q.Verdict != nil {
		v.epoch, v.began, v.equal = q.Epoch, time.Now().Add(-q.Verdict.Age), q.Verdict.Equal
	}
	if v.began.IsZero() || v.epoch != q.Epoch {
		return Reply{}
	}
	return Reply{Verdict: &Verdict{Age: time.Since(v.began), Equal: v.equal}}
}

// wasEqualAfter reports whether at least one comparison of a tablet began after since, and none of these found a difference.
func (c *Checker) wasEqualAfter(ctx context.Context, t *chain.Tablet, cfg *chain.Config, since time.Time) bool {
	// The limit is taken first, so that a slow request cannot make a verdict seem recent.
	maxAge := time.Since(since)
	replies, err := c.askAll(ctx, cfg, Request{Op: OpVerdict, Tablet: *t})
	recent := slices.DeleteFunc(replies, func(r Reply) bool { return r.Verdict == nil || r.Verdict.Age >= maxAge })
	return err == nil && len(recent) > 0 && !slices.ContainsFunc(recent, func(r Reply) bool { return !r.Verdict.Equal })
}

// shuffledFor returns the tablets in an order that depends on the store. So concurrent passes seldom compare the same one.
func shuffledFor(store chain.StoreID, tablets []chain.Tablet) []chain.Tablet {
	seed := xxhash.Sum64(store[:])
	return slices.SortedFunc(slices.Values(tablets), func(a, b chain.Tablet) int {
		return cmp.Compare(hashOf(seed, uint64(a.Chain)), hashOf(seed, uint64(b.Chain)))
	})
}
