package copies

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/cmd/internal/rig/load"
)

// The buckets that last. Only a history of a whole site has others.
const (
	plainBucket     = "plain"
	versionedBucket = "versioned"
	// toggledBucket begins without versioning, which is then enabled and suspended in turn.
	toggledBucket = "toggled"
	lockedBucket  = "locked"
)

// LastingBuckets returns the buckets that Start creates.
func LastingBuckets() []string {
	return []string{plainBucket, versionedBucket, toggledBucket, lockedBucket}
}

const (
	// The pauses of the writers. A new bucket interrupts the claims of a site, so those are rare.
	keyPause, catalogPause = 150 * time.Millisecond, time.Second
	// patience is how long a source may be away.
	patience = 3 * time.Minute
)

// Config describes a history.
type Config struct {
	// Seed determines the writers' random numbers. Their choices also depend on which requests have failed.
	Seed  uint64
	Scope Scope
	// Gateways are those of the source, with the keys of a root.
	Gateways []load.Gateway
	// KMSKey names a key that the source and the target have. It may be empty.
	KMSKey string
}

// History writes to a source, and checks the claims about its copy.
type History struct {
	cfg        Config
	writers    sync.WaitGroup
	isStopping atomic.Bool

	mu       sync.Mutex
	subjects []*subject
	acked    map[string]int
	failures []error
}

// Start creates the buckets, and writes until Stop or the end of ctx.
func Start(ctx context.Context, cfg Config) (*History, error) {
	h := &History{cfg: cfg, acked: map[string]int{}}
	seeds := rand.New(rand.NewPCG(cfg.Seed, 0))
	newWriter := func() *writer {
		rng := rand.New(rand.NewPCG(seeds.Uint64(), 0))
		return &writer{History: h, ctx: ctx, rng: rng, owned: map[string]*subject{}, gateway: rng.IntN(len(cfg.Gateways))}
	}
	if err := newWriter().createLastingBuckets(); err != nil {
		return nil, err
	}
	for _, bucket := range LastingBuckets() {
		newWriter().start(keyPause, func(w *writer) error { return w.changeLastingKey(bucket) })
	}
	newWriter().start(catalogPause, (*writer).changeLastingBucket)
	if cfg.Scope == Site {
		newWriter().start(catalogPause, (*writer).changeTemporaryBucket)
		newWriter().start(catalogPause/2, (*writer).changeIdentities)
	}
	return h, nil
}

// Stop lets each writer record its last request. It returns their failures that no fault explains.
func (h *History) Stop() error {
	h.isStopping.Store(true)
	h.writers.Wait()
	return errors.Join(h.failures...)
}

// Acked returns the number of acknowledged writes of each kind.
func (h *History) Acked() map[string]int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return maps.Clone(h.acked)
}

// Claim has the times up to which a copy is said to be complete. A zero time claims nothing.
type Claim struct {
	Site    time.Time
	Buckets map[string]time.Time
}

// Audit reads from the target what a claim covers for the first time. With rereads, it reads all that the claim covers.
// It stops at the first error. Judge has the verdict.
func (h *History) Audit(ctx context.Context, target load.Gateway, c Claim, rereads bool) error {
	h.mu.Lock()
	subjects := slices.Clone(h.subjects)
	h.mu.Unlock()
	for _, s := range subjects {
		claim := c.Site
		if c.Buckets[s.bucket].After(claim) {
			claim = c.Buckets[s.bucket]
		}
		covered, isNew := s.coverage(claim)
		if covered == 0 || !isNew && !rereads {
			continue
		}
		seen := sighting{claim: claim, at: time.Now(), covered: covered, facts: Facts{}}
		if err := s.read(Reader{Gateway: target, Scope: h.cfg.Scope}, ctx, seen.facts); err != nil {
			return err
		}
		s.addSighting(seen)
	}
	return nil
}

// Judge returns the number of subjects that audits have read, and an error if a claim was false. It follows Stop and all audits.
func (h *History) Judge() (checked int, err error) {
	var found []string
	for _, s := range h.subjects {
		checked += len(s.sightings)
		for _, seen := range s.sightings {
			if text := s.contradiction(seen); text != "" {
				found = append(found, text)
			}
		}
	}
	slices.Sort(found)
	return checked, summarize("false claims", found)
}

// writer changes its own subjects, one request at a time.
type writer struct {
	*History
	ctx   context.Context
	rng   *rand.Rand
	owned map[string]*subject
	// gateway is the index of the one in use. A failure moves it to the next.
	gateway int
}

// write is one change of a subject.
type write struct {
	kind string
	send func() error
	// body is what the source must have after an acknowledgement, or nil.
	body []byte
	// readOlder reads the version that the write changes, if the scope hides that version. It may be nil.
	readOlder func(Reader, context.Context, Facts) error
}

func pick[T any](w *writer, choices ...T) T { return choices[w.rng.IntN(len(choices))] }

func (w *writer) oneIn(n int) bool { return w.rng.IntN(n) == 0 }

func (w *writer) source() Reader {
	return Reader{Gateway: w.cfg.Gateways[w.gateway%len(w.cfg.Gateways)], Scope: w.cfg.Scope}
}

func (w *writer) start(pause time.Duration, step func(*writer) error) {
	w.writers.Go(func() {
		var err error
		for err == nil && !w.isStopping.Load() {
			err = step(w)
			time.Sleep(time.Duration(w.rng.Int64N(int64(2 * pause))))
		}
		for _, s := range w.owned {
			if err == nil {
				err = w.recordLateEffect(s)
			}
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.failures = append(w.failures, err)
	})
}

// own returns the subject with a name. It adds s if there is none.
func (w *writer) own(name string, s *subject) *subject {
	if w.owned[name] == nil {
		w.owned[name] = s
		w.mu.Lock()
		defer w.mu.Unlock()
		w.subjects = append(w.subjects, s)
	}
	return w.owned[name]
}

// retry repeats a read until a gateway answers it.
func (w *writer) retry(read func() error) error {
	began := time.Now()
	for {
		err := read()
		if err == nil || w.ctx.Err() != nil || time.Since(began) > patience {
			return err
		}
		w.gateway++
		time.Sleep(keyPause)
	}
}

func (w *writer) readSource(read func(Reader, context.Context, Facts) error) (facts Facts, err error) {
	err = w.retry(func() error {
		facts = Facts{}
		return read(w.source(), w.ctx, facts)
	})
	return facts, err
}

// recordLateEffect reads a subject again if its last write has failed. Such a write may still be on its way through a chain
// when the writer reads the state after it. The target may then show it, but only if the source does too.
func (w *writer) recordLateEffect(s *subject) error {
	if !s.hasFailed {
		return nil
	}
	facts, err := w.readSource(s.read)
	if err == nil && !maps.Equal(facts, s.latest()) {
		s.record(state{since: time.Now(), cause: "the late effect of a failed write", facts: facts})
	}
	return err
}

// perform sends a write, and records the state after it. Random writes are often refused, but none may be malformed.
func (w *writer) perform(s *subject, x write) error {
	if err := w.recordLateEffect(s); err != nil {
		return err
	}
	sendErr := x.send()
	st := state{since: time.Now(), cause: x.kind}
	if load.StatusOf(sendErr) == http.StatusBadRequest {
		return fmt.Errorf("copies: %s: %w", x.kind, sendErr)
	}
	var err error
	st.facts, err = w.readSource(s.read)
	if err == nil && x.readOlder != nil {
		st.older, err = w.readSource(x.readOlder)
	}
	if err != nil {
		return err
	}
	isRefused := load.StatusOf(sendErr)/100 == 4
	s.hasFailed = sendErr != nil && !isRefused
	if sendErr != nil {
		s.record(state{since: time.Now(), cause: "failed " + x.kind, facts: st.facts, older: st.older})
		return nil
	}
	s.record(st)
	if x.body != nil && !slices.Contains(slices.Collect(maps.Values(st.facts)), digestOf(x.body)) {
		return fmt.Errorf("copies: the source has lost an acknowledged %s, and has %v", x.kind, st.facts)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.acked[x.kind]++
	return nil
}
