package server

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/rig/fixture"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/secrets/rootkey"
)

// servedNode returns a node with stores, but without keys or a recorded first account.
func servedNode(t *testing.T) config.Config {
	c := config.Config{Roles: chain.AllRoles, Dirs: []string{t.TempDir(), t.TempDir()}}
	_, stop := startStores(t, quiet(), c.Dirs...)
	stop()
	return c
}

func openWith(t *testing.T, c config.Config, o datadir.Overrides) (keys.Keys, string) {
	t.Helper()
	var log bytes.Buffer
	logger := slog.New(slog.NewTextHandler(&log, nil))
	set, k, err := OpenDirs(logger, c, rootkey.Set{}, o, nil)
	require.NoError(t, err)
	require.NoError(t, set.RecordStart())
	set.Close()
	return k.Keys, log.String()
}

// Regression: with a pair in the environment, the start created a new master key and overwrote the damaged file.
func TestExistingNodeWithoutKeysIsRefused(t *testing.T) {
	c := config.Config{Roles: chain.AllRoles, Dirs: []string{t.TempDir()}}
	first, _ := openAndClose(t, c)
	fixture.LoseKeys(t, c.Dirs)
	for _, given := range []keys.Pair{{}, first.Keys.Pair} {
		c.AccessKey, c.SecretKey = given.Access, given.Secret
		_, _, err := OpenDirs(quiet(), c, rootkey.Set{}, datadir.Overrides{}, nil)
		require.ErrorIs(t, err, keys.ErrNoKeys)
		require.Regexp(t, "(?s)damaged.*another directory.*catena recover --backup.*--new-cluster-secret", err.Error())
		fixture.RequireDamagedFile(t, c.Dirs[0], keys.FileName)
	}
}

func TestNewMasterKeyKeepsTheFirstAccount(t *testing.T) {
	c, old := servedNode(t), fixture.BackupOf(chain.ClusterID{1}).Keys
	old.Counter = 100
	require.NoError(t, keys.Write(dirfile.OS{}, c.Dirs[0], old))
	accept := datadir.Overrides{NewMasterKey: true}
	k, _ := openWith(t, c, accept)
	require.Equal(t, old.ClusterSecret, k.ClusterSecret, "the flag does not replace a readable key")

	fixture.LoseKeys(t, c.Dirs)
	k, log := openWith(t, c, accept)
	require.NotEqual(t, old.ClusterSecret, k.ClusterSecret)
	require.Equal(t, old.FirstAccount(), k.FirstAccount())
	require.Contains(t, log, keys.MasterKeyLoss)
	require.NotContains(t, log, k.Secret)
	fixture.RequireDamagedFile(t, c.Dirs[0], keys.OldFileName)

	require.NoError(t, keys.Write(dirfile.OS{}, c.Dirs[1], old))
	later, log := openAndClose(t, c)
	require.Contains(t, log, "another cluster secret")
	require.ErrorContains(t, CheckMasterKey(c.Dirs, old), "to go back")
	require.Equal(t, k, later.Keys, "a directory that returns does not change the key again")
	require.FileExists(t, filepath.Join(c.Dirs[1], keys.OldFileName))
}

func TestKeysOfAnotherClusterAreIgnored(t *testing.T) {
	c, foreign := servedNode(t), fixture.BackupOf(chain.ClusterID{1}).Keys
	foreign.Counter = 1 << 60
	own, _ := openWith(t, c, datadir.Overrides{NewMasterKey: true})
	require.NoError(t, keys.Write(dirfile.OS{}, c.Dirs[0], foreign))
	k, log := openWith(t, c, datadir.Overrides{})
	require.Equal(t, own, k)
	require.Contains(t, log, "another first account")

	require.NoError(t, keys.Replace(dirfile.OS{}, c.Dirs, foreign))
	_, _, err := OpenDirs(quiet(), c, rootkey.Set{}, datadir.Overrides{}, nil)
	require.ErrorIs(t, err, keys.ErrNoKeys)
	require.True(t, keys.Need(keys.Node{FirstAccount: own.FirstAccount()}, dirfile.OS{}, c.Dirs, keys.Keys{}))
	k, _ = openWith(t, c, datadir.Overrides{NewMasterKey: true})
	require.Equal(t, own.FirstAccount(), k.FirstAccount())
}

func TestReturningKeysDoNotUndoAReplacement(t *testing.T) {
	c, old := servedNode(t), fixture.BackupOf(chain.ClusterID{1}).Keys
	replace := func(access string) keys.Keys {
		given := c
		given.AccessKey, given.SecretKey = access, "secret-of-"+access
		k, _ := openWith(t, given, datadir.Overrides{})
		return k
	}
	require.NoError(t, keys.Replace(dirfile.OS{}, c.Dirs, old))
	replace("SECOND")
	leaked := replace("LEAKED")
	require.NoError(t, keys.Replace(dirfile.OS{}, c.Dirs, old))
	replace("FRESH")
	require.NoError(t, keys.Write(dirfile.OS{}, c.Dirs[1], leaked))
	k, log := openWith(t, c, datadir.Overrides{})
	require.Equal(t, "FRESH", k.Access)
	require.Contains(t, log, "outdated keys file")
}
