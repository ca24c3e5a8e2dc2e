package e2e

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"

	"github.com/stretchr/testify/require"
)

// Regression: a new master key changed the id of the first account, which lost its buckets and users.
func TestBucketsAndUsersSurviveANewMasterKey(t *testing.T) {
	longtest.Skip(t)
	c := newConsole(t, "--buckets", "kept")
	c.run("user add alice --policy readwrite --bucket kept")
	require.NoError(t, c.srv.Stop(40*time.Second))
	opts := c.srv.Options
	for _, dir := range opts.Dirs {
		require.NoError(t, os.Remove(filepath.Join(dir, "keys")))
	}
	opts.Args = []string{"--new-cluster-secret"}
	var err error
	c.srv, err = harness.Start(t.Context(), opts)
	require.NoError(t, err)
	defer c.srv.Kill()

	buckets, err := clientOf(t, c.srv).ListBuckets(t.Context())
	require.NoError(t, err)
	require.Len(t, buckets, 1)
	require.Empty(t, c.write(c.pair("key add alice"), "kept"))
}
