package quota

import (
	"context"
	"sync"
	"time"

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
	// size is the result of the last measurement that succeeded. That began at measuredAt, which is zero if there was none.
	size       Size
	measuredAt time.Time
	// added is what requests have stored since measuredAt, and pending what those in progress hold.
	added, pending int64
	// written and logged have the bytes that count for maxWritten and maxLogged.
	written, logged windowSum
	// measured is closed at the end of the measurement that is running or scheduled. It is nil if there is none.
	measured      chan struct{}
	nextMeasureAt time.Time
	// staleWaitEnd is the time until which writes wait for a stale size to be replaced. Later ones go on without it. Otherwise
	// a tablet that is down would stop the writes to all buckets of its account.
	staleWaitEnd time.Time
	warnedAt     map[string]time.Time
}

func newLedger(cfg *Config, scope Scope) *ledger {
	return &ledger{
		cfg: cfg, scope: scope, written: windowSum{window: cfg.ReleaseGrace}, logged: windowSum{window: compactionWindow}, warnedAt: map[string]time.Time{},
	}
}

// demand is a request for space.
type demand struct {
	// held is what the request holds already, and extra what it needs in addition.
	held, extra int64
	// written is the number of bytes that it is about to write to new chunks.
	written   int64
	isMarkers bool
}

// take adds a demand to pending, or returns its refusal.
func (l *ledger) take(ctx context.Context, limit int64, d demand) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.admit(ctx, limit, d)
	if err == nil {
		l.pending += d.extra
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
func (l *ledger) add(charged, written, logged int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.added += charged
	now := time.Now()
	l.written.add(written, now)
	l.logged.add(logged, now)
}

// admit returns the refusal of a demand, or nil. If the demand does not fit, admit waits for a measurement, because objects may
// just have been deleted. The caller holds l.mu, which is released during a wait.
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
	case !l.fits(limit, d):
		return busy("Other writes are using the rest of the quota.")
	case d.written > 0 && l.written.sum(time.Now())+l.pending+d.written > maxWritten(limit):
		return l.tooFast(maxWritten(limit), l.written.window)
	}
	return l.checkLogged(limit)
}

// admitRewrite returns the refusal of a write that adds no row, or nil.
func (l *ledger) admitRewrite(limit int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.checkLogged(limit)
}

// checkLogged returns a refusal if maxLogged is reached. The caller holds l.mu.
func (l *ledger) checkLogged(limit int64) error {
	if l.logged.sum(time.Now()) >= maxLogged(limit) {
		return l.tooFast(maxLogged(limit), l.logged.window)
	}
	return nil
}

// tooFast returns the refusal for a limit on the bytes within a time. The caller holds l.mu.
func (l *ledger) tooFast(maxBytes int64, within time.Duration) error {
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
	return l.stored(d)+l.added+l.pending+d.extra <= limit
}

// refresh starts a measurement if one is due, and waits for it if the last one is stale. The caller holds l.mu.
func (l *ledger) refresh(ctx context.Context, now time.Time) {
	age := now.Sub(l.measuredAt)
	if age >= refreshAfter && l.measured == nil {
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
	measured, now := l.schedule(), time.Now()
	if !now.Before(deadline) || l.nextMeasureAt.After(deadline) {
		return false
	}
	l.mu.Unlock()
	select {
	case <-measured:
		isDone = true
	case <-time.After(deadline.Sub(now)):
	case <-ctx.Done():
	}
	stage.Record(ctx, stage.Queue, now)
	l.mu.Lock()
	return isDone
}

// schedule makes sure that a measurement is running or scheduled, and returns l.measured. The caller holds l.mu.
func (l *ledger) schedule() <-chan struct{} {
	if l.measured == nil {
		l.measured = make(chan struct{})
		time.AfterFunc(time.Until(l.nextMeasureAt), l.measure)
	}
	return l.measured
}

// measure needs no timeout, because each call of the backend has one.
func (l *ledger) measure() {
	l.mu.Lock()
	began, addedBefore := time.Now(), l.added
	l.mu.Unlock()
	size, err := Measure(context.Background(), l.cfg.Backend, l.scope)

	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.warn("cannot measure quota usage", "err", err)
	} else {
		l.size, l.measuredAt, l.added = size, began, l.added-addedBefore+size.Missed
	}
	l.nextMeasureAt = time.Now().Add(min(max(backoffFactor*time.Since(began), minBackoff), maxBackoff))
	close(l.measured)
	l.measured = nil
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
