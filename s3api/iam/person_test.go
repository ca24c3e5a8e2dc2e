package iam

import (
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/go-ldap/ldap/v3"
	"github.com/stretchr/testify/require"

	"catena/s3api/objects"
	"catena/s3api/policy"
	"catena/s3api/s3err"
	"catena/s3api/s3test/model"
	"catena/s3api/sigv4"
)

func newPeopleGateway(t *testing.T) *gateway {
	always := func() bool { return true }
	return newGateway(t, model.New(model.Config{}), func(c *Config) { c.KeyOptionsAllowed, c.PeopleAllowed = always, always })
}

// withPerson runs a test in which ann from OpenID has all rights through a group, and lapses in a day.
func withPerson(t *testing.T, f func(t *testing.T, g *gateway, ann *Entity, key Key)) {
	synctest.Test(t, func(t *testing.T) {
		g := newPeopleGateway(t)
		g.start()
		group := NewEntity(KindGroup, firstAccount, "/", "staff", time.Now())
		group.Inline, group.ProviderGroups = map[string]string{"all": allowAll}, []string{"openid:staff"}
		g.update(func(tx *Tx) error { return tx.Put(group) })
		ann := g.confirm("staff")
		var key Key
		g.update(func(tx *Tx) (err error) {
			key, err = tx.CreateKey(ann, time.Now())
			return err
		})
		f(t, g, ann, key)
	})
}

func annNow(groups ...string) Person {
	return Person{Provider: OpenID, Issuer: "https://id", Subject: "1", Name: "ann", Groups: groups, Confirmed: time.Now(), Lapses: time.Now().Add(24 * time.Hour)}
}

func (g *gateway) confirm(groups ...string) *Entity { return g.confirmAs(annNow(groups...)) }

func (g *gateway) confirmAs(p Person) (user *Entity) {
	g.update(func(tx *Tx) (err error) {
		user, err = tx.Confirm(p)
		return err
	})
	return user
}

// sessionOf returns a session for a week, with which the caller acts as the subject.
func (g *gateway) sessionOf(caller *Identity, subject *Entity) sigv4.Principal {
	key, token, err := g.Issue(caller, Session{Subject: subject.ID, Expires: time.Now().Add(7 * 24 * time.Hour)})
	require.NoError(g.t, err)
	return sigv4.Principal{AccessKey: key.ID, Token: token}
}

func TestEveryEndOfAccessEndsAllSessionsOfAPerson(t *testing.T) {
	for name, c := range map[string]struct {
		end        func(tx *Tx, ann *Entity) error
		keyReturns bool
	}{
		"left":     {func(tx *Tx, ann *Entity) error { return tx.MarkLeft(ann.ID, time.Now()) }, true},
		"disabled": {func(tx *Tx, ann *Entity) error { return tx.SetDisabled(ann, true) }, true},
		"keys":     {func(tx *Tx, ann *Entity) error { _, err := tx.DisableKeys(firstAccount, ann.ID); return err }, false},
		"account":  {func(tx *Tx, _ *Entity) error { return tx.DisableAccountKeys(firstAccount) }, false},
		"deleted":  {(*Tx).Delete, false},
	} {
		t.Run(name, func(t *testing.T) {
			withPerson(t, func(t *testing.T, g *gateway, ann *Entity, key Key) {
				role := NewEntity(KindRole, firstAccount, "/", "role", time.Now())
				role.Trust = TrustNobody
				g.update(func(tx *Tx) error { return tx.Put(role) })
				signIn := g.sessionOf(must(g.latest().SignIn(ann)), ann)
				sessions := []sigv4.Principal{signIn, g.sessionOf(must(g.Identify(t.Context(), signIn)), role), g.sessionOf(g.identity(key), ann)}
				for i, s := range sessions {
					require.Equal(t, i == 0, must(g.Identify(t.Context(), s)).IsSignIn())
					require.Equal(t, "ann", g.Trace(sigv4.Claim{AccessKey: s.AccessKey, Token: s.Token}).Person)
				}

				g.update(func(tx *Tx) error { return c.end(tx, tx.ByID(ann.ID)) })
				require.Equal(t, s3err.InvalidAccessKeyId, g.lookup(key.ID, ""))
				time.Sleep(time.Second)
				back := g.confirm("staff")
				g.update(func(tx *Tx) error { return tx.SetDisabled(back, false) })
				require.Equal(t, c.keyReturns, g.lookup(key.ID, "") == "")
				for _, s := range sessions {
					require.Equal(t, s3err.InvalidToken, g.lookup(s.AccessKey, s.Token))
				}
			})
		})
	}
}

func TestKeysLapseUntilTheNextConfirmation(t *testing.T) {
	withPerson(t, func(t *testing.T, g *gateway, ann *Entity, key Key) {
		first, link := annNow("staff"), g.sessionOf(g.identity(key), ann)
		require.Equal(t, first.Lapses.UTC(), g.identity(key).LimitSession(time.Now().Add(48*time.Hour)).UTC())
		g.paused.Store(int64(24 * time.Hour))
		g.latest()
		require.Equal(t, s3err.InvalidAccessKeyId, g.lookup(key.ID, ""))
		require.NotEmpty(t, g.lookup(link.AccessKey, link.Token))
		require.Equal(t, policy.ExplicitDeny, readEffect(must(g.latest().IdentityOf(ann.ARN()))), "a simulation must agree")

		later := annNow()
		later.Confirmed, later.Lapses = first.Lapses, first.Lapses.Add(24*time.Hour)
		g.confirmAs(later)
		g.confirmAs(first)
		require.Equal(t, policy.ImplicitDeny, readEffect(g.identity(key)), "an old token must not bring a group back")
	})
}

func TestAFullRecordDoesNotKeepItsGroups(t *testing.T) {
	withPerson(t, func(t *testing.T, g *gateway, ann *Entity, key Key) {
		g.update(edit(ann, func(e *Entity) { e.Description = strings.Repeat("x", maxRecordBytes-e.size-100) }))
		g.confirm(strings.Repeat("another group", 100))
		require.Equal(t, policy.ImplicitDeny, readEffect(g.identity(key)))
	})
}

func TestADamagedGroupDeniesPeopleEverything(t *testing.T) {
	withPerson(t, func(t *testing.T, g *gateway, _ *Entity, key Key) {
		require.Equal(t, policy.Allow, readEffect(g.identity(key)))
		g.overwrite("group/"+firstAccount+"/AGPAAAAAAAAAAAAAAAAAA", "damaged")
		loaded := newGateway(t, g.store, nil)
		loaded.start()
		require.Equal(t, policy.ExplicitDeny, readEffect(loaded.identity(key)))
	})
}

func TestRequestsStoreTheLastUseOnceAnHour(t *testing.T) {
	withPerson(t, func(t *testing.T, g *gateway, ann *Entity, key Key) {
		before := g.latest().seq
		for range 90 {
			g.identity(key)
			require.NoError(t, g.SaveUses(t.Context()))
			time.Sleep(time.Minute)
		}
		time.Sleep(time.Hour)
		require.NoError(t, g.SaveUses(t.Context()))
		require.Equal(t, before+2, g.latest().seq)
		require.Equal(t, 90*time.Minute, time.Since(g.latest().ByID(ann.ID).Person.Used[key.ID]))
	})
}

func TestAReleaseWithoutPeopleReceivesThemDisabled(t *testing.T) {
	withPerson(t, func(t *testing.T, g *gateway, ann *Entity, key Key) {
		sent := must(json.Marshal(g.latest().export(g.latest().ByID(ann.ID))))
		var old struct{ Entity struct{ Disabled bool } }
		require.NoError(t, json.Unmarshal(sent, &old))
		require.True(t, old.Entity.Disabled)

		var received Portable
		require.NoError(t, json.Unmarshal(sent, &received))
		received.Revision = ""
		importIt := func(tx *Tx) error { return tx.Import(received) }
		notUpgraded := newGateway(t, model.New(model.Config{}), func(c *Config) { c.KeyOptionsAllowed = func() bool { return true } })
		require.Equal(t, s3err.NotImplemented, codeOf(notUpgraded.Update(t.Context(), nil, importIt)))
		other := newPeopleGateway(t)
		other.update(importIt)
		require.Equal(t, "ann", other.identity(key).Person().Name)
	})
}

func TestGoldenPeople(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newPeopleGateway(t)
		for line := range strings.Lines(string(must(os.ReadFile("testdata/people-v30.golden")))) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
			require.Equal(t, value, string(must(decodeEntity(objects.Record{Name: name, Value: []byte(value)}).encode())))
			g.overwrite(name, value)
		}
		g.overwrite(seqRecord, "1")
		s := g.latest()
		ann := must(s.SignIn(s.FindPerson(&Person{Provider: OpenID, Issuer: "https://id", Subject: "1"})))
		require.Equal(t, policy.Allow, readEffect(ann))
		require.Equal(t, []string{"ann@example.com"}, ann.Values("jwt:email"))
		bo := s.FindPerson(&Person{Provider: LDAP, Subject: "entryUUID=7"})
		require.Len(t, s.GroupsOf(bo.Person), 1)
		_, err := s.SignIn(bo)
		require.Equal(t, s3err.AccessDenied, codeOf(err))
	})
}

func FuzzNormalizeDN(f *testing.F) {
	for _, dn := range []string{`CN=Meier\, J , OU=Büro`, `cn=B\C3\BCro+uid=a`, `cn=a\\c3\\bc`, `cn=\ff\00`, `cn=\#a\ `, "cn=\u202e", "ann"} {
		f.Add(dn)
	}
	f.Fuzz(func(t *testing.T, text string) {
		dn, err := NormalizeDN(text)
		if err != nil {
			return
		}
		require.True(t, must(ldap.ParseDN(text)).EqualFold(must(ldap.ParseDN(dn))) || !utf8.ValidString(text), "%q names another entry", dn)
		require.Equal(t, dn, must(NormalizeDN(dn)))
		require.NotContains(t, dn, "\x00")
	})
}

// BenchmarkKeyOfAPerson measures all that a request does differently for a person: finding its key, and deciding with its policies.
func BenchmarkKeyOfAPerson(b *testing.B) {
	always := func() bool { return true }
	d := must(New(Config{Records: model.New(model.Config{}), MasterKey: [32]byte{1}, Root: testRoot, PeopleAllowed: always}))
	go d.Run(b.Context())
	group := NewEntity(KindGroup, firstAccount, "/", "staff", time.Now())
	group.Inline, group.ProviderGroups = map[string]string{"all": allowAll}, []string{"openid:staff", "ldap:cn=staff"}
	for _, c := range []struct {
		name   string
		person *Person
	}{{"user", nil}, {"ldap", &Person{Provider: LDAP, Groups: []string{"cn=staff"}}}, {"openid", new(annNow("staff"))}} {
		user := NewEntity(KindUser, firstAccount, "/", c.name, time.Now())
		if user.Person = c.person; c.person == nil {
			user.Groups = []string{group.ID}
		}
		var key Key
		require.NoError(b, d.Update(b.Context(), nil, func(tx *Tx) (err error) {
			key, err = tx.CreateKey(user, time.Now())
			return errors.Join(err, tx.Put(group))
		}))
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				if readEffect(must(d.Identify(b.Context(), must(d.Lookup(key.ID, "")).Principal))) != policy.Allow {
					b.Fatal("denied")
				}
			}
		})
	}
}
