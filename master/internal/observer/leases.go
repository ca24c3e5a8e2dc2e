package observer

import (
	"catena/chain"
	"catena/chain/index"
	"catena/master/state"
)

// seenEpoch is an epoch with the time at which this process first saw it.
type seenEpoch struct {
	epoch chain.Epoch
	since chain.Instant
}

// oldLeases returns state.Observed.OldLeases for the chains that are moving. A wrong result only causes a pause: the
// replicas themselves wait for leases. The caller holds mu.
func (o *Observer) oldLeases(st *state.State, now chain.Instant) map[chain.ChainID]bool {
	lease := index.Config{}.WithDefaults().Lease
	old, epochs := map[chain.ChainID]bool{}, map[chain.ChainID]seenEpoch{}
	for _, c := range st.Chains {
		if c.Config.Kind != chain.KindIndex || c.Leaver.Store.IsZero() {
			continue
		}
		id := c.Config.Chain
		seen := o.epochs[id]
		if seen.epoch.Less(c.Config.Epoch) {
			seen = seenEpoch{c.Config.Epoch, now}
		}
		epochs[id], old[id] = seen, now < seen.since.Add(lease)
	}
	o.epochs = epochs
	return old
}
