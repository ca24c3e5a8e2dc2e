package e2e

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// unprivileged returns a new directory and a command that runs a server as its owner, who is not root: no
// permission keeps root out.
func unprivileged(t *testing.T) (root string, wrap []string) {
	t.Helper()
	root = t.TempDir()
	if os.Geteuid() != 0 {
		return root, nil
	}
	if _, err := exec.LookPath("setpriv"); err != nil {
		t.Skip("root has access to every directory, and setpriv is not installed")
	}
	const nobody = 65534
	for _, dir := range []string{binDir, filepath.Dir(root)} {
		require.NoError(t, os.Chmod(dir, 0o755))
	}
	require.NoError(t, os.Chown(root, nobody, nobody))
	return root, []string{"setpriv", fmt.Sprint("--reuid=", nobody), fmt.Sprint("--regid=", nobody), "--clear-groups"}
}

// Regression: after seconds without access to the directory above the data directories, all stores had failed, and
// nothing could be written until a restart.
func TestStoresOutlastALossOfPermissions(t *testing.T) {
	longtest.Skip(t)
	bin, err := binary()
	require.NoError(t, err)
	root, wrap := unprivileged(t)
	data, log := filepath.Join(root, "data"), &tail{}
	opts := harness.Options{Binary: bin, Log: log, Wrap: wrap, StateDir: filepath.Join(root, "state")}
	for i := range 3 {
		opts.Dirs = append(opts.Dirs, filepath.Join(data, fmt.Sprint("d", i+1)))
	}
	srv, err := harness.Start(t.Context(), opts)
	require.NoError(t, err, "%s", log)
	defer srv.Kill()
	c := clientOf(t, srv)
	require.NoError(t, c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{}))
	o := &goneObjects{t: t, c: c}
	require.NoError(t, o.put())

	info, err := os.Stat(data)
	require.NoError(t, err)
	allow := func() { _ = os.Chmod(data, info.Mode()) }
	defer allow()
	require.NoError(t, os.Chmod(data, 0))
	big := make(chan error, 1)
	go func() { // needs new files on all disks
		b := make([]byte, 200*mib)
		_, err := c.PutObject(t.Context(), "bucket", "big", bytes.NewReader(b), int64(len(b)), minio.PutObjectOptions{DisableMultipart: true})
		big <- err
	}()
	time.Sleep(4 * time.Second)
	out, err := operate(t, srv, "status", "--verbose")
	require.NoError(t, err)
	require.Contains(t, out, "permission denied")
	require.Contains(t, out, "Give the server access to")
	allow()

	require.NoError(t, <-big, "%s", log)
	for range 10 {
		require.NoError(t, o.put(), "%s", log)
	}
	o.readAll()
	for _, s := range status(t, srv).Stores {
		require.True(t, s.Serves(), "%+v\n%s", s, log)
	}
	require.NotContains(t, log.String(), "store failed")
	require.Contains(t, log.String(), "directory is accessible again")
	require.NoError(t, srv.Stop(time.Minute))
}
