package state

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// One pass over a log serves all its tablets, and a second one would take as long again.
func TestTheTabletsOfADrainedDiskMoveTogether(t *testing.T) {
	f := newFleet(t, 120, layouts[0])
	f.execute(Command{Intent: &SetIntent{Stores: []chain.StoreID{diskID(0)}, Intent: chain.IntentDrain}})
	f.settle()
	tablets := func(isMoving bool) []*Chain {
		return f.st.chains().where(func(c *Chain) bool {
			return c.Config.Kind == chain.KindIndex && c.HasMember(diskID(0)) && len(c.Config.Syncing) > 0 == isMoving
		})
	}
	require.Greater(t, len(tablets(true)), f.obs.Limits.JoinsPerSource)
	require.Empty(t, tablets(false))
}
