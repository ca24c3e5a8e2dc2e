package master

import (
	"time"

	"catena/master/state"
)

// gatherTime is how long a cluster that began without stores waits after the last store joins before it creates its chains. Hosts
// that start together join moments apart. Chains placed on the first two would share hosts, and most replicas would have to move.
const gatherTime = 2 * time.Second

// gathering is the number of stores in a cluster without chains, and the time of its last change.
type gathering struct {
	stores int
	since  time.Time
}

// isComplete reports whether the first chains can be created now.
func (g *gathering) isComplete(st *state.State) bool {
	if len(st.Chains) > 0 {
		return false
	}
	if n := len(st.LiveStores()); n != g.stores {
		g.stores, g.since = n, time.Now()
	}
	return g.stores >= int(st.Factor) && time.Since(g.since) >= gatherTime
}
