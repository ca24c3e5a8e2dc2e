package load

import (
	"cmp"
	"context"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
)

// Config configures a Load. Only Buckets and Clients are required.
type Config struct {
	// Buckets must exist. Each begins in one tablet, so it takes many to reach most tablets.
	Buckets []string
	// Prefix begins every key. Nothing else may write keys with it.
	Prefix string
	// Seed determines the choices of each client, but not their interleaving.
	Seed uint64
	// Clients run on each store. If they own keys, there can be only one store at a time.
	Clients []Client
	// Groups is the number of groups of registers in use in each bucket. The default is 1.
	Groups int
	// Observe receives every finished operation. Clients call it concurrently.
	Observe func(Operation)

	// Prompt makes Check fail if a request needs a second attempt.
	Prompt bool
	// Idle waits until the server has no request in progress. With it, Check makes the content of each key of the ledger certain.
	Idle func(context.Context) error
	// Healthy returns the reason why the server cannot be expected to respond, such as too many lost disks, or nil.
	Healthy func(context.Context) error
}

// Operation is a finished operation of a client, including the retries of an SDK.
type Operation struct {
	// Name is one of Operations, if the client is one of Users.
	Name  string
	Start time.Time
	Took  time.Duration
	// Err wraps ErrContradiction if a response was wrong.
	Err error
}

// Load is a set of keys, with all that clients have done to them. It outlives the servers' restarts.
type Load struct {
	cfg     Config
	clients atomic.Uint64
	ledger  ledger
	// written has the Content for each tagged.
	written sync.Map

	mu      sync.Mutex
	groups  []*group
	active  map[slot]*group
	verdict Verdict
}

// New returns a load. It sends no request.
func New(cfg Config) *Load {
	cfg.Groups = cmp.Or(cfg.Groups, 1)
	return &Load{cfg: cfg, ledger: ledger{keys: map[string][]*state{}}, active: map[slot]*group{}}
}

// Run runs the clients on each store until ctx ends, and waits for them. It may be called repeatedly and concurrently.
func (l *Load) Run(ctx context.Context, stores ...Store) {
	var wg sync.WaitGroup
	for _, s := range stores {
		for i, kind := range l.cfg.Clients {
			c := l.newClient(s, kind, i)
			wg.Go(func() { c.run(ctx) })
		}
	}
	wg.Wait()
}

// Step performs one operation of the first client.
func (l *Load) Step(ctx context.Context, s Store) error {
	return l.newClient(s, l.cfg.Clients[0], 0).step(ctx)
}

// Fill adds large objects with the given total size. The results are in Verdict.
func (l *Load) Fill(ctx context.Context, s Store, bytes int64) {
	const clients = 4
	var wg sync.WaitGroup
	for i := range clients {
		c := l.newClient(s, Client{}, i)
		wg.Go(func() {
			// The first object has two chunks.
			for left, size := bytes/clients, multiChunkSize(c.rng); left > 0 && ctx.Err() == nil; size = 1<<20 + c.rng.Int64N(chain.MaxChunk) {
				_ = c.add(ctx, size)
				left -= size
			}
		})
	}
	wg.Wait()
}

func (l *Load) newClient(s Store, kind Client, index int) *client {
	id := l.clients.Add(1)
	return &client{Load: l, Client: kind, store: s, index: index, id: id, rng: rand.New(rand.NewPCG(l.cfg.Seed, id))}
}

// root returns what the paths of the load in a bucket begin with.
func (l *Load) root(bucket string) string { return bucket + "/" + l.cfg.Prefix }

// Keys returns the number of keys in the ledger.
func (l *Load) Keys() int { return len(l.ledger.paths("")) }

// Object is an object that is certain to exist.
type Object struct {
	Bucket, Key string
	Content
}

// Objects returns the ledger's objects of at least minSize bytes. After a successful Check with Config.Idle, these are all that exist.
func (l *Load) Objects(minSize int64) (all []Object) {
	for _, path := range l.ledger.paths("") {
		if c, ok := l.ledger.certain(path); ok && !c.Absent() && c.Size >= minSize {
			bucket, key, _ := strings.Cut(path, "/")
			all = append(all, Object{bucket, key, c})
		}
	}
	return all
}
