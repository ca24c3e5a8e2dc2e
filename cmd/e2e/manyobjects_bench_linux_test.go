package e2e

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"catena/cmd/internal/rig/process/harness"
)

var manyObjects = flag.Int("objects", 5_000_000, "number of objects in BenchmarkManyObjects")

// BenchmarkManyObjects measures a server with three stores and millions of objects of 100 bytes. Run it with -v -benchtime 1x
// -timeout 0. With -keep, a later run continues the fill, and can select a part, as in -bench ManyObjects/scrub.
func BenchmarkManyObjects(b *testing.B) {
	g := newFilledBucket(b, "many", *manyObjects)
	b.Run("list", g.measureListing)
	b.Run("keys", func(b *testing.B) { require.NoError(b, g.checkListing(func() {})) })
	b.Run("stop", g.measureCleanStarts)
	b.Run("kill", g.measureStartsAfterKills)
	b.Run("scrub", func(b *testing.B) { g.measureCommand(b, "scrub", "--wait") })
	b.Run("fsck", func(b *testing.B) {
		want := fmt.Sprintf("objects:  %d (%d bytes)", len(g.acked), len(g.acked)*g.objectSize)
		require.Contains(b, g.measureCommand(b, "fsck"), want)
	})
	b.Run("gets", func(b *testing.B) {
		g.measureGets(b, "alone", func() { time.Sleep(10 * time.Second) })
		g.measureGets(b, "during the scrub", func() { g.measureCommand(b, "scrub", "--wait") })
		g.measureGets(b, "during fsck", func() { g.measureCommand(b, "fsck") })
	})
}

func newFilledBucket(b *testing.B, name string, keys int) *growingBucket {
	g := newGrowingBucket(b, name, bucketShape{stores: 3, objectSize: 100}, keys)
	b.Cleanup(func() { require.NoError(b, g.srv.Stop(time.Minute)) })
	g.fillInOrder(b)
	g.awaitSizes(b)
	return g
}

// awaitSizes waits for the scans that follow a start or a split.
func (g *growingBucket) awaitSizes(b *testing.B) {
	for slices.ContainsFunc(g.status(b).Stores, isUnmeasured) {
		time.Sleep(500 * time.Millisecond)
	}
}

func (g *growingBucket) measureListing(b *testing.B) {
	few := newFilledBucket(b, "few", 10_000)
	b.Logf("%d tablets", g.settle(b).Tablets)
	fewCost, manyCost := few.beginCost(b), g.beginCost(b)
	time.Sleep(5 * time.Second)
	b.Logf("idle with few keys: %s", fewCost())
	b.Logf("idle with many: %s", manyCost())
	compareCost(b, "get", 100, (*growingBucket).get, few, g)
	if ratio := compareCost(b, "list-page", 10, (*growingBucket).page, few, g); ratio > 1.3 {
		b.Error("a page costs more than 1.3 times as much as with few keys")
	}
}

func (g *growingBucket) measureCleanStarts(b *testing.B) {
	for range 3 {
		began := time.Now()
		require.NoError(b, g.srv.Stop(time.Minute))
		b.Logf("stopped in %.2f s", time.Since(began).Seconds())
		g.measureStart(b)
	}
}

// measureStartsAfterKills varies the time of the kill, because a start replays the log since the last flush of the rows.
func (g *growingBucket) measureStartsAfterKills(b *testing.B) {
	for _, after := range []time.Duration{4 * time.Second, 7 * time.Second, 10 * time.Second} {
		ended := make(chan error, 1)
		go func() { ended <- g.putMany(b.Context(), math.MaxInt, func(int) int { return rand.IntN(len(g.acked)) }) }()
		select {
		case err := <-ended:
			b.Fatal(err)
		case <-time.After(after):
		}
		g.srv.Kill()
		<-ended
		g.measureStart(b)
	}
}

// measureStart starts the server with none of its files in the page cache.
func (g *growingBucket) measureStart(b *testing.B) {
	size := evictFiles(b, filepath.Dir(g.srv.Dirs[0]))
	began := time.Now()
	srv, err := harness.Start(b.Context(), g.srv.Options)
	require.NoError(b, err)
	g.srv = srv
	const probes = 100
	var slowest time.Duration
	for i := range probes {
		n, sent := i*len(g.acked)/probes, time.Now()
		require.NoError(b, errors.Join(g.get(b.Context(), n), g.put(b.Context(), n)))
		slowest = max(slowest, time.Since(sent))
	}
	b.Logf("%d MiB of files: ready after %.2f s; %d keys read and written after %.2f s, of which one took %.2f s",
		size>>20, srv.Ready.Seconds(), probes, time.Since(began).Seconds(), slowest.Seconds())
	g.awaitSizes(b)
	b.Logf("until the stores have measured their sizes: %s", g.costSince(b, processCounters{at: began}))
}

// evictFiles drops the clean pages of the files below a directory from the page cache. It returns the size of the files.
func evictFiles(b *testing.B, dir string) (size int64) {
	require.NoError(b, filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		info, err := f.Stat()
		if err != nil {
			return err
		}
		size += info.Size()
		return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	}))
	return size
}

// measureCommand logs what a command costs the server, and returns its output.
func (g *growingBucket) measureCommand(b *testing.B, args ...string) string {
	cost := g.beginCost(b)
	out, err := g.srv.Operator(b.Context(), args...).CombinedOutput()
	require.NoError(b, err, "%s", out)
	b.Logf("%s: %s", strings.Join(args, " "), cost())
	return string(out)
}

// measureGets logs the latency of one client that reads random keys while a function runs.
func (g *growingBucket) measureGets(b *testing.B, name string, during func()) {
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	var took []time.Duration
	ended := make(chan error, 1)
	go func() {
		var err error
		for ; err == nil && ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
			began := time.Now()
			err = g.get(b.Context(), rand.IntN(len(g.acked)))
			took = append(took, time.Since(began).Round(time.Microsecond))
		}
		ended <- err
	}()
	during()
	stop()
	require.NoError(b, <-ended)
	slices.Sort(took)
	b.Logf("%d GETs %s: median %s, p99 %s, slowest %s", len(took), name, took[len(took)/2], took[len(took)*99/100], slices.Max(took))
}

// processCounters has what a process has used from its start until a time.
type processCounters struct {
	at  time.Time
	cpu time.Duration
	// diskBytes counts the reads that no cache has served.
	diskBytes int64
}

func (g *growingBucket) counters(b *testing.B) processCounters {
	c := processCounters{at: time.Now(), cpu: cpuTime(b, g.srv.Pid())}
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", g.srv.Pid()))
	require.NoError(b, err)
	_, rest, _ := strings.Cut(string(text), "read_bytes:")
	_, err = fmt.Sscan(rest, &c.diskBytes)
	require.NoError(b, err)
	return c
}

// beginCost returns a function that describes what the server has used since this call.
func (g *growingBucket) beginCost(b *testing.B) func() string {
	require.NoError(b, g.srv.ResetPeakMemory())
	before := g.counters(b)
	return func() string { return g.costSince(b, before) }
}

func (g *growingBucket) costSince(b *testing.B, before processCounters) string {
	now := g.counters(b)
	peak, err := g.srv.PeakMemory()
	require.NoError(b, err)
	return fmt.Sprintf("%.1f s, %.2f s of CPU, %d MiB read from disk, at most %d MiB resident",
		now.at.Sub(before.at).Seconds(), (now.cpu - before.cpu).Seconds(), (now.diskBytes-before.diskBytes)>>20, peak>>20)
}
