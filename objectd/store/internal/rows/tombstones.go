package rows

import (
	"context"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// An iterator steps over all deleted and overwritten rows before it returns the next live one, and nothing can interrupt
// that. Pebble removes them only when it compacts for other reasons. Until then, a listing of a prefix with 90,000 deleted
// keys took 60 ms of processor time, and a few such clients delayed all others. So a scan that meets many has its range
// compacted.

const (
	// maxSkipped is the number of dead rows that a scan may step over without a compaction. They take about 3 ms.
	maxSkipped = 4096
	// purgePause is the minimum time between two such compactions. They run at most 1/purgeShare of the time.
	purgePause = time.Second
	purgeShare = 10
)

// purger compacts ranges with many dead rows, one at a time.
type purger struct {
	// next holds a range that waits. Others are dropped: a later scan reports them again.
	next chan pebble.KeyRange
	stop context.CancelFunc
	done chan struct{}
}

// HasManyTombstones reports whether an iterator has stepped over so many dead rows that its range should be purged.
func HasManyTombstones(it *pebble.Iterator) bool {
	steps := it.Stats().ForwardStepCount
	return steps[pebble.InternalIterCall]-steps[pebble.InterfaceCall] > maxSkipped
}

// Purge asks for a compaction of the keys from start to end. It does not wait. The caller must not modify them afterwards.
func (d *DB) Purge(start, end []byte) {
	select {
	case d.purger.next <- pebble.KeyRange{Start: start, End: end}:
	default:
	}
}

func (d *DB) startPurger() {
	ctx, stop := context.WithCancel(context.Background())
	d.purger = purger{next: make(chan pebble.KeyRange, 1), stop: stop, done: make(chan struct{})}
	go func() {
		select {
		case <-d.cfg.Failure.Done(): // a store that has failed is not closed, and its compactions may never end
			stop()
		case <-ctx.Done():
		}
	}()
	go d.purge(ctx)
}

func (d *DB) purge(ctx context.Context) {
	defer close(d.purger.done)
	for {
		var keys pebble.KeyRange
		select {
		case keys = <-d.purger.next:
		case <-ctx.Done():
			return
		}
		began := time.Now()
		_ = d.compact(ctx, keys.Start, keys.End) // a later scan reports the range again
		select {
		case <-time.After(max(purgePause, (purgeShare-1)*time.Since(began))):
		case <-ctx.Done():
			return
		}
		select {
		case <-d.purger.next: // it may be from before the compaction
		default:
		}
	}
}

// stopPurger must be called before Pebble is closed.
func (d *DB) stopPurger() {
	d.purger.stop()
	<-d.purger.done
}
