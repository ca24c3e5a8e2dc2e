package state

import (
	"fmt"
	"maps"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// world is a cluster that knows the truth by other means than the forecast. It writes chunk by chunk to random chains, counts the
// bytes of each disk itself, and tries every set of lost disks. Only the reports of the protocol come from a simulation.
type world struct {
	*simulation
	t   *testing.T
	rng *rand.Rand
	// sizes has the space of each disk that works.
	sizes map[chain.StoreID]int64
	// chunk is the size of a copy or a shard.
	chunk int64
	added int
}

type worldDisk struct {
	host  int
	size  int64
	class string
}

func (d worldDisk) String() string { return fmt.Sprintf("h%d:%d%s", d.host, d.size>>30, d.class) }

func (w *world) propose(d worldDisk) ProposedStore {
	w.added++
	return ProposedStore{Domain: [4]string{2: fmt.Sprint("h", d.host), 3: fmt.Sprint("d", w.added)}, Class: d.class, Capacity: d.size}
}

// newWorld returns a new cluster with the layout that it chooses.
func newWorld(t *testing.T, rng *rand.Rand, disks []worldDisk) *world {
	w := &world{t: t, rng: rng, sizes: map[chain.StoreID]int64{}}
	init := Init{Cluster: chain.ClusterID{1}, Feature: chain.NewestFeature, Tablets: 4, DataChains: trialDataChains}
	var stores []ProposedStore
	var sum int64
	for i, d := range disks {
		s := w.propose(d)
		stores, sum = append(stores, s), sum+d.size
		init.Stores = append(init.Stores, NewStore{ID: diskID(i + 1), Domain: s.Domain, Class: s.Class})
		w.sizes[diskID(i+1)] = d.size
	}
	w.chunk = sum / 8000
	l := FirstLayout(stores, 0)
	init.Code, init.SSDs = l.Code, l.SSDs
	st := &State{}
	require.NoError(t, st.init(&init))
	obs := Observed{Now: 1e15, Limits: DefaultLimits(), Stores: map[chain.StoreID]Health{}, Estimates: map[chain.ChainID]int64{}}
	obs.Limits.DataChains = trialDataChains
	w.simulation = newSimulation(st, obs)
	w.rest()
	return w
}

func (w *world) clone() *world {
	c := *w
	c.simulation, c.sizes = newSimulation(w.st, w.obs), maps.Clone(w.sizes)
	c.measure()
	return &c
}

func (w *world) used() map[chain.StoreID]int64 {
	used := map[chain.StoreID]int64{}
	for _, c := range w.st.Chains {
		for _, r := range c.Config.Serving {
			if !c.IsRebuilding() {
				used[r.Store] += w.obs.Estimates[c.Config.Chain]
			}
		}
	}
	return used
}

func (w *world) measure() {
	used := w.used()
	w.obs.Held = map[chain.StoreID]map[chain.ChainID]int64{}
	for id, size := range w.sizes {
		w.obs.Held[id] = map[chain.ChainID]int64{}
		w.obs.Stores[id] = Health{Alive: true, Incarnation: 1, Free: size - used[id], Used: used[id], Full: used[id] >= size}
	}
	w.report()
}

// rest lets the planner work.
func (w *world) rest() {
	for range maxSimulationRounds {
		for _, c := range w.st.Chains {
			if c.Pending && !c.IsRebuilding() {
				_ = w.st.markStarted(&MarkStarted{Chains: []chain.ChainID{c.Config.Chain}})
			}
		}
		w.st.chains().discardUnneeded(w.st.redundancy())
		w.measure()
		if !w.step() {
			return
		}
	}
	w.measure()
	w.t.Fatalf("the planner does not come to rest: %s\n%s", Describe(Next(w.st, w.obs)), w.describe())
}

// groups returns the chains of each group of a code, or each data chain.
func (w *world) groups(code chain.Code) (out [][]*Chain) {
	for _, c := range w.st.Chains {
		if c.Config.Kind != chain.KindIndex && c.Config.Shard.Code == code && c.Config.Shard.Number == 0 {
			out = append(out, append(w.st.Siblings(c), c))
		}
	}
	return out
}

// accepted returns how much of a chunk all members of some chains have room for.
func (w *world) accepted(chains []*Chain, used map[chain.StoreID]int64) int64 {
	room := w.chunk
	for _, c := range chains {
		if c.Pending || len(c.Config.Serving) < int(c.Config.MinAck) {
			return 0
		}
		for _, r := range c.Config.Serving {
			size := w.sizes[r.Store]
			kept := w.st.ssdUse().KeptForIndex(w.st.Store(r.Store).Class, size)
			if c.isCoded() {
				kept = max(kept, chain.KeptFromShards(size))
			}
			room = min(room, size-used[r.Store]-storeSlack-kept)
		}
	}
	return room
}

// writeSome writes up to 80 chunks with a code before the planner can react, and returns the size of the objects.
func (w *world) writeSome(code chain.Code, limit int64) (written int64) {
	used, groups, dataShards := w.used(), w.groups(code), max(int64(code.K), 1)
	for n := 80; n > 0 && written < limit && len(groups) > 0; {
		i := w.rng.IntN(len(groups))
		size := min(w.accepted(groups[i], used), (limit-written)/dataShards+1)
		if size <= 0 {
			groups = slices.Delete(groups, i, i+1)
			continue
		}
		for _, c := range groups[i] {
			w.obs.Estimates[c.Config.Chain] += size
			for _, r := range c.Config.Serving {
				used[r.Store] += size
			}
		}
		n, written = n-1, written+size*dataShards
	}
	return written
}

// write writes objects until they have a size, or one is refused.
func (w *world) write(size int64, mayCopy bool) (written int64) {
	code := w.st.LayoutSpec().Code
	for written < size && w.takesRows() {
		n := w.writeSome(code, size-written)
		if n == 0 && mayCopy {
			n = w.writeSome(chain.Code{}, size-written)
		}
		if n == 0 {
			break
		}
		written += n
		w.rest()
	}
	return written
}

func (w *world) takesRows() bool {
	used := w.used()
	for _, t := range w.st.Tablets[1:] {
		for _, r := range w.st.Chain(t.Chain).Config.Serving {
			if size, works := w.sizes[r.Store]; works && used[r.Store]+storeSlack >= size {
				return false
			}
		}
	}
	return true
}

// convert rewrites the objects of some codes in portions, and retires the codes that are being left. It reports whether all fit.
func (w *world) convert(from []chain.Code) bool {
	for _, code := range from {
		for left := int64(40); left > 0; left-- {
			var size int64
			for _, g := range w.groups(code) { // the order of the keys is no order of the groups
				part := w.obs.Estimates[g[0].Config.Chain] / left
				size += part * max(int64(code.K), 1)
				for _, c := range g {
					w.obs.Estimates[c.Config.Chain] -= part
				}
			}
			if w.write(size, false) < size {
				return false
			}
		}
	}
	for _, code := range w.st.Coding.Leaving {
		if w.st.retireCode(&RetireCode{Code: code, Fence: w.st.Coding.Fence}) != nil {
			return false
		}
	}
	w.rest()
	return true
}

// isComplete reports whether all copies fit on disks that work and stay.
func (w *world) isComplete() bool {
	used := w.used()
	for _, c := range w.st.Chains {
		isOff := func(r chain.ReplicaID) bool {
			return w.sizes[r.Store] == 0 || used[r.Store] > w.sizes[r.Store] || !w.st.Store(r.Store).Stays()
		}
		if len(c.Config.Serving) < int(w.st.FactorOf(c.Config.Kind)) || c.Pending || slices.ContainsFunc(c.Config.Serving, isOff) {
			return false
		}
	}
	return true
}

// survives reports whether all objects can be read without some disks.
func (w *world) survives(isLost func(*Store) bool) bool {
	left := map[chain.ChainID]int{}
	for _, c := range w.st.Chains {
		for _, r := range c.Config.Serving {
			left[c.Config.Group()] += oneIf(w.sizes[r.Store] > 0 && !c.IsRebuilding() && !isLost(w.st.Store(r.Store)))
		}
	}
	return !slices.ContainsFunc(w.st.Chains, func(c *Chain) bool { return left[c.Config.Group()] < max(int(c.Config.Shard.Code.K), 1) })
}

// survivesDisks tries all sets of n disks that work.
func (w *world) survivesDisks(n int) bool {
	ids := sortedIDs(w.sizes)
	for set := uint(0); set < 1<<len(ids); set++ {
		isLost := func(s *Store) bool { return set>>slices.Index(ids, s.ID)&1 == 1 }
		if bits.OnesCount(set) == n && !w.survives(isLost) {
			return false
		}
	}
	return n <= len(ids)
}

func (w *world) survivesHost() bool {
	for _, lost := range w.st.Stores {
		if !w.survives(func(s *Store) bool { return s.Domain[hostLevel] == lost.Domain[hostLevel] }) {
			return false
		}
	}
	return true
}

// lose breaks a disk.
func (w *world) lose(id chain.StoreID) {
	delete(w.sizes, id)
	w.obs.Stores[id] = Health{Broken: true}
	w.rest()
}

// add carries out the proposal of a store.
func (w *world) add(s ProposedStore) error {
	id := diskID(w.added)
	for _, cmd := range s.commands(w.st, 0) {
		if cmd.AddStore != nil {
			cmd.AddStore.Store.ID = id
		} else if cmd.Replace != nil {
			cmd.Replace.Store.ID = id
		}
		if err := w.st.execute(cmd); err != nil {
			return err
		}
	}
	w.sizes[id] = s.Capacity
	w.rest()
	return nil
}

// describe lists the disks, for the message of a failure.
func (w *world) describe() (text string) {
	used := w.used()
	for _, id := range sortedIDs(w.sizes) {
		s := w.st.Store(id)
		text += fmt.Sprintf("\n%s %v %s %s: %d of %d MiB", shortID(id), s.Domain[hostLevel:], s.Class, s.Intent, used[id]>>20, w.sizes[id]>>20)
	}
	return text
}
