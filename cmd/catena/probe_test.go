package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/cli"
)

// SIGTERM once had no effect while a start waited for a disk.
func TestSignalEndsAStartThatHangs(t *testing.T) {
	hang := make(chan struct{})
	defer close(hang)
	var log bytes.Buffer
	env := cli.Env{Stdout: &log, Stderr: &log, Probe: func(string) error {
		_ = syscall.Kill(os.Getpid(), syscall.SIGTERM)
		<-hang
		return errors.New("no response") // so the start creates nothing after the test
	}}
	root := t.TempDir()
	args := []string{"server", "--s3", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--state-dir", filepath.Join(root, "state"), filepath.Join(root, "a")}
	require.Equal(t, cli.ExitOK, cli.Run(t.Context(), newRoot, env, args))
	require.Contains(t, log.String(), "stopped before the directories were open")
}
