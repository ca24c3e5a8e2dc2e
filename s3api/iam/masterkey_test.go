package iam

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/s3err"
)

var oldMaster, newMaster = [32]byte{1}, [32]byte{2}

// cachedSession returns a session that the gateway has in its cache.
func (g *gateway) cachedSession(caller Key) (accessKey, token string) {
	id := g.identity(caller)
	key, token, err := g.Issue(id, Session{Subject: id.Entity.ID, Expires: time.Now().Add(time.Hour)})
	require.NoError(g.t, err)
	require.Empty(g.t, g.lookup(key.ID, token))
	return key.ID, token
}

func TestNewMasterKeyEndsSessionsButNotKeys(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		_, key := a.addUser("alice")
		id, token := a.cachedSession(key)
		a.SetKeys(testRoot, newMaster, oldMaster)
		require.Equal(t, s3err.InvalidToken, a.lookup(id, token))
		require.Equal(t, key.Secret, must(a.Lookup(key.ID, "")).SecretKey)
		require.Same(t, a.identity(key), a.identity(key), "the cache works again")
	})
}

func TestNewRootPairEndsOnlyItsOwnSessions(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		_, key := a.addUser("alice")
		id, token := a.cachedSession(key)
		rootID, rootToken := a.cachedSession(Key{ID: "root-key"})
		root := testRoot
		root.SecretKey = "another-secret"
		a.SetKeys(root, oldMaster)
		require.Empty(t, a.lookup(id, token))
		require.Equal(t, s3err.InvalidToken, a.lookup(rootID, rootToken))
		root.Principal.AccessKey = "another-key"
		a.SetKeys(root, oldMaster)
		require.Equal(t, s3err.InvalidAccessKeyId, a.lookup("root-key", ""))
		require.Equal(t, root.SecretKey, must(a.Lookup("another-key", "")).SecretKey)
	})
}

func TestResealLeavesNothingForTheOldMasterKey(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		keys := make([]Key, resealEntities+5)
		for i := range keys {
			_, keys[i] = a.addUser(fmt.Sprint("user", i))
		}
		a.SetKeys(testRoot, newMaster, oldMaster)
		require.NoError(t, a.Reseal(t.Context()))
		seq := a.latest().seq
		require.NoError(t, a.Reseal(t.Context()))
		require.NoError(t, b.Reseal(t.Context()))
		require.Equal(t, seq, a.latest().seq, "neither a repetition nor a gateway without the key writes")
		require.Equal(t, len(keys), b.Damaged())

		b.SetKeys(testRoot, newMaster)
		require.Zero(t, b.latest().damaged)
		for _, k := range keys {
			require.Equal(t, k.Secret, must(b.Lookup(k.ID, "")).SecretKey)
		}
	})
}
