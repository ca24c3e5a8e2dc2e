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
	"catena/chain/transport/retry"
	"catena/objectd/store"
)

const (
	// planEvery is how often the schedule is updated and the state saved. So a crash repeats at most that much of a pass.
	planEvery = time.Minute
	// pollEvery is how often a paused pass checks the load. It is also the first backoff after an error.
	pollEvery = time.Second
	// maxRequests is the number of request IDs that a store remembers.
	maxRequests = 8
)

// errInterrupted ends the current work after a call to Request or Stop.
var errInterrupted = errors.New("scrub: interrupted")

// Scrubber runs the passes of one store. Request, Stop and Status are safe for concurrent use, and never wait for the disk.
type Scrubber struct {
	cfg    Config
	id     chain.StoreID
	target Target
	log    *slog.Logger
	// wake holds a token after Request or Stop.
	wake chan struct{}

	// Only Run uses these fields.
	state     state
	saved     []byte
	size      int64
	plannedAt time.Time
	// lowerPriorityOnce defers lowering the I/O priority to the first step, because that pins an OS thread.
	lowerPriorityOnce sync.Once
	// stepErr is why the last step failed. stepBackoff is its retry delay.
	stepErr     error
	stepBackoff time.Duration
	// checkBackoff is the retry delay of failed checks. They run again at retryAt.
	checkBackoff time.Duration
	retryAt      time.Time

	mu sync.Mutex
	// requests holds pending request IDs. stopPending is set if Stop was called after them.
	requests    []string
	stopPending bool
	// status is the last published status.
	status Status
	// lastPosition is the store.Cursor.Position of the last complete pass.
	lastPosition uint64
	// regularBegan is when the latest pass began that was due because of the interval alone.
	regularBegan time.Time
}

// New returns the Scrubber of a store, with its saved state. cfg must be valid.
func New(cfg Config, id chain.StoreID, target Target, log *slog.Logger) *Scrubber {
	s := &Scrubber{cfg: cfg, id: id, target: target, log: log, wake: make(chan struct{}, 1), plannedAt: time.Now()}
	s.saved = target.ScrubState()
	if json.Unmarshal(s.saved, &s.state) != nil {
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
	s.requests = appendRecent(s.requests, []string{id})
	s.stopPending = false
	s.wakeUp()
}

// Stop turns a requested pass into a background pass, or ends it if those are turned off.
func (s *Scrubber) Stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopPending = true
	s.wakeUp()
}

func (s *Scrubber) wakeUp() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// appendRecent returns a new slice with the last maxRequests IDs.
func appendRecent(older, newer []string) []string {
	ids := slices.Concat(older, newer)
	return ids[max(len(ids)-maxRequests, 0):]
}

// Run scrubs until ctx is done. It needs a goroutine of its own, whose I/O priority it lowers permanently.
func (s *Scrubber) Run(ctx context.Context) {
	if s.state.Pass.exists() {
		s.rescheduleAndSave()
	} else if s.cfg.interval() > 0 {
		s.save() // A minute later, the first state of a new store would keep an idle disk awake.
	}
	for ctx.Err() == nil {
		s.takeRequests()
		if time.Since(s.plannedAt) >= planEvery {
			s.rescheduleAndSave()
		}
		_ = s.work(ctx) // fails only when interrupted
		s.publish()
	}
	if s.state.Pass.exists() {
		s.save()
	}
	s.state.Pass.Cursor.Close()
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
	ids, stop := s.requests, s.stopPending
	s.stopPending = false
	if len(ids) > 0 {
		s.state.Requests, s.requests = appendRecent(s.state.Requests, ids), nil
		s.status.Requests, s.status.Requested = s.state.Requests, true
	}
	select {
	case <-s.wake:
	default:
	}
	s.mu.Unlock()
	if len(ids) > 0 {
		s.state.Pass.Cursor.Close()
		s.state.Pass = pass{Began: time.Now(), Requested: true, Faults: s.target.Faults()}
		s.state.Stopped = false
		s.stepBackoff = 0
		s.rescheduleAndSave()
	}
	if p := &s.state.Pass; stop && p.Requested {
		p.Cursor.Close() // the pass may end here
		p.Requested = false
		p.Deadline = time.Now().Add(s.cfg.interval())
		s.state.Stopped = true
		s.stepErr = nil
		s.rescheduleAndSave()
	}
}

func (s *Scrubber) rescheduleAndSave() {
	s.plannedAt = time.Now()
	interval := s.cfg.interval()
	if s.state.schedule(s.plannedAt, s.neighbourBegan(interval), interval, s.target.Faults()) {
		s.mu.Lock()
		s.regularBegan = s.plannedAt
		s.mu.Unlock()
	}
	if s.state.Pass.exists() {
		s.size = s.target.EstimatePassBytes()
	}
	s.publish()
	if interval > 0 || len(s.state.Requests) > 0 {
		s.save()
	}
}

// neighbourBegan returns the start of the latest regular pass among the node's stores with this interval.
func (s *Scrubber) neighbourBegan(interval time.Duration) (latest time.Time) {
	if s.cfg.Neighbours == nil {
		return latest
	}
	for _, other := range s.cfg.Neighbours() {
		other.mu.Lock()
		if other.status.IntervalSeconds == int64(interval/time.Second) && other.regularBegan.After(latest) {
			latest = other.regularBegan
		}
		other.mu.Unlock()
	}
	return latest
}

// save writes the state if it has changed. After an error, the next call tries again.
func (s *Scrubber) save() {
	b, err := json.Marshal(&s.state)
	if err == nil && !bytes.Equal(b, s.saved) {
		err = s.target.SaveScrubState(b)
	}
	if err == nil {
		s.saved = b
	} else if !errors.Is(err, store.ErrFailed) {
		s.log.Warn("failed to save scrub progress", "err", err)
	}
}

func (s *Scrubber) step(ctx context.Context) error {
	s.lowerPriorityOnce.Do(func() {
		if err := lowerPriority(); err != nil { // the pass still pauses for clients
			s.log.Info("scrub runs with normal I/O priority", "err", err)
		}
	})
	p, began := &s.state.Pass, time.Now()
	at := p.Cursor
	at.Pace = func(n int64) error { return s.yield(ctx, n, 0) }
	step, err := s.target.Verify(at)
	if stopped := s.checkInterrupt(ctx); stopped != nil && err != nil {
		return stopped
	}
	s.stepErr = err
	if err != nil {
		s.stepBackoff = retry.Backoff(s.stepBackoff, pollEvery, planEvery)
		s.publish()
		return s.sleep(ctx, s.stepBackoff)
	}
	p.Cursor, p.Verified = step.Cursor, step.Done
	s.stepBackoff, s.checkBackoff = 0, 0
	return s.pace(ctx, step.Bytes, time.Since(began))
}

// pace accounts for a read of n bytes, and waits until the next one may begin.
func (s *Scrubber) pace(ctx context.Context, n int64, took time.Duration) error {
	p := &s.state.Pass
	if p.exists() {
		p.Bytes += n
		s.publish()
	}
	return s.yield(ctx, n, took)
}

// yield waits until a read may follow one of n bytes. A pass waits only while clients use the node. Otherwise it runs in one
// burst, after which the disk can sleep.
func (s *Scrubber) yield(ctx context.Context, n int64, took time.Duration) error {
	p := &s.state.Pass
	next := time.Now().Add(time.Duration(float64(n)/p.rate(time.Now(), s.size)*float64(time.Second)) - took)
	for !p.Requested && (!p.exists() || s.target.IsBusy()) {
		wait := min(time.Until(next), pollEvery)
		if p.isAhead(time.Now(), s.size) {
			wait = pollEvery
		}
		if wait <= 0 {
			break
		}
		if time.Since(s.plannedAt) >= planEvery && p.exists() { // a pause can last for days on a small store
			s.rescheduleAndSave()
		}
		if err := s.sleep(ctx, wait); err != nil {
			return err
		}
	}
	return s.checkInterrupt(ctx)
}

// sleep waits for d. It returns early, with an error, if it is interrupted.
func (s *Scrubber) sleep(ctx context.Context, d time.Duration) error {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-s.wake:
		case <-ctx.Done():
		}
	}
	return s.checkInterrupt(ctx)
}

// checkInterrupt returns an error if ctx is done, or a request or a stop is pending.
func (s *Scrubber) checkInterrupt(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.requests) > 0 || s.stopPending {
		return errInterrupted
	}
	return ctx.Err()
}

func (s *Scrubber) finishPass(ctx context.Context) error {
	if err := s.runChecks(ctx, func(Check) bool { return true }); err != nil {
		return err
	}
	p := s.state.Pass
	p.Ended = time.Now()
	p.DamagedReads = s.target.Faults().DamagedReads
	p.Found += max(p.DamagedReads, p.Faults.DamagedReads) - p.Faults.DamagedReads // a crash may have lowered the counter
	s.state.Last, s.state.Pass = p, pass{}
	s.save()
	s.log.Info("scrub pass complete", "bytes", p.Bytes, "found", p.Found, "took", p.Ended.Sub(p.Began).Round(time.Millisecond).String())
	return nil
}
