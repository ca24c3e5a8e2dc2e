package iam

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/policy"
	"catena/s3api/s3err"
	"catena/s3api/s3test/model"
)

func TestNewKeyWorksAtOnce(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		b.start()
		require.Empty(t, a.records(""), "a start writes nothing")
		began := time.Now()
		_, key := a.addUser("alice")
		require.Empty(t, a.lookup(key.ID, ""))
		require.Equal(t, s3err.InvalidAccessKeyId, b.lookup(key.ID, ""))
		require.True(t, b.Reload(t.Context()))
		require.Equal(t, key.Secret, must(b.Lookup(key.ID, "")).SecretKey)
		require.Zero(t, time.Since(began))
	})
}

func TestRevokedKeyStopsWithinFiveSeconds(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		user, key := a.addUser("alice")
		b.start()
		require.Empty(t, b.lookup(key.ID, ""))
		a.update(func(tx *Tx) error {
			must(tx.login(key.ID, "")) // as if the user revoked its own key
			return edit(user, deactivate)(tx)
		})
		require.Equal(t, s3err.InvalidAccessKeyId, a.lookup(key.ID, ""))
		time.Sleep(5 * time.Second)
		require.Equal(t, s3err.InvalidAccessKeyId, b.lookup(key.ID, ""))
	})
}

func TestOnlyTheFirstRootOutlastsTheGrace(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		_, key := a.addUser("alice")
		expect := func(want s3err.Code) {
			t.Helper()
			require.Equal(t, want, b.lookup(key.ID, ""))
			require.Empty(t, b.lookup("root-key", ""))
			require.True(t, b.identity(Key{ID: "root-key"}).Principal.Root)
		}
		expect(s3err.ServiceUnavailable)
		b.start()
		b.down.Store(true)
		time.Sleep(59 * time.Second)
		expect("")
		time.Sleep(2 * time.Second)
		expect(s3err.ServiceUnavailable)
		require.False(t, b.Reload(t.Context()))
		b.down.Store(false)
		time.Sleep(refreshInterval)
		expect("")
	})
}

func TestReloadIsSharedAndRateLimited(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		var wg sync.WaitGroup
		var served atomic.Int64
		for i := range 1000 {
			wg.Go(func() {
				time.Sleep(time.Duration(i) * time.Millisecond)
				if a.Reload(t.Context()) {
					served.Add(1)
				}
			})
		}
		wg.Wait()
		require.EqualValues(t, 1000, served.Load())
		require.LessOrEqual(t, a.scans.Load(), int64(22))
	})
}

func TestGapInTheLogCausesAFullLoad(t *testing.T) {
	for name, makeGap := range map[string]func(*gateway){
		"missing": func(a *gateway) { a.overwrite(logName(2), "") },
		"damaged": func(a *gateway) { a.overwrite(logName(2), "{") },
		"trimmed": func(a *gateway) {
			other, _ := a.addUser("bob")
			for range logLength {
				a.update(edit(other, touch))
			}
			require.Len(a.t, a.records(logPrefix), logLength)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withGateways(t, func(t *testing.T, a, b *gateway) {
				user, key := a.addUser("alice")
				b.latest()
				a.update(edit(user, deactivate))
				makeGap(a)
				require.Equal(t, a.latest().seq, b.latest().seq)
				require.Equal(t, s3err.InvalidAccessKeyId, b.lookup(key.ID, ""))
			})
		})
	}
}

func TestRestoredStoreReplacesTheSnapshot(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		_, key := a.addUser("alice")
		a.store = model.New(model.Config{})
		a.latest()
		require.Equal(t, s3err.InvalidAccessKeyId, a.lookup(key.ID, ""))
	})
}

func TestLoadIsConsistentDespiteChanges(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		recreate := func() {
			for i := range 10 {
				if old := a.latest().ByName(KindUser, firstAccount, fmt.Sprint(i)); old != nil {
					a.update(func(tx *Tx) error { return tx.Delete(old) })
				}
				a.addUser(fmt.Sprint(i))
			}
		}
		recreate()
		b.afterScan = func(prefix string) {
			if prefix == "user/" {
				recreate()
			}
		}
		dump := func(s *Snapshot) (lines []string) {
			s.index.Ascend(func(e indexEntry) bool {
				lines = append(lines, fmt.Sprint(e.key, " ", e.count))
				return true
			})
			return lines
		}
		loaded := dump(b.latest())
		require.Equal(t, dump(a.latest()), loaded)
	})
}

func TestDamagedRecordsFailClosed(t *testing.T) {
	for _, value := range []string{"", "{", `{"format":2,"name":"g"}`, `{"format":1,"name":"g","inline":{"p":"{}"}}`} {
		withGateways(t, func(t *testing.T, a, b *gateway) {
			member, memberKey := a.addUser("member")
			damaged, damagedKey := a.addUser("damaged")
			_, otherKey := a.addUser("other")
			group := NewEntity(KindGroup, firstAccount, "/", "g", time.Now())
			a.update(func(tx *Tx) error { return tx.Put(group) })
			a.update(edit(member, func(e *Entity) { e.Groups = []string{group.ID} }))
			for _, e := range []*Entity{group, damaged} {
				a.overwrite(e.recordName(), value)
			}
			b.latest()
			require.Equal(t, policy.ExplicitDeny, readEffect(b.identity(memberKey)), value)
			require.Equal(t, s3err.InvalidAccessKeyId, b.lookup(damagedKey.ID, ""), value)
			require.Equal(t, policy.Allow, readEffect(b.identity(otherKey)), value)
		})
	}
}

func TestAccounts(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		ctx := t.Context()
		account, key, err := a.CreateAccount(ctx, "acme")
		require.NoError(t, err)
		require.Regexp(t, `^\d{12}$`, account.ID)
		require.Equal(t, []Account{{firstAccount, "canonical", "root"}, account}, must(b.Accounts(ctx)))
		require.Equal(t, policy.Principal{Account: account.ID, Canonical: account.Canonical, ARN: "arn:aws:iam::" + account.ID + ":root", Root: true},
			b.identity(key).Principal)
		found, _ := b.Account(account.Canonical)
		require.Equal(t, account, found)
		for name, want := range map[string]s3err.Code{"ACME": EntityAlreadyExists, "root": EntityAlreadyExists, "a/b": ValidationError} {
			_, _, err = b.CreateAccount(ctx, name)
			require.Equal(t, want, codeOf(err), name)
		}

		user := NewEntity(KindUser, account.ID, "/", "alice", time.Now())
		a.update(func(tx *Tx) error { return tx.Put(user) })
		require.Equal(t, DeleteConflict, codeOf(b.DeleteAccount(ctx, account.ID)))
		require.Equal(t, NoSuchEntity, codeOf(b.DeleteAccount(ctx, user.ID)))
		require.Equal(t, UnmodifiableEntity, codeOf(b.DeleteAccount(ctx, firstAccount)))
		a.update(func(tx *Tx) error { return tx.Delete(user) })
		require.NoError(t, b.DeleteAccount(ctx, account.ID))
		require.Equal(t, s3err.InvalidAccessKeyId, b.lookup(key.ID, ""))
	})
}
