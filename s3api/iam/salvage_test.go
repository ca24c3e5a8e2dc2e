package iam

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
	"catena/s3api/s3err"
)

// afterOmit returns a new gateway, after a salvage has omitted the records with the prefix.
func (g *gateway) afterOmit(prefix string) *gateway {
	for _, r := range g.records(prefix) {
		g.overwrite(r.Name, string(tablet.OmitIdentity(r.Name, r.Value, 1)))
	}
	return g.restarted()
}

// restarted returns a new gateway that has loaded all records.
func (g *gateway) restarted() *gateway {
	next := newGateway(g.t, g.store, nil)
	next.latest()
	return next
}

func TestSalvageDoesNotUndoDisableAccountKeys(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		_, revoked := a.addUser("thief")
		a.update(func(tx *Tx) error { return tx.DisableAccountKeys(firstAccount) })
		_, later := a.addUser("later")
		b := a.afterOmit("account/")
		require.Equal(t, s3err.InvalidAccessKeyId, b.lookup(revoked.ID, ""))
		require.Equal(t, s3err.InvalidAccessKeyId, b.lookup(later.ID, ""), "a lost record may have disabled it")
		require.Empty(t, b.lookup(testRoot.Principal.AccessKey, ""))
	})
}

func TestSalvagedAccountKeepsItsID(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		account, key, err := a.CreateAccount(t.Context(), "tenant")
		require.NoError(t, err)
		b := a.afterOmit("")
		require.Contains(t, must(b.Accounts(t.Context())), account)
		require.Nil(t, b.latest().ByKey(key.ID))
		b.update(func(tx *Tx) (err error) {
			key, err = tx.CreateKey(tx.ByID(account.ID).Clone(), time.Now())
			return err
		})
		require.Empty(t, b.lookup(key.ID, ""))
	})
}

// deleteUntilSalvage deletes an entity, and returns a function that restores its record.
func (g *gateway) deleteUntilSalvage(id string) (restore func()) {
	e := g.latest().ByID(id)
	g.update(func(tx *Tx) error { return tx.Delete(e) })
	time.Sleep(time.Second) // its successor must be newer
	return func() { g.overwrite(e.recordName(), string(must(e.encode()))) }
}

func TestNewestUserKeepsADuplicateName(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		old, oldKey := a.addUser("Ann")
		restore := a.deleteUntilSalvage(old.ID)
		live, liveKey := a.addUser("ann")
		restore()
		a, replayer := a.restarted(), a.restarted()
		expect := func(damaged int) {
			for range 16 { // a load applies records in random order
				for _, g := range []*gateway{replayer, a.restarted()} {
					require.Equal(t, live.ID, g.latest().ByName(KindUser, firstAccount, "ann").ID)
					require.Equal(t, damaged, g.Damaged())
					require.Equal(t, s3err.InvalidAccessKeyId, g.lookup(oldKey.ID, ""))
					require.Empty(t, g.lookup(liveKey.ID, ""))
				}
			}
		}
		a.update(edit(live, touch))
		expect(1)
		rename := edit(live, func(e *Entity) { e.Name = "other" })
		require.Equal(t, DeleteConflict, codeOf(a.Update(t.Context(), nil, rename)))
		require.Equal(t, DeleteConflict, codeOf(a.Update(t.Context(), nil, func(tx *Tx) error { return tx.Delete(live) })))
		a.update(func(tx *Tx) error { return tx.Delete(tx.ByName(KindUser, firstAccount, old.ID)) })
		expect(0)
		a.update(rename)
	})
}

func TestDuplicateAccountIsDeletedWithItsUsers(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		old, key, err := a.CreateAccount(t.Context(), "sales")
		require.NoError(t, err)
		for i := range 2*deleteBatchSize + 1 {
			a.update(func(tx *Tx) error { return tx.Put(NewEntity(KindUser, old.ID, "/", fmt.Sprint("ann", i), time.Now())) })
		}
		restore := a.deleteUntilSalvage(old.ID)
		live, _, err := a.CreateAccount(t.Context(), "sales")
		require.NoError(t, err)
		restore()
		b := a.restarted()
		require.Equal(t, []Account{{old.ID, old.Canonical, old.ID}, live}, must(b.Accounts(t.Context()))[1:])
		require.Equal(t, s3err.InvalidAccessKeyId, b.lookup(key.ID, ""))
		_, ownsBuckets := b.Account(old.Canonical)
		require.False(t, ownsBuckets, "nobody could revoke their policies")
		require.NoError(t, b.DeleteAccount(t.Context(), old.ID))
		require.Empty(t, b.records("user/"))
	})
}

func TestLostFirstAccountKeepsKeysDisabled(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		_, revoked := a.addUser("thief")
		a.update(func(tx *Tx) error { return tx.DisableAccountKeys(firstAccount) })
		evidence, later := a.addUser("later")
		a.overwrite(a.first.recordName(), "")
		a, replayer := a.restarted(), a.restarted()
		require.Equal(t, s3err.InvalidAccessKeyId, a.lookup(revoked.ID, ""))
		require.Equal(t, s3err.InvalidAccessKeyId, a.lookup(later.ID, ""), "the lost record may have disabled it")
		a.update(func(tx *Tx) error { return tx.Delete(evidence) })
		_, fresh := a.addUser("fresh")
		for _, g := range []*gateway{replayer, a.restarted()} {
			require.Zero(t, g.latest().damaged)
			require.Equal(t, s3err.InvalidAccessKeyId, g.lookup(revoked.ID, ""))
			require.Empty(t, g.lookup(fresh.ID, ""))
		}
	})
}

func TestUndecodableAccountIsDeletedWithItsUsers(t *testing.T) {
	withGateways(t, func(t *testing.T, a, _ *gateway) {
		sales, _, err := a.CreateAccount(t.Context(), "sales")
		require.NoError(t, err)
		for _, account := range []string{sales.ID, firstAccount} {
			a.update(func(tx *Tx) error { return tx.Put(NewEntity(KindUser, account, "/", "ann", time.Now())) })
			a.overwrite(a.latest().ByID(account).recordName(), "{")
		}
		b := a.restarted()
		require.NoError(t, b.DeleteAccount(t.Context(), sales.ID))
		require.Equal(t, UnmodifiableEntity, codeOf(b.DeleteAccount(t.Context(), firstAccount)))
		require.Len(t, b.records("user/"), 1)
	})
}
