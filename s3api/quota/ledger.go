package quota

import (
	"context"
	"sync"
	"time"

	"catena/s3api/s3err"
	"catena/s3api/stage"
)

const (
	// refreshAfter is the age at which a write starts a measurement in the background. That reveals the writes of other gateways.
	refreshAfter = time.Second
	// staleAfter is the age at which writes wait for that measurement.
	staleAfter = 5 * time.Second
	// maxWait limits how long a write waits for a measurement.
	maxWait = time.Second
	// The pause after a measurement is backoffFactor times its duration, within minBackoff and maxBackoff.
	backoffFactor          = 4
	minBackoff, maxBackoff = 20 * time.Millisecond, 30 * time.Second
	// logInterval is the least time between two equal log messages of a ledger.
	logInterval = time.Minute
)

// ledger tracks the usage of a scope at one gateway.
//
// Invariant: each byte that this gateway has admitted, and that is still stored, counts in size.Stored, added or pending.
type ledger struct {
	cfg   *Config
	scope Scope

	mu sync.Mutex
	// size is the result of the last measurement that succeeded. measuredAt is its start time, or zero.
	size       Size
	measuredAt time.Time
	// added is what requests have stored since measuredAt, and pending what those in progress hold.
	added, pending int64
	// addedBuckets counts the creations of buckets since measuredAt, whether or not they have succeeded.
	addedBuckets int
	// chunkBytes and logBytes sum the bytes limited by maxWritten and maxLogged.
	chunkBytes, logBytes windowSum
	// measureDone is closed at the end of the measurement that is running or scheduled. It is nil if there is none.
	measureDone   chan struct{}
	nextMeasureAt time.Time
	// staleWaitEnd is the time until which writes wait for a stale size to be replaced. Later ones go on without it. Otherwise
	// a tablet that is down would stop the writes to all buckets of its account.
	staleWaitEnd time.Time
	warnedAt     map[string]time.Time
}

func newLedger(cfg *Config, scope Scope) *ledger {
	return &ledger{
		cfg: cfg, scope: scope, warnedAt: map[string]time.Time{},
		chunkBytes: windowSum{window: cfg.ReleaseGrace}, logBytes: windowSum{window: compactionWindow},
	}
}

// demand is a request for space.
type demand struct {
	// held is what the request holds already, and extra what it needs in addition.
	held, extra int64
	// chunkBytes is the number of bytes that it is about to write to new chunks.
	chunkBytes          int64
	isMarkers, isBucket bool
}

// take adds a demand to pending. It returns an error if admit refuses the demand.
func (l *ledger) take(ctx context.Context, limit int64, d demand) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.admit(ctx, limit, d)
	if err == nil {
		l.pending += d.extra
	}
	if err == nil && d.isBucket {
		l.addedBuckets++
	}
	return err
}

// probe is like take, but holds nothing.
func (l *ledger) probe(ctx context.Context, limit int64, d demand) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.admit(ctx, limit, d)
}

// release returns bytes that take has granted.
func (l *ledger) release(n int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending -= n
}

// add records what a request may have stored.
func (l *ledger) add(charged, chunkBytes, logBytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.added += charged
	now := time.Now()
	l.chunkBytes.add(chunkBytes, now)
	l.logBytes.add(logBytes, now)
}

// admit returns an error if a demand must be refused. The caller holds l.mu, which is released during a wait. The steps are:
//
//  1. Start a measurement if one is due, and wait for it if the last one is stale.
//  2. If the demand does not fit, wait up to maxWait for a new measurement, because objects may just have been deleted.
//  3. Return QuotaExceeded if the measured bytes and the request's own exceed the limit. Return SlowDown instead if a newer
//     measurement could change that.
//  4. Return TooManyBuckets if that applies, or SlowDown if the bytes in added and pending take the remaining room.
//  5. Return SlowDown if the demand would exceed maxWritten, or if maxLogged is reached.
func (l *ledger) admit(ctx context.Context, limit int64, d demand) error {
	began := time.Now()
	l.refresh(ctx, began)
	for !l.fits(limit, d) && !l.measuredAt.After(began) {
		if !l.await(ctx, began.Add(maxWait)) {
			break
		}
	}
	own := d.held + d.extra
	switch {
	case l.stored(d)+own > limit:
		l.warn("quota exceeded", "quota_bytes", limit, "used_bytes", l.stored(d), "requested_bytes", own)
		if own <= limit && !l.measuredAt.After(began) { // clients do not retry QuotaExceeded, so it must be certain
			return busy("The quota was used up when it was last measured.")
		}
		return exceeded(l.scope)
	case d.isBucket && l.size.Buckets >= MaxBuckets:
		l.warn("account has too many buckets", "max_buckets", MaxBuckets)
		return s3err.New(s3err.TooManyBuckets)
	case !l.fits(limit, d):
		return busy("Other writes are using the rest of the quota.")
	case d.chunkBytes > 0 && l.chunkBytes.sum(time.Now())+l.pending+d.chunkBytes > maxWritten(limit):
		return l.rateLimitError(maxWritten(limit), l.chunkBytes.window)
	}
	return l.checkLogged(limit)
}

// admitRewrite returns an error if a write that adds no row must be refused.
func (l *ledger) admitRewrite(limit int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.checkLogged(limit)
}

// checkLogged returns an error if maxLogged is reached. The caller holds l.mu.
func (l *ledger) checkLogged(limit int64) error {
	if l.logBytes.sum(time.Now()) >= maxLogged(limit) {
		return l.rateLimitError(maxLogged(limit), l.logBytes.window)
	}
	return nil
}

// rateLimitError logs that a limit on the bytes within a window is reached, and returns SlowDown. The caller holds l.mu.
func (l *ledger) rateLimitError(maxBytes int64, within time.Duration) error {
	l.warn("quota limits the rate of writes", "max_bytes", maxBytes, "within", within.String())
	return busy("The quota limits how fast data may be replaced, because deleted data keeps its space for some minutes.")
}

// stored returns the measured bytes that count against a demand. The caller holds l.mu.
func (l *ledger) stored(d demand) int64 {
	if d.isMarkers {
		return l.size.Markers
	}
	return l.size.Stored
}

// fits reports whether there is room for a demand. The caller holds l.mu.
func (l *ledger) fits(limit int64, d demand) bool {
	if d.isBucket && l.size.Buckets+l.addedBuckets >= MaxBuckets {
		return false
	}
	return l.stored(d)+l.added+l.pending+d.extra <= limit
}

// refresh starts a measurement if one is due, and waits for it if the last one is stale. The caller holds l.mu.
func (l *ledger) refresh(ctx context.Context, now time.Time) {
	age := now.Sub(l.measuredAt)
	if age >= refreshAfter && l.measureDone == nil {
		l.staleWaitEnd = now.Add(maxWait)
		l.schedule()
	}
	if age >= staleAfter {
		l.await(ctx, l.staleWaitEnd)
	}
}

// await waits for the end of a measurement, and reports whether that came before the deadline. The caller holds l.mu, which
// is released meanwhile.
func (l *ledger) await(ctx context.Context, deadline time.Time) (isDone bool) {
	done, now := l.schedule(), time.Now()
	if !now.Before(deadline) || l.nextMeasureAt.After(deadline) {
		return false
	}
	l.mu.Unlock()
	end := stage.BeginWait(ctx)
	select {
	case <-done:
		isDone = true
	case <-time.After(deadline.Sub(now)):
	case <-ctx.Done():
	}
	end()
	l.mu.Lock()
	return isDone
}

// schedule makes sure that a measurement is running or scheduled, and returns l.measureDone. The caller holds l.mu.
func (l *ledger) schedule() <-chan struct{} {
	if l.measureDone == nil {
		l.measureDone = make(chan struct{})
		time.AfterFunc(time.Until(l.nextMeasureAt), l.measure)
	}
	return l.measureDone
}

// measure needs no timeout, because each call of the backend has one.
func (l *ledger) measure() {
	l.mu.Lock()
	began, addedBefore, bucketsBefore := time.Now(), l.added, l.addedBuckets
	l.mu.Unlock()
	size, err := Measure(context.Background(), l.cfg.Backend, l.scope)

	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.warn("cannot measure quota usage", "err", err)
	} else {
		l.size, l.measuredAt, l.added = size, began, l.added-addedBefore+size.Missed
		l.addedBuckets -= bucketsBefore
	}
	l.nextMeasureAt = time.Now().Add(min(max(backoffFactor*time.Since(began), minBackoff), maxBackoff))
	close(l.measureDone)
	l.measureDone = nil
}

// warn logs a message unless the ledger has logged it recently. The caller holds l.mu.
func (l *ledger) warn(msg string, args ...any) {
	if time.Since(l.warnedAt[msg]) < logInterval {
		return
	}
	l.warnedAt[msg] = time.Now()
	log := l.cfg.Logger.With("account", l.cfg.AccountName(l.scope.Owner))
	if l.scope.Bucket != "" {
		log = log.With("bucket", l.scope.Bucket)
	}
	log.Warn(msg, args...)
}
