package e2e

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// Regression: the process ended when accept(2) found no free descriptor. A start adapts the number of connections to its
// limit, so this test lowers the limit afterwards.
func TestListenerSurvivesWithoutDescriptors(t *testing.T) {
	srv := serve(t, false)
	n, log := newNeighbour(t, srv), srv.Log.(*tail)
	var old unix.Rlimit
	require.NoError(t, unix.Prlimit(srv.Pid(), unix.RLIMIT_NOFILE, nil, &old))
	require.NoError(t, unix.Prlimit(srv.Pid(), unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 200, Max: old.Max}, nil))
	for range 300 {
		c, err := net.Dial("tcp", srv.S3)
		require.NoError(t, err)
		defer c.Close()
	}
	require.Eventually(t, func() bool { return strings.Contains(log.String(), "accept_failed") }, time.Minute, 50*time.Millisecond, "%s", log)
	require.NoError(t, unix.Prlimit(srv.Pid(), unix.RLIMIT_NOFILE, &old, nil))
	require.NoError(t, n.put(t.Context(), "afterwards", mib), "%s", log)
	require.NotZero(t, turnedAway(t, srv, "accept_failed"))
}
