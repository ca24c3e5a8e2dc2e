package scrub

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/objectd/store"
)

const (
	// planEvery is how often the schedule is updated and the state saved. So a crash repeats at most that much of a pass.
	planEvery = time.Minute
	// pollEvery is how often a paused pass looks at the load. It is also the first backoff after an error.
	pollEvery = time.Second
	// maxRequests is the number of ids that a store remembers.
	maxRequests = 8
)

// errRequested interrupts the current work, because a requested pass replaces it.
var errRequested = errors.New("scrub: a new pass was requested")

// Scrubber runs the passes of one store. Request and Status are safe for concurrent use, and never wait for the disk.
type Scrubber struct {
	cfg    Config
	id     chain.StoreID
	target Target
	log    *slog.Logger
	// wake holds a token if there is a new request.
	wake chan struct{}

	// Only Run uses these fields.
	state     state
	saved     []byte
	size      int64
	plannedAt time.Time
	// lowPriority waits for the first step, because it costs a thread.
	lowPriority sync.Once
	// stepErr is why the last step failed. backoff is the wait before that step, or a check, is repeated at retryAt.
	stepErr error
	backoff time.Duration
	retryAt time.Time

	mu sync.Mutex
	// requests has the ids that Run has not taken yet, and status is what it has published last.
	requests []string
	status   Status
	// lastPosition is the store.Cursor.Position of the last complete pass.
	lastPosition uint64
}

// New returns the Scrubber of a store, with its saved state. cfg must be valid.
func New(cfg Config, id chain.StoreID, target Target, log *slog.Logger) *Scrubber {
	s := &Scrubber{cfg: cfg, id: id, target: target, log: log, wake: make(chan struct{}, 1), plannedAt: time.Now()}
	if s.saved = target.ScrubState(); json.Unmarshal(s.saved, &s.state) != nil {
		s.state = state{Created: time.Now()}
	}
	maps.DeleteFunc(s.state.Problems, func(name string, _ []string) bool {
		return !slices.ContainsFunc(cfg.Checks, func(c Check) bool { return c.Name == name })
	})
	s.publish()
	return s
}

// Request starts a pass from the beginning, at full speed. A repeated id has no effect.
func (s *Scrubber) Request(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Contains(s.requests, id) || slices.Contains(s.status.Requests, id) {
		return
	}
	s.requests = latest(s.requests, []string{id})
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// latest returns a new slice with the last maxRequests ids.
func latest(older, newer []string) []string {
	ids := slices.Concat(older, newer)
	return ids[max(len(ids)-maxRequests, 0):]
}

// Run scrubs until ctx ends. It needs a goroutine of its own, whose I/O priority it lowers for good.
func (s *Scrubber) Run(ctx context.Context) {
	if s.state.Pass.exists() {
		s.plan()
	}
	for ctx.Err() == nil {
		s.takeRequests()
		if time.Since(s.plannedAt) >= planEvery {
			s.plan()
		}
		_ = s.work(ctx) // it fails only for a request or at the end of ctx
		s.publish()
	}
	if s.state.Pass.exists() {
		s.save()
	}
}

// work does the next piece of work, or waits for one.
func (s *Scrubber) work(ctx context.Context) error {
	switch p := &s.state.Pass; {
	case p.Verified:
		return s.finishPass(ctx)
	case p.exists():
		return s.step(ctx)
	case len(s.state.Problems) == 0:
		return s.sleep(ctx, planEvery)
	case time.Now().Before(s.retryAt):
		return s.sleep(ctx, min(time.Until(s.retryAt), planEvery))
	}
	return s.runChecks(ctx, func(c Check) bool { return s.state.Problems[c.Name] != nil })
}

func (s *Scrubber) takeRequests() {
	s.mu.Lock()
	ids := s.requests
	if len(ids) > 0 {
		s.state.Requests, s.requests = latest(s.state.Requests, ids), nil
		s.status.Requests, s.status.Requested = s.state.Requests, true
	}
	select {
	case <-s.wake:
	default:
	}
	s.mu.Unlock()
	if len(ids) > 0 {
		s.state.Pass, s.backoff = pass{Began: time.Now(), Requested: true, Faults: s.target.Faults()}, 0
		s.plan()
	}
}

func (s *Scrubber) plan() {
	s.plannedAt = time.Now()
	s.state.schedule(s.plannedAt, s.cfg.Interval, s.target.Faults())
	if s.state.Pass.exists() {
		s.size = s.target.EstimatePassBytes()
	}
	s.publish()
	if s.cfg.Interval > 0 || len(s.state.Requests) > 0 {
		s.save()
	}
}

// save writes the state if it has changed. After an error, a restart repeats some work.
func (s *Scrubber) save() {
	b, err := json.Marshal(&s.state)
	if err == nil && !bytes.Equal(b, s.saved) {
		s.saved, err = b, s.target.SaveScrubState(b)
	}
	if err != nil && !errors.Is(err, store.ErrFailed) {
		s.log.Warn("cannot save the progress of the scrub", "err", err)
	}
}

func (s *Scrubber) step(ctx context.Context) error {
	s.lowPriority.Do(lowerPriority)
	p, began := &s.state.Pass, time.Now()
	step, err := s.target.Verify(p.Cursor)
	if s.stepErr = err; err != nil {
		s.backoff = min(max(2*s.backoff, pollEvery), planEvery)
		s.publish()
		return s.sleep(ctx, s.backoff)
	}
	p.Cursor, p.Verified, s.backoff = step.Cursor, step.Done, 0
	return s.pace(ctx, step.Bytes, time.Since(began))
}

// pace accounts for a read that took some time, and waits until the next one may begin.
func (s *Scrubber) pace(ctx context.Context, n int64, took time.Duration) error {
	p := &s.state.Pass
	if p.exists() {
		p.Bytes += n
		s.publish()
	}
	if p.Requested {
		return s.sleep(ctx, 0)
	}
	err := s.sleep(ctx, time.Duration(float64(n)/p.rate(time.Now(), s.size)*float64(time.Second))-took)
	for err == nil && s.target.IsBusy() && p.isAhead(time.Now(), s.size) {
		if time.Since(s.plannedAt) >= planEvery { // a pause can last for days on a small store
			s.plan()
		}
		err = s.sleep(ctx, pollEvery)
	}
	return err
}

// sleep waits for d. It returns an error if ctx ends or a request is pending.
func (s *Scrubber) sleep(ctx context.Context, d time.Duration) error {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-s.wake:
		case <-ctx.Done():
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.requests) > 0 {
		return errRequested
	}
	return ctx.Err()
}

func (s *Scrubber) finishPass(ctx context.Context) error {
	if err := s.runChecks(ctx, func(Check) bool { return true }); err != nil {
		return err
	}
	p := s.state.Pass
	p.Ended = time.Now()
	p.Found += max(s.target.Faults().DamagedReads, p.Faults.DamagedReads) - p.Faults.DamagedReads // a crash may have lowered the counter
	s.state.Last, s.state.Pass = p, pass{}
	s.save()
	s.log.Info("scrub pass complete", "bytes", p.Bytes, "found", p.Found, "took", p.Ended.Sub(p.Began).Round(time.Millisecond).String())
	return nil
}
