package keys

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/secrets/rootkey"
)

var sampleKeys = Keys{Pair: Pair{"first", "first-secret"}, Counter: 1, ClusterSecret: [32]byte{1}, Edition: 1}

func sampleRoot(t testing.TB) rootkey.Set {
	root, err := rootkey.Load(rootkey.Settings{Key: strings.Repeat("a", 64)})
	require.NoError(t, err)
	return root
}

// The sample has sampleKeys after both kinds of replacement. Its digest is in the masters' map, so no release may change that.
func TestSealedSample(t *testing.T) {
	locked, err := readFile(dirfile.OS{}, "testdata", "sealed-v2.golden")
	require.NoError(t, err)
	require.True(t, locked.IsLocked())
	k, err := locked.Open(t.Context(), sampleRoot(t))
	require.NoError(t, err)
	require.Equal(t, Pair{"second", "second-secret"}, k.Pair)
	require.True(t, k.HasRetired(sampleKeys.Pair))
	require.Empty(t, k.more)
	require.Equal(t, "ea337798e3d803a12dc6e615121ac800fef7c780c508c9803941a78c45928bb8", k.Digest())
	for _, k := range []Keys{locked, k} {
		require.Equal(t, sampleKeys.FirstAccount(), k.FirstAccount())
		require.Equal(t, sampleKeys.GossipKey(), k.GossipKey())
		require.True(t, k.Supersedes(sampleKeys))
	}
}

// A restore gives the keys of an old backup a high counter. A directory that was absent may return with newer ones.
func TestALaterGenerationBeatsAHigherCounter(t *testing.T) {
	fsys, dirs, restored := dirfile.OS{}, []string{t.TempDir(), t.TempDir()}, sampleKeys
	restored.Counter = 1 << 30
	newer, err := sampleKeys.WithNewSecret(1, time.Now()).Seal(t.Context(), sampleRoot(t))
	require.NoError(t, err)
	require.NoError(t, Write(fsys, dirs[0], restored))
	require.True(t, Need(Node{}, fsys, dirs, newer))
	require.NoError(t, Write(fsys, dirs[1], newer))
	require.False(t, Need(Node{}, fsys, dirs, restored))

	_, err = Load(Node{}, fsys, dirs, Pair{}, false)
	require.NoError(t, err)
	require.True(t, Read(fsys, dirs)[0].Keys.HasSecretOf(newer))
	require.NoFileExists(t, filepath.Join(dirs[0], OldFileName))
}

func TestANewClusterWritesNothingWithoutItsRootKey(t *testing.T) {
	dir := t.TempDir()
	root, err := rootkey.Load(rootkey.Settings{KeyFile: filepath.Join(dir, "absent")})
	require.NoError(t, err)
	_, err = Load(Node{Root: root}, dirfile.OS{}, []string{dir}, Pair{}, true)
	require.ErrorContains(t, err, "kms-key-file")
	require.NoFileExists(t, filepath.Join(dir, FileName))
}

func FuzzSealedBody(f *testing.F) {
	for _, root := range []rootkey.Set{{}, sampleRoot(f)} {
		k, err := sampleKeys.WithNewSecret(1, time.Unix(1, 0).UTC()).Seal(f.Context(), root)
		require.NoError(f, err)
		body, err := k.Marshal()
		require.NoError(f, err)
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		k, err := Unmarshal(body)
		if err != nil {
			require.ErrorIs(t, err, dirfile.ErrDamaged)
			return
		}
		require.True(t, k.HasSecretOf(k))
		require.Len(t, k.GossipKey(), 32)
		if k, err = k.Open(t.Context(), sampleRoot(t)); err == nil {
			require.NoError(t, k.Validate())
		}
	})
}
