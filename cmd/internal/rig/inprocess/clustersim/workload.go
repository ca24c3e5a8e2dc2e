package clustersim

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"catena/cmd/internal/rig/history"
	"catena/s3api/objects"
)

// WorkloadConfig configures a Workload. Zero values mean the defaults.
type WorkloadConfig struct {
	Bucket string // the default is "histories"
	// Groups is the number of groups of registers in use, and Clients the number of clients of each
	// group. The defaults are 3.
	Groups, Clients int
	// MaxOps and MaxUnknown limit the checker's work. A group with this number of operations, or of
	// unknown outcomes, is replaced by one with new keys. The defaults are 200 and 4.
	MaxOps, MaxUnknown int
	// Sizes are the sizes of the objects in bytes. The minimum is 16, since all objects must
	// differ. The default is a mix up to 200 KiB.
	Sizes []int
	// Pause is the time between two bursts of a client. The default is 50 ms. All clients start
	// their bursts at the same instant, because in a bubble they would otherwise never overlap.
	Pause time.Duration
	// Burst is the number of operations of a client without a pause. The default is 3.
	Burst int
	// OpTimeout bounds an operation. A write that takes longer has an unknown outcome. The default
	// is 5 s.
	OpTimeout time.Duration
	// Seed determines the operations, but not their interleaving.
	Seed uint64
	// CheckWithin bounds the checker's time for a group. The default is 60 s.
	CheckWithin time.Duration
}

func (c *WorkloadConfig) setDefaults() {
	c.Groups = cmp.Or(c.Groups, 3)
	c.Clients = cmp.Or(c.Clients, 3)
	c.MaxOps = cmp.Or(c.MaxOps, 200)
	c.MaxUnknown = cmp.Or(c.MaxUnknown, 4)
	c.Burst = cmp.Or(c.Burst, 3)
	c.Pause = cmp.Or(c.Pause, 50*time.Millisecond)
	c.OpTimeout = cmp.Or(c.OpTimeout, 5*time.Second)
	c.CheckWithin = cmp.Or(c.CheckWithin, 60*time.Second)
	c.Bucket = cmp.Or(c.Bucket, "histories")
	if c.Sizes == nil {
		c.Sizes = []int{16, 100, 5000, 16 << 10, 17 << 10, 100_000, 200 << 10}
	}
}

// Workload runs clients and records their operations. It can be used with several processes in
// turn.
type Workload struct {
	cfg    WorkloadConfig
	ticks  history.Clock
	values atomic.Uint64
	// etags maps ETags to values.
	etags sync.Map

	mu     sync.Mutex
	groups []*history.Group // in use
	done   []*history.Group
	names  int
	failed []error
	counts Counts
}

// Counts has the numbers of operations of a workload.
type Counts struct {
	Writes, Reads, Lists int
	// Unknown is the number of writes with an unknown outcome. Refused is the number of failed
	// reads, and of writes that certainly had no effect.
	Unknown, Refused int
	// Groups is the number of checked groups.
	Groups int
}

// NewWorkload returns a workload. Prepare must be called before Run.
func NewWorkload(cfg WorkloadConfig) *Workload {
	cfg.setDefaults()
	w := &Workload{cfg: cfg}
	for range cfg.Groups {
		w.groups = append(w.groups, w.newGroup())
	}
	return w
}

// newGroup returns a group with new keys. The caller must hold mu, unless it is NewWorkload.
func (w *Workload) newGroup() *history.Group {
	w.names++
	return &history.Group{Prefix: fmt.Sprintf("group%04d/", w.names)}
}

// Bucket returns the name of the bucket with the registers.
func (w *Workload) Bucket() string { return w.cfg.Bucket }

// Prepare creates the bucket if it does not exist.
func (w *Workload) Prepare(ctx context.Context, p *Process) error {
	_, err := p.Backend.CreateBucket(ctx, objects.Bucket{Name: w.cfg.Bucket, Owner: "clustersim", Created: time.Now()})
	if err != nil && objects.KindOf(err) != objects.KindBucketExists {
		return err
	}
	return nil
}

// Run runs all clients against a process until ctx or the process ends. If ctx ends, it waits for
// operations in progress.
func (w *Workload) Run(ctx context.Context, p *Process) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.Context(), cancel)()
	var wg sync.WaitGroup
	for g := range w.cfg.Groups {
		for c := range w.cfg.Clients {
			wg.Go(func() {
				(&worker{w: w, p: p, slot: g, client: c, rng: rand.New(rand.NewPCG(w.cfg.Seed, uint64(w.ticks.Next())))}).run(ctx)
			})
		}
	}
	wg.Wait()
}

// group returns the group of a slot. It replaces a group that has reached its limits.
func (w *Workload) group(slot int) *history.Group {
	w.mu.Lock()
	defer w.mu.Unlock()
	h := w.groups[slot]
	if ops, unknown := h.Size(); ops >= w.cfg.MaxOps || unknown >= w.cfg.MaxUnknown {
		w.done = append(w.done, h)
		h = w.newGroup()
		w.groups[slot] = h
	}
	return h
}

// Check reads every group once more and checks all histories. There must be no running clients.
func (w *Workload) Check(ctx context.Context, p *Process) error {
	w.mu.Lock()
	all := append(append([]*history.Group(nil), w.done...), w.groups...)
	w.mu.Unlock()
	errs := w.failed
	for i, h := range all {
		r := &worker{w: w, p: p, client: 1000 + i, rng: rand.New(rand.NewPCG(w.cfg.Seed, uint64(i)))}
		r.perform(ctx, h, history.Call{Do: history.List})
		for key := range history.Keys {
			r.perform(ctx, h, history.Call{Do: history.Get, Key: key})
		}
		h.Divided = p.hasBoundaryIn(h.Prefix + "k")
		errs = append(errs, h.Check(w.cfg.CheckWithin))
	}
	w.mu.Lock()
	w.counts.Groups = len(all)
	w.mu.Unlock()
	return errors.Join(errs...)
}

// Counts returns the numbers of operations so far.
func (w *Workload) Counts() Counts {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.counts
}

func (w *Workload) count(f func(*Counts)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f(&w.counts)
}

// violation records an error that is wrong regardless of the history.
func (w *Workload) violation(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.failed) < 20 {
		w.failed = append(w.failed, fmt.Errorf("clustersim: "+format, args...))
	}
}

// worker is a client.
type worker struct {
	w      *Workload
	p      *Process
	slot   int
	client int
	rng    *rand.Rand
	// known has the last value of each key that the client has seen, for conditional puts.
	known  history.Registers
	prefix string
}

func (r *worker) run(ctx context.Context) {
	for ctx.Err() == nil && r.p.Alive() {
		for range r.w.cfg.Burst {
			h := r.w.group(r.slot)
			if h.Prefix != r.prefix {
				r.prefix, r.known = h.Prefix, history.Registers{}
			}
			r.perform(r.p.Context(), h, r.choose())
		}
		sleepAligned(ctx, r.w.cfg.Pause)
	}
}

// sleepAligned waits until the time is the next multiple of pause.
func sleepAligned(ctx context.Context, pause time.Duration) {
	t := time.NewTimer(pause - time.Duration(time.Now().UnixNano())%pause)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}

func (r *worker) choose() history.Call {
	c := history.Call{Key: r.rng.IntN(history.Keys)}
	switch n := r.rng.IntN(100); {
	case n < 25:
		c.Do = history.Put
	case n < 35:
		c.Do = history.PutAbsent
	case n < 50 && r.known[c.Key] != 0:
		c.Do, c.Match = history.PutMatch, r.known[c.Key]
	case n < 60:
		c.Do = history.Delete
	case n < 85:
		c.Do = history.Get
	default:
		c.Do = history.List
	}
	if c.Do.IsPut() {
		c.Value = r.w.values.Add(1)
	}
	return c
}

// perform performs an operation and records it.
func (r *worker) perform(ctx context.Context, h *history.Group, c history.Call) {
	ctx, cancel := context.WithTimeout(ctx, r.w.cfg.OpTimeout)
	defer cancel()
	from := r.w.ticks.Next()
	res, err := r.do(ctx, h, c)
	to := r.w.ticks.Next()
	write := c.Do.IsWrite()
	if !r.p.Alive() {
		// The process has ended, so a client would not have got the response.
		res, err = history.Result{Out: history.Unknown}, nil
	}
	switch {
	case err != nil, !write && res.Out == history.Unknown:
		r.w.count(func(n *Counts) { n.Refused++ })
		return
	case res.Out == history.Unknown:
		r.w.count(func(n *Counts) { n.Unknown++ })
	case write:
		r.w.count(func(n *Counts) { n.Writes++ })
	case c.Do == history.List:
		r.w.count(func(n *Counts) { n.Lists++ })
	default:
		r.w.count(func(n *Counts) { n.Reads++ })
	}
	h.Add(r.client, c, from, res, to)
}

// do performs an operation. It returns an error only if the operation certainly had no effect.
func (r *worker) do(ctx context.Context, h *history.Group, c history.Call) (history.Result, error) {
	name := fmt.Sprintf("%sk%d", h.Prefix, c.Key)
	switch c.Do {
	case history.Get:
		return r.get(ctx, name, c)
	case history.List:
		return r.list(ctx, h)
	case history.Delete:
		deleted, err := r.p.Backend.Delete(ctx, objects.Delete{Bucket: r.w.cfg.Bucket, Key: name})
		if err != nil {
			return r.writeError(c, err)
		}
		r.known[c.Key] = 0
		return history.Result{Existed: deleted.Existed}, nil
	}
	content := Content(c.Value, r.w.cfg.Sizes[int(c.Value)%len(r.w.cfg.Sizes)])
	r.w.etags.Store(ETag(content), c.Value)
	var cond objects.Condition
	switch c.Do {
	case history.PutAbsent:
		cond.IfNoneMatch = "*"
	case history.PutMatch:
		cond.IfMatch = ETag(Content(c.Match, r.w.cfg.Sizes[int(c.Match)%len(r.w.cfg.Sizes)]))
	}
	if _, err := r.p.Put(ctx, r.w.cfg.Bucket, name, content, cond); err != nil {
		return r.writeError(c, err)
	}
	r.known[c.Key] = c.Value
	return history.Result{}, nil
}

// writeError converts the error of a write to a result. It returns an error only if the write
// certainly had no effect.
func (r *worker) writeError(c history.Call, err error) (history.Result, error) {
	switch k := objects.KindOf(err); k {
	case objects.KindPrecondition:
		return history.Result{Out: history.Refused}, nil
	case objects.KindNoSuchKey:
		return history.Result{Out: history.Missing}, nil
	case objects.KindUnavailable, objects.KindSlowDown, objects.KindFull:
		return history.Result{}, err
	case objects.KindUnknown:
		return history.Result{Out: history.Unknown}, nil
	default:
		if r.p.Alive() {
			r.w.violation("%s of k%d ended with %v: %w", c.Do, c.Key, k, err)
		}
		return history.Result{Out: history.Unknown}, nil
	}
}

func (r *worker) get(ctx context.Context, name string, c history.Call) (history.Result, error) {
	info, b, err := r.p.Get(ctx, r.w.cfg.Bucket, name)
	switch k := objects.KindOf(err); {
	case err == nil:
	case k == objects.KindNoSuchKey:
		return history.Result{Out: history.Missing}, nil
	case k == objects.KindUnavailable, ctx.Err() != nil, !r.p.Alive():
		return history.Result{}, err
	default:
		r.w.violation("get of %s ended with %v: %w", name, k, err)
		return history.Result{}, err
	}
	v, err := r.valueOf(b)
	if err != nil {
		r.w.violation("get of %s: %w", name, err)
		return history.Result{}, err
	}
	if info.ETag != ETag(b) {
		r.w.violation("get of %s: ETag %s over bytes of %s", name, info.ETag, ETag(b))
	}
	r.known[c.Key] = v
	return history.Result{Seen: history.Registers{v}}, nil
}

// valueOf returns the value with the given content.
func (r *worker) valueOf(b []byte) (uint64, error) {
	if v, ok := r.w.etags.Load(ETag(b)); ok {
		if v := v.(uint64); bytes.Equal(b, Content(v, len(b))) {
			return v, nil
		}
	}
	var head uint64
	if len(b) >= 8 {
		head = binary.BigEndian.Uint64(b)
	}
	return 0, fmt.Errorf("%d bytes that were never written, beginning with value %d", len(b), head)
}

func (r *worker) list(ctx context.Context, h *history.Group) (history.Result, error) {
	all, err := r.p.List(ctx, r.w.cfg.Bucket, h.Prefix)
	if err != nil {
		if k := objects.KindOf(err); k != objects.KindUnavailable && ctx.Err() == nil && r.p.Alive() {
			r.w.violation("list of %s ended with %v: %w", h.Prefix, k, err)
		}
		return history.Result{}, err
	}
	var res history.Result
	for _, o := range all {
		var key int
		if _, err := fmt.Sscanf(o.Key, h.Prefix+"k%d", &key); err != nil || key < 0 || key >= history.Keys {
			r.w.violation("list of %s has the key %q", h.Prefix, o.Key)
			continue
		}
		v, ok := r.w.etags.Load(o.ETag)
		if !ok {
			r.w.violation("list of %s has %q with an ETag that was never written", h.Prefix, o.Key)
			continue
		}
		res.Seen[key] = v.(uint64)
	}
	return res, nil
}
