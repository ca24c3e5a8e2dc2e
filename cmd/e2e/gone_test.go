package e2e

import (
	"bytes"
	"fmt"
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
	"github.com/stretchr/testify/require"
)

// TestDirectoryIsRemovedWhileRunning removes one of three directories while the server runs. The
// status reports its store as failed within seconds, and reads and writes continue. An empty
// directory at the same path is filled without a restart.
func TestDirectoryIsRemovedWhileRunning(t *testing.T) {
	longtest.Skip(t)
	bin, err := binary()
	require.NoError(t, err)
	root, log := t.TempDir(), &tail{}
	opts := harness.Options{Binary: bin, Log: log, Dirs: []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}}
	srv, err := harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	defer func() { srv.Kill() }()
	c := clientOf(t, srv)
	require.NoError(t, c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
	o := &goneObjects{t: t, c: c}
	for range 20 {
		require.NoError(t, o.put())
	}

	lost := opts.Dirs[0]
	for os.RemoveAll(lost) != nil { // fails if the server creates files meanwhile
		time.Sleep(time.Millisecond)
	}
	began := time.Now()
	i := slices.IndexFunc(status(t, srv).Stores, func(s adminapi.Store) bool { return s.Path == lost })
	require.GreaterOrEqual(t, i, 0)
	for status(t, srv).Stores[i].State != "failed" {
		require.Less(t, time.Since(began), time.Minute, "status does not report it\n%s", log)
		time.Sleep(100 * time.Millisecond)
	}
	st := status(t, srv).Stores[i]
	require.Contains(t, st.Reason, "its directory is gone")
	require.False(t, st.Full)
	failed, err := srv.Metric(t.Context(), "catena_store_failed")
	require.NoError(t, err)
	require.Equal(t, 1.0, failed)
	// All puts succeed again.
	for o.put() != nil {
		require.Less(t, time.Since(began), time.Minute, "puts are refused\n%s", log)
	}
	require.NoError(t, os.Mkdir(lost, 0o700))
	for range 40 {
		require.NoError(t, o.put(), "%s", log)
	}
	o.readAll()
	for began = time.Now(); ; time.Sleep(200 * time.Millisecond) {
		st := status(t, srv)
		if st.Chains > 0 && st.Below == 0 && st.VotersReady == st.VotersWanted {
			break
		}
		require.Less(t, time.Since(began), 3*time.Minute, "the new directory is not filled: %+v\n%s", st, log)
	}
	require.Greater(t, onDisk(t, []string{lost}), int64(mib))
	failed, err = srv.Metric(t.Context(), "catena_store_failed")
	require.NoError(t, err)
	require.Zero(t, failed, "the alert ends")
	require.NoError(t, o.put())
	o.readAll()
}

// goneObjects writes objects, some of them large enough for chunks, and keeps a list of those whose
// put succeeded.
type goneObjects struct {
	t    *testing.T
	c    *minio.Client
	kept []load.Content
	n    int
}

func (o *goneObjects) put() error {
	o.n++
	v := load.Content{Seed: uint64(o.n), Size: []int64{1000, 300_000}[o.n%2]}
	b := v.Bytes()
	_, err := o.c.PutObject(o.t.Context(), "bucket", fmt.Sprint(o.n), bytes.NewReader(b), int64(len(b)), minio.PutObjectOptions{DisableMultipart: true})
	if err == nil {
		o.kept = append(o.kept, v)
	}
	return err
}

func (o *goneObjects) readAll() {
	o.t.Helper()
	for _, v := range o.kept {
		r, err := o.c.GetObject(o.t.Context(), "bucket", fmt.Sprint(v.Seed), minio.GetObjectOptions{})
		require.NoError(o.t, err)
		var got bytes.Buffer
		_, err = got.ReadFrom(r)
		require.NoError(o.t, err)
		require.True(o.t, bytes.Equal(v.Bytes(), got.Bytes()), v.Seed)
	}
}

// noStateDir is a state directory that cannot be created. A server with it has no witness, and needs a majority of its directories.
const noStateDir = os.DevNull + "/state"

// TestAdviceForTwoLostDirectories removes two of three directories of a server without a witness. For one lost directory, status
// advises an empty directory. For two it must not, because a start needs the records of
// two masters.
func TestAdviceForTwoLostDirectories(t *testing.T) {
	longtest.Skip(t)
	bin, err := binary()
	require.NoError(t, err)
	root, log := t.TempDir(), &tail{}
	opts := harness.Options{Binary: bin, Log: log, Dirs: harness.Dirs(root, 3), StateDir: noStateDir}
	srv, err := harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	defer srv.Kill()
	failed := func() (n int) {
		for _, s := range status(t, srv).Stores {
			if s.State == "failed" {
				n++
			}
		}
		return n
	}
	for i, dir := range opts.Dirs[:2] {
		require.NoError(t, os.Rename(dir, dir+".lost"))
		for until := time.Now().Add(time.Minute); failed() <= i; time.Sleep(100 * time.Millisecond) {
			require.True(t, time.Now().Before(until), "status does not report it\n%s", log)
		}
		out, err := operate(t, srv, "status", "--verbose")
		require.NoError(t, err)
		require.Equal(t, i == 0, strings.Contains(out, "put an empty directory in its place"), out)
		require.Equal(t, i == 1, strings.Contains(out, "Do not touch disk"), out)
		require.Equal(t, i == 1, strings.Contains(out, "Reads and writes can fail"), out)
		require.Equal(t, 2*i, strings.Count(out, "Do not empty or replace its directory yet: a start needs the cluster's own records from 2 of 3 disks"), out)

		out, err = operate(t, srv, "status")
		require.NoError(t, err)
		require.Equal(t, i == 0, strings.Contains(out, "catena store replace"), out)
		require.Equal(t, i == 1, strings.Contains(out, "Do not touch disk "+opts.Dirs[2]), out)
		require.Equal(t, 2*i, strings.Count(out, "Do not empty or replace its directory"), out)
	}
	missing, err := srv.Metric(t.Context(), "catena_master_voters_missing")
	require.NoError(t, err)
	require.EqualValues(t, 3, missing, "an alert on > 0 fires")
	require.NotContains(t, log.String(), "%!")

	// Follow the advice, and bring the directories back.
	srv.Kill()
	for _, dir := range opts.Dirs[:2] {
		require.NoError(t, os.Rename(dir+".lost", dir))
	}
	again, err := harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	again.Kill()
}
