package clustersim

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/rig/load"
	"catena/s3api/objects"
)

// Load is a load on one bucket, whose clients use processes.
type Load struct {
	*load.Load
	bucket string
}

// NewLedger returns a load that writes each object once. Each writer pauses after each object. sizes are those of the objects.
func NewLedger(writers int, pause time.Duration, sizes ...int64) *Load {
	return newLedgerIn("ledger", writers, pause, sizes...)
}

func newLedgerIn(bucket string, writers int, pause time.Duration, sizes ...int64) *Load {
	c := load.Client{Mix: load.Mix{load.Add: 1}, Size: inTurn(sizes), Pause: aligned(pause), Timeout: time.Hour}
	return &Load{load.New(load.Config{Buckets: []string{bucket}, Clients: slices.Repeat([]load.Client{c}, writers), Prompt: true}), bucket}
}

// RegistersConfig configures a load on registers. Zero values mean the defaults.
type RegistersConfig struct {
	Seed uint64
	// Groups is the number of groups in use, and Clients the number of clients of each group. The defaults are 3.
	Groups, Clients int
	// Sizes are the sizes of the objects. The default is a mix up to 200 KiB.
	Sizes []int64
	// Pause is the time between two bursts of a client, and Timeout bounds an operation. The defaults are 50 ms and 5 s.
	Pause, Timeout time.Duration
}

// NewRegisters returns a load whose clients share a few keys. Tests may put other keys into its bucket.
func NewRegisters(cfg RegistersConfig) *Load {
	if cfg.Sizes == nil {
		cfg.Sizes = []int64{16, 100, 5000, 16 << 10, 17 << 10, 100_000, 200 << 10}
	}
	c := load.Client{
		Mix: load.Mix{load.WriteRegister: 60, load.ReadRegisters: 40}, Size: inTurn(cfg.Sizes),
		Burst: 3, Pause: aligned(cmp.Or(cfg.Pause, 50*time.Millisecond)), Timeout: cmp.Or(cfg.Timeout, 5*time.Second),
	}
	const bucket = "histories"
	groups := cmp.Or(cfg.Groups, 3)
	clients := slices.Repeat([]load.Client{c}, groups*cmp.Or(cfg.Clients, 3))
	return &Load{load.New(load.Config{Buckets: []string{bucket}, Prefix: "registers/", Seed: cfg.Seed, Clients: clients, Groups: groups}), bucket}
}

// inTurn returns each size in turn, so that a few writes have all of them.
func inTurn(sizes []int64) func(*rand.Rand) int64 {
	var n atomic.Int64
	return func(*rand.Rand) int64 { return sizes[int(n.Add(1))%len(sizes)] }
}

// aligned lets all clients begin at the same instant. In a bubble, they would otherwise never overlap.
func aligned(pause time.Duration) func(*rand.Rand, time.Duration) time.Duration {
	return func(*rand.Rand, time.Duration) time.Duration { return untilMultiple(pause) }
}

func untilMultiple(d time.Duration) time.Duration { return d - time.Duration(time.Now().UnixNano())%d }

// sleepAligned waits until the time is the next multiple of pause.
func sleepAligned(ctx context.Context, pause time.Duration) {
	retry.Pause(ctx, untilMultiple(pause))
}

// Bucket returns the name of the bucket.
func (l *Load) Bucket() string { return l.bucket }

// Prepare creates the bucket if it does not exist.
func (l *Load) Prepare(ctx context.Context, p *Process) error {
	_, err := p.Backend.CreateBucket(ctx, objects.Bucket{Name: l.bucket, Owner: "clustersim", Created: time.Now()})
	if objects.KindOf(err) == objects.KindBucketExists {
		return nil
	}
	return err
}

// Run runs the clients until ctx or the process ends. If ctx ends, it waits for operations in progress.
func (l *Load) Run(ctx context.Context, p *Process) {
	ctx, cancel := p.bound(ctx)
	defer cancel()
	l.Load.Run(ctx, loadStore{p})
}

// Check reads everything back through a process, and returns all findings.
func (l *Load) Check(ctx context.Context, p *Process) error { return l.Load.Check(ctx, loadStore{p}) }

// bound returns a context that also ends with the process.
func (p *Process) bound(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(p.Context(), cancel)
	return ctx, func() { stop(); cancel() }
}

// result returns the error that a client of the process would get. It gets no response from a process that has ended.
func (p *Process) result(err error) error {
	if !p.Alive() {
		return &objects.Error{Kind: objects.KindUnknown, Cause: errStopped}
	}
	return err
}

// readResult is like result, for a request that changes nothing. Such a request may end with the error of its context.
func (p *Process) readResult(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		err = &objects.Error{Kind: objects.KindUnavailable, Cause: err}
	}
	return p.result(err)
}

// loadStore implements load.Store with the Backend of a process.
type loadStore struct{ p *Process }

func (s loadStore) Write(ctx context.Context, w load.Write) (*bool, error) {
	ctx, cancel := s.p.bound(ctx)
	defer cancel()
	bucket, key, _ := strings.Cut(w.Path, "/")
	if w.Body == nil {
		deleted, err := s.p.Backend.Delete(ctx, objects.Delete{Bucket: bucket, Key: key})
		return &deleted.Existed, s.p.result(err)
	}
	_, err := s.p.Put(ctx, bucket, key, w.Body, w.If)
	return nil, s.p.result(err)
}

func (s loadStore) Read(ctx context.Context, path string) (string, []byte, error) {
	ctx, cancel := s.p.bound(ctx)
	defer cancel()
	bucket, key, _ := strings.Cut(path, "/")
	info, body, err := s.p.Get(ctx, bucket, key)
	if err = s.readResult(ctx, err); !s.p.Alive() {
		body = nil
	}
	return info.ETag, body, err
}

func (s loadStore) List(ctx context.Context, path string, pageSize int) ([]objects.Listed, error) {
	ctx, cancel := s.p.bound(ctx)
	defer cancel()
	bucket, prefix, _ := strings.Cut(path, "/")
	all, err := s.p.list(ctx, objects.List{Bucket: bucket, Prefix: prefix, Max: pageSize})
	return all, s.readResult(ctx, err)
}

// readResult turns the errors that only a write may have into findings. Over HTTP, they cannot be told from a lost response.
func (s loadStore) readResult(ctx context.Context, err error) error {
	if k := objects.KindOf(err); k == objects.KindUnknown || k == objects.KindSlowDown || k == objects.KindFull {
		err = &objects.Error{Kind: objects.KindInternal, Op: "read", Cause: err}
	}
	return s.p.readResult(ctx, err)
}

func (s loadStore) Divides(prefix string) bool { return s.p.hasBoundaryIn(prefix) }

func (s loadStore) String() string {
	if s.p.c.host == nil {
		return "the server"
	}
	return s.p.c.Node().Host
}
