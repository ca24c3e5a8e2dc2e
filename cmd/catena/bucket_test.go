package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/admin/operator"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
	"catena/s3api/rewind"
)

// memoryCluster answers the requests about buckets from a backend in memory. Each step of a job does one key.
type memoryCluster struct {
	backend *cluster.Cluster
	index   *clustertest.Memory
	runner  *rewind.Runner
	// lateUsages is the number of requests for usage whose time runs out. The request for a rewind or a removal with the number failAt fails.
	lateUsages, rewinds, removals, failAt atomic.Int64
}

func (m *memoryCluster) handlers() []listener.Handler {
	return []listener.Handler{
		listener.Bind(adminapi.OpUsage, m.Usage), listener.Bind(adminapi.OpRewind, m.Rewind), listener.Bind(adminapi.OpAbortUploads, m.AbortUploads),
		listener.Bind(adminapi.OpRemoveBucket, m.RemoveBucket),
	}
}

func (m *memoryCluster) Usage(ctx context.Context, in adminapi.UsageRequest) (adminapi.UsageResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if m.lateUsages.Add(-1) >= 0 {
		cancel()
	}
	return operator.MeasureBuckets(ctx, m.backend, m.index, in, func(string) string { return "sales" })
}

func (m *memoryCluster) Rewind(ctx context.Context, in adminapi.RewindRequest) (adminapi.Rewind, error) {
	if m.rewinds.Add(1) == m.failAt.Load() {
		return adminapi.Rewind{}, errors.New("the server stops")
	}
	return operator.RewindBucket(ctx, m.runner, in)
}

// listenInMemory serves the bucket "photos", which is an hour old and got three objects a minute ago.
func listenInMemory(t *testing.T) (m *memoryCluster, env []string) {
	m = &memoryCluster{}
	m.backend, m.index = clustertest.NewBackend(clustertest.Config{Now: func() time.Time { return time.Now().Add(-time.Minute) }})
	_, err := m.backend.CreateBucket(t.Context(), objects.Bucket{Name: "photos", Created: time.Now().Add(-time.Hour), Versioning: objects.VersioningEnabled})
	require.NoError(t, err)
	for _, key := range []string{"a", "b", "c"} {
		_, err := m.backend.Put(t.Context(), objects.Put{Bucket: "photos", Key: key}, fixture.Body{Reader: bytes.NewReader(make([]byte, 1000))})
		require.NoError(t, err)
	}
	m.runner, err = rewind.New(rewind.Config{Store: m.backend, Step: time.Nanosecond})
	require.NoError(t, err)
	t.Cleanup(m.runner.Close)
	return m, operatorEnv(listen(t, m, fixture.OperatorKeys(), ""))
}

func TestDuCommand(t *testing.T) {
	m, env := listenInMemory(t)
	for i := range adminapi.MaxUsageBuckets {
		_, err := m.backend.CreateBucket(t.Context(), objects.Bucket{Name: fmt.Sprint("empty", i)})
		require.NoError(t, err)
	}
	code, out, errOut := command(t, env, "du")
	require.Equal(t, cli.ExitOK, code, errOut)
	require.Equal(t, adminapi.MaxUsageBuckets+3, strings.Count(out, "\n"))
	require.Regexp(t, `photos +3 +2.9KiB +0 +0B +0 +sales +0 +0B\n\(total\) +3 +2.9KiB`, out)

	code, out, errOut = command(t, env, "du", "photos", "missing", "--bytes")
	require.Equal(t, cli.ExitFailed, code)
	require.Regexp(t, `missing +\? .*no such bucket.\nphotos +3 +3000 +0 +0 +0 +sales +0 +0\n$`, out)
	require.Contains(t, errOut, "no figures for bucket missing")

	m.lateUsages.Store(3)
	code, out, _ = command(t, env, "du", "photos", "--json", "--wait", "0")
	require.Equal(t, cli.ExitFailed, code)
	require.Contains(t, out, `"usage": null`)
	code, out, errOut = command(t, env, "du", "photos", "--json")
	require.Equal(t, cli.ExitOK, code)
	require.Contains(t, out, `"bytes": 3000`)
	require.Equal(t, 2, strings.Count(errOut, "still counting"))
}

func TestRestoreCommandContinues(t *testing.T) {
	m, env := listenInMemory(t)
	code, out, errOut := command(t, env, "bucket", "restore", "photos", "--at", "30m", "--dry-run")
	require.Equal(t, cli.ExitOK, code, errOut)
	require.Contains(t, out, "3 marked as deleted")

	m.failAt.Store(m.rewinds.Load() + 3)
	code, _, errOut = command(t, env, "bucket", "restore", "photos", "--at", "30m")
	require.Equal(t, cli.ExitFailed, code)
	require.Contains(t, errOut, `keys up to "a": 0 restored (0B), 1 marked as deleted`)
	require.Contains(t, errOut, "Run the same command again")

	code, out, errOut = command(t, env, "bucket", "restore", "photos", "--at", "30m", "--json")
	require.Equal(t, cli.ExitOK, code, errOut)
	require.Contains(t, errOut, "continuing the restore of photos")
	require.Contains(t, out, `"deleted": 3`)
}

func TestAnInterruptedRestoreHasPrintedItsUndo(t *testing.T) {
	m, env := listenInMemory(t)
	m.failAt.Store(3)
	code, _, errOut := command(t, env, "bucket", "restore", "photos", "--at", "30m")
	require.Equal(t, cli.ExitFailed, code)
	_, undo, found := strings.Cut(errOut, "undoes its changes: catena ")
	require.True(t, found, errOut)
	undo, _, _ = strings.Cut(undo, "\n")
	code, out, errOut := command(t, env, strings.Fields(undo)...)
	require.Equal(t, cli.ExitOK, code, errOut)
	require.Contains(t, out, "finished the restore")
}

func TestCloneWarnsThatItOmitsThePolicy(t *testing.T) {
	_, env := listenInMemory(t)
	code, _, errOut := command(t, env, "bucket", "clone", "photos", "copy", "--at", "30m", "--json")
	require.Equal(t, cli.ExitOK, code, errOut)
	require.Contains(t, errOut, "bucket policy")
}

func TestBucketCommandsCheckTheirArguments(t *testing.T) {
	for want, args := range map[string][]string{
		"restore NAME --at TIME":   {"bucket", "restore", "photos"},
		"clone NAME NEW --at TIME": {"bucket", "clone", "photos", "--at", "1h"},
		`invalid bucket name ""`:   {"bucket", "clone", "photos", "", "--at", "1h"},
		"another name":             {"bucket", "clone", "photos", "photos", "--at", "1h"},
		"invalid time":             {"bucket", "restore", "photos", "--at", "noon"},
		`invalid bucket name "A"`:  {"du", "A"},
	} {
		code, _, errOut := command(t, nil, args...)
		require.Equal(t, cli.ExitUsage, code, want)
		require.Contains(t, errOut, want)
	}
}
