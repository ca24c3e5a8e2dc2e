package scrub

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"catena/chain"
	"catena/objectd/store"
)

// priorityTarget records the I/O priority of its last step.
type priorityTarget struct {
	fakeTarget
	priority uintptr
	errno    unix.Errno
}

func (p *priorityTarget) Verify(store.Cursor) (store.Step, error) {
	p.priority, _, p.errno = unix.Syscall(unix.SYS_IOPRIO_GET, ioprioWhoProcess, 0, 0)
	return store.Step{}, nil
}

func TestStepsHaveALowIOPriority(t *testing.T) {
	target := &priorityTarget{}
	require.NoError(t, New(Config{}, chain.StoreID{1}, target, slog.New(slog.DiscardHandler)).step(t.Context()))
	if target.errno != 0 {
		t.Skip("ioprio_get:", target.errno)
	}
	require.EqualValues(t, lowestBestEffort, target.priority)
}
