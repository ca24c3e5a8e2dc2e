package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// Config configures a run.
type Config struct {
	Settings Settings
	// Targets has one endpoint, or two to compare.
	Targets []Target
	// Run is a unique name, which keeps the keys of concurrent runs apart. Required.
	Run string
	// Calibrate is a directory for Calibrate, on a disk of a local server. If it is empty, there
	// is no calibration.
	Calibrate string
	// Progress is called about twice a second during a slice. May be nil.
	Progress func(Progress)
	// Result is called with each result as soon as it is available. May be nil.
	Result func(Result)

	// Tests replace connect, usage and pause.
	connect func(Target, Settings) (Store, error)
	usage   func(pids []int) (usage, error)
	pause   func(context.Context)
}

// Progress is the progress of a slice.
type Progress struct {
	Target, Op string
	Size       int64
	// Stage is "preparing", "warming up", "running" or "cleaning up".
	Stage        string
	Done, Errors int64
	Bytes        int64
	Elapsed      time.Duration
}

// side is a target with its workers.
type side struct {
	target        Target
	store         Store
	workers       []*worker
	prefix        string
	createdBucket bool
	listed        bool // the objects for listings exist
	idleRSS       int64
}

type runner struct {
	cfg   Config
	sides []*side
}

// Run performs a run. If it returns an error, the report has the results until then.
func Run(ctx context.Context, cfg Config) (Report, error) {
	if err := errors.Join(cfg.Settings.Validate(), checkTargets(cfg.Targets)); err != nil {
		return Report{}, err
	}
	if cfg.connect == nil {
		cfg.connect = func(t Target, s Settings) (Store, error) { return newS3Store(t, s, dial) }
	}
	if cfg.usage == nil {
		cfg.usage = processUsage
	}
	if cfg.pause == nil {
		cfg.pause = errorPause
	}
	r := &runner{cfg: cfg}
	rep := newReport(cfg)
	if cfg.Calibrate != "" {
		var err error
		if rep.Calibration, err = Calibrate(ctx, cfg.Calibrate, time.Second); err != nil {
			return rep, err
		}
	}
	if err := r.open(ctx); err != nil {
		return rep, err
	}
	for i, s := range r.sides {
		rep.Targets[i].IdleRSS = s.idleRSS
	}
	err := r.withBackground(ctx, &rep, func() error { return r.phases(ctx, &rep) })
	if !cfg.Settings.Keep {
		err = errors.Join(err, r.clean(ctx))
	}
	return rep, err
}

// open connects to the targets, measures the memory of the idle servers, and creates the buckets.
func (r *runner) open(ctx context.Context) error {
	for _, t := range r.cfg.Targets {
		st, err := r.cfg.connect(t, r.cfg.Settings)
		if err != nil {
			return err
		}
		s := &side{target: t, store: st, prefix: fmt.Sprintf("run-%s/", r.cfg.Run)}
		if len(t.Pids) > 0 {
			u, err := r.cfg.usage(t.Pids)
			if err != nil {
				return fmt.Errorf("endpoint %s: %w", t.Name, err)
			}
			s.idleRSS = u.rss
		}
		if s.createdBucket, err = st.EnsureBucket(ctx); err != nil {
			return fmt.Errorf("endpoint %s: bucket %s: %w", t.Name, r.cfg.Settings.Bucket, err)
		}
		for i := range r.cfg.Settings.Concurrency {
			s.workers = append(s.workers, newWorker(st, r.cfg, s.prefix, i))
		}
		r.sides = append(r.sides, s)
	}
	return nil
}

func (r *runner) phases(ctx context.Context, rep *Report) error {
	for _, op := range r.cfg.Settings.Ops {
		sizes := r.cfg.Settings.Sizes
		switch {
		case op == OpMultipart:
			sizes = []int64{r.cfg.Settings.MultipartSize}
		case !sized(op):
			sizes = []int64{0}
		}
		for _, size := range sizes {
			results, err := r.phase(ctx, op, size)
			rep.Results = append(rep.Results, results...)
			for _, res := range results {
				if r.cfg.Result != nil {
					r.cfg.Result(res)
				}
			}
			if err != nil {
				return fmt.Errorf("%s of %s: %w", op, FormatSize(size), err)
			}
		}
	}
	return nil
}

// measured has the measurements of a phase for one target.
type measured struct {
	tallies tallies
	// loaded is the total duration of the target's own slices.
	loaded time.Duration
	rates  []float64
	// peak is the peak memory during its slices.
	peak   int64
	before usage
	client time.Duration
}

// phase prepares the targets and runs the slices.
func (r *runner) phase(ctx context.Context, op string, size int64) ([]Result, error) {
	for _, s := range r.sides {
		if err := r.prepareSide(ctx, s, op, size); err != nil {
			return nil, fmt.Errorf("endpoint %s: preparing: %w", s.target.Name, err)
		}
	}
	ms := make([]*measured, len(r.sides))
	for i, s := range r.sides {
		ms[i] = &measured{tallies: tallies{}}
		var err error
		if ms[i].before, err = r.usageOf(s); err != nil {
			return nil, err
		}
	}
	for _, turn := range turns(len(r.sides), r.sliceCount()) {
		if err := r.slice(ctx, r.sides[turn], ms[turn], op, size); err != nil {
			return nil, err
		}
	}
	var out []Result
	for i, s := range r.sides {
		after, err := r.usageOf(s)
		if err != nil {
			return nil, err
		}
		if op == OpMultipart {
			r.readBack(ctx, s, ms[i].tallies.of(op), size)
		}
		out = append(out, r.results(s, ms[i], after, op, size)...)
	}
	return out, nil
}

// readBack verifies one multipart upload of each worker, because no later phase reads them. It is
// not measured.
func (r *runner) readBack(ctx context.Context, s *side, t *tally, size int64) {
	var mu sync.Mutex
	_ = r.each(s, func(_ int, w *worker) error {
		if pool := w.pool[size]; len(pool) > 0 {
			err := timed(ctx, r.cfg.Settings, func(ctx context.Context) error { return w.store.Get(ctx, pool[len(pool)-1], w.buf) })
			if err != nil {
				mu.Lock()
				defer mu.Unlock()
				t.addError(err)
			}
		}
		return nil // errors are counted
	})
}

func (r *runner) usageOf(s *side) (usage, error) {
	if len(s.target.Pids) == 0 {
		return usage{}, nil
	}
	u, err := r.cfg.usage(s.target.Pids)
	if err != nil {
		err = fmt.Errorf("endpoint %s: %w", s.target.Name, err)
	}
	return u, err
}

// turns returns the order of slices. For two targets it is A B B A A B ..., so that a drift of the
// machine affects both.
func turns(sides, slices int) (order []int) {
	for i := range slices {
		for j := range sides {
			if i%2 == 1 {
				j = sides - 1 - j
			}
			order = append(order, j)
		}
	}
	return order
}

// sliceCount returns the number of slices of each target in a phase. For a single target it is 1.
func (r *runner) sliceCount() int {
	s := r.cfg.Settings
	switch {
	case len(r.sides) == 1:
		return 1
	case s.Objects > 0:
		return min(4, max(1, s.Objects/s.Concurrency))
	}
	return max(1, int(s.Duration/s.Slice))
}

// slice runs a slice against a target and adds the measurements to m.
func (r *runner) slice(ctx context.Context, s *side, m *measured, op string, size int64) error {
	set, n := r.cfg.Settings, r.sliceCount()
	l := limit{until: time.Now().Add(set.Duration / time.Duration(n))}
	if set.Objects > 0 {
		done := len(m.rates)
		l = limit{left: &counter{n: set.Objects*(done+1)/n - set.Objects*done/n}}
	}
	l.pacer = newPacer(set.Rate)
	clientBefore := clientCPU()
	begin := time.Now()
	got, peak, err := r.load(ctx, s, op, size, "running", l)
	elapsed := time.Since(begin)
	m.client += clientCPU() - clientBefore
	m.loaded += elapsed
	m.peak = max(m.peak, peak)
	m.rates = append(m.rates, float64(got.total().ops)/max(elapsed.Seconds(), 1e-9))
	m.tallies.merge(got)
	return err
}

// load runs all workers of a target until the limit. It returns their measurements and the server's
// peak memory.
func (r *runner) load(ctx context.Context, s *side, op string, size int64, stage string, l limit) (got tallies, peak int64, err error) {
	per := make([]tallies, len(s.workers))
	errs := make([]error, len(s.workers))
	shared := &workerCounts{}
	var wg sync.WaitGroup
	for i, w := range s.workers {
		per[i] = tallies{}
		wg.Go(func() {
			for l.wait(ctx) {
				if errs[i] = w.step(ctx, op, size, per[i]); errs[i] != nil {
					l.giveBack() // for a worker that still has objects
					return
				}
				shared.set(i, per[i])
			}
		})
	}
	stop := make(chan struct{})
	watched := make(chan int64)
	go func() {
		watched <- r.watch(s, shared, Progress{Target: s.target.Name, Op: op, Size: size, Stage: stage}, stop)
	}()
	wg.Wait()
	close(stop)
	peak = <-watched
	got = tallies{}
	for i := range per {
		got.merge(per[i])
		if errs[i] != nil && !errors.Is(errs[i], errDrained) {
			err = errs[i]
		}
	}
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	return got, peak, err
}

// workerCounts has the current counts of all workers, for the progress.
type workerCounts struct {
	mu                  sync.Mutex
	done, errors, bytes map[int]int64
}

func (w *workerCounts) set(worker int, ts tallies) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.done == nil {
		w.done, w.errors, w.bytes = map[int]int64{}, map[int]int64{}, map[int]int64{}
	}
	var done, errs, bytes int64
	for _, t := range ts {
		done += t.ops
		bytes += t.bytes
		for _, n := range t.errors {
			errs += n
		}
	}
	w.done[worker], w.errors[worker], w.bytes[worker] = done, errs, bytes
}

func (w *workerCounts) sum() (done, errs, bytes int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.done {
		done, errs, bytes = done+w.done[i], errs+w.errors[i], bytes+w.bytes[i]
	}
	return done, errs, bytes
}

// watch reports the progress until stop is closed, and returns the server's peak memory.
func (r *runner) watch(s *side, w *workerCounts, p Progress, stop <-chan struct{}) (peak int64) {
	begin := time.Now()
	t := time.NewTicker(250 * time.Millisecond)
	defer t.Stop()
	for i := 0; ; i++ {
		// Ignore errors here. If the process has ended, the usageOf after the phase fails.
		if u, err := r.usageOf(s); err == nil {
			peak = max(peak, u.rss)
		}
		if i%2 == 1 && r.cfg.Progress != nil {
			p.Done, p.Errors, p.Bytes = w.sum()
			p.Elapsed = time.Since(begin)
			r.cfg.Progress(p)
		}
		select {
		case <-t.C:
		case <-stop:
			return peak
		}
	}
}
