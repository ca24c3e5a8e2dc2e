package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// TestServerWithoutAnIdentityFile removes or damages the identity of a directory. The server
// restores it from the others. The start fails only
// without a majority, and --rebuild-identity brings the directories back.
func TestServerWithoutAnIdentityFile(t *testing.T) {
	longtest.Skip(t)
	bin, err := binary()
	require.NoError(t, err)
	for _, how := range []string{"gone", "damaged"} {
		t.Run(how, func(t *testing.T) {
			root, log := t.TempDir(), &tail{}
			opts := harness.Options{Binary: bin, Log: log, Dirs: harness.Dirs(root, 3), StateDir: noStateDir}
			srv, err := harness.Start(t.Context(), opts)
			require.NoError(t, err, "%s", log)
			c := clientOf(t, srv)
			require.NoError(t, c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
			_, err = c.PutObject(t.Context(), "bucket", "key", strings.NewReader("bytes"), 5, minio.PutObjectOptions{})
			require.NoError(t, err)
			srv.Kill()

			lose := func(dir string) {
				file := filepath.Join(dir, "identity")
				if how == "gone" {
					require.NoError(t, os.Remove(file))
					return
				}
				require.NoError(t, os.WriteFile(file, []byte("not an identity"), 0o600))
			}
			lose(opts.Dirs[1])
			srv, err = harness.Start(t.Context(), opts)
			require.NoError(t, err, "%s", log)
			defer func() { srv.Kill() }()
			require.Eventually(t, func() bool { return strings.Contains(log.String(), "restored the identity file of "+opts.Dirs[1]) }, time.Minute, 10*time.Millisecond)
			require.NoError(t, srv.WaitMetric(t.Context(), "catena_master_voters_missing", 0))
			_, err = clientOf(t, srv).StatObject(t.Context(), "bucket", "key", minio.StatObjectOptions{})
			require.NoError(t, err)
			srv.Kill()

			lose(opts.Dirs[0])
			lose(opts.Dirs[1])
			_, err = harness.Start(t.Context(), opts)
			require.ErrorIs(t, err, harness.ErrEnded)
			require.Contains(t, log.String(), "only 1 of the 3 recorded voters are present")
			require.Contains(t, log.String(), "stop the server and run `catena recover DIR...`")

			opts.Args = []string{"--rebuild-identity", opts.Dirs[0], "--rebuild-identity", opts.Dirs[1]}
			srv, err = harness.Start(t.Context(), opts)
			require.NoError(t, err, "%s", log)
			_, err = clientOf(t, srv).StatObject(t.Context(), "bucket", "key", minio.StatObjectOptions{})
			require.NoError(t, err)
		})
	}
}

// TestMissingFoldersAreNoNewCluster moves the same folder of every data directory away, as if disks that belong there
// were not mounted. The server must not start with an empty cluster in place of the old one.
func TestMissingFoldersAreNoNewCluster(t *testing.T) {
	longtest.Skip(t)
	bin, err := binary()
	require.NoError(t, err)
	root := t.TempDir()
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	o := &goneObjects{t: t}
	start := func() (*harness.Server, *tail, error) {
		log := &tail{}
		srv, err := harness.Start(t.Context(), harness.Options{Binary: bin, Log: log, Dirs: dirs})
		if err == nil {
			o.c = clientOf(t, srv)
		}
		return srv, log, err
	}
	srv, log, err := start()
	require.NoError(t, err, "%s", log)
	require.NoError(t, o.c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
	require.NoError(t, o.put())
	require.NoError(t, srv.Stop(30*time.Second), "%s", log)
	for folder, message := range map[string]string{
		"store": "the data of all stores is missing: " + filepath.Join(dirs[0], "store"),
		"raft":  "the log of the master in " + dirs[0] + " cannot be used",
	} {
		t.Run(folder, func(t *testing.T) {
			for _, d := range dirs {
				require.NoError(t, os.Rename(filepath.Join(d, folder), d+".away"))
			}
			_, log, err := start()
			require.ErrorIs(t, err, harness.ErrEnded)
			require.Contains(t, log.String(), message)
			for _, d := range dirs {
				require.NoError(t, os.RemoveAll(filepath.Join(d, folder)))
				require.NoError(t, os.Rename(d+".away", filepath.Join(d, folder)))
			}
			srv, log, err := start()
			require.NoError(t, err, "%s", log)
			o.readAll()
			require.NoError(t, srv.Stop(30*time.Second), "%s", log)
		})
	}
}

// TestSnapshotsOfARunningServerAreOlder restores the identities of two directories from before the server stopped. The
// server took such snapshots for current, and its new writes replaced those that only the third directory had.
func TestSnapshotsOfARunningServerAreOlder(t *testing.T) {
	longtest.Skip(t)
	bin, err := binary()
	require.NoError(t, err)
	root, log := t.TempDir(), &tail{}
	dirs := []string{filepath.Join(root, "d1"), filepath.Join(root, "d2"), filepath.Join(root, "d3")}
	options := harness.Options{Binary: bin, Log: log, Dirs: dirs, StateDir: noStateDir}
	srv, err := harness.Start(t.Context(), options)
	require.NoError(t, err, "%s", log)
	require.Eventually(t, func() bool { return strings.Contains(log.String(), "serving S3") }, time.Minute, 10*time.Millisecond)
	snapshots := map[string][]byte{}
	for _, d := range dirs[:2] {
		file := filepath.Join(d, "identity")
		snapshots[file], err = os.ReadFile(file)
		require.NoError(t, err)
	}
	require.NoError(t, srv.Stop(30*time.Second), "%s", log)
	for file, content := range snapshots {
		require.NoError(t, os.WriteFile(file, content, 0o600))
	}
	_, err = harness.Start(t.Context(), options)
	require.ErrorIs(t, err, harness.ErrEnded)
	require.Contains(t, log.String(), "has only an older copy")
}
