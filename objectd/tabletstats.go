package objectd

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/store"
)

// The masters split and move tablets by their sizes and loads.

// measurePeriod is the time over which a replica measures its tablet's size and load.
const measurePeriod = 5 * chain.Second

// loadSampleSize is the number of requests that a period samples.
const loadSampleSize = 64

// requestMeter counts the requests to a replica. It samples the keys of writes, and of reads that have found an object.
// Sampling misses would let a read-only client split off empty tablets. It ignores the requests that only background workers
// send, because their bursts end before a move or a split could help.
type requestMeter struct {
	reads, writes atomic.Int64
	// sampled is the number of requests that keys stands for.
	sampled atomic.Int64
	mu      sync.Mutex
	keys    tablet.Sample
}

// sample adds a key to a reservoir sample, so few requests take the lock.
func (m *requestMeter) sample(bucket chain.BucketID, key string) {
	slot := rand.Int64N(m.sampled.Add(1))
	if slot >= loadSampleSize {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if owner := chain.OwnerKey(bucket, key); len(m.keys) < loadSampleSize {
		m.keys = append(m.keys, owner)
	} else {
		m.keys[slot] = owner
	}
}

// isBackgroundQuery reports whether only background workers send queries of this kind.
func isBackgroundQuery(q *tablet.Query) bool {
	switch q.Ask.(type) {
	case tablet.AskReleases, tablet.AskRelease, tablet.AskUnreferenced, tablet.AskExpired, tablet.AskUnconverted,
		tablet.AskChanges, tablet.AskChangeList, tablet.AskActivity, tablet.AskBacklogs:
		return true
	}
	return false
}

// isBackgroundCommand reports whether only background workers send such a command.
func isBackgroundCommand(c *tablet.Command) bool {
	switch a := c.Action.(type) {
	case *tablet.ReleaseDone, *tablet.Convert, *tablet.EditChanges:
		return true
	case *tablet.DeleteMany:
		return len(a.Keys) > 0 && a.Keys[0].Expiry != nil
	}
	return false
}

func (m *requestMeter) addWrite(c *tablet.Command) {
	if isBackgroundCommand(c) {
		return
	}
	m.writes.Add(1)
	m.sample(c.Bucket, c.Key)
}

func (m *requestMeter) addRead(q *tablet.Query, res *tablet.Result) {
	if isBackgroundQuery(q) {
		return
	}
	m.reads.Add(1)
	if res.Object != nil {
		m.sample(q.Bucket, q.Key)
	}
}

// take returns the counts and the sample, and resets them. The sample is nil if it stands for less than a quarter of the requests.
func (m *requestMeter) take() (writes, reads int64, keys tablet.Sample) {
	m.mu.Lock()
	defer m.mu.Unlock()
	writes, reads = m.writes.Swap(0), m.reads.Swap(0)
	if 4*m.sampled.Swap(0) >= writes+reads {
		keys = m.keys
	}
	m.keys = nil
	return writes, reads, keys
}

// period is a measurement in progress. Only the actor's goroutine uses it.
type period struct {
	began chain.Instant
	epoch chain.Epoch
	keys  *tablet.Range
	// middle halved the requests of the previous period.
	middle []byte
}

// measure publishes the tablet's statistics at the end of a period. A new epoch or range starts the period over.
func (r *indexReplica) measure(now chain.Instant) {
	last, next := r.period, period{began: now, epoch: r.config().Epoch, keys: r.keys.Load()}
	elapsed, isSteady := int64(now-last.began), last.epoch == next.epoch && last.keys == next.keys
	if isSteady && elapsed < measurePeriod {
		return
	}
	writes, reads, sample := r.meter.take()
	r.period = next
	if !isSteady || !r.isTrimmed(next.keys) || r.node.Map().Feature < chain.FeatureSplit {
		r.stats.Store(nil)
		return
	}
	r.period.middle = sample.Middle()
	var size store.Middle
	if cfg := r.config(); cfg.Head() == r.addr.replica { // keys can be long, and heartbeats are limited
		size = r.disk.st.Middle(r.key)
	}
	stats := &chain.TabletStats{
		Epoch: next.epoch, Generation: next.keys.Generation, Bytes: size.Bytes, SizeKey: size.Key, Unscanned: size.Unscanned,
		Writes: writes * chain.Second / elapsed, Reads: reads * chain.Second / elapsed,
	}
	if sample.Divides(last.middle) { // otherwise the load wanders, as with sequential keys, and one child would get all of it
		stats.LoadKey = r.period.middle
	}
	r.stats.Store(stats)
}
