package iam

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"hash/maphash"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

func (g *gateway) issue(parent Key) (Key, string) {
	caller := g.identity(parent)
	key, token, err := g.Issue(caller, Session{Subject: caller.Entity.ID, Issued: time.Now(), Expires: time.Now().Add(time.Hour)})
	require.NoError(g.t, err)
	return key, token
}

// Earlier releases accept only format 1, and ignore unknown fields.
func TestEarlierReleasesRefuseATokenWithOwnRights(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		user, parent := a.addUser("alice")
		for hasOwnRights, format := range map[bool]int{false: 1, true: 2} {
			key, token, err := a.Issue(a.identity(parent), Session{Subject: user.ID, OwnRights: hasOwnRights})
			require.NoError(t, err)
			require.Equal(t, format, a.openToken(key.ID, token).Format)
		}
	})
}

func TestRecordsHaveNoPlaintextSecret(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		_, userKey := a.addUser("alice")
		_, rootKey, err := a.CreateAccount(t.Context(), "acme")
		require.NoError(t, err)
		session, token := a.issue(userKey)
		stored := fmt.Sprintf("%s %s %s", a.records(""), must(tokenEncoding.DecodeString(token)), a.identity(userKey).Entity.Keys[0].Sealed)
		require.Contains(t, stored, userKey.ID)
		for _, secret := range []string{userKey.Secret, rootKey.Secret, session.Secret, testRoot.SecretKey} {
			require.NotContains(t, stored, secret)
			require.NotContains(t, stored, hex.EncodeToString([]byte(secret)))
			require.NotContains(t, stored, base64.RawStdEncoding.EncodeToString([]byte(secret[:9])))
		}
	})
}

func TestSecretIsBoundToMasterKeyOwnerAndID(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		alice, key := a.addUser("alice")
		admin, _ := a.addUser("admin")
		session, token := a.issue(key)
		stranger := newGateway(t, a.store, func(c *Config) { c.MasterKey[0]++ })
		require.Equal(t, 2, stranger.latest().damaged)
		require.Zero(t, a.latest().damaged)
		require.Equal(t, s3err.ServiceUnavailable, stranger.lookup(key.ID, ""))
		require.Equal(t, s3err.InvalidToken, stranger.lookup(session.ID, token))

		keys := a.identity(key).Entity.Keys
		a.update(edit(alice, func(e *Entity) { e.Keys[0].ID = "renamed" }))
		a.update(edit(admin, func(e *Entity) { e.Keys = keys }))
		require.Equal(t, s3err.ServiceUnavailable, a.lookup("renamed", ""))
		require.Equal(t, s3err.ServiceUnavailable, a.lookup(key.ID, ""))
	})
}

func TestTokenIsValidOnlyUnchangedWithItsKeyAndInTime(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		_, parent := a.addUser("alice")
		key, token := a.issue(parent)
		b.start()
		require.Equal(t, key.Secret, must(b.Lookup(key.ID, token)).SecretKey)
		require.Equal(t, s3err.InvalidAccessKeyId, b.lookup(key.ID, ""))
		require.Equal(t, s3err.InvalidToken, b.lookup(parent.ID, token))
		require.Equal(t, s3err.InvalidToken, b.lookup("root-key", token))
		for i := 1; i < len(token); i++ {
			for _, changed := range []string{token[:i], token[:i] + "\n" + token[i:], token[:i] + string(token[i]^1) + token[i+1:]} {
				require.Equal(t, s3err.InvalidToken, b.lookup(key.ID, changed))
			}
		}
		time.Sleep(time.Hour)
		require.Equal(t, s3err.ExpiredToken, b.lookup(key.ID, token))
	})
}

func TestNewRootSecretEndsItsSessions(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		key, token := a.issue(Key{ID: "root-key"})
		rotated := newGateway(t, a.store, func(c *Config) { c.Root.SecretKey = "new" })
		a.latest()
		rotated.latest()
		require.Empty(t, a.lookup(key.ID, token))
		require.Equal(t, s3err.InvalidToken, rotated.lookup(key.ID, token))
	})
}

func TestIdentifyIsCached(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		user, key := a.addUser("alice")
		session, token := a.issue(key)
		before := a.identity(key)
		require.Zero(t, testing.AllocsPerRun(10, func() {
			a.identity(key)
			must(a.Identify(a.t.Context(), must(a.Lookup(session.ID, token)).Principal))
		}))
		a.latest()
		require.Same(t, before, a.identity(key))
		a.update(edit(user, func(e *Entity) { e.Tags["Team"] = "red" }))
		require.Nil(t, before.Values("aws:principaltag/TEAM"))
		require.Equal(t, []string{"red"}, a.identity(key).Values("aws:principaltag/TEAM"))
	})
}

// Records in this format exist in clusters. The test fails if a field, a label or the account id changes.
func TestFormatIsStable(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		a.overwrite("seq", "1")
		a.overwrite("user/451330389580/AIDA1", `{"format":1,"name":"alice","path":"/","attached":["ANPABUILTIN0000000003"],`+
			`"keys":[{"id":"AKIA1","active":true,"sealed":"AAAAAAAAAAAAAAAAQclFMZvhhoODL+IkokjJ37z+ZBgfng=="}]}`)
		a.latest()
		require.Equal(t, "secret", must(a.Lookup("AKIA1", "")).SecretKey)
		require.Equal(t, "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess", a.identity(Key{ID: "AKIA1"}).Policies[0].Name)
	})
}

func TestSessionHasTheOriginOfItsKey(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		_, userKey := a.addUser("alice")
		for _, key := range []Key{userKey, {ID: "root-key"}} {
			session, token := a.issue(key)
			require.Equal(t, key.ID, must(a.Lookup(key.ID, "")).Principal.Origin)
			require.Equal(t, key.ID, must(a.Lookup(session.ID, token)).Principal.Origin)
		}
	})
}

func TestLoginCacheKeepsKeysAndTokensApart(t *testing.T) {
	var c loginCache
	logins := make([]*login, 1000)
	for i := range logins {
		logins[i] = &login{credential: sigv4.Credential{Principal: sigv4.Principal{AccessKey: strconv.Itoa(i), Token: "token"}}}
		require.Nil(t, c.get(strconv.Itoa(i), "token"))
		c.add(logins[i])
	}
	for i, l := range logins {
		require.Same(t, l, c.get(strconv.Itoa(i), "token"))
		require.Same(t, l, c.add(&login{credential: l.credential}))
		require.Nil(t, c.get(strconv.Itoa(i), ""))
	}
	c.bytes = maxCachedBytes + 1
	c.add(new(login))
	require.Nil(t, c.get("0", "token"), "a full cache starts over")
}

func TestLoginsWithEqualHashesAreNotConfused(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		_, alice := a.addUser("alice")
		_, bob := a.addUser("bob")
		s := a.latest()
		other := must(s.login(alice.ID, ""))
		s.logins.logins[maphash.String(loginSeed, bob.ID)] = other
		require.Equal(t, bob.Secret, must(s.login(bob.ID, "")).credential.SecretKey)
	})
}
