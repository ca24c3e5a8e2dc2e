package e2e

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

// TestIcebergSessionPolicy runs testdata/iceberg_session.py. A role may use a whole warehouse, and a session policy limits PyIceberg
// to one table.
func TestIcebergSessionPolicy(t *testing.T) {
	longtest.Skip(t)
	needOptionalClients(t, "python-iceberg")
	f := plainFront(t)
	out := f.command(t, f.env(t), "python-iceberg", filepath.Join("testdata", "iceberg_session.py"), f.endpoint, t.TempDir())
	require.Contains(t, out, "all checks passed")
}
