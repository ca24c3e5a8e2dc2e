package rescue

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/rig/fixture"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/server"
	"catena/master"
)

// formedDirs returns three locked directories whose masters have logs.
func formedDirs(t *testing.T) *datadir.Set {
	set, err := datadir.Open(datadir.Config{Dirs: []string{t.TempDir(), t.TempDir(), t.TempDir()}})
	require.NoError(t, err)
	require.NoError(t, set.Form())
	rec := set.Record()
	cfg := master.Config{Cluster: rec.Cluster, Recorded: rec.Voters()}
	for _, u := range set.Plan().Use {
		d, err := server.MasterDir(u, server.NewFS())
		require.NoError(t, err)
		cfg.Dirs = append(cfg.Dirs, d)
	}
	s, err := master.Start(cfg)
	require.NoError(t, err)
	require.NoError(t, s.Close())
	return set
}

func TestLostKeysOfASharedNodeDoNotRestoreTheMasters(t *testing.T) {
	set := formedDirs(t)
	defer set.Close()
	require.NoError(t, set.Share())
	lostKeys, lostMasters := findLosses(set, set.Record(), keys.Keys{}, false)
	require.True(t, lostKeys)
	require.False(t, lostMasters)
}

func TestBackupReplacesOnlyABackupOfTheSameCluster(t *testing.T) {
	longtest.Skip(t)
	file := filepath.Join(t.TempDir(), "backup")
	for _, passphrase := range []string{"the first", "the second"} {
		require.NoError(t, saveBackup(file, fixture.BackupOf(chain.ClusterID{1}), passphrase))
	}
	require.ErrorContains(t, saveBackup(file, fixture.BackupOf(chain.ClusterID{2}), "the third"), "another cluster")
	require.NoError(t, os.WriteFile(file, []byte("notes\n"), 0o600))
	require.ErrorContains(t, saveBackup(file, fixture.BackupOf(chain.ClusterID{1}), "the third"), "not replacing")
}

func TestRestoreFindsThePassphrase(t *testing.T) {
	longtest.Skip(t)
	dir, b := t.TempDir(), fixture.BackupOf(chain.ClusterID{1})
	r := restoreRequest{file: filepath.Join(dir, "backup")}
	open := func() error { _, err := r.openBackup(t.Context(), cli.Env{}); return err }
	require.NoError(t, saveBackup(r.file, b, b.Keys.Secret))
	require.ErrorContains(t, open(), `the secret key that access key "OPERATOR" had`)
	r.settings.SecretKey = b.Keys.Secret
	require.NoError(t, open())
	r.settings.SecretKey, r.settings.Dirs = "another key", []string{t.TempDir(), dir}
	require.NoError(t, keys.Write(dirfile.OS{}, dir, b.Keys))
	require.NoError(t, open())

	r.passphraseFile = filepath.Join(dir, "passphrase")
	for text, want := range map[string]string{"\n": "want at least 8", strings.Repeat("x", 1025): "larger than 1KiB", "not this one": "wrong passphrase"} {
		require.NoError(t, os.WriteFile(r.passphraseFile, []byte(text), 0o600))
		require.ErrorContains(t, open(), want)
	}
	require.NoError(t, os.WriteFile(r.passphraseFile, []byte("\ufeff"+b.Keys.Secret+" \r\n"), 0o600))
	require.NoError(t, open())
}

func TestPassphraseIsFirstTriedByteForByte(t *testing.T) {
	path := filepath.Join(t.TempDir(), "passphrase")
	for file, want := range map[string][]string{
		" two words\r\n":                     {" two words"},
		"\ufefftwo words \r\n":               {"\ufefftwo words ", "two words"},
		"\xff\xfew\x00o\x00r\x00d\x00\n\x00": {"\xff\xfew\x00o\x00r\x00d\x00\n\x00", "word"},
	} {
		require.NoError(t, os.WriteFile(path, []byte(file), 0o600))
		got, err := (&restoreRequest{passphraseFile: path}).passphrases(t.Context(), cli.Env{})
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestGiveUpResolvesNames(t *testing.T) {
	id := func(digits string) string { return digits + strings.Repeat("0", 32-len(digits)) }
	r := &adminapi.Restore{Awaited: []adminapi.AwaitedStore{
		{Store: id("aaaa1"), Node: id("bbbb"), Host: "h1"}, {Store: id("aaaa2"), Node: id("bbbb"), Host: "h1"}, {Store: id("cccc")},
	}}
	for name, want := range map[string]int{"h1": 2, "bbbb": 2, "aaaa2": 1, "aaaa": 0, "h2": 0, "": 0} {
		stores, err := resolveAwaited(r, []string{name})
		require.Len(t, stores, want, name)
		require.Equal(t, want == 0, err != nil, name)
	}
}

func TestRestoreHasTheFlagsThatSelectDirectories(t *testing.T) {
	for _, name := range []string{"new-store", "older-state", "replaced-store", "rebuild-identity"} {
		require.NotNil(t, RestoreCommand(cli.Env{}).Flag(name), name)
	}
}

func TestRestoreExplainsFlagsThatItLacks(t *testing.T) {
	err := explainOverrides(errors.New("join as a new node with --join TOKEN@HOST"))
	require.ErrorContains(t, err, "give this command an empty one")
	require.EqualError(t, explainOverrides(errors.New("no data directory")), "no data directory")
}
