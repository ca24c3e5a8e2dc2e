package traffic

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"catena/cmd/internal/rig/history"
	"catena/cmd/internal/rig/versions"
)

// Config configures a Load. All fields but Versions are required.
type Config struct {
	// Buckets must exist. Each is in one tablet, so it takes many to reach most tablets.
	Buckets []string
	// Prefix begins every key. It must differ between the loads of a cluster.
	Prefix string
	Seed   uint64
	// Pause is the average time between two requests of a client. Each gateway has four such clients,
	// and one with large bodies that pauses 400 times as long.
	Pause time.Duration
	// Timeout bounds a request. Half of the clients only read, and use ReadTimeout. If it is short, they
	// keep looking for stale data on a gateway where most requests hang.
	Timeout, ReadTimeout time.Duration
	// Versions is another load, which gets a client on each gateway during Run. Its owner prepares and checks it.
	Versions *versions.Load
}

// Load is a set of keys, with all that clients have done to them.
type Load struct {
	cfg     Config
	clock   history.Clock
	seeds   atomic.Uint64
	clients atomic.Int64
	// contents has the content for each ETag.
	contents sync.Map

	mu     sync.Mutex
	groups []*group
	// active and ledger have an entry for each bucket.
	active  map[string]*group
	ledger  map[string]map[string]fate
	verdict Verdict
}

// New returns a load. It sends no request.
func New(cfg Config) *Load {
	l := &Load{cfg: cfg, active: map[string]*group{}, ledger: map[string]map[string]fate{}}
	for _, b := range cfg.Buckets {
		l.ledger[b] = map[string]fate{}
	}
	return l
}

// client sends one request at a time to one gateway.
type client struct {
	*Load
	id      int
	gateway Gateway
	rng     *rand.Rand
}

func (l *Load) newClient(g Gateway) *client {
	id := l.clients.Add(1)
	return &client{Load: l, id: int(id), gateway: g, rng: rand.New(rand.NewPCG(l.cfg.Seed, uint64(id)))}
}

func (c *client) bucket() string { return c.cfg.Buckets[c.rng.IntN(len(c.cfg.Buckets))] }

// stamp returns the gateway and the time, with which a finding can be found in the logs.
func stamp(g Gateway) string { return g.Address + ", " + time.Now().UTC().Format("15:04:05.000") }

// Run runs clients on each gateway until ctx ends, and waits for their last requests. It may be
// called repeatedly and concurrently.
func (l *Load) Run(ctx context.Context, gateways ...Gateway) {
	var wg sync.WaitGroup
	for _, g := range gateways {
		start := func(pause, timeout time.Duration, step func(*client, context.Context)) {
			c := l.newClient(g)
			wg.Go(func() { c.repeat(ctx, pause, timeout, step) })
		}
		for range 2 {
			start(l.cfg.Pause, l.cfg.Timeout, (*client).mixedStep)
			start(l.cfg.Pause, l.cfg.ReadTimeout, (*client).readRegisters)
		}
		start(400*l.cfg.Pause, 4*l.cfg.Timeout, func(c *client, ctx context.Context) { c.writeLedger(ctx, multiChunkSize(c.rng)) })
		if v := l.cfg.Versions; v != nil {
			wg.Go(func() { v.Run(ctx, g.Versions()) })
		}
	}
	wg.Wait()
}

func (c *client) repeat(ctx context.Context, pause, timeout time.Duration, step func(*client, context.Context)) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Duration(c.rng.Int64N(int64(2 * pause)))):
		}
		sctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
		step(c, sctx)
		cancel()
	}
}

func (c *client) mixedStep(ctx context.Context) {
	switch n := c.rng.IntN(100); {
	case n < 55:
		c.writeRegister(ctx)
	case n < 80:
		c.writeLedger(ctx, randomSize(c.rng))
	case n < 90:
		c.readRegisters(ctx)
	case n < 96:
		c.readLedger(ctx)
	default:
		c.listLedger(ctx, c.bucket())
	}
}

// Check reads everything back, through the gateways in turn, and checks the histories. The cluster
// must be healthy, and Run must have returned. The results are in Verdict, unless ctx ends.
func (l *Load) Check(ctx context.Context, gateways ...Gateway) {
	r := readBack{Load: l}
	for _, g := range gateways {
		r.readers = append(r.readers, l.newClient(g))
	}
	for _, bucket := range l.cfg.Buckets {
		r.insist(ctx, l.ledgerPrefix(bucket), func(ctx context.Context, c *client) bool { return c.listLedger(ctx, bucket) })
		for _, path := range stored(l.fates(bucket)) {
			r.insist(ctx, path, func(ctx context.Context, c *client) bool {
				got, ok := c.read(ctx, c.gateway, path)
				if ok && got.Absent() {
					l.report(&l.verdict.Lost, "%s is lost (%s)", path, stamp(c.gateway))
				}
				return ok
			})
		}
	}
	for _, h := range l.groups {
		for key := range history.Keys {
			r.insist(ctx, h.path(key), func(ctx context.Context, c *client) bool { return c.getRegister(ctx, h, key) })
		}
		l.checkGroup(h)
	}
}

func (l *Load) checkGroup(h *group) {
	l.count(&l.verdict.Groups)
	switch err := h.Check(time.Minute); {
	case errors.Is(err, history.ErrNoVerdict):
		l.report(&l.verdict.Undecided, "%w", err)
	case err != nil:
		l.report(&l.verdict.Stale, "%w", err)
	}
}

// readBack is the state of a Check.
type readBack struct {
	*Load
	readers []*client
	turn    int
}

// patience is how long a healthy cluster may fail to return an object before it counts as lost.
const patience = 30 * time.Second

// insist repeats a read until it succeeds. After the first finding, the run has failed, and the
// remaining reads are skipped so that it ends soon.
func (r *readBack) insist(ctx context.Context, what string, read func(context.Context, *client) bool) {
	ctx, cancel := context.WithTimeoutCause(ctx, patience, errImpatient)
	defer cancel()
	for v := r.Verdict(); v.Lost+v.WrongBytes == 0; v = r.Verdict() {
		r.turn++
		rctx, cancel := context.WithTimeout(ctx, patience/3)
		ok := read(rctx, r.readers[r.turn%len(r.readers)])
		cancel()
		if ok {
			r.count(&r.verdict.ReadBack)
			return
		}
		select {
		case <-time.After(200 * time.Millisecond):
		case <-ctx.Done():
			if context.Cause(ctx) == errImpatient {
				r.report(&r.verdict.Lost, "%s is unreadable for %s: %w", what, patience, r.Verdict().LastFailure)
			}
			return
		}
	}
}

var errImpatient = errors.New("traffic: no response in time")
