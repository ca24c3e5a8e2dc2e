package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"
)

// operate runs an operator's command against a server.
func operate(t *testing.T, srv *harness.Server, args ...string) (out string, err error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	if srv.TLS {
		args = append(args, "--tls-self-signed", "--dir", srv.Dirs[0])
	}
	b, err := srv.Operator(ctx, args...).CombinedOutput()
	return string(b), err
}

func status(t *testing.T, srv *harness.Server) (st adminapi.Status) {
	t.Helper()
	out, err := operate(t, srv, "status", "--json")
	require.NoError(t, err, out)
	require.NoError(t, json.Unmarshal([]byte(out), &st))
	return st
}

// TestChangeFactorUnderLoad changes the factor from three to two and back under the load of eight
// writers, with a restart in between. No operation may fail, and all objects must remain.
func TestChangeFactorUnderLoad(t *testing.T) {
	longtest.Skip(t)
	bin, err := binary()
	require.NoError(t, err)
	root, log := t.TempDir(), &tail{}
	s3, err := harness.FreeAddr()
	require.NoError(t, err)
	opts := harness.Options{Binary: bin, Log: log, S3: s3, Dirs: []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}}
	srv, err := harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	defer func() { srv.Kill() }()
	l, sdk := newWriters(t, srv, func(ctx context.Context) error { return srv.WaitIdle(ctx) })

	during := func(factor int) {
		before := l.Verdict().Failed
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { l.Run(ctx, sdk); close(done) }()
		time.Sleep(300 * time.Millisecond) // let the writers begin
		out, err := operate(t, srv, "factor", fmt.Sprint(factor), "--wait", "2m")
		refused := l.Verdict().Failed - before
		cancel()
		<-done
		require.NoError(t, err, "%s\n%s", out, log)
		require.Contains(t, out, fmt.Sprintf("all files that are not coded have %d cop", factor))
		require.NoError(t, l.Check(t.Context(), sdk))
		require.Zero(t, refused, "operations were refused during the change\n%s", log)
		t.Logf("factor %d: %d operations acknowledged so far", factor, l.Verdict().Acked)
		// The masters may now move replicas for balance, which changes chains for a moment.
		var st adminapi.Status
		require.Eventually(t, func() bool {
			st = status(t, srv)
			return st.Copies == nil && st.Below+st.Above+st.Unwritable == 0
		}, time.Minute, 50*time.Millisecond, "%s", log)
		require.Equal(t, factor, st.Factor)
		replicas := 0
		for _, s := range st.Stores {
			replicas += s.Replicas
		}
		require.Equal(t, 45*factor, replicas)
	}
	during(2)
	out, err := operate(t, srv, "factor", "4")
	require.Error(t, err)
	require.Contains(t, out, "refused: a factor of 4 needs 4 disks that work, and there are 3")

	require.NoError(t, srv.Stop(40*time.Second))
	srv, err = harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	require.Equal(t, 2, status(t, srv).Factor, "the factor is stored, and not computed from the number of directories")
	require.NoError(t, l.Check(t.Context(), sdk))
	during(3)

	// Now any directory may be lost again.
	require.NoError(t, srv.Stop(40*time.Second))
	require.NoError(t, os.RemoveAll(opts.Dirs[0]))
	srv, err = harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	require.NoError(t, l.Check(t.Context(), sdk))
	require.NoError(t, srv.Stop(40*time.Second))
}

// TestForceDeadCluster loses the two directories with the latest writes. The third one was away
// during these writes. The chains do not serve until an operator accepts the loss for each of them.
// Then the older data of the third directory is available again.
func TestForceDeadCluster(t *testing.T) {
	longtest.Skip(t)
	bin, err := binary()
	require.NoError(t, err)
	root, log := t.TempDir(), &tail{}
	opts := harness.Options{Binary: bin, Log: log, Dirs: []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}}
	put := func(prefix string) {
		srv, err := harness.Start(t.Context(), opts)
		require.NoError(t, err, "%s", log)
		defer srv.Kill()
		c := clientOf(t, srv)
		_ = c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}) // it may exist
		for i := range 20 {
			_, err := c.PutObject(t.Context(), "bucket", fmt.Sprintf("%s%d", prefix, i), strings.NewReader(prefix), int64(len(prefix)), minio.PutObjectOptions{})
			require.NoError(t, err)
		}
		require.NoError(t, srv.Stop(40*time.Second))
	}
	put("early")
	away := opts.Dirs[2] + ".away"
	require.NoError(t, os.Rename(opts.Dirs[2], away))
	put("late")
	require.NoError(t, os.Rename(away, opts.Dirs[2]))
	for _, d := range opts.Dirs[:2] {
		require.NoError(t, os.RemoveAll(filepath.Join(d, "store")))
	}

	srv, err := harness.Launch(opts)
	require.NoError(t, err)
	defer srv.Kill()
	var st adminapi.Status
	require.Eventually(t, func() bool {
		out, err := operate(t, srv, "status", "--json")
		// Each chain loses its members only when their stores have reported them missing.
		return err == nil && json.Unmarshal([]byte(out), &st) == nil && len(st.Trouble) == 45 && st.Stores[2].Alive &&
			!slices.ContainsFunc(st.Trouble, func(c adminapi.Chain) bool { return !strings.Contains(c.Next, "no member serves") })
	}, time.Minute, 100*time.Millisecond, "%s", log)
	for _, s := range st.Stores[:2] {
		require.Contains(t, s.Next, "put the old one back", "nothing named the missing directories")
	}
	for _, c := range st.Trouble {
		var old *adminapi.Replica
		for _, r := range c.Known() {
			if r.Store.String() == st.Stores[2].ID {
				old = &r
			}
		}
		require.NotNil(t, old, "chain %d: %+v", c.ID, c)
		out, err := operate(t, srv, "force", fmt.Sprint(c.ID), old.String(), "--reason", "two disks burnt")
		require.Error(t, err)
		require.Contains(t, out, "--i-accept-data-loss")
		out, err = operate(t, srv, "force", fmt.Sprint(c.ID), old.String(), "--reason", "two disks burnt", "--i-accept-data-loss")
		require.NoError(t, err, "%s\n%s", out, log)
		require.Contains(t, out, "recorded: two disks burnt (by "+srv.AccessKey+", ")
	}
	require.NoError(t, srv.WaitReady(t.Context()), "%s", log)
	require.NoError(t, srv.WaitMetric(t.Context(), "catena_master_chains_below_factor", 0))
	c := clientOf(t, srv)
	for i := range 20 {
		o, err := c.GetObject(t.Context(), "bucket", fmt.Sprintf("early%d", i), minio.GetObjectOptions{})
		require.NoError(t, err)
		var got bytes.Buffer
		_, err = got.ReadFrom(o)
		require.NoError(t, err)
		require.Equal(t, "early", got.String())
		_, err = c.StatObject(t.Context(), "bucket", fmt.Sprintf("late%d", i), minio.StatObjectOptions{})
		require.Equal(t, "NoSuchKey", minio.ToErrorResponse(err).Code, "the operator has accepted this loss")
	}
	require.NoError(t, srv.Stop(40*time.Second))

	srv, err = harness.Start(t.Context(), opts)
	require.NoError(t, err)
	defer srv.Kill()
	require.Len(t, status(t, srv).Forced, 45, "the record is permanent")
	out, err := operate(t, srv, "force", "1", st.Stores[2].ID+"/1", "--reason", "again", "--i-accept-data-loss")
	require.Error(t, err)
	require.Contains(t, out, "refused: ", "the chain is healthy again")
}

func clientOf(t *testing.T, srv *harness.Server) *minio.Client {
	t.Helper()
	endpoint, accessKey, secretKey := srv.S3, srv.AccessKey, srv.SecretKey
	c, err := minio.New(endpoint, &minio.Options{Creds: credentials.NewStaticV4(accessKey, secretKey, ""), Region: "us-east-1"})
	require.NoError(t, err)
	return c
}

// TestStatusOverTLS requests the status of a server with a self-signed certificate.
func TestStatusOverTLS(t *testing.T) {
	srv := serve(t, true)
	st := status(t, srv)
	require.Equal(t, 3, st.Factor)
	require.Equal(t, 45, st.Chains)
	require.NotNil(t, st.Stores[0].Space)
	require.Eventually(t, func() bool { return status(t, srv).VotersReady == 3 }, time.Minute, 100*time.Millisecond)
}

// newWriters returns a load of eight writers on a new bucket, and its client.
func newWriters(t *testing.T, srv *harness.Server, idle func(context.Context) error) (*load.Load, *load.SDK) {
	transport := &http.Transport{MaxIdleConnsPerHost: 32, DisableCompression: true}
	sdk, err := load.NewSDK(load.Gateway{Address: srv.S3, AccessKey: srv.AccessKey, SecretKey: srv.SecretKey, Transport: transport}, false)
	require.NoError(t, err)
	require.NoError(t, sdk.MakeBucket(t.Context(), "writers"))
	return load.New(load.Config{Buckets: []string{"writers"}, Seed: 3, Clients: load.Writers(8, 30, 6<<20, 0), Prompt: true, Idle: idle}), sdk
}
