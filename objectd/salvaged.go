package objectd

import (
	"errors"

	"catena/chain"
	"catena/objectd/store"
)

// A replica of a salvaged store may lack acknowledged writes. It counts as lost, so its data stays on the disk as a source for
// repairs until it is superseded. It runs again only if an operator forces its chain to start from it.

// salvagedError is why a salvaged replica is lost. It is immutable.
type salvagedError struct {
	found store.Recovered
	// since is the chain's epoch in the first current map, or zero before that. An earlier forced start may precede the salvage.
	since chain.Epoch
}

func (*salvagedError) Error() string { return "its store has lost records and was salvaged" }

// errNoState is why a salvaged replica is lost if it cannot even be forced.
var errNoState = errors.New("its store was salvaged, and has no consistent state of it")

func whySalvaged(rec store.Recovered) error {
	if rec.Kind == chain.KindIndex && rec.State == nil {
		return errNoState
	}
	rec.Salvaged = false
	return &salvagedError{found: rec}
}

// startForced starts the salvaged replicas that an operator has forced. The caller holds mapMu.
func (n *Node) startForced(m *chain.Map) {
	lost, _ := n.replicas.lostAndMap()
	for a, why := range lost {
		s, ok := errors.AsType[*salvagedError](why)
		c, d, forced := m.Chains[a.chain], n.disks()[a.replica.Store], m.Forced[a.chain]
		switch {
		case !ok || !n.isCurrent || d.failure() != nil:
		case s.since.IsZero():
			n.replicas.setLost(a, &salvagedError{found: s.found, since: c.Epoch})
		case forced.Replica == a.replica && s.since.Less(forced.Epoch):
			n.cfg.Logger.Warn("starting salvaged replica, because its chain was forced", "chain", a.chain, "replica", a.replica.String())
			n.replicas.setLost(a, nil)
			n.startRecovered(d, s.found)
		}
	}
}
