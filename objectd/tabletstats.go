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

// measurePeriod is the time over which a replica measures them.
const measurePeriod = 5 * chain.Second

// loadSampleSize is the number of requests that a period samples.
const loadSampleSize = 64

// requestMeter counts the requests to a replica, and samples their keys.
type requestMeter struct {
	requests, writes atomic.Int64
	mu               sync.Mutex
	keys             tablet.Sample
}

// add counts a request. It is a reservoir sample, so few requests take the lock.
func (m *requestMeter) add(bucket chain.BucketID, key string) {
	slot := rand.Int64N(m.requests.Add(1))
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

func (m *requestMeter) addWrite(c *tablet.Command) {
	m.add(c.Bucket, c.Key)
	m.writes.Add(1)
}

// take returns the counts and the sample, and resets them.
func (m *requestMeter) take() (writes, reads int64, keys tablet.Sample) {
	m.mu.Lock()
	defer m.mu.Unlock()
	writes, keys, m.keys = m.writes.Swap(0), m.keys, nil
	return writes, max(m.requests.Swap(0)-writes, 0), keys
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
		Epoch: next.epoch, Generation: next.keys.Generation, Bytes: size.Bytes, SizeKey: size.Key,
		Writes: writes * chain.Second / elapsed, Reads: reads * chain.Second / elapsed,
	}
	if sample.Divides(last.middle) { // otherwise the load wanders, as with sequential keys, and one child would get all of it
		stats.LoadKey = r.period.middle
	}
	r.stats.Store(stats)
}
