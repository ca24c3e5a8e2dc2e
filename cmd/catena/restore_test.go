package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/node/backup"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/rig/fixture"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/server"
	"catena/master"
)

// backupFor returns that backup as a server sends it.
func backupFor(t *testing.T, cluster chain.ClusterID) []byte {
	data, err := fixture.BackupOf(cluster).Encode(fixture.OperatorKeys().Secret)
	require.NoError(t, err)
	return data
}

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

func TestRestoreRefusesMistakes(t *testing.T) {
	longtest.Skip(t)
	set := formedDirs(t)
	dirs, file, good := set.Dirs(), filepath.Join(t.TempDir(), "backup"), backupFor(t, set.Record().Cluster)
	restore := func(data []byte, dirs ...string) (code int, stderr string) {
		require.NoError(t, os.WriteFile(file, data, 0o600))
		code, _, stderr = command(t, []string{"AWS_SECRET_ACCESS_KEY=" + fixture.OperatorKeys().Secret}, append([]string{"restore", file}, dirs...)...)
		return code, stderr
	}
	refuses := func(want string, data []byte, dirs ...string) {
		t.Helper()
		code, stderr := restore(data, dirs...)
		require.Equal(t, cli.ExitFailed, code, stderr)
		require.Contains(t, stderr, want)
		require.NoFileExists(t, filepath.Join(dirs[0], "restore"))
	}
	require.NoError(t, keys.Write(set.FS(), dirs[0], fixture.BackupOf(set.Record().Cluster).Keys))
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
	require.Equal(t, cli.ExitOK, code, stderr)
	set, err := datadir.Open(datadir.Config{Dirs: dirs[:1]})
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
		fixture.LoseKeys(t, dirs)
		require.NoError(t, os.WriteFile(file, data, 0o600))
		_, stdout, stderr := command(t, operatorEnv("127.0.0.1:1"), append([]string{"recover", "--yes", "--backup", file}, dirs...)...)
		return stdout + stderr
	}
	require.Contains(t, restore(backupFor(t, chain.ClusterID{1}), dirs), "but the backup to cluster")
	fixture.RequireDamagedFile(t, dirs[0], keys.FileName)

	good, pending := backupFor(t, cluster), filepath.Join(dirs[0], "restore")
	require.Contains(t, restore(good, dirs), "restored the cluster secret")
	fixture.RequireDamagedFile(t, dirs[0], keys.OldFileName)
	require.NoFileExists(t, pending, "the masters have their logs")

	require.Contains(t, restore(good, dirs[:1]), "restored the cluster secret")
	require.FileExists(t, pending)
	for _, f := range keys.Read(dirfile.OS{}, dirs) {
		require.Equal(t, fixture.BackupOf(cluster).Keys.ClusterSecret, f.Keys.ClusterSecret)
	}
}

// Regression: restore advised --older-state but lacked the flag, and the server with that flag advised a restore.
func TestRestoreFromADirectoryThatMissedTheLastStart(t *testing.T) {
	longtest.Skip(t)
	dirs, stateDir, file := []string{t.TempDir(), t.TempDir(), t.TempDir()}, t.TempDir(), filepath.Join(t.TempDir(), "backup")
	require.NoError(t, os.WriteFile(file, backupFor(t, serveOnceWith(t, stateDir, dirs...)), 0o600))
	start := func(o datadir.Overrides, dirs ...string) {
		t.Helper()
		set, err := datadir.Open(datadir.Config{Dirs: dirs, StateDir: stateDir, Overrides: o})
		require.NoError(t, err)
		defer set.Close()
		require.NoError(t, set.RecordStart())
	}
	start(datadir.Overrides{}, dirs...)
	start(datadir.Overrides{}, dirs[:2]...)

	env, args := operatorEnv("127.0.0.1:1"), []string{"restore", file, dirs[2], "--state-dir", stateDir}
	code, _, stderr := command(t, env, args...)
	require.Equal(t, cli.ExitFailed, code)
	require.Contains(t, stderr, "run `catena recover` without the backup")

	files := filepath.Join(dirs[2], datadir.StoreFolder)
	require.NoError(t, os.Rename(files, files+".away"))
	code, _, stderr = command(t, env, append(args, "--older-state")...)
	require.Equal(t, cli.ExitFailed, code, "it must not give up the only stores with data")
	require.Contains(t, stderr, "this start has replaced no store")
	require.NoError(t, os.Rename(files+".away", files))

	code, stdout, stderr := command(t, env, append(args, "--older-state")...)
	require.Equal(t, cli.ExitOK, code, stderr)
	require.Contains(t, stdout, "catena server --older-state --state-dir "+phrase.ShellQuote(stateDir)+" "+phrase.ShellQuote(dirs[2]))
	start(datadir.Overrides{OlderState: true}, dirs[2])
	start(datadir.Overrides{}, dirs[2])
}
