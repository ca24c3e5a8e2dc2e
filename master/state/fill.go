package state

import (
	"math"
	"slices"

	"catena/chain"
)

// This file runs the planner while objects are written and converted. It has no rule of placement of its own. It only knows
// what writers do: they choose evenly among the groups of their code that have room, and make copies if there is none.

const (
	// storeSlack is the free space that objects cannot fill. A store counts as full without a spare segment, and its open
	// segments of chunks and of the log leave about one more unused.
	storeSlack = 128 << 20
	// fillSteps is the number of portions in which the disks are filled, and conversionSteps that of a conversion.
	// The planner comes to rest after each one.
	fillSteps, conversionSteps = 16, 8
)

// fileSystem is the space that some stores share.
type fileSystem struct {
	// capacity is the space for replicas, and free what is left of it. freeAtFirst is free before the simulation.
	capacity, free, freeAtFirst int64
	stores                      int64
	// slack is the part of its stores' storeSlack that their open segments have not taken from the free space yet.
	slack int64
	// keptForIndex is the free space that chunks leave on an SSD.
	keptForIndex int64
	// keepsHeadroom is set while the writer is a conversion, which leaves some space to clients.
	keepsHeadroom bool
	// device is Health.Device.
	device string
}

// writable returns the space that is left until the stores are full.
func (f *fileSystem) writable() int64 { return f.free - f.slack }

// roomFor returns the space that the shards of a code can take, or copies if it is zero.
func (f *fileSystem) roomFor(code chain.Code) int64 {
	kept := f.keptForIndex
	if f.keepsHeadroom {
		kept += f.keptForClients()
	}
	if !code.IsZero() {
		kept = max(kept, chain.KeptFromShards(f.capacity))
	}
	return f.writable() - kept
}

// keptForClients returns the free space below which a conversion pauses. It is twice store.HeadroomFor.
func (f *fileSystem) keptForClients() int64 {
	const least, most = 128 << 20, 128 << 30
	return min(max(f.capacity/32, least), most)
}

// model is a simulation in which time has passed: no store is awaited any more, and replicas that have left their chains are gone.
// It derives the free space from the sizes of the chains.
type model struct {
	*simulation
	// spaces has an entry for each store that is up.
	spaces map[chain.StoreID]*fileSystem
}

func newModel(st *State, obs Observed) *model {
	m := &model{spaces: fileSystemsOf(st, &obs)}
	m.simulation = newSimulation(st, obs)
	o := &m.obs
	m.faults, o.LackChunks, o.Weights, o.Tablets, o.Evictions, o.Standbys = nil, nil, nil, nil, nil, nil
	o.Limits.ReplaceAfter, o.Limits.Patience, o.Limits.SplitBytes, o.Limits.SplitRate = 0, 0, 0, 0
	o.Limits.JoinsPerSource, o.Limits.JoinsPerTarget = maxPlaced, maxPlaced // fewer rounds give the same result
	o.Estimates = make(map[chain.ChainID]int64, len(st.Chains))
	for _, c := range st.Chains {
		o.Estimates[c.Config.Chain] = sizeOf(c, obs.Estimates)
	}
	o.Held = make(map[chain.StoreID]map[chain.ChainID]int64, len(o.Stores))
	for id, h := range o.Stores {
		h.Leaving, h.MaintenanceLeft = 0, 0
		o.Held[id] = map[chain.ChainID]int64{} // a former member that returns needs all its space again
		o.Stores[id] = h
	}
	return m
}

// sizeOf returns the size of a complete replica. A position that is lost or being rebuilt will be as large as its siblings.
func sizeOf(c *Chain, estimates map[chain.ChainID]int64) int64 {
	size := estimates[c.Config.Chain]
	for _, id := range c.Config.Siblings() {
		size = max(size, estimates[id])
	}
	return size
}

// fileSystemsOf returns the file system of each store that is up.
func fileSystemsOf(st *State, obs *Observed) map[chain.StoreID]*fileSystem {
	type key struct {
		disk   [4]string
		device string
	}
	byKey, byStore := map[key]*fileSystem{}, map[chain.StoreID]*fileSystem{}
	for _, s := range st.Stores {
		if !obs.up(st, s.ID) {
			continue
		}
		h := obs.Stores[s.ID]
		k := key{s.Domain, h.Device}
		if byKey[k] == nil {
			byKey[k] = &fileSystem{freeAtFirst: h.Free, device: h.Device}
		}
		f := byKey[k]
		f.freeAtFirst = min(f.freeAtFirst, h.Free) // the largest reserve counts
		f.capacity += h.Leaving
		f.stores++
		byStore[s.ID] = f
	}
	for _, f := range byKey {
		f.capacity += f.freeAtFirst
	}
	taken, receives := map[chain.StoreID]int64{}, map[chain.StoreID]bool{}
	for _, c := range st.Chains {
		for _, r := range slices.Concat(c.Config.Serving, c.Config.Syncing) {
			taken[r.Store] += takenBy(c, r, obs)
			receives[r.Store] = receives[r.Store] || c.isBeingFilledOn(r)
		}
	}
	for id, f := range byStore {
		h := obs.Stores[id]
		overhead := max(h.Used-h.Leaving-taken[id], 0)
		if receives[id] && !h.Full { // the missing chunks go into its open segments and reserved space, and the newest ones are not measured yet
			f.capacity, overhead = f.capacity+overhead, 0
		}
		f.capacity += taken[id]
		f.slack += max(storeSlack-overhead, 0)
	}
	return byStore
}

// isBeingFilledOn reports whether a member receives its copy, or has just received it in a move.
func (c *Chain) isBeingFilledOn(r chain.ReplicaID) bool {
	isMoved := !c.Leaver.Store.IsZero() && len(c.Config.Syncing) == 0 && r == c.Config.Tail()
	return c.IsRebuilding() || c.Config.Position(r) < 0 || isMoved
}

// takenBy returns the space that a member takes now.
func takenBy(c *Chain, r chain.ReplicaID, obs *Observed) int64 {
	if c.IsRebuilding() || c.Config.Position(r) < 0 {
		return obs.Held[r.Store][c.Config.Chain]
	}
	return sizeOf(c, obs.Estimates)
}

// rest runs the planner until it has nothing left to do.
func (m *model) rest() {
	for range maxSimulationRounds {
		m.startChains()
		m.st.chains().discardUnneeded(m.st.redundancy())
		m.measure()
		m.out.Moves = nil
		if !m.step() {
			return
		}
	}
	m.measure()
}

// startChains ends the state Pending of the chains that could have started.
func (m *model) startChains() {
	var added []chain.ChainID
	for _, c := range m.st.Chains {
		switch {
		case c.IsRebuilding():
			m.recordRebuild(c, "")
		case c.Pending && !m.obs.hasMemberDown(m.st, c):
			added = append(added, c.Config.Chain)
		}
	}
	_ = m.st.markStarted(&MarkStarted{Chains: added}) // the chains exist
}

// discardUnneeded discards the former members of complete chains, as the masters do after a while.
func (cl chainList) discardUnneeded(rd redundancy) {
	isKept := func(f Former) bool { return !f.Discarded }
	for i, c := range cl {
		if !slices.ContainsFunc(c.Former, isKept) || !rd.isComplete(c) {
			continue
		}
		next := c.clone()
		for j := range next.Former {
			next.Former[j].Void, next.Former[j].Discarded = true, true
		}
		cl[i] = next
	}
}

// measure sets the space that the stores would report.
func (m *model) measure() {
	used := make(map[chain.StoreID]int64, len(m.spaces))
	for _, c := range m.st.Chains {
		for _, r := range c.Config.Serving {
			used[r.Store] += m.obs.Estimates[c.Config.Chain]
		}
	}
	for _, f := range m.spaces {
		f.free, f.keptForIndex = f.capacity, 0
	}
	ssds := m.st.ssdUse()
	for id, f := range m.spaces {
		f.free -= used[id]
		f.keptForIndex = max(f.keptForIndex, ssds.KeptForIndex(m.st.Store(id).Class, f.capacity))
	}
	for id, f := range m.spaces {
		h := m.obs.Stores[id]
		h.Free, h.Used, h.Full = f.free, used[id], f.free <= 0
		m.obs.Stores[id] = h
	}
}

// chunkTarget is a data chain or a group. Each chunk goes to one of them.
type chunkTarget struct {
	chains []*Chain
	// spaces has the file system of each member.
	spaces []*fileSystem
}

func (t chunkTarget) isFull() bool {
	code := t.chains[0].Config.Shard.Code
	return slices.ContainsFunc(t.spaces, func(f *fileSystem) bool { return f.roomFor(code) <= 0 })
}

// chunkTargets returns the groups of a code that take chunks, or the data chains if it is zero.
func (m *model) chunkTargets(code chain.Code) (out []chunkTarget) {
	for _, c := range m.st.Chains {
		if !c.Config.Kind.HasChunks() || c.Config.Shard.Code != code || c.Config.Shard.Number != 0 {
			continue
		}
		t := chunkTarget{chains: append(m.st.Siblings(c), c)}
		if slices.ContainsFunc(t.chains, m.refusesWrites) {
			continue
		}
		for _, member := range t.chains {
			for _, r := range member.Config.Serving {
				t.spaces = append(t.spaces, m.spaces[r.Store])
			}
		}
		out = append(out, t)
	}
	return slices.DeleteFunc(out, chunkTarget.isFull)
}

// refusesWrites reports whether a chain lacks the members for a write.
func (m *model) refusesWrites(c *Chain) bool {
	isDown := func(r chain.ReplicaID) bool { return m.spaces[r.Store] == nil }
	return c.Pending || !c.Config.Writable() || slices.ContainsFunc(c.Config.Serving, isDown)
}

// write stores objects of up to a total size with a code, and returns the size that fits without any move.
func (m *model) write(code chain.Code, size int64) (written int64) {
	dataShards := max(int64(code.K), 1)
	for targets := m.chunkTargets(code); len(targets) > 0 && written < size; targets = slices.DeleteFunc(targets, chunkTarget.isFull) {
		members := map[*fileSystem]int64{}
		for _, t := range targets {
			for _, f := range t.spaces {
				members[f]++
			}
		}
		// Each member grows by the same amount, until the first file system is full.
		growth := divideUp(size-written, dataShards*int64(len(targets)))
		for f, n := range members {
			growth = min(growth, divideUp(f.roomFor(code), n))
		}
		for f, n := range members {
			f.free -= n * growth
		}
		for _, t := range targets {
			for _, c := range t.chains {
				m.obs.Estimates[c.Config.Chain] += growth
			}
		}
		written += growth * dataShards * int64(len(targets))
	}
	return written
}

func divideUp(a, b int64) int64 { return (a + b - 1) / b }

// fill writes objects until the cluster refuses them, and returns their size. With mayCopy, objects get copies if no group has room.
func (m *model) fill(mayCopy bool) (total int64) {
	layout := m.st.LayoutSpec()
	portion := max(layout.objectBytes(m.writableSpace())/fillSteps, chain.MaxChunk)
	for range 4 * fillSteps {
		if m.indexIsFull() {
			break
		}
		written := m.write(layout.Code, portion)
		if mayCopy && written == 0 {
			written = m.write(chain.Code{}, portion)
		}
		if written == 0 {
			break
		}
		total += written
		m.rest()
	}
	return total
}

// isLarge reports whether planning the moves between nearly full stores would take a minute. They add little room.
func (m *model) isLarge() bool { return len(m.spaces) > maxFilledStores }

// openSegments takes the slack from the free space, as the first writes to a store do.
func (m *model) openSegments() {
	for _, f := range m.spaces {
		f.capacity, f.slack = f.capacity-f.slack, 0
	}
	m.measure()
}

// room fills the stores, and returns the size of the objects.
func (m *model) room() int64 {
	m.openSegments() // Otherwise the planner would take a new store for emptier than it is, and fill it first.
	if !m.isLarge() {
		return m.fill(true)
	}
	inLayout := m.write(m.st.LayoutSpec().Code, m.writableSpace())
	return inLayout + m.write(chain.Code{}, m.writableSpace())
}

// objectBytes returns the size of the large objects that take this much space on the disks.
func (l LayoutSpec) objectBytes(space int64) int64 {
	if l.Code.IsZero() {
		return space / int64(l.Factor)
	}
	return space / int64(l.Code.Width()) * int64(l.Code.K)
}

func (m *model) writableSpace() (sum int64) {
	for _, f := range m.spaces {
		sum += max(f.writable(), 0) / f.stores
	}
	return sum
}

// indexIsFull reports whether some bucket would refuse new objects, because its tablet has a member on a full store.
func (m *model) indexIsFull() bool {
	isFull := func(r chain.ReplicaID) bool { return m.spaces[r.Store] != nil && m.spaces[r.Store].writable() <= 0 }
	return slices.ContainsFunc(m.st.Chains, func(c *Chain) bool {
		return c.Config.Kind == chain.KindIndex && !tabletList(m.st.Tablets).isSystem(c) && slices.ContainsFunc(c.Config.Serving, isFull)
	})
}

// storedBytes returns the size of the objects in the chains that match.
func (m *model) storedBytes(match func(*Chain) bool) (sum int64) {
	for _, c := range m.st.Chains {
		if shard := c.Config.Shard; match(c) && (!c.isCoded() || shard.Number < shard.Code.K) {
			sum += m.obs.Estimates[c.Config.Chain]
		}
	}
	return sum
}

// scaleChains multiplies the sizes of the chains that match by a factor.
func (m *model) scaleChains(match func(*Chain) bool, factor float64) {
	for _, c := range m.st.chains().where(match) {
		m.obs.Estimates[c.Config.Chain] = int64(math.Ceil(float64(m.obs.Estimates[c.Config.Chain]) * factor))
	}
	m.measure()
}

// canBeginConversion reports whether the chains that match are empty, or their first objects have a place.
// A conversion takes space before it frees any.
func (m *model) canBeginConversion(isSource func(*Chain) bool) bool {
	return m.storedBytes(isSource) == 0 || len(m.chunkTargets(m.st.LayoutSpec().Code)) > 0
}

// keepHeadroom chooses whether the writes from now on leave the clients their headroom.
func (m *model) keepHeadroom(keeps bool) {
	for _, f := range m.spaces {
		f.keepsHeadroom = keeps
	}
}

// convert rewrites the objects of the chains that match in the default layout, and retires the codes that are being left.
// It reports whether all objects fit.
func (m *model) convert(isSource func(*Chain) bool) bool {
	code, steps := m.st.LayoutSpec().Code, int64(conversionSteps)
	if m.isLarge() {
		steps = 1
	}
	for left := steps; left > 0 && m.storedBytes(isSource) > 0; left-- {
		portion := m.storedBytes(isSource) / left
		m.scaleChains(isSource, 1-1/float64(left))
		for portion > 0 {
			written := m.write(code, portion)
			if written == 0 {
				return false
			}
			portion -= written
			m.rest()
		}
	}
	for _, leaving := range m.st.Coding.Leaving {
		_ = m.st.retireCode(&RetireCode{Code: leaving, Fence: m.st.Coding.Fence}) // the groups stay empty if a loss holds that up
	}
	m.rest()
	return true
}
