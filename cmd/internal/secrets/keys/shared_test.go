package keys

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/dirfile"
)

func TestSharedKeysAreNeitherCreatedNorReplaced(t *testing.T) {
	dirs, other := []string{t.TempDir(), t.TempDir()}, Pair{"OTHER", "other-secret"}
	_, err := LoadShared(Node{}, dirfile.OS{}, dirs)
	require.ErrorContains(t, err, "from a directory of another node")

	first, err := Load(Node{}, dirfile.OS{}, dirs[:1], Pair{}, true)
	require.NoError(t, err)
	_, err = LoadShared(Node{}, dirfile.OS{}, dirs)
	require.NoError(t, err)
	d, err := LoadShared(Node{}, dirfile.OS{}, dirs[1:])
	require.NoError(t, err)
	require.True(t, d.Keys.equal(first.Keys))
	require.Equal(t, first.Keys.GossipKey(), d.Keys.GossipKey())

	err = d.Keys.CheckGiven(other)
	require.ErrorContains(t, err, "differ from the cluster's")
	require.NotContains(t, err.Error(), other.Secret)
	for _, given := range []Pair{{}, first.Keys.Pair} {
		require.NoError(t, d.Keys.CheckGiven(given))
	}
	require.NotEqual(t, first.Keys.GossipKey(), Keys{}.GossipKey())
}
