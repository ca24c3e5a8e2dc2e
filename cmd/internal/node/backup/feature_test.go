package backup

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/node/datadir"
)

// Regression: a backup from before an upgrade lowered the feature level, which hid all accounts.
func TestRestoreKeepsEveryFeatureLevel(t *testing.T) {
	dir, b := t.TempDir(), example()
	b.CA = nil
	set, err := datadir.Open(datadir.Config{Dirs: []string{dir}})
	require.NoError(t, err)
	defer set.Close()
	require.NoError(t, set.Form())
	for level := uint32(chain.FeatureVersions); level <= chain.NewestFeature; level++ {
		require.NoError(t, set.MarkFeature(level))
		require.NoError(t, b.Install(set))
		st, err := readPending(set.FS(), dir)
		require.NoError(t, err)
		require.Equal(t, level, st.Feature)
	}
}
