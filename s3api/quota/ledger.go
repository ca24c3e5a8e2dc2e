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
	// maxWait limits how long a write waits for a measurement.
	maxWait = time.Second
	// After a measurement, a ledger rests restFactor times as long as that took, within minRest and maxRest.
	restFactor       = 4
	minRest, maxRest = 20 * time.Millisecond, 30 * time.Second
	// logInterval is the least time between two log lines of a ledger.
	logInterval = time.Minute
)

// ledger is one gateway's account of a scope.
//
// Invariant: each byte that this gateway has admitted, and that is still stored, counts in stored, added or pending.
type ledger struct {
	cfg   *Config
	scope Scope
	// firstWaitEnd is the time until which writes wait for the first measurement. Later ones go on without it, because a tablet
	// that is down would otherwise stop the writes to all buckets of its account.
	firstWaitEnd time.Time

	mu sync.Mutex
	// stored is the result of the last measurement that succeeded. That began at measuredAt, which is zero if there was none.
	stored     int64
	measuredAt time.Time
	// added is what requests have committed since measuredAt, and pending what those in progress hold.
	added, pending int64
	written        turnover
	// measured is closed at the end of the measurement that is running or scheduled. It is nil if there is none.
	measured  chan struct{}
	restUntil time.Time
	loggedAt  time.Time
}

func newLedger(cfg *Config, scope Scope) *ledger {
	return &ledger{cfg: cfg, scope: scope, firstWaitEnd: time.Now().Add(maxWait), written: turnover{window: cfg.ReleaseGrace}}
}

// demand is a request for space in one scope.
type demand struct {
	limit int64
	// held is what the request holds already, and more what it needs in addition.
	held, more int64
	// isChunked is set if the bytes go to chunks, which count as turnover.
	isChunked bool
}

// take adds a demand to pending. If it does not fit, take waits for a measurement, because objects may just have been deleted.
func (l *ledger) take(ctx context.Context, d demand) error {
	began := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if began.Sub(l.measuredAt) >= refreshAfter {
		l.schedule()
	}
	if l.measuredAt.IsZero() {
		l.await(ctx, l.firstWaitEnd)
	}
	for !l.fits(d) && !l.measuredAt.After(began) && l.await(ctx, began.Add(maxWait)) {
	}
	if err := l.check(d); err != nil {
		return err
	}
	l.pending += d.more
	return nil
}

func (l *ledger) fits(d demand) bool { return l.stored+l.added+l.pending+d.more <= d.limit }

// check returns the refusal of a demand, or nil. Only measured bytes cause a refusal that clients do not retry.
func (l *ledger) check(d demand) error {
	switch {
	case l.stored+d.held+d.more > d.limit:
		l.warn("quota exceeded", "quota_bytes", d.limit, "used_bytes", l.stored, "requested_bytes", d.held+d.more)
		return exceeded(l.scope)
	case !l.fits(d):
		return busy("Other writes are using the rest of the quota.")
	case d.isChunked && l.written.sum(time.Now())+l.pending+d.more > maxTurnover(d.limit):
		l.warn("quota limits the rate of writes", "max_bytes", maxTurnover(d.limit), "within", l.cfg.ReleaseGrace.String())
		return busy("The quota limits how fast data may be replaced, because deleted data keeps its space for some minutes.")
	}
	return nil
}

// settle ends a request that held n bytes. It may have stored committed bytes, of which chunked are in chunks.
func (l *ledger) settle(n, committed, chunked int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pending -= n
	l.added += committed
	if chunked > 0 {
		l.written.add(chunked, time.Now())
	}
}

// await waits for the end of a measurement, and reports whether that came before the deadline. It releases l.mu meanwhile.
func (l *ledger) await(ctx context.Context, deadline time.Time) bool {
	measured, now := l.schedule(), time.Now()
	if !now.Before(deadline) || l.restUntil.After(deadline) {
		return false
	}
	l.mu.Unlock()
	defer l.mu.Lock()
	defer stage.Record(ctx, stage.Queue, now)
	select {
	case <-measured:
		return true
	case <-time.After(deadline.Sub(now)):
	case <-ctx.Done():
	}
	return false
}

// schedule makes sure that a measurement is running or scheduled, and returns l.measured. The caller holds l.mu.
func (l *ledger) schedule() <-chan struct{} {
	if l.measured == nil {
		l.measured = make(chan struct{})
		time.AfterFunc(time.Until(l.restUntil), l.measure)
	}
	return l.measured
}

// measure needs no timeout, because each call of the store has one.
func (l *ledger) measure() {
	l.mu.Lock()
	began, addedBefore := time.Now(), l.added
	l.mu.Unlock()
	size, err := Measure(context.Background(), l.cfg.Store, l.scope)

	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.warn("cannot measure the use of a quota", "err", err)
	} else {
		l.stored, l.measuredAt, l.added = size.Stored, began, l.added-addedBefore+size.Missed
	}
	l.restUntil = time.Now().Add(min(max(restFactor*time.Since(began), minRest), maxRest))
	close(l.measured)
	l.measured = nil
}

// warn logs a line unless the ledger has logged one recently. The caller holds l.mu.
func (l *ledger) warn(msg string, args ...any) {
	if time.Since(l.loggedAt) < logInterval {
		return
	}
	l.loggedAt = time.Now()
	log := l.cfg.Logger.With("account", l.cfg.AccountName(l.scope.Owner))
	if l.scope.Bucket != "" {
		log = log.With("bucket", l.scope.Bucket)
	}
	log.Warn(msg, args...)
}
