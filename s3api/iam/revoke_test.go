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
