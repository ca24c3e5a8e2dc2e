package tabletcopy

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/chain/transport/retry"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	mib    = flag.Int64("mib", 128, "size of the tablet in MiB")
	binary = flag.String("binary", "", "the server to test (default: that of this tree)")
)

const (
	// objectBytes is the largest size that a tablet stores itself.
	objectBytes   = 64 << 10
	objectsPerMiB = 1 << 20 / objectBytes
	clients       = 32
)

// object returns the nth object. Keys have no relation to the order of their writes.
func object(n int64) (path string, body []byte) {
	return fmt.Sprintf("%s/%016x", bucket, uint64(n)*0x9E3779B97F4A7C15), load.Content{Seed: uint64(n), Size: objectBytes}.Bytes()
}

// forEach calls do for 1 to n in concurrent clients. Once ctx ends, it begins no new call.
func forEach(ctx context.Context, n int64, do func(int64) error) error {
	var next atomic.Int64
	var running sync.WaitGroup
	errs := make([]error, clients)
	for c := range errs {
		running.Go(func() {
			for errs[c] == nil && ctx.Err() == nil {
				i := next.Add(1)
				if i > n {
					return
				}
				errs[c] = do(i)
			}
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

// run is a cluster with the objects 1 to written.
type run struct {
	*cluster
	written atomic.Int64
}

func (r *run) size() float64 { return float64(r.written.Load()) / objectsPerMiB }

// write writes n new objects at up to limit MiB/s, or until ctx ends. It returns the rate that it has achieved.
func (r *run) write(ctx context.Context, n int64, limit float64) (float64, error) {
	before, size, began := r.written.Load(), r.size(), time.Now()
	err := forEach(ctx, n, func(i int64) error {
		retry.Pause(ctx, time.Duration(float64(i)/objectsPerMiB/limit*float64(time.Second))-time.Since(began))
		defer r.written.Add(1)
		path, body := object(before + i)
		return r.gateway.Put(r.t.Context(), path, body)
	})
	return (r.size() - size) / time.Since(began).Seconds(), err
}

func (r *run) killThird() {
	r.servers[2].Kill()
	r.awaitCopies(chain.KindIndex, 2)
}

// rejoin starts the third server, which lacks this many MiB, under writes of the given rate. It returns the rate of the copy, from
// its first MiB to the promotion, and that of the writes.
func (r *run) rejoin(what string, lacks, writeRate float64, snapshots int) (copied, wrote float64) {
	r.logs[2].Reset()
	r.launch(2, r.servers[2].Options)
	r.poll("the copy has begun", func(ctx context.Context) error {
		if n, err := r.servers[2].Metric(ctx, "catena_store_log_bytes_total"); err != nil || n > 1<<20 {
			return err
		}
		return errors.New("the log has not grown")
	})
	r.peakMemory()
	ctx, stop := context.WithCancel(r.t.Context())
	defer stop()
	var writer sync.WaitGroup
	var err error
	if writeRate > 0 {
		writer.Go(func() { wrote, err = r.write(ctx, math.MaxInt64, writeRate) })
	}
	began := time.Now()
	r.awaitCopies(chain.KindIndex, 3)
	seconds := time.Since(began).Seconds()
	stop()
	writer.Wait()
	require.NoError(r.t, err)
	r.t.Logf("%s: %.0f MiB in %.1f s, %.0f MiB/s; writes offered %.0f MiB/s, achieved %.0f; peak memory of the servers %v MiB",
		what, lacks, seconds, lacks/seconds, writeRate, wrote, r.peakMemory())
	assert.Equal(r.t, snapshots, strings.Count(r.logs[2].String(), "snapshot of a tablet begins"), what)
	return lacks / seconds, wrote
}

func (r *run) refill(what string, writeRate float64) (copied, wrote float64) {
	r.killThird()
	require.NoError(r.t, os.RemoveAll(r.storeDir(2)))
	return r.rejoin(what, r.size(), writeRate, 1)
}

func (r *run) verify(n int64) error {
	path, want := object(n)
	got, err := r.gateway.Get(r.t.Context(), path)
	if err == nil && !bytes.Equal(want, got) {
		return fmt.Errorf("%s is lost or differs", path)
	}
	return err
}

func TestTabletRegainsItsCopyUnderWrites(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux to measure memory")
	}
	require.GreaterOrEqual(t, *mib, int64(16), "-mib")
	server, err := *binary, error(nil)
	if server == "" {
		server, err = harness.Build(t.Context(), t.TempDir())
		require.NoError(t, err)
	}
	r := run{cluster: startCluster(t, server)}
	alone, err := r.write(t.Context(), *mib*objectsPerMiB, math.Inf(1))
	require.NoError(t, err)
	t.Logf("clients alone: %.0f MiB/s; peak memory of the servers %v MiB", alone, r.peakMemory())

	idle, _ := r.refill("copy without clients", 0)
	copied, wrote := r.refill("copy under writes", idle/2)
	t.Logf("the copy kept %.2f of its rate; clients wrote at %.2f of the idle copy, %.2f of this one, and %.2f of their rate alone",
		copied/idle, wrote/idle, wrote/copied, wrote/alone)

	r.killThird()
	missed := *mib / 4
	_, err = r.write(t.Context(), missed*objectsPerMiB, math.Inf(1))
	require.NoError(t, err)
	r.rejoin("return after a reboot", float64(missed), min(idle, alone)/2, 0)

	require.NoError(t, forEach(t.Context(), r.written.Load(), r.verify))
	r.compareReplicas()
	t.Logf("%d objects are intact, and all replicas are equal", r.written.Load())
}
