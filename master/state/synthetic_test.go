package state

import (
	"fmt"
	"maps"
	"sync"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// The shape of a fleet.
const (
	disksPerHost = 12
	diskBytes    = 20e12
	tabletBytes  = 1e9
)

// fleet is a large synthetic cluster.
type fleet struct {
	t   testing.TB
	st  *State
	obs Observed
	// copied counts the bytes that have arrived in the model.
	copied int64
}

func diskID(n int) chain.StoreID { return chain.StoreID{0: byte(n >> 8), 1: byte(n), 15: 1} }

func fleetStore(n int) NewStore {
	return NewStore{ID: diskID(n), Domain: [4]string{2: fmt.Sprint("h", n/disksPerHost), 3: fmt.Sprint("d", n)}, Incarnation: 1}
}

// builtFleets caches the results of buildFleet by their names.
var builtFleets sync.Map

// newFleet returns a cluster that is 70 % full, with the chains that the planner creates. With a code, all large objects are coded.
func newFleet(t testing.TB, disks int, code chain.Code) *fleet {
	built, ok := builtFleets.Load(fleetName(disks, code))
	if !ok {
		built = buildFleet(t, disks, code)
		builtFleets.Store(fleetName(disks, code), built)
	}
	f := built.(*fleet).clone()
	f.t = t
	return f
}

func buildFleet(t testing.TB, disks int, code chain.Code) *fleet {
	f := &fleet{t: t, st: &State{}, obs: Observed{
		Now: 1e15, Limits: DefaultLimits(), Stores: map[chain.StoreID]Health{},
		Estimates: map[chain.ChainID]int64{}, Held: map[chain.StoreID]map[chain.ChainID]int64{},
	}}
	f.obs.Limits.DataChains = 32
	create := Init{Cluster: chain.ClusterID{1}, Tablets: min(largePerStore*disks/3, 2047), DataChains: 32, Feature: chain.NewestFeature, Code: code}
	for n := range disks {
		create.Stores = append(create.Stores, f.startDisk(n))
	}
	f.execute(Command{Init: &create})
	for cmds := Next(f.st, f.obs); len(cmds) > 0; cmds = Next(f.st, f.obs) {
		f.execute(cmds...)
	}
	sizes := map[chain.Kind]int64{chain.KindIndex: tabletBytes}
	sizes[f.kind()] = int64(0.7*diskBytes) * int64(disks) / int64(f.st.CountChains(f.kind())*int(f.st.FactorOf(f.kind())))
	for _, c := range f.st.Chains {
		c.Started, c.Pending = true, false
		f.obs.Estimates[c.Config.Chain] = sizes[c.Config.Kind]
		for _, r := range c.Config.Serving {
			f.write(r.Store, c.Config.Chain, sizes[c.Config.Kind])
		}
	}
	f.obs.Sizes = maps.Clone(f.obs.Estimates)
	f.runWhile(func(c *Chain) bool { return len(c.Config.Syncing) > 0 })
	return f
}

func (f *fleet) startDisk(n int) NewStore {
	f.obs.Stores[diskID(n)], f.obs.Held[diskID(n)] = Health{Alive: true, Free: diskBytes, Incarnation: 1}, map[chain.ChainID]int64{}
	return fleetStore(n)
}

// kind returns the kind of the chains that have the large objects.
func (f *fleet) kind() chain.Kind {
	if !f.st.Coding.IsEnabled() {
		return chain.KindData
	}
	return chain.KindCoded
}

func (f *fleet) execute(cmds ...Command) {
	for _, cmd := range cmds {
		require.NoError(f.t, f.st.execute(cmd), "%s", cmd)
	}
}

// write adds bytes of a chain to a store.
func (f *fleet) write(id chain.StoreID, c chain.ChainID, bytes int64) {
	h := f.obs.Stores[id]
	h.Free, h.Used = h.Free-bytes, h.Used+bytes
	f.obs.Stores[id] = h
	f.obs.Held[id][c] += bytes
}

func (f *fleet) clone() *fleet {
	c := &fleet{t: f.t, st: f.st.Clone(), obs: f.obs}
	c.obs.Stores, c.obs.Held = maps.Clone(f.obs.Stores), maps.Clone(f.obs.Held)
	c.obs.Sizes, c.obs.Estimates = maps.Clone(f.obs.Sizes), maps.Clone(f.obs.Estimates)
	for id, held := range f.obs.Held {
		c.obs.Held[id] = maps.Clone(held)
	}
	return c
}
