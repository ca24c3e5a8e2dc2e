package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/objectd/gc"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
	"catena/s3api/s3test/model"
)

// duel runs the same operations on two gateways of a backend and on the model. Each has a bucket "b".
type duel struct {
	t   *testing.T
	rnd *rand.Rand
	// fateMu guards rnd while a call sends commands concurrently.
	fateMu sync.Mutex
	// now is the clock of all. It stands still during a step, so that all times must be equal.
	now      time.Time
	mem      *clustertest.Memory
	gateways [2]*cluster.Cluster
	// f is the gateway of the present step.
	f       *cluster.Cluster
	m       *model.Model
	gc      *gc.Worker
	uploads []objects.Upload
	// completions has the part that the last Complete of each upload listed.
	completions map[string]objects.CompletePart
	// realIDs has the backend's id for each version and upload of the model.
	realIDs map[string]string
	// written has the model's ids of all versions that a key has had.
	written map[string][]string
	// isOrphan reports for each chunk whether its request failed.
	isOrphan map[chain.ChunkID]bool
	trace    []string
}

func newDuel(t *testing.T, seed uint64) *duel {
	d := &duel{
		t: t, rnd: rand.New(rand.NewPCG(seed, 7)), now: time.Date(2027, 2, 20, 22, 0, 0, 0, time.UTC),
		realIDs: map[string]string{}, written: map[string][]string{}, isOrphan: map[chain.ChunkID]bool{},
		completions: map[string]objects.CompletePart{},
	}
	now := func() time.Time { return d.now }
	d.m = model.New(model.Config{Now: now})
	d.f, d.mem = clustertest.NewBackend(clustertest.Config{Now: now}, small)
	d.gateways = [2]*cluster.Cluster{d.f, newGateway(t, d.mem, func(c *cluster.Config) { c.Now = now })}
	var err error
	d.gc, err = gc.New(gc.Config{
		Index: d.mem, Chunks: d.mem, Tablets: d.mem.Tablets, Now: now, Grace: time.Millisecond, Parallel: 1,
		Lister: allChunks{d.mem}, DataChains: func() []chain.ChainID { return []chain.ChainID{1} },
	})
	require.NoError(t, err)
	both(d, "create bucket", func(b objects.Backend, _ idFunc) (objects.Bucket, error) {
		return b.CreateBucket(ctx, objects.Bucket{Name: "b", Owner: "me", Created: d.now})
	})
	if seed%3 > 0 {
		d.mem.Fate = d.fate
	}
	return d
}

// newGateway returns another gateway to the same chains.
func newGateway(t *testing.T, mem *clustertest.Memory, opts ...func(*cluster.Config)) *cluster.Cluster {
	cfg := cluster.Config{Index: mem, Chunks: mem}
	small(&cfg)
	for _, o := range opts {
		o(&cfg)
	}
	c, err := cluster.New(cfg)
	require.NoError(t, err)
	return c
}

// allChunks lists all chunks as those of one chain.
type allChunks struct{ mem *clustertest.Memory }

func (a allChunks) ListChunks(context.Context, chain.ChainID, chain.ChunkID, int) (headers []data.Header, more bool, err error) {
	for _, id := range a.mem.ChunkIDs() {
		headers = append(headers, a.mem.Header(id))
	}
	return headers, false, nil
}

func (d *duel) fate(c tablet.Command) clustertest.Fate {
	d.fateMu.Lock()
	defer d.fateMu.Unlock()
	faults := []clustertest.Fate{clustertest.RequestLost, clustertest.AnswerLost, clustertest.Delayed, clustertest.Refused, clustertest.SplitsBefore}
	if c.Bucket.IsZero() { // listings of buckets assume a single system tablet
		faults = faults[:len(faults)-1]
	}
	if n := d.rnd.IntN(15); n < len(faults) {
		return faults[n]
	}
	return clustertest.Arrives
}

func pick[T any](d *duel, of ...T) T { return of[d.rnd.IntN(len(of))] }

// oneIn returns true with a probability of 1/n.
func (d *duel) oneIn(n int) bool { return d.rnd.IntN(n) == 0 }

// idFunc turns an id of the model into that of the side that is called.
type idFunc func(string) string

// realID returns the backend's id for a version or an upload of the model. It returns other ids unchanged.
func (d *duel) realID(id string) string {
	if real, ok := d.realIDs[id]; ok {
		return real
	}
	return id
}

// both makes a call on both sides and compares the results. It returns those of the model.
func both[T any](d *duel, what string, call func(objects.Backend, idFunc) (T, error)) (T, error) {
	d.t.Helper()
	real, realErr := call(d.f, d.realID)
	mod, modErr := call(d.m, func(id string) string { return id })
	d.trace = append(d.trace, fmt.Sprintf("%s %s: %v", d.now.Format(time.StampMilli), what, modErr))
	if realErr == nil && modErr == nil {
		d.learn(real, mod)
		d.equal(real, mod)
	} else {
		d.equal(outcomeOf(realErr), outcomeOf(modErr), realErr)
	}
	for _, id := range d.mem.ChunkIDs() {
		if _, ok := d.isOrphan[id]; !ok {
			d.isOrphan[id] = realErr != nil
		}
	}
	return mod, modErr
}

// outcome is the part of an error that both sides must agree on.
type outcome struct {
	Kind   string
	Marker *objects.Marker
}

func outcomeOf(err error) outcome {
	var e *objects.Error
	if !errors.As(err, &e) {
		return outcome{Kind: fmt.Sprint(err)}
	}
	return outcome{e.Kind.String(), e.Marker}
}

// deletion is a Deleted with its key and a comparable error.
type deletion struct {
	Key, VersionID  string
	Existed, Marker bool
	Err             outcome
}

// versionID is the result of an Update.
type versionID struct{ VersionID string }

// learn pairs the ids of the versions and uploads that a call has created.
func (d *duel) learn(real, mod any) {
	switch mod := mod.(type) {
	case objects.Info:
		d.pairIDs(mod.Key, real.(objects.Info).VersionID, mod.VersionID)
	case []deletion:
		for i, real := range real.([]deletion) {
			if mod[i].Marker {
				d.pairIDs(mod[i].Key, real.VersionID, mod[i].VersionID)
			}
		}
	case objects.Upload:
		d.realIDs[mod.ID] = real.(objects.Upload).ID
	}
}

func (d *duel) pairIDs(key, real, mod string) {
	if mod == objects.NullVersion || d.realIDs[mod] != "" {
		return
	}
	if real == objects.NullVersion || slices.ContainsFunc(d.written[key], func(id string) bool { return d.realIDs[id] == real }) {
		d.fatalf("a new version of %q has the id %q", key, real)
	}
	d.realIDs[mod], d.written[key] = real, append(d.written[key], mod)
}

// equal compares two results, after it has replaced the model's ids.
func (d *duel) equal(real, mod any, notes ...any) {
	d.t.Helper()
	isID := func(p cmp.Path) bool {
		f, ok := p.Last().(cmp.StructField)
		return ok && slices.Contains([]string{"VersionID", "SourceVersion", "NextVersion", "ID", "NextUpload"}, f.Name())
	}
	if diff := cmp.Diff(mod, real, cmpopts.EquateEmpty(), cmpopts.IgnoreFields(objects.Bucket{}, "ID"), cmp.FilterPath(isID, cmp.Transformer("real", d.realID))); diff != "" {
		d.fatalf("-model +backend: %s %v", diff, notes)
	}
}

func (d *duel) fatalf(format string, args ...any) {
	d.t.Helper()
	d.t.Fatalf("%s\n%s", strings.Join(d.trace[max(0, len(d.trace)-30):], "\n"), fmt.Sprintf(format, args...))
}

// advance moves the clock, and then removes chunks.
func (d *duel) advance(by time.Duration) {
	d.t.Helper()
	d.now = d.now.Add(by)
	fate := d.mem.Fate
	d.mem.Fate = nil
	defer func() { d.mem.Fate = fate }()
	d.mem.DeliverLate()
	d.advanceTablets()
	_, err := d.gc.Pass(ctx)
	require.NoError(d.t, err)
	before := d.mem.ChunkIDs()
	_, err = d.gc.RemoveOrphans(ctx)
	require.NoError(d.t, err)
	after := d.mem.ChunkIDs()
	for _, id := range before {
		if !d.isOrphan[id] && !slices.Contains(after, id) {
			d.fatalf("the orphan scan removed chunk %s of a successful write", id)
		}
	}
}

// advanceTablets sets each tablet to the present time. If that jumped between two tries of a command, the outcome would be unknown.
func (d *duel) advanceTablets() {
	for _, t := range d.mem.Tablets() {
		cmd := tablet.Command{Action: &tablet.Empty{}}
		cmd.Key = string(t.Start[copy(cmd.Bucket[:], t.Start):])
		res, err := d.mem.Query(ctx, cmd.Owner(), tablet.Query{Bucket: cmd.Bucket, Key: cmd.Key, Ask: tablet.AskTime{}})
		require.NoError(d.t, err)
		cmd.ObservedTime = res.Time
		copy(cmd.Op[:], noise(d.rnd.Uint64(), len(cmd.Op)))
		a, err := d.mem.Do(ctx, cmd.Owner(), cmd)
		require.NoError(d.t, err)
		require.Equal(d.t, tablet.StatusOK, a.Status, a.Detail)
	}
}
