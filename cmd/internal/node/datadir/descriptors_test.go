package datadir

import (
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/objectd/vfs"
)

// If the process has no free file descriptor, the write of an identity waits for one, and no
// directory counts as dead.
func TestLackOfDescriptorsIsNotADeadDirectory(t *testing.T) {
	root := t.TempDir()
	dirs := []string{root + "/a", root + "/b", root + "/c"}
	s := open(t, dirs)
	require.NoError(t, s.Form())

	release := takeAllDescriptors(t)
	done := make(chan error, 1)
	go func() {
		_, err := s.Renew(s.Record().Stores[0].ID)
		done <- err
	}()
	begin := time.Now()
	for waiting := int64(0); waiting == 0 && time.Since(begin) < time.Minute; {
		time.Sleep(time.Millisecond)
		_, waiting = vfs.DescriptorWaits()
	}
	release()
	require.NoError(t, <-done)
	require.Equal(t, dirs, s.Dirs())
}

// takeAllDescriptors opens files until there is no free descriptor.
func takeAllDescriptors(t *testing.T) (release func()) {
	var before syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before))
	low := before
	low.Cur = 100
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &low))
	var taken []*os.File
	for {
		f, err := os.Open(os.DevNull)
		if err != nil {
			break
		}
		taken = append(taken, f)
	}
	return func() {
		for _, f := range taken {
			f.Close()
		}
		require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before))
	}
}
