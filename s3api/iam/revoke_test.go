package iam

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/s3err"
)

func TestDisableAccountKeysCoversAConcurrentNewUser(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		var key Key
		a.update(func(tx *Tx) error {
			if key.ID == "" {
				_, key = b.addUser("late")
			}
			require.NoError(t, tx.DisableAccountKeys(firstAccount))
			require.Len(t, tx.changes, 1, "the size of the transaction must not depend on the users")
			return nil
		})
		time.Sleep(time.Second)
		b.latest()
		require.Equal(t, s3err.InvalidAccessKeyId, b.lookup(key.ID, ""))
	})
}

func TestDamageDoesNotUndoDisableAccountKeys(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		_, key := a.addUser("thief")
		a.update(func(tx *Tx) error { return tx.DisableAccountKeys(firstAccount) })
		a.overwrite(a.first.recordName(), "garbage")
		b.latest()
		require.Equal(t, s3err.InvalidAccessKeyId, b.lookup(key.ID, ""))
		_, key = b.addUser("new")
		require.Equal(t, s3err.Code(""), b.lookup(key.ID, ""), "the first account stays usable")
	})
}

func TestSecondDamageDoesNotReviveKeys(t *testing.T) {
	withGateways(t, func(t *testing.T, a, b *gateway) {
		a.addUser("ann")
		a.overwrite(a.first.recordName(), "garbage")
		_, key := b.addUser("thief")
		lookupAfterStart := func() s3err.Code {
			g := newGateway(t, a.store, nil)
			g.latest()
			return g.lookup(key.ID, "")
		}
		require.Empty(t, lookupAfterStart(), "gateways agree on the generation")
		b.update(func(tx *Tx) error { return tx.DisableAccountKeys(firstAccount) })
		a.overwrite(a.first.recordName(), "other garbage")
		require.Equal(t, s3err.InvalidAccessKeyId, lookupAfterStart())
	})
}
