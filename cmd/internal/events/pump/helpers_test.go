package pump

import (
	"context"
	"crypto/md5"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
)

// world is a gateway on tablets in memory, with a versioned bucket "b" that has the subscriber "hook". It needs a synctest bubble.
type world struct {
	t *testing.T
	*cluster.Cluster
	mem *clustertest.Memory
	// reads counts the queries for rows.
	reads atomic.Int64
}

func newWorld(t *testing.T) *world {
	w := &world{t: t}
	w.Cluster, w.mem = clustertest.NewBackend(clustertest.Config{Cuts: [][]byte{}})
	w.mem.OnQuery = func(q tablet.Query) error {
		switch q.Ask.(type) {
		case tablet.AskChanges, tablet.AskChangeList:
			w.reads.Add(1)
		}
		return nil
	}
	_, err := w.CreateBucket(t.Context(), objects.Bucket{Name: "b", Owner: "me", Versioning: objects.VersioningEnabled})
	require.NoError(t, err)
	subscribe(t, w.Cluster, "hook")
	return w
}

// subscribe adds a subscriber for all changes to the bucket "b".
func subscribe(t testing.TB, c *cluster.Cluster, name string) {
	require.NoError(t, c.ChangeSubscribers(t.Context(), "b", func(old []tablet.Subscriber) ([]tablet.Subscriber, error) {
		return append(old, tablet.Subscriber{Name: name, Filters: []tablet.Filter{{Kinds: tablet.AllChanges}}}), nil
	}))
}

// AwaitChanges waits a little, because tablets in memory answer at once.
func (w *world) AwaitChanges(ctx context.Context, start []byte, a tablet.AskActivity) (*tablet.ActivityResult, error) {
	retry.Pause(ctx, 50*time.Millisecond)
	return w.Cluster.AwaitChanges(ctx, start, a)
}

// start runs a pump with a route for each name, until stop is called or the test ends.
func (w *world) start(routes map[string]Route) (stop func()) {
	return start(w.t, Config{Store: w, Tablets: w.mem.Tablets, Route: func(f *tablet.Feed) (Route, bool) {
		r, ok := routes[f.Subscriber.Name]
		return r, ok
	}})
}

func start(t testing.TB, cfg Config) (stop func()) { return run(t, New(cfg)) }

// loaded returns the size of all rows in memory.
func (p *Pump) loaded() (sum int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, n := range p.memoryByTarget {
		sum += n.Load()
	}
	return sum
}

func run(t testing.TB, p *Pump) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { p.Run(ctx) })
	stop = func() {
		cancel()
		running.Wait()
		require.Zero(t, p.loaded())
	}
	t.Cleanup(stop)
	return stop
}

type emptyBody struct{}

func (emptyBody) Read([]byte) (int, error)         { return 0, io.EOF }
func (emptyBody) Size() int64                      { return 0 }
func (emptyBody) Finish() (objects.Digests, error) { return objects.Digests{MD5: md5.Sum(nil)}, nil }

// put writes a version, and returns its id.
func (w *world) put(key string) string {
	info, err := w.Put(w.t.Context(), objects.Put{Bucket: "b", Key: key}, emptyBody{})
	require.NoError(w.t, err)
	return info.VersionID
}

// addMarkers adds a delete marker to n keys, which is the cheapest way to get many rows.
func addMarkers(t testing.TB, c *cluster.Cluster, prefix string, n int) {
	var keys []objects.Delete
	for i := range n {
		keys = append(keys, objects.Delete{Key: fmt.Sprintf("%s%06d", prefix, i)})
	}
	_, err := c.DeleteMany(t.Context(), "b", keys)
	require.NoError(t, err)
}

// backlog returns the backlog of a subscriber. It is zero if there is none.
func (w *world) backlog(name string) cluster.FeedBacklog {
	all, err := w.Backlogs(w.t.Context(), "")
	require.NoError(w.t, err)
	for _, b := range all {
		if b.Subscriber.Name == name {
			return b
		}
	}
	return cluster.FeedBacklog{}
}

func (w *world) split(key string) {
	b, err := w.Bucket(w.t.Context(), "b")
	require.NoError(w.t, err)
	w.mem.Split(chain.OwnerKey(b.ID, key))
}

// awaitRows waits until a subscriber has n pending rows.
func (w *world) awaitRows(name string, n int64) {
	w.t.Helper()
	for end := time.Now().Add(10 * time.Minute); w.backlog(name).Rows != n; time.Sleep(100 * time.Millisecond) {
		require.True(w.t, time.Now().Before(end), "the backlog stays at %+v", w.backlog(name).Backlog)
	}
}

// target records what it accepts. Its fail may be nil.
type target struct {
	fail  func(context.Context, *tablet.Change) error
	calls atomic.Int64

	mu sync.Mutex
	// versions has the version ids of each key in the order of their first arrival. total includes repeats.
	versions map[string][]string
	seen     map[tablet.ChangeID]bool
	total    int
}

func (s *target) handle(ctx context.Context, _ *tablet.Feed, changes []tablet.Change) []error {
	s.calls.Add(1)
	results, failed := make([]error, len(changes)), map[string]error{}
	for i := range changes {
		c := &changes[i]
		results[i] = failed[c.Key]
		if results[i] == nil && s.fail != nil {
			results[i] = s.fail(ctx, c)
		}
		if results[i] == nil {
			s.accept(c)
		} else if !isAside(results[i]) {
			failed[c.Key] = results[i]
		}
	}
	return results
}

func (s *target) accept(c *tablet.Change) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seen == nil {
		s.versions, s.seen = map[string][]string{}, map[tablet.ChangeID]bool{}
	}
	s.total++
	if !s.seen[c.ChangeID] {
		s.seen[c.ChangeID], s.versions[c.Key] = true, append(s.versions[c.Key], c.VersionID)
	}
}

func (s *target) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total
}
