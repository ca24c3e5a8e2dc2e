package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/backup"
	"catena/cmd/internal/dirfile"
	"catena/cmd/internal/identity"
	"catena/cmd/internal/keys"
	"catena/master"
	"catena/master/state"
)

// backupOf returns the backup of a single process.
func backupOf(cluster chain.ClusterID) *backup.Backup {
	return &backup.Backup{State: &state.State{Cluster: cluster, Version: 7}, Keys: keys.Keys{Pair: operatorKeys().Pair, Counter: 1, ClusterSecret: [32]byte{1}}}
}

// backupFor returns that backup as a server sends it.
func backupFor(t *testing.T, cluster chain.ClusterID) []byte {
	data, err := backupOf(cluster).Encode(operatorKeys().Secret)
	require.NoError(t, err)
	return data
}

// formedDirs returns three locked directories whose masters have logs.
func formedDirs(t *testing.T) *identity.Set {
	set, err := identity.Open(identity.Config{Dirs: []string{t.TempDir(), t.TempDir(), t.TempDir()}})
	require.NoError(t, err)
	require.NoError(t, set.Form())
	rec := set.Record()
	cfg := master.Config{Cluster: rec.Cluster, Recorded: rec.Voters()}
	for _, u := range set.Plan().Use {
		d, err := masterDir(u, newFS())
		require.NoError(t, err)
		cfg.Dirs = append(cfg.Dirs, d)
	}
	s, err := master.Start(cfg)
	require.NoError(t, err)
	require.NoError(t, s.Close())
	return set
}

func TestRestoreRefusesMistakes(t *testing.T) {
	longtest.Skip(t)
	set := formedDirs(t)
	dirs, file, good := set.Dirs(), filepath.Join(t.TempDir(), "backup"), backupFor(t, set.Record().Cluster)
	restore := func(data []byte, dirs ...string) (code int, stderr string) {
		require.NoError(t, os.WriteFile(file, data, 0o600))
		code, _, stderr = command(t, []string{"AWS_SECRET_ACCESS_KEY=" + operatorKeys().Secret}, append([]string{"restore", file}, dirs...)...)
		return code, stderr
	}
	refuses := func(want string, data []byte, dirs ...string) {
		t.Helper()
		code, stderr := restore(data, dirs...)
		require.Equal(t, exitFailed, code, stderr)
		require.Contains(t, stderr, want)
		require.NoFileExists(t, filepath.Join(dirs[0], "restore"))
	}
	require.NoError(t, keys.Write(set.FS(), dirs[0], backupOf(set.Record().Cluster).Keys))
	refuses("another process", good, dirs...)
	set.Close()
	refuses("not a usable backup: damaged", good[:len(good)-1], dirs...)
	refuses("but the backup to cluster", backupFor(t, chain.ClusterID{1}), dirs...)
	refuses("A backup has no objects", good, t.TempDir())
	refuses("still have their logs", good, dirs...)

	for _, dir := range dirs[1:] {
		require.NoError(t, os.RemoveAll(dir))
	}
	code, stderr := restore(good, dirs[0])
	require.Equal(t, exitOK, code, stderr)
	set, err := identity.Open(identity.Config{Dirs: dirs[:1]})
	require.NoError(t, err, "the directory that is left can start alone")
	defer set.Close()
	r := backup.Load(set, quiet())
	require.EqualValues(t, 7, r.Backup.Version)
	require.NoError(t, r.Save(3))
	require.NoError(t, r.Done())
	r = backup.Load(set, quiet())
	require.Nil(t, r.Backup)
	require.EqualValues(t, 3, r.Number)
}

// Regression: only empty directories got the keys from a backup.
func TestRestoreWritesLostKeys(t *testing.T) {
	longtest.Skip(t)
	set := formedDirs(t)
	set.Close()
	dirs, cluster, file := set.Dirs(), set.Record().Cluster, filepath.Join(t.TempDir(), "backup")
	restore := func(data []byte, dirs []string) string {
		loseKeys(t, dirs)
		require.NoError(t, os.WriteFile(file, data, 0o600))
		_, stdout, stderr := command(t, operatorEnv("127.0.0.1:1"), append([]string{"restore", file}, dirs...)...)
		return stdout + stderr
	}
	require.Contains(t, restore(backupFor(t, chain.ClusterID{1}), dirs), "but the backup to cluster")
	requireDamagedFile(t, dirs[0], keys.FileName)

	good, pending := backupFor(t, cluster), filepath.Join(dirs[0], "restore")
	require.Contains(t, restore(good, dirs), "restored the master key")
	requireDamagedFile(t, dirs[0], keys.OldFileName)
	require.NoFileExists(t, pending, "the masters have their logs")

	require.Contains(t, restore(good, dirs[:1]), "restored the master key")
	require.FileExists(t, pending)
	for _, f := range keys.Read(dirfile.OS{}, dirs) {
		require.Equal(t, backupOf(cluster).Keys.ClusterSecret, f.Keys.ClusterSecret)
	}
}

func TestLostKeysOfASharedNodeDoNotRestoreTheMasters(t *testing.T) {
	set := formedDirs(t)
	defer set.Close()
	require.NoError(t, set.Share())
	lostKeys, lostMasters := findLosses(set, set.Record(), false)
	require.True(t, lostKeys)
	require.False(t, lostMasters)
}

func TestBackupReplacesOnlyABackupOfTheSameCluster(t *testing.T) {
	longtest.Skip(t)
	file := filepath.Join(t.TempDir(), "backup")
	for _, passphrase := range []string{"the first", "the second"} {
		require.NoError(t, saveBackup(file, backupOf(chain.ClusterID{1}), passphrase))
	}
	require.ErrorContains(t, saveBackup(file, backupOf(chain.ClusterID{2}), "the third"), "another cluster")
	require.NoError(t, os.WriteFile(file, []byte("notes\n"), 0o600))
	require.ErrorContains(t, saveBackup(file, backupOf(chain.ClusterID{1}), "the third"), "not replacing")
}

func TestRestoreFindsThePassphrase(t *testing.T) {
	longtest.Skip(t)
	dir, b := t.TempDir(), backupOf(chain.ClusterID{1})
	r := restoreRequest{file: filepath.Join(dir, "backup")}
	open := func() error { _, err := r.openBackup(environment{}); return err }
	require.NoError(t, saveBackup(r.file, b, b.Keys.Secret))
	require.ErrorContains(t, open(), `the secret key that access key "OPERATOR" had`)
	r.settings.SecretKey = b.Keys.Secret
	require.NoError(t, open())
	r.settings.SecretKey, r.settings.Dirs = "another key", []string{t.TempDir(), dir}
	require.NoError(t, keys.Write(dirfile.OS{}, dir, b.Keys))
	require.NoError(t, open())

	r.passphraseFile = filepath.Join(dir, "passphrase")
	for text, want := range map[string]string{"\n": "want at least 8", strings.Repeat("x", 1025): "more than 1024", "not this one": "wrong passphrase"} {
		require.NoError(t, os.WriteFile(r.passphraseFile, []byte(text), 0o600))
		require.ErrorContains(t, open(), want)
	}
	require.NoError(t, os.WriteFile(r.passphraseFile, []byte(b.Keys.Secret+"\r\n"), 0o600))
	require.NoError(t, open())
}

func TestGiveUpResolvesNames(t *testing.T) {
	id := func(digits string) string { return digits + strings.Repeat("0", 32-len(digits)) }
	r := &admin.Restore{Awaited: []admin.AwaitedStore{
		{Store: id("aaaa1"), Node: id("bbbb"), Host: "h1"}, {Store: id("aaaa2"), Node: id("bbbb"), Host: "h1"}, {Store: id("cccc")},
	}}
	for name, want := range map[string]int{"h1": 2, "bbbb": 2, "aaaa2": 1, "aaaa": 0, "h2": 0, "": 0} {
		stores, err := resolveAwaited(r, []string{name})
		require.Len(t, stores, want, name)
		require.Equal(t, want == 0, err != nil, name)
	}
}

// Regression: restore advised --older-state but lacked the flag, and the server with that flag advised a restore.
func TestRestoreFromADirectoryThatMissedTheLastStart(t *testing.T) {
	longtest.Skip(t)
	dirs, stateDir, file := []string{t.TempDir(), t.TempDir(), t.TempDir()}, t.TempDir(), filepath.Join(t.TempDir(), "backup")
	srv, stop := startStores(t, quiet(), dirs...)
	require.NoError(t, os.WriteFile(file, backupFor(t, srv.Identity.Record().Cluster), 0o600))
	stop()
	start := func(o identity.Overrides, dirs ...string) {
		t.Helper()
		set, err := identity.Open(identity.Config{Dirs: dirs, StateDir: stateDir, Overrides: o})
		require.NoError(t, err)
		defer set.Close()
		require.NoError(t, set.RecordStart())
	}
	start(identity.Overrides{}, dirs...)
	start(identity.Overrides{}, dirs[:2]...)

	env, args := operatorEnv("127.0.0.1:1"), []string{"restore", file, dirs[2], "--state-dir", stateDir}
	code, _, stderr := command(t, env, args...)
	require.Equal(t, exitFailed, code)
	require.Contains(t, stderr, "give --older-state to `catena restore` first")

	files := filepath.Join(dirs[2], storeFolder)
	require.NoError(t, os.Rename(files, files+".away"))
	code, _, stderr = command(t, env, append(args, "--older-state")...)
	require.Equal(t, exitFailed, code, "it must not give up the only stores with data")
	require.Contains(t, stderr, errNotReplaced.Error())
	require.NoError(t, os.Rename(files+".away", files))

	code, stdout, stderr := command(t, env, append(args, "--older-state")...)
	require.Equal(t, exitOK, code, stderr)
	require.Contains(t, stdout, "catena server --older-state --state-dir "+shellQuote(stateDir)+" "+shellQuote(dirs[2]))
	start(identity.Overrides{OlderState: true}, dirs[2])
	start(identity.Overrides{}, dirs[2])
}

func TestRestoreHasTheFlagsThatSelectDirectories(t *testing.T) {
	for _, name := range []string{"new-store", "older-state", "replaced-store", "rebuild-identity"} {
		require.NotNil(t, restoreCommand(environment{}).Flag(name), name)
	}
}

func TestRestoreExplainsFlagsThatItLacks(t *testing.T) {
	err := explainOverrides(errors.New("join as a new node with --join TOKEN@HOST"))
	require.ErrorContains(t, err, "give `catena restore` an empty one")
	require.EqualError(t, explainOverrides(errors.New("no data directory")), "no data directory")
}

// Regression: after a restore, a removed store kept the file recovery. The runbook waited for its directory to become empty.
func TestOtherFilesIncludeThoseOfARestore(t *testing.T) {
	require.Subset(t, otherFiles(), []string{"keys", "credentials", "gossip", "map", "recovery", "restore"})
}
