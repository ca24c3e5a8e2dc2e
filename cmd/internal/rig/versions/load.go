package versions

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/cmd/internal/rig/history"
	"catena/s3api/objects"
)

// The buckets of a Load.
const (
	ToggledBucket = "versions-toggled"
	LockedBucket  = "versions-locked"
)

// Config configures a Load. All fields are required.
type Config struct {
	// Seed determines the operations, but not their interleaving.
	Seed uint64
	// Sizes are the sizes of the bodies in bytes, each at least 8.
	Sizes []int
	// Pause is the time between two bursts of a client. All clients begin them at the same instant, so that they overlap.
	Pause time.Duration
	// Timeout bounds a request.
	Timeout time.Duration
	// Day is the length of a day in the lifecycle rules of the servers.
	Day time.Duration
}

const (
	// burst is the number of requests of a client without a pause.
	burst = 2
	// activeKeys is the number of keys in use in each bucket.
	activeKeys = 2
	// A key with maxOps operations or maxUnknown unknown outcomes is replaced. Clients return to it now and then, until it has
	// twice as many. That limits the checker's work.
	maxOps, maxUnknown = 50, 3
	// maxFindings bounds the findings that are described.
	maxFindings = 10
)

// ErrViolation is wrapped by the errors of Check if the store has broken a promise.
var ErrViolation = errors.New("versions: violation")

// Load has two buckets, with all that clients have done to them. A cluster can have only one.
type Load struct {
	cfg    Config
	ticks  history.Clock
	values atomic.Uint64
	// etags has the value for each ETag.
	etags sync.Map

	mu sync.Mutex
	// keys and active have an entry for each bucket.
	keys    map[string][]*key
	active  map[string]*[activeKeys]*key
	toggles []toggle
	// clockError is the largest error of a clock, and sharedError the largest that two clocks may have had at once.
	clockError, sharedError time.Duration
	// wrongUntil is the time in milliseconds from which on all clocks were right.
	wrongUntil int64
	findings   []error
	counts     Counts
}

// key is a key with its history. Load.mu guards the slices and the counter.
type key struct {
	bucket, name string
	ops          []*operation
	unknown      int
	// ids has the ids that clients have seen, oldest first. Some are gone.
	ids []string
}

// Counts has the figures of a load.
type Counts struct {
	// Added and Removed count the acknowledged writes of versions and delete markers, and the acknowledged removals.
	Added, Removed int
	// Locked counts the requests that a lock has refused, and Toggles the acknowledged changes of the versioning state.
	Locked, Toggles int
	Reads, Unknown  int
	// Kept is the number of versions that Check has found.
	Kept int
}

// Add adds the figures of another load.
func (c *Counts) Add(o Counts) {
	c.Added, c.Removed, c.Locked, c.Toggles = c.Added+o.Added, c.Removed+o.Removed, c.Locked+o.Locked, c.Toggles+o.Toggles
	c.Reads, c.Unknown, c.Kept = c.Reads+o.Reads, c.Unknown+o.Unknown, c.Kept+o.Kept
}

// IsEnough reports whether the load has done the least that Check accepts.
func (c Counts) IsEnough() bool { return c.Added >= 2 && c.Removed+c.Locked > 0 }

func (c Counts) String() string {
	return fmt.Sprintf("%d versions added, %d removals, %d refused by a lock, %d toggles, %d reads, %d unknown, %d kept",
		c.Added, c.Removed, c.Locked, c.Toggles, c.Reads, c.Unknown, c.Kept)
}

// New returns a load. Prepare must succeed before Run.
func New(cfg Config) *Load {
	l := &Load{cfg: cfg, keys: map[string][]*key{}, active: map[string]*[activeKeys]*key{}}
	l.toggles = []toggle{{state: objects.VersioningEnabled}}
	for _, bucket := range Buckets() {
		l.active[bucket] = new([activeKeys]*key)
	}
	return l
}

// Buckets returns the names of the buckets of a Load.
func Buckets() []string { return []string{ToggledBucket, LockedBucket} }

// Prepare creates the buckets, and a version that keeps the locked one from ever being empty. It may be repeated after an error.
func (l *Load) Prepare(ctx context.Context, s Store) error {
	for _, bucket := range Buckets() {
		if err := s.CreateBucket(ctx, bucket, bucket == LockedBucket); err != nil {
			return fmt.Errorf("versions: create %s: %w", bucket, err)
		}
	}
	if err := s.ExpireNoncurrent(ctx, LockedBucket); err != nil {
		return fmt.Errorf("versions: set the lifecycle rule: %w", err)
	}
	l.mu.Lock()
	k := l.newKey(LockedBucket)
	l.mu.Unlock()
	o := &operation{do: put, entry: entry{value: l.values.Add(1)}, lock: lock{mode: objects.Compliance, until: retentionEnd(longRetention)}}
	if err := l.perform(ctx, s, k, o); err != nil {
		return fmt.Errorf("versions: put the first version: %w", err)
	}
	return nil
}

// Run runs a client until ctx ends, and waits for its last request. It may be called repeatedly and concurrently.
func (l *Load) Run(ctx context.Context, s Store) {
	c := &client{Load: l, store: s, rng: rand.New(rand.NewPCG(l.cfg.Seed, uint64(l.ticks.Next())))}
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(l.cfg.Pause - time.Duration(time.Now().UnixNano())%l.cfg.Pause):
		}
		for i := 0; i < burst && ctx.Err() == nil; i++ {
			rctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), l.cfg.Timeout)
			c.step(rctx)
			cancel()
		}
	}
}

// AllowClockError records that a number of clocks were wrong at once, by at most d. Expiry may then be early. Retentions must
// hold unless there were two, because a head and its successor decide together when one has ended.
func (l *Load) AllowClockError(clocks int, d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wrongUntil = never
	if l.clockError = max(l.clockError, d); clocks > 1 {
		l.sharedError = max(l.sharedError, d)
	}
}

// EndClockError records that all clocks are right again. Versions that become noncurrent from now on must stay for a whole day.
func (l *Load) EndClockError() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wrongUntil = min(l.wrongUntil, time.Now().UnixMilli()+1)
}

// Counts returns the figures so far.
func (l *Load) Counts() Counts {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.counts
}

// newKey adds a key. No name is a prefix of another. The caller must hold mu.
func (l *Load) newKey(bucket string) *key {
	k := &key{bucket: bucket, name: fmt.Sprintf("k%06d", len(l.keys[bucket]))}
	l.keys[bucket] = append(l.keys[bucket], k)
	return k
}

// record adds a finished operation to the history of its key.
func (l *Load) record(k *key, o *operation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k.ops = append(k.ops, o)
	switch {
	case o.out == unknown:
		o.to, o.end = never, never
		k.unknown++
		l.counts.Unknown++
	case o.out == locked:
		l.counts.Locked++
	case o.do.addsVersion():
		k.ids = append(k.ids, o.id)
		l.counts.Added++
	case o.do == remove:
		l.counts.Removed++
	case !o.do.isWrite():
		l.counts.Reads++
	}
	for _, e := range slices.Backward(o.seen) {
		if !slices.Contains(k.ids, e.id) {
			k.ids = append(k.ids, e.id)
		}
	}
}

// report records a finding, and returns it.
func (l *Load) report(format string, args ...any) error {
	err := fmt.Errorf("%w: %s", ErrViolation, fmt.Sprintf(format, args...))
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.findings) < maxFindings {
		l.findings = append(l.findings, err)
	}
	return err
}
