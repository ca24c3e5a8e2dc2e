package store

import (
	"archive/zip"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/objectd/vfs"
)

// TestReleasedStores opens stores that a release left after random work and a power cut. They have copied records, reused segments,
// clones, quarantined chunks and unfinished snapshots. NAME.json and NAME-rebuilt.json are what the release itself read from NAME,
// with its rows and without them. The checks that later releases added must not take anything in them for damage.
func TestReleasedStores(t *testing.T) {
	samples, err := zip.OpenReader("testdata/stores-4ac685bf.zip")
	require.NoError(t, err)
	defer samples.Close()
	names, err := fs.Glob(samples, "*.json")
	require.NoError(t, err)
	require.NotEmpty(t, names)
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			base, isRebuilt := strings.CutSuffix(strings.TrimSuffix(name, ".json"), "-rebuilt")
			files, err := fs.Sub(samples, base)
			require.NoError(t, err)
			cfg := testConfig(vfs.NewOS())
			cfg.Dir = t.TempDir()
			require.NoError(t, os.CopyFS(cfg.Dir, files))
			if isRebuilt {
				require.NoError(t, os.RemoveAll(filepath.Join(cfg.Dir, rowsDir)))
			} else {
				report, err := Check(cfg)
				require.NoError(t, err)
				require.Empty(t, report.Findings)
			}

			s, err := Open(cfg)
			require.NoError(t, err)
			defer func() { require.NoError(t, s.Close()) }()
			want, err := fs.ReadFile(samples, name)
			require.NoError(t, err)
			require.Equal(t, string(want), contents(t, s))

			require.NoError(t, s.Maintain())
			pass, err := verifyPass(s)
			require.NoError(t, err)
			require.Empty(t, pass.DamagedPayloads)
			require.False(t, s.HadDamage())
		})
	}
}
