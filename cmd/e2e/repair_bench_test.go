package e2e

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"catena/chain/chaintest/mutant"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

var (
	repairData   = flag.Int("repair-data", 1536, "MiB of objects in BenchmarkRepair")
	repairObject = flag.Int("repair-object", 4096, "KiB in each object of BenchmarkRepair")
	repairShare  = flag.Int("repair-share", 0, "the share of repairs in BenchmarkRepair; 0 leaves the default")
	repairRounds = flag.Int("repair-rounds", 3, "pairs of an idle and a loaded rebuild for each figure of BenchmarkRepair")
)

// repairLoad is what clients do during a rebuild. Each has a key of its own.
type repairLoad struct {
	name          string
	clients, size int
	reads         bool
	// every is the time from one request of a client to its next, or 0 for no pause.
	every time.Duration
}

var repairLoads = []repairLoad{
	{name: "light", clients: 1, size: 100, every: 100 * time.Millisecond},
	{name: "get-4KiB", clients: 16, size: 4 << 10, reads: true},
	{name: "get-1MiB", clients: 16, size: mib, reads: true},
	{name: "put-4KiB", clients: 16, size: 4 << 10},
	{name: "put-1MiB", clients: 16, size: mib},
}

// BenchmarkRepair empties one directory of a server, and measures its rebuild without and with clients in turn. Rates count the bytes
// of the objects from before the loss, from readiness until no chain is below its factor. If MINIO names a binary, it is measured too.
func BenchmarkRepair(b *testing.B) {
	for _, shape := range []struct {
		name  string
		dirs  int
		args  []string
		build func(context.Context, string) (string, error)
	}{
		{"copies", 3, nil, harness.Build},
		{"coded", 6, []string{"--coded", "4+2"}, harness.Build},
		{"slow", 3, nil, buildWithSlowDisks},
	} {
		b.Run(shape.name, func(b *testing.B) {
			bin, err := shape.build(b.Context(), b.TempDir())
			require.NoError(b, err)
			for _, l := range repairLoads {
				b.Run(l.name, func(b *testing.B) {
					var idle, loaded, ratio, kept []float64
					for range *repairRounds {
						root := b.TempDir()
						r := measureRepair(b, harness.Options{Binary: bin, Dirs: harness.Dirs(root, shape.dirs), Args: shape.args}, l)
						idle, loaded, ratio, kept = append(idle, r.idle), append(loaded, r.loaded), append(ratio, r.loaded/r.idle), append(kept, r.kept)
						require.NoError(b, os.RemoveAll(root))
					}
					for unit, values := range map[string][]float64{"idle-MiB/s": idle, "loaded-MiB/s": loaded, "loaded/idle": ratio, "clients-kept": kept} {
						slices.Sort(values)
						b.ReportMetric(values[len(values)/2], unit)
					}
					b.ReportMetric(0, "ns/op")
				})
			}
		})
	}
	b.Run("minio/light", measureMinIOHealing)
}

func buildWithSlowDisks(ctx context.Context, dir string) (string, error) {
	root, err := harness.Root()
	if err != nil {
		return "", err
	}
	flags, err := mutant.Patches{Root: root, Dir: "cmd/e2e/testdata/slow"}.BuildFlags("SlowDisk", dir)
	if err != nil {
		return "", err
	}
	bin := filepath.Join(dir, "catena")
	_, err = harness.RunIn(ctx, root, "go", slices.Concat([]string{"build", "-o", bin}, flags, []string{"./cmd/catena"})...)
	return bin, err
}

// repairResult has rates in MiB/s, and the part of their usual rate that clients kept.
type repairResult struct{ idle, loaded, kept float64 }

func measureRepair(b *testing.B, o harness.Options, l repairLoad) (r repairResult) {
	ctx := b.Context()
	require.NoError(b, o.SetDefaults())
	srv, err := harness.Start(ctx, o)
	require.NoError(b, err)
	defer func() { srv.Kill() }()
	if *repairShare > 0 {
		_, err := harness.Output(o.Operator(ctx, "repair", "set", "--share", strconv.Itoa(*repairShare)))
		require.NoError(b, err)
	}
	g := repairGateway(o)
	fillForRepair(b, g, l)
	rebuild := func(l repairLoad) (rate, requests float64) {
		require.NoError(b, srv.WaitMetric(ctx, "catena_master_voters_missing", 0))
		require.NoError(b, srv.Stop(time.Minute))
		emptyDirectory(b, o.Dirs[0])
		next, err := harness.Start(ctx, o)
		require.NoError(b, err)
		srv = next
		began := time.Now()
		requests = l.runDuring(b, g, func() {
			require.NoError(b, srv.Poll(ctx, "the rebuild", 20*time.Minute, func(ctx context.Context) error {
				time.Sleep(100 * time.Millisecond) // a scrape costs as much as many requests
				if n, err := srv.Metric(ctx, "catena_master_chains_below_factor"); n > 0 || err != nil {
					return errors.Join(fmt.Errorf("%v chains are below the factor", n), err)
				}
				return nil
			}))
		})
		return float64(*repairData) / time.Since(began).Seconds(), requests
	}
	r.idle, _ = rebuild(repairLoad{})
	r.loaded, r.kept = rebuild(l)
	r.kept /= l.runDuring(b, g, func() { time.Sleep(3 * time.Second) })
	eachRepairObject(b, func(path string, want []byte) error {
		if got, err := g.Get(ctx, path); !bytes.Equal(got, want) {
			return errors.Join(fmt.Errorf("%s differs", path), err)
		}
		return nil
	})
	return r
}

func repairGateway(o harness.Options) load.Gateway {
	return load.Gateway{Address: o.S3, AccessKey: o.AccessKey, SecretKey: o.SecretKey, Transport: &http.Transport{MaxIdleConnsPerHost: 32}}
}

func emptyDirectory(b *testing.B, dir string) {
	require.NoError(b, os.RemoveAll(dir))
	require.NoError(b, os.Mkdir(dir, 0o700))
}

func repairObjects() int { return *repairData << 10 / *repairObject }

func eachRepairObject(b *testing.B, do func(path string, content []byte) error) {
	var all errgroup.Group
	all.SetLimit(16)
	size := *repairObject << 10
	random := load.Content{Seed: 1, Size: int64(size + repairObjects())}.Bytes()
	for i := range repairObjects() {
		all.Go(func() error { return do(fmt.Sprint("stored/", i), random[i:][:size]) })
	}
	require.NoError(b, all.Wait())
}

func fillForRepair(b *testing.B, g load.Gateway, l repairLoad) {
	require.NoError(b, g.MakeBucket(b.Context(), "stored"))
	require.NoError(b, g.MakeBucket(b.Context(), "clients"))
	eachRepairObject(b, func(path string, content []byte) error { return g.Put(b.Context(), path, content) })
	for i := range l.clients {
		require.NoError(b, g.Put(b.Context(), fmt.Sprint("clients/", i), make([]byte, l.size)))
	}
}

// runDuring returns the requests per second that succeeded while wait ran. Like an SDK, a client goes on after an error.
func (l repairLoad) runDuring(b *testing.B, g load.Gateway, wait func()) float64 {
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	var done atomic.Int64
	var clients errgroup.Group
	began, body := time.Now(), load.Content{Seed: 2, Size: int64(l.size)}.Bytes()
	for i := range l.clients {
		clients.Go(func() (failed error) {
			for next := began; ctx.Err() == nil; next = next.Add(l.every) {
				time.Sleep(time.Until(next))
				var err error
				if path := fmt.Sprint("clients/", i); l.reads {
					_, err = g.Get(ctx, path)
				} else {
					err = g.Put(ctx, path, body)
				}
				if err == nil {
					done.Add(1)
				} else if ctx.Err() == nil {
					failed = err
				}
			}
			return failed
		})
	}
	wait()
	rate := float64(done.Load()) / time.Since(began).Seconds()
	cancel()
	if err := clients.Wait(); err != nil {
		b.Log("a request failed:", err)
	}
	return rate
}

// measureMinIOHealing counts from the first healed object, because MinIO looks for empty directories only every few seconds.
func measureMinIOHealing(b *testing.B) {
	if os.Getenv("MINIO") == "" {
		b.Skip("MINIO names no binary")
	}
	ctx, root := b.Context(), b.TempDir()
	o := harness.Options{Dirs: harness.Dirs(root, 3)}
	require.NoError(b, o.SetDefaults())
	g := repairGateway(o)
	start := func(bucket string) (stop func()) {
		cmd := exec.CommandContext(ctx, os.Getenv("MINIO"), "server", root+"/d{1...3}", "--address", o.S3, "--certs-dir", root+"/certs")
		cmd.Env = append(os.Environ(), "MINIO_CI_CD=1", "MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_ROOT_USER="+o.AccessKey, "MINIO_ROOT_PASSWORD="+o.SecretKey)
		require.NoError(b, cmd.Start())
		require.NoError(b, harness.Poll(ctx, "MinIO serves", time.Minute, func(ctx context.Context) error { return g.MakeBucket(ctx, bucket) }))
		return func() { require.NoError(b, errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait())) }
	}
	stop := start("first")
	fillForRepair(b, g, repairLoads[0])
	stop()
	emptyDirectory(b, o.Dirs[0])
	defer start("second")()
	awaitHealed := func(n int) time.Time {
		require.NoError(b, harness.Poll(ctx, "healing", 20*time.Minute, func(context.Context) error {
			if healed, _ := os.ReadDir(filepath.Join(o.Dirs[0], "stored")); len(healed) < n {
				return fmt.Errorf("%d of %d objects", len(healed), n)
			}
			return nil
		}))
		return time.Now()
	}
	repairLoads[0].runDuring(b, g, func() {
		began := awaitHealed(1)
		b.ReportMetric(float64(*repairData)/awaitHealed(repairObjects()).Sub(began).Seconds(), "loaded-MiB/s")
	})
	b.ReportMetric(0, "ns/op")
}
