package e2e

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

// The runtime's monitor thread exists before the server's code runs, so it cannot inherit the slack.
func TestAllThreadsGetTheTimerSlack(t *testing.T) {
	longtest.Skip(t)
	if own, _ := os.ReadFile("/proc/self/timerslack_ns"); string(own) != "50000\n" {
		t.Skip("the server keeps an inherited slack that is not the default")
	}
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", serve(t, false).Pid()))
	require.NoError(t, err)
	require.Greater(t, len(threads), 1)
	for _, thread := range threads {
		slack, err := os.ReadFile("/proc/" + thread.Name() + "/timerslack_ns")
		if errors.Is(err, fs.ErrPermission) {
			t.Skip("reading the slack of another process needs CAP_SYS_NICE")
		}
		require.NoError(t, err)
		require.Equal(t, "400000\n", string(slack), "thread %s", thread.Name())
	}
}
