package objectd

import (
	"catena/chain"
	"catena/chain/data"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store"
)

// Holding is a replica with the newest configuration that it knows.
type Holding struct {
	Incarnation uint64
	Config      chain.Config
	// Range may be nil unless the replica is of a tablet that was part of a split.
	Range *tablet.Range
}

// Holdings returns the replicas of each disk that works. Restored masters need them, so it does not wait for the first map.
// It leaves out replicas without a readable configuration.
func (n *Node) Holdings() map[chain.StoreID][]Holding {
	n.mapMu.Lock()
	defer n.mapMu.Unlock()
	out := map[chain.StoreID][]Holding{}
	for _, d := range n.disks() {
		if d.failure() == nil {
			out[d.id] = n.holdingsOf(d)
		}
	}
	return out
}

// holdingsOf returns the replicas of a disk. The caller holds mapMu.
func (n *Node) holdingsOf(d *disk) (out []Holding) {
	add := func(key store.Key, c chain.Config, keys *tablet.Range) {
		if !c.Epoch.IsZero() {
			out = append(out, Holding{Incarnation: key.Incarnation, Config: c, Range: keys})
		}
	}
	for _, rec := range d.found {
		add(rec.Key, storedConfig(&rec), rec.Range)
	}
	for _, r := range n.replicas.on(d) {
		var keys *tablet.Range
		if r, isIndex := r.(*indexReplica); isIndex {
			keys = r.keys.Load()
		}
		add(r.base().key, r.base().config(), keys)
	}
	return out
}

// storedConfig returns the configuration of a replica that has not started; zero if it is missing or unreadable.
func storedConfig(rec *store.Recovered) chain.Config {
	if rec.Salvaged { // it must not restart its chain
		return chain.Config{}
	}
	if rec.Kind == chain.KindIndex {
		if st, err := index.UnmarshalState(rec.State); err == nil {
			return st.Config
		}
	} else if st, err := data.UnmarshalState(rec.State); err == nil {
		return st.Config
	}
	return chain.Config{}
}
