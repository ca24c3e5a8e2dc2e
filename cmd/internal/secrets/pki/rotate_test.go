package pki

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestRotationOnDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		founder := c.start(found(t))
		store := c.start(issued(t, founder.creds, 2, chain.RoleStore, time.Now().Add(-day)))
		keyOf := func(n *node) string { return string(n.stored(t).current.Load().key) }
		old := map[*node]string{founder: keyOf(founder), store: keyOf(store)}

		// Without a map, a node cannot tell whether it must announce its next key.
		founder.hup <- syscall.SIGHUP
		store.hup <- syscall.SIGHUP
		time.Sleep(time.Second)
		require.Equal(t, old[founder], keyOf(founder))
		require.Equal(t, old[store], keyOf(store))

		c.publish(1, founder)
		time.Sleep(renewInterval)
		require.NotEqual(t, old[founder], keyOf(founder))
		require.True(t, founder.stored(t).HasCAKey())
		rotated := keyOf(store)
		require.NotEqual(t, old[store], rotated)
		require.Equal(t, store.self, store.stored(t).Self())
		require.WithinDuration(t, time.Now().Add(lifetime), store.stored(t).Expiry(), time.Minute)
		time.Sleep(2 * renewInterval)
		require.Equal(t, rotated, keyOf(store), "a signal causes one rotation")

		// New connections use the new pairs.
		store.stop()
		store = c.start(store.stored(t))
		_, err := store.call(t.Context(), founder.self.Node, serviceRotate, []byte("short"))
		require.ErrorContains(t, err, "malformed request")
	})
}
