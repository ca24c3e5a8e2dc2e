package state

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// shelf is one server with disks of any size. Its writers choose evenly among the groups or data chains that have room.
type shelf struct {
	*simulation
	t        *testing.T
	capacity map[chain.StoreID]int64
	// stored is the size of the objects.
	stored int64
}

const tib = 1 << 40

// newShelf starts a server on disks with these sizes in TiB. A negative size stands for an SSD.
func newShelf(t *testing.T, code chain.Code, ssds chain.SSDUse, sizes ...int) *shelf {
	obs := Observed{Now: 1e15, Limits: DefaultLimits(), Stores: map[chain.StoreID]Health{}, Estimates: map[chain.ChainID]int64{}}
	obs.Limits.DataChains, obs.Limits.SystemCopies, obs.Limits.SplitBytes = 32, DefaultSystemCopies, 0
	s := &shelf{simulation: newSimulation(&State{}, obs), t: t, capacity: map[chain.StoreID]int64{}}
	create := Init{Cluster: chain.ClusterID{1}, Tablets: 12, DataChains: 32, Feature: chain.NewestFeature, Code: code, SSDs: ssds}
	for _, size := range sizes {
		create.Stores = append(create.Stores, s.plugIn(size))
	}
	s.st = &State{}
	require.NoError(t, s.st.execute(Command{Init: &create}))
	s.rest()
	return s
}

func (s *shelf) plugIn(size int) NewStore {
	n := NewStore{ID: sid(len(s.capacity) + 1), Domain: [4]string{2: "h", 3: fmt.Sprint("d", len(s.capacity))}, Incarnation: 1}
	if size < 0 {
		n.Class, size = chain.ClassSSD, -size
	}
	s.capacity[n.ID], s.obs.Stores[n.ID] = int64(size)*tib, Health{Alive: true, Incarnation: 1}
	return n
}

func (s *shelf) add(sizes ...int) {
	for _, size := range sizes {
		require.NoError(s.t, s.st.execute(Command{AddStore: &AddStore{Store: s.plugIn(size)}}))
	}
	s.rest()
}

// measure sets the space that the stores report.
func (s *shelf) measure() {
	used := map[chain.StoreID]int64{}
	for _, c := range s.st.Chains {
		for _, r := range c.Config.Serving {
			used[r.Store] += s.obs.Estimates[c.Config.Chain]
		}
	}
	for id, h := range s.obs.Stores {
		h.Used, h.Free, h.Full = used[id], s.capacity[id]-used[id], used[id] >= s.capacity[id]
		s.obs.Stores[id] = h
	}
}

// rest runs the planner until it has nothing left to do.
func (s *shelf) rest() {
	for rounds := 0; ; rounds++ {
		require.Less(s.t, rounds, 300, "the moves do not end")
		var pending []chain.ChainID
		for _, c := range s.st.chains().where(func(c *Chain) bool { return c.Pending && !c.IsRebuilding() }) {
			pending = append(pending, c.Config.Chain)
		}
		require.NoError(s.t, s.st.markStarted(&MarkStarted{Chains: pending}))
		s.measure()
		if !s.step() {
			return
		}
	}
}

// roomFor returns the space that chunks can still take on a store.
func (s *shelf) roomFor(id chain.StoreID) int64 {
	return s.obs.Stores[id].Free - s.st.ssdUse().KeptForIndex(s.st.Store(id).Class, s.capacity[id])
}

// write stores objects of a total size with a code, and reports whether any chain took them.
func (s *shelf) write(code chain.Code, size int64) bool {
	var targets [][]*Chain
	isFull := func(c *Chain) bool {
		return slices.ContainsFunc(c.Config.Serving, func(r chain.ReplicaID) bool { return s.roomFor(r.Store) <= 0 })
	}
	for _, c := range s.st.Chains {
		isFirst := c.Config.Kind.HasChunks() && c.Config.Shard.Code == code && c.Config.Shard.Number == 0
		if isFirst && !isFull(c) && !slices.ContainsFunc(s.st.Siblings(c), isFull) {
			targets = append(targets, append(s.st.Siblings(c), c))
		}
	}
	for _, c := range slices.Concat(targets...) {
		s.obs.Estimates[c.Config.Chain] += size / int64(len(targets)) / int64(max(code.K, 1))
	}
	s.measure()
	s.stored += size * int64(oneIf(len(targets) > 0))
	return len(targets) > 0
}

// limit returns the size of the objects that fit if each is spread in the best way.
func (s *shelf) limit() int64 {
	var sizes []int64
	var sum int64
	for id, size := range s.capacity {
		if use, class := s.st.SSDs, s.st.Store(id).Class; use != chain.SSDsForIndex || class != chain.ClassSSD {
			size -= use.KeptForIndex(class, size)
			sizes, sum = append(sizes, size), sum+size
		}
	}
	slices.Sort(sizes)
	width, data := int64(s.st.Factor), int64(1)
	if code := s.st.Coding.Code; !code.IsZero() {
		width, data = int64(code.Width()), int64(code.K)
	}
	for _, size := range slices.Backward(sizes) { // a disk can hold only one shard of each object
		if size > sum/width {
			sum, width = sum-size, width-1
		}
	}
	return sum / width * data
}

// indexIsFull reports whether a tablet refuses new objects.
func (s *shelf) indexIsFull() bool {
	refusing := s.st.Refusing(func(id chain.StoreID) bool { return s.obs.Stores[id].Full })
	return slices.ContainsFunc(refusing, func(c *Chain) bool { return c.Config.Kind == chain.KindIndex })
}

// fill writes objects up to a part of the limit, or until they are refused, and returns the part that it has reached. Nothing
// moves meanwhile, unless the client is slow.
func (s *shelf) fill(part float64, isSlow bool) float64 {
	const portions = 400
	limit := s.limit()
	for i := 1; float64(s.stored) < part*float64(limit); i++ {
		if isSlow && s.indexIsFull() {
			s.rest()
			if s.indexIsFull() {
				break
			}
		}
		if !s.write(s.st.Coding.Code, limit/portions) && !s.write(chain.Code{}, limit/portions) {
			break
		}
		if isSlow && i%20 == 0 {
			s.rest()
		}
	}
	return float64(s.stored) / float64(limit)
}

var code22, code32 = chain.Code{K: 2, M: 2}, chain.Code{K: 3, M: 2}

func TestUnequalDisksAreFilled(t *testing.T) {
	for _, c := range []struct {
		code  chain.Code
		sizes []int
	}{
		{code32, []int{2, 8, 8, 8, 8, 8}},
		{code22, []int{4, 4, 8, 12, 16}},
		{chain.Code{}, []int{4, 4, 8, 12, 16}},
		{code22, []int{1, 1, 2, 8, 8, 8, 8}},
	} {
		t.Run(fmt.Sprint(c.code, c.sizes), func(t *testing.T) {
			s := newShelf(t, c.code, chain.SSDsLikeOthers, c.sizes...)
			require.False(t, slices.ContainsFunc(s.out.Moves, func(m Move) bool { return m.Kind == chain.KindCoded }), "new groups need no correction")
			require.Greater(t, s.fill(1, false), 0.93, "a fast client")

			s = newShelf(t, c.code, chain.SSDsLikeOthers, c.sizes...)
			s.fill(0.5, true)
			s.add(4, 16)
			require.Greater(t, s.fill(1, false), 0.93, "a fast client after more disks")
		})
	}
}

// Each step also checks that the moves end.
func TestAnyDisksAreFilledBeforeTheIndexStops(t *testing.T) {
	for seed := range uint64(25) {
		rng := rand.New(rand.NewPCG(seed, 0))
		draw := func() int { return []int{1, 2, 4, 4, 8, 8, 12, 16}[rng.IntN(8)] }
		sizes := make([]int, 4+rng.IntN(4))
		for i := range sizes {
			sizes[i] = draw()
		}
		code := []chain.Code{{}, code22, code32, chain.DefaultCode}[rng.IntN(min(4, len(sizes)-2))]
		ssds := []chain.SSDUse{chain.SSDsLikeOthers, chain.SSDsShared, chain.SSDsForIndex}[seed%3]
		s := newShelf(t, code, ssds, append(sizes, -draw())...)
		s.fill(0.5, true)
		s.add(draw())
		require.Greater(t, s.fill(1, true), 0.95, "seed %d: %v %v %q", seed, sizes, code, ssds)
		if ssds != chain.SSDsLikeOthers {
			s.requireSSDServes(len(sizes) + 1)
		}
	}
}

// requireSSDServes checks that a store is the tail of all tablets, and that chunks have left its room to them.
func (s *shelf) requireSSDServes(store int) {
	id := sid(store)
	for _, c := range s.st.Chains {
		if c.Config.Kind == chain.KindIndex {
			require.Equal(s.t, id, c.Config.Tail().Store, "tablet %d", c.Config.Chain)
		} else if s.st.SSDs == chain.SSDsForIndex {
			require.False(s.t, c.HasMember(id), "chain %d", c.Config.Chain)
		}
	}
	require.Greater(s.t, s.obs.Stores[id].Free, s.capacity[id]/5)
}

func (s *shelf) chunkChainsOn(store int) int {
	return len(s.st.chains().where(func(c *Chain) bool { return c.Config.Kind.HasChunks() && c.HasMember(sid(store)) }))
}

func TestChunksFollowTheUseOfSSDs(t *testing.T) {
	s := newShelf(t, code22, chain.SSDsShared, -4, 8, 8, 8, 8)
	s.fill(0.3, true)
	s.requireSSDServes(1)
	require.Positive(t, s.chunkChainsOn(1))

	require.NoError(t, s.st.execute(Command{Layout: &SetLayout{Layout: LayoutSpec{Code: code22, Factor: 3, SSDs: chain.SSDsForIndex}}}))
	s.rest()
	s.requireSSDServes(1)

	s.obs.Stores[sid(5)] = Health{Broken: true}
	s.rest()
	onSSD := s.st.chains().where(func(c *Chain) bool { return c.Config.Kind.HasChunks() && c.HasMember(sid(1)) })
	require.Len(t, onSSD, len(s.st.Groups(code22)), "only the positions have no other place")
	require.False(t, slices.ContainsFunc(onSSD, func(c *Chain) bool { return !c.isCoded() }))

	s.add(8)
	s.requireSSDServes(1)
}

func TestSSDsWithoutOtherDisksHoldEverything(t *testing.T) {
	s := newShelf(t, code22, chain.SSDsForIndex, -1, -1, -1, -1)
	require.Equal(t, chain.SSDsLikeOthers, s.st.Map().SSDs)
	require.Len(t, s.st.Groups(code22), positionsPerStore)
}

func TestBusyTabletsKeepTheirTailsOnTheSSD(t *testing.T) {
	for ssds, wantRotations := range map[chain.SSDUse]bool{chain.SSDsLikeOthers: true, chain.SSDsShared: false} {
		s := newShelf(t, chain.Code{}, chain.SSDsShared, -1, 8, 8, 8)
		s.st.SSDs = ssds
		for _, tablet := range s.st.Tablets {
			put(&s.obs.Tablets, tablet.Chain, TabletLoad{TabletStats: chain.TabletStats{Reads: 1000}, Current: true})
		}
		s.rest()
		hasLeft := slices.ContainsFunc(s.st.Tablets, func(o chain.Tablet) bool { return s.st.Chain(o.Chain).Config.Tail().Store != sid(1) })
		require.Equal(t, wantRotations, hasLeft, "%q", ssds)
	}
}

func TestALeavingCodeCausesNoMovesForBalance(t *testing.T) {
	s := newShelf(t, code22, chain.SSDsLikeOthers, 8, 8, 8, 8)
	s.fill(0.5, true)
	require.NoError(t, s.st.execute(Command{Layout: &SetLayout{Layout: LayoutSpec{Factor: 3}}}))
	s.add(8, 8)
	require.False(t, slices.ContainsFunc(s.out.Moves, func(m Move) bool { return m.Kind == chain.KindCoded }))
	require.InDelta(t, s.chunkChainsOn(1)-positionsPerStore, s.chunkChainsOn(6), 2, "the data chains are spread as if the groups were gone")
}

func TestTabletsDoNotWaitForLargeMovesOffAFullDisk(t *testing.T) {
	s := newShelf(t, code22, chain.SSDsLikeOthers, 8, 8, 8, 8, 8)
	s.fill(0.5, true)
	s.capacity[sid(1)] = s.obs.Stores[sid(1)].Used + gib // other files have taken the rest
	s.measure()
	leaving := map[chain.Kind]bool{}
	for _, cmd := range Next(s.st, s.obs) {
		if strings.HasSuffix(cmd.Change.Reason, "is nearly full") {
			leaving[s.st.Chain(cmd.Change.Chain).Config.Kind] = true
		}
	}
	require.Equal(t, map[chain.Kind]bool{chain.KindCoded: true, chain.KindIndex: true}, leaving)
}

func TestTheForecastLeavesASharedSSDItsRoom(t *testing.T) {
	s := newShelf(t, code22, chain.SSDsShared, -8, 8, 8, 8)
	predicted := newModel(s.st, s.obs)
	predicted.rest()
	s.fill(2, true)
	require.InEpsilon(t, s.stored, predicted.fill(true), 0.02)
}

func TestAnSSDForTheIndexDoesNotCountForACode(t *testing.T) {
	s := newShelf(t, code22, chain.SSDsForIndex, -1, 8, 8, 8, 8)
	wider := Command{Coding: &SetCoding{Code: chain.Code{K: 3, M: 2}, IsDefault: true}}
	require.ErrorContains(t, s.st.Clone().execute(wider), "4 besides the SSDs")

	drained := s.st.Clone()
	store := *drained.Store(sid(5))
	store.Intent = chain.IntentRemove
	drained.Stores[4] = &store
	obstacle := newTrial(s.st, drained, s.obs, false).forecast().Obstacle
	require.Equal(t, []any{TooFewDisks, int64(3), int64(4)}, []any{obstacle.Kind, obstacle.Has, obstacle.Needs})

	s.add(8)
	require.NoError(t, s.st.execute(wider))
}
