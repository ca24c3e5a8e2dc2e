package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

// TestRunbook runs the manual's procedures. The script checks their effects and the objects.
func TestRunbook(t *testing.T) {
	longtest.Skip(t)
	for _, name := range []string{"bash", "curl", "jq", "openssl"} {
		requireProgram(t, name)
	}
	bin, err := binary()
	require.NoError(t, err)
	// The commands wait for up to an hour, which suits real disks.
	ctx, cancel := context.WithTimeout(t.Context(), 6*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(deploy, "runbook"))
	cmd.Env = append(os.Environ(), "TMPDIR="+t.TempDir(), "CATENA_LOCAL_BINARY="+bin, "CATENA_LOCAL_FLAGS=--tablets 2 --data-chains 3")
	// The script handles a signal only after its current command ends, so the whole group gets it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 30 * time.Second
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "All procedures passed")
}
