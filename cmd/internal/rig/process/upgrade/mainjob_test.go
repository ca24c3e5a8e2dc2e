//go:build upgrade

package upgrade

import (
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"

	"github.com/stretchr/testify/require"
)

// clients is the directory of cmd/e2e/install.sh, or empty.
var clients = os.Getenv("CATENA_E2E")

// TestMainJob stores a tree with the aws CLI and a backup with restic in each release, and reads both from today's binary.
func TestMainJob(t *testing.T) {
	longtest.Skip(t)
	if clients == "" && os.Getenv("CATENA_E2E_REQUIRED") == "" {
		t.Skip("set CATENA_E2E to the directory of cmd/e2e/install.sh")
	}
	tree := makeTree(t)
	for _, b := range releases(t) {
		t.Run(b.name, func(t *testing.T) {
			h := newHost(t, 3)
			h.start(b)
			if b.level < chain.FeatureGrowth {
				h.fillMastersLog()
			}
			h.client("aws", "s3", "mb", "s3://tree")
			h.client("aws", "s3", "sync", "--only-show-errors", tree, "s3://tree")
			h.client("restic", "init")
			h.client("restic", "backup", "--exclude-larger-than=200M", tree)
			if b.level < chain.FeatureGrowth {
				h.await("a snapshot of the masters", func() bool { return len(h.snapshots()) > 0 })
			}

			readBack := func() {
				back := t.TempDir()
				h.client("aws", "s3", "sync", "--only-show-errors", "s3://tree", back)
				_, err := harness.Output(exec.Command("diff", "-r", "--brief", tree, back))
				require.NoError(t, err)
				require.NoError(t, os.RemoveAll(back))
				h.client("restic", "check", "--read-data")
				h.fsck()
			}
			h.start(today)
			readBack()
			if b.level < today.level {
				h.run("upgrade")
				h.start(today)
				readBack()
			}
		})
	}
}

// fillMastersLog sends enough commands for a snapshot. The first release looks for that only every few minutes,
// so the short tests have no snapshot of it.
func (h *host) fillMastersLog() {
	for range 130 {
		h.run("factor", "2")
		h.run("factor", "3")
	}
	h.awaitCopies()
}

// makeTree returns a directory with many small files, and large ones that the aws CLI uploads in 1, 16, 17, 65 and 128 parts.
func makeTree(t *testing.T) string {
	goRoot, err := harness.Output(exec.Command("go", "env", "GOROOT"))
	require.NoError(t, err)
	tree := t.TempDir()
	require.NoError(t, os.CopyFS(filepath.Join(tree, "source"), os.DirFS(filepath.Join(strings.TrimSpace(goRoot), "src", "net"))))
	for _, size := range []int64{0, 8 * mib, 128 * mib, 129 * mib, 513 * mib, 1024 * mib} {
		f, err := os.Create(filepath.Join(tree, fmt.Sprint("random-", size)))
		require.NoError(t, err)
		_, err = io.CopyN(f, rand.Reader, size)
		require.NoError(t, err)
		require.NoError(t, f.Close())
	}
	return tree
}

// client runs a real client without the user's configuration, and requires success.
func (h *host) client(name string, args ...string) {
	h.t.Helper()
	if name == "aws" {
		args = append(args, "--endpoint-url", h.Endpoint())
	}
	cmd := exec.CommandContext(h.t.Context(), filepath.Join(clients, "bin", name), args...)
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + h.t.TempDir(), "AWS_EC2_METADATA_DISABLED=true", "AWS_DEFAULT_REGION=" + region,
		"AWS_ACCESS_KEY_ID=" + h.AccessKey, "AWS_SECRET_ACCESS_KEY=" + h.SecretKey,
		"RESTIC_REPOSITORY=s3:" + h.Endpoint() + "/restic", "RESTIC_PASSWORD=only for this test",
	}
	out, err := harness.Output(cmd)
	require.NoError(h.t, err)
	h.t.Logf("%s %s\n%s", name, args, out)
}
