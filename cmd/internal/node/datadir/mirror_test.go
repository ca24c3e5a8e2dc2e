package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"

	"github.com/stretchr/testify/require"
)

func TestVerifyFilesRepairsFromMemory(t *testing.T) {
	d := dirs(t, 1)
	s := openAndRecord(t, Config{Dirs: d})
	defer s.Close()
	at := func(name string) string { return filepath.Join(d[0], name) }
	older, err := os.ReadFile(at(FileName))
	require.NoError(t, err)
	require.NoError(t, s.RecordProgress())
	require.NoError(t, os.WriteFile(at("read.crt"), []byte("only read"), 0o644))
	_, err = s.FS().ReadFile(at("read.crt"), 100)
	require.NoError(t, err)
	for _, name := range []string{"map", "restore"} {
		require.NoError(t, dirfile.Write(s.FS(), d[0], name, dirfile.Kind{Name: name, Version: 1}, []byte("body"), 0o600))
	}
	require.NoError(t, s.FS().Remove(at("restore")))
	want := tree(t, d[0])

	require.NoError(t, os.WriteFile(at(FileName), older, 0o600))
	require.NoError(t, os.Remove(at("map")))
	require.NoError(t, os.Truncate(at("read.crt"), 2))
	_, err = s.FS().ReadFile(at("read.crt"), 100)
	require.NoError(t, err)
	for _, names := range [][]string{{FileName, "map", "read.crt"}, nil} {
		repaired, err := s.VerifyFiles(s.Plan().Use[0])
		require.NoError(t, err)
		require.Equal(t, names, repaired)
		require.Equal(t, want, tree(t, d[0]))
	}

	require.NoError(t, os.WriteFile(at("gossip"), []byte("junk"), 0o600))
	_, err = s.FS().ReadFile(at("gossip"), 100)
	require.NoError(t, err)
	_, err = s.VerifyFiles(s.Plan().Use[0])
	require.ErrorIs(t, err, dirfile.ErrDamaged, "memory has no intact copy")
}

func TestADamagedIdentityIsRestoredOnlyForItsOwnStore(t *testing.T) {
	d := dirs(t, 3)
	stores := formNode(t, d).Stores
	require.NoError(t, os.Truncate(filepath.Join(d[2], FileName), 20))
	for _, c := range []struct{ store, used int }{{0, 2}, {2, 3}} {
		s := openAndRecord(t, Config{Dirs: d, StoreOf: func(string) (chain.StoreID, error) { return stores[c.store].ID, nil }})
		require.Equal(t, d[:c.used], s.Dirs())
		s.Close()
	}
}

// Regression: the restored identity had the newest record, so overwritten objects were served.
func TestOlderCopyWithDamagedIdentityIsNotUsed(t *testing.T) {
	d, old := dirs(t, 3), filepath.Join(t.TempDir(), "old")
	id := formNode(t, d).Stores[2].ID
	cfg := Config{Dirs: d, StoreOf: func(string) (chain.StoreID, error) { return id, nil }}
	require.NoError(t, os.CopyFS(old, os.DirFS(d[2])))
	openAndRecord(t, cfg).Close()
	require.NoError(t, os.RemoveAll(d[2]))
	require.NoError(t, os.Rename(old, d[2]))
	require.NoError(t, os.Truncate(filepath.Join(d[2], FileName), 20))
	s := openAndRecord(t, cfg)
	defer s.Close()
	require.Equal(t, d[:2], s.Dirs())
}

// Regression: the spare made the directory an older copy, which --rebuild-identity does not change.
func TestStaleSpareIsNotInstalled(t *testing.T) {
	d := dirs(t, 3)
	id, spare := formNode(t, d).Stores[2].ID, filepath.Join(d[2], spareName)
	cfg := Config{Dirs: d, StoreOf: func(string) (chain.StoreID, error) { return id, nil }}
	stale, err := os.ReadFile(spare)
	require.NoError(t, err)
	openAndRecord(t, cfg).Close()
	require.NoError(t, os.WriteFile(spare, stale, 0o600))
	require.NoError(t, os.Truncate(filepath.Join(d[2], FileName), 20))
	for _, used := range [][]string{d[:2], d} {
		s := openAndRecord(t, cfg)
		require.Equal(t, used, s.Dirs())
		s.Close()
		cfg.RebuildIdentity = d[2:]
	}
}

func TestStaleIdentityIsRestoredUnlessTheDirectoryMayBeOld(t *testing.T) {
	for stale, used := range map[string]int{"identity": 3, "identity and spare": 2, "backup without a spare": 2} {
		d := dirs(t, 3)
		id := formNode(t, d).Stores[2].ID
		cfg := Config{Dirs: d, StoreOf: func(string) (chain.StoreID, error) { return id, nil }}
		s := openAndRecord(t, cfg)
		s.Close()
		old, err := s.cfg.readSpare(d[2])
		require.NoError(t, err)
		openAndRecord(t, cfg).Close()
		write := writeIdentity
		switch stale {
		case "identity and spare":
			write = writeWithSpare
		case "backup without a spare":
			old.HasSpare = false
		}
		require.NoError(t, write(s.cfg.FS, d[2], old))
		s = openAndRecord(t, cfg)
		require.Equal(t, d[:used], s.Dirs(), stale)
		s.Close()
	}
}

func TestAdviceForTheOnlyDamagedIdentityWorks(t *testing.T) {
	d := dirs(t, 1)
	cfg, cluster := Config{Dirs: d, StateDir: t.TempDir()}, formNode(t, d).Cluster
	openAndRecord(t, cfg).Close()
	file, spare := filepath.Join(d[0], FileName), filepath.Join(d[0], spareName)
	require.NoError(t, os.Truncate(file, 20))
	_, err := Open(cfg)
	require.ErrorContains(t, err, "copy "+spare+" to "+file)

	intact, err := os.ReadFile(spare)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, intact, 0o600))
	s := openAndRecord(t, cfg)
	defer s.Close()
	require.Equal(t, cluster, s.Plan().Record.Cluster)
}
