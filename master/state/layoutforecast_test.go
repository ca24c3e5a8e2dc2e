package state

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sort"
	"testing"

	"catena/chain"
	"catena/objectd/store"

	"github.com/stretchr/testify/require"
)

var layoutSeeds = flag.Int("layout-seeds", 60, "number of random lives of layouts; each checks about ten forecasts")

// unlimited is more than any disks hold.
const unlimited = 1 << 60

// randomDisks returns the disks of a server, most often, or those of a cluster.
func randomDisks(rng *rand.Rand) (disks []worldDisk) {
	hosts, count := 1, []int{1, 2, 3, 4, 4, 4, 5, 5, 6, 6, 7, 8, 10, 12}[rng.IntN(14)]
	if rng.IntN(3) == 0 {
		hosts = 2 + rng.IntN(4)
	}
	unit := []int64{8 << 30, 1 << 40}[rng.IntN(2)]
	for i := range count {
		d := randomDisk(rng, unit, hosts)
		if rng.IntN(4) > 0 {
			d.host = i % hosts
		}
		disks = append(disks, d)
	}
	return disks
}

func randomDisk(rng *rand.Rand, unit int64, hosts int) worldDisk {
	if rng.IntN(12) == 0 {
		return worldDisk{host: rng.IntN(hosts), size: unit * int64(1+rng.IntN(2)), class: chain.ClassSSD}
	}
	return worldDisk{host: rng.IntN(hosts), size: unit * []int64{1, 2, 4, 4, 4, 8, 8, 12}[rng.IntN(8)]}
}

// layoutLife changes the disks of a world, and checks each forecast against it.
type layoutLife struct {
	*world
	adviser Adviser
	history []string
	unit    int64
	hosts   int
}

func (l *layoutLife) note(format string, args ...any) {
	l.history = append(l.history, fmt.Sprintf(format, args...))
}

func TestForecastsComeTrueInRandomLives(t *testing.T) {
	for seed := range uint64(*layoutSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			rng := rand.New(rand.NewPCG(seed, 88))
			disks := randomDisks(rng)
			w := newWorld(t, rng, disks)
			l := &layoutLife{world: w, unit: 8 << 30, hosts: 1}
			for _, d := range disks {
				l.hosts = max(l.hosts, d.host+1)
				if d.size >= 1<<40 {
					l.unit = 1 << 40
				}
			}
			l.note("%v with %s", disks, w.st.LayoutSpec())
			for range 6 {
				l.checkPresent()
				[]func(){l.fillSome, l.fillSome, l.addDisk, l.swapDisk, l.removeDisk, l.applyBest, l.changeProtection}[rng.IntN(7)]()
			}
		})
	}
}

func (l *layoutLife) advise(q LayoutQuery) LayoutAdvice {
	a, err := l.adviser.Advise(l.st, l.obs, q)
	require.NoError(l.t, err, l.history)
	return a
}

func (l *layoutLife) checkPresent() { l.check(l.world, l.advise(LayoutQuery{}).Present) }

// check compares a forecast with a world at rest. It fills a copy, and takes away each set of disks.
func (l *layoutLife) check(w *world, f LayoutForecast) {
	require.Equal(l.t, w.isComplete(), f.Obstacle == nil, "%v: %+v %s", l.history, f.Obstacle, w.describe())
	require.True(l.t, w.survivesDisks(f.Survives.Disks), "%v: claims %+v", l.history, f.Survives)
	require.False(l.t, w.survivesDisks(f.Survives.Disks+1), "%v: survives more than %+v", l.history, f.Survives)
	require.Equal(l.t, w.survivesHost(), f.Survives.Host, "%v %s", l.history, w.describe())
	fits := w.clone().write(unlimited, true)
	require.InDelta(l.t, fits, f.Free, float64(f.Total)/10, "%v: %d GiB fit, and the forecast has %d of %d %s",
		l.history, fits>>30, f.Free>>30, f.Total>>30, w.describe())
}

func (l *layoutLife) fillSome() {
	free := l.advise(LayoutQuery{}).Present.Free
	l.note("write %d GiB", l.write(free/10*int64(1+l.rng.IntN(9)), true)>>30)
}

func (l *layoutLife) staying() (ids []chain.StoreID) {
	return slices.DeleteFunc(sortedIDs(l.sizes), func(id chain.StoreID) bool { return !l.st.Store(id).Stays() })
}

func (l *layoutLife) anyDisk() chain.StoreID { return l.staying()[l.rng.IntN(len(l.staying()))] }

func (l *layoutLife) preview(s ProposedStore) LayoutForecast {
	f, err := Preview(l.st, l.obs, Proposal{Add: []ProposedStore{s}})
	require.NoError(l.t, err, l.history)
	return *f.After
}

func (l *layoutLife) addDisk() {
	if len(l.sizes) >= 12 {
		return
	}
	d := randomDisk(l.rng, l.unit, l.hosts+l.rng.IntN(2))
	l.note("add %s", d)
	s := l.propose(d)
	f := l.preview(s)
	require.NoError(l.t, l.add(s))
	l.check(l.world, f)
}

// swapDisk loses a disk, and replaces it with one that may be too small. The size that the forecast then asks for must do.
func (l *layoutLife) swapDisk() {
	if !l.survivesDisks(1) || !l.isComplete() || l.st.Factor < 2 {
		return
	}
	old, d := l.st.Store(l.anyDisk()), randomDisk(l.rng, l.unit, 1)
	l.note("lose %d GiB on %s", l.sizes[old.ID]>>30, old.Domain[hostLevel])
	l.lose(old.ID)
	l.checkPresent()
	l.note("replace it with %d GiB %s", d.size>>30, d.class)
	s := l.propose(d)
	s.Domain[hostLevel], s.Replaces = old.Domain[hostLevel], old.ID
	f := l.preview(s)
	if o := f.Obstacle; o != nil {
		require.Equal(l.t, DiskTooSmall, o.Kind, "%v: %+v", l.history, o)
		small := l.clone()
		require.NoError(l.t, small.add(s))
		require.False(l.t, small.isComplete(), "%v: the disk is large enough", l.history)
		l.note("it needs %d GiB", o.Needs>>30)
		s.Capacity = o.Needs
		f = l.preview(s)
		require.Nil(l.t, f.Obstacle, "%v %s", l.history, l.describe())
	}
	require.NoError(l.t, l.add(s))
	l.check(l.world, f)
}

func (l *layoutLife) removeDisk() {
	if len(l.staying()) > 1 {
		id := l.anyDisk()
		l.note("without %d GiB on %s", l.sizes[id]>>30, l.st.Store(id).Domain[hostLevel])
		l.apply(LayoutQuery{Without: []chain.StoreID{id}})
	}
}

func (l *layoutLife) applyBest() { l.apply(LayoutQuery{}) }

func (l *layoutLife) changeProtection() { l.apply(LayoutQuery{Survive: new(l.rng.IntN(4))}) }

// apply moves to the best layout unless that is refused. What is accepted must end.
func (l *layoutLife) apply(q LayoutQuery) {
	a := l.advise(q)
	l.note("apply %s %s: %v, %+v", a.Best.Layout, a.Best.Layout.SSDs, a.IsBetter, a.Best.Obstacle)
	if o := a.Best.Obstacle; o != nil && o.Kind != DiskAway && o.Kind != NoPlace {
		require.Less(l.t, o.Has, o.Needs, l.history)
	}
	if !a.IsBetter {
		return
	}
	want := a.Present.Layout.DisksSurvived()
	if q.Survive != nil {
		want = *q.Survive
	}
	require.GreaterOrEqual(l.t, a.Best.Survives.Disks, want, l.history)
	require.NoError(l.t, l.st.execute(Command{Layout: &SetLayout{Layout: a.Best.Layout, Remove: q.Without}}), l.history)
	l.rest()
	from := slices.Clone(l.st.Coding.Leaving)
	if a.Present.Layout.Code.IsZero() && !a.Best.Layout.Code.IsZero() {
		from = append(from, chain.Code{})
	}
	l.checkBeforeOldChunksAreFreed()
	require.True(l.t, l.convert(from), "%v: the conversion does not end %s", l.history, l.describe())
	l.check(l.world, a.Best)
	for _, id := range q.Without {
		require.NoError(l.t, l.st.execute(Command{RemoveStore: &id}), l.history)
		delete(l.sizes, id)
	}
	again := l.advise(LayoutQuery{})
	require.False(l.t, again.IsBetter && q.Survive == nil && len(q.Without) == 0, "%v: then %s is better", l.history, again.Best.Layout)
}

// checkBeforeOldChunksAreFreed rewrites the objects of the leaving codes in a copy of the world, and frees nothing.
// The conversion is known to end, so the forecast must allow for that.
func (l *layoutLife) checkBeforeOldChunksAreFreed() {
	w := l.clone()
	var size int64
	for _, code := range w.st.Coding.Leaving {
		for _, g := range w.groups(code) {
			size += w.obs.Estimates[g[0].Config.Chain] * int64(code.K)
		}
	}
	w.write(size, false)
	o := newTrial(w.st, w.st, w.obs, false).forecast().Obstacle
	require.True(l.t, o == nil || o.MayEndByConversion, "%v: %+v %s", l.history, o, w.describe())
}

// mostThatFits returns the most that any placement of a code, or of three copies, can hold on the disks of one host.
func mostThatFits(disks []worldDisk) (most int64) {
	for k := int64(1); int(k)+2 <= len(disks); k++ {
		perPosition := sort.Search(1<<30, func(mib int) bool {
			var sum int64
			for _, d := range disks {
				sum += min(d.size>>20, int64(mib))
			}
			return sum < int64(mib)*(k+2)
		})
		most = max(most, k*int64(perPosition)<<20)
	}
	return most
}

func TestTheFirstLayoutHoldsNearlyAsMuchAsAnyCould(t *testing.T) {
	worst := 1.0
	for seed := range uint64(*layoutSeeds) {
		rng := rand.New(rand.NewPCG(seed, 2))
		disks := randomDisks(rng)
		for i := range disks {
			disks[i].host, disks[i].class = 0, ""
		}
		if len(disks) < MinStoresForCode {
			continue
		}
		w := newWorld(t, rng, disks)
		require.True(t, w.survivesDisks(2), disks)
		ratio := float64(w.write(unlimited, true)) / float64(mostThatFits(disks))
		worst = min(worst, ratio)
		if ratio < 0.9 {
			t.Errorf("%v with %s hold %.2f of the most", disks, w.st.LayoutSpec(), ratio)
		}
	}
	t.Logf("the worst layout holds %.3f of the most", worst)
}

func serverWith(gib ...int64) (stores []ProposedStore) {
	for i, n := range gib {
		s := ProposedStore{Domain: [4]string{3: fmt.Sprint("d", i)}, Capacity: n << 30}
		if n < 0 {
			s.Capacity, s.Class = -n<<30, chain.ClassSSD
		}
		stores = append(stores, s)
	}
	return stores
}

func TestFirstLayout(t *testing.T) {
	for _, c := range []struct {
		gib  []int64 // negative for an SSD
		want string
		ssds chain.SSDUse
	}{
		{[]int64{8}, "one copy", ""},
		{[]int64{8, 8, 8}, "3 copies", ""},
		{[]int64{8, 8, 8, 8}, "the code 2+2", ""},
		{[]int64{-8, -8, -8, -8}, "the code 2+2", ""},
		{[]int64{2, 8, 8, 8, 8, 8}, "the code 3+2", ""},
		{[]int64{1, 30, 30, 30}, "3 copies", ""},
		{[]int64{-10, 30, 30, 30}, "3 copies", chain.SSDsForIndex},
		{[]int64{-10, 80, 80, 80, 80}, "the code 2+2", chain.SSDsForIndex},
		{[]int64{-10, 80, 80}, "3 copies", chain.SSDsShared},         // for the protection
		{[]int64{-80, 80, 80, 80}, "the code 2+2", chain.SSDsShared}, // for the space
	} {
		l := FirstLayout(serverWith(c.gib...), 0)
		require.Equal(t, c.want, l.String(), c.gib)
		require.Equal(t, c.ssds, l.SSDs, c.gib)
	}
}

func TestADiskOfTheSameSizeReplacesAFullOne(t *testing.T) {
	for count := 2; count <= 6; count++ {
		disk := worldDisk{size: 8 << 30}
		l := &layoutLife{world: newWorld(t, rand.New(rand.NewPCG(1, 1)), slices.Repeat([]worldDisk{disk}, count))}
		l.write(unlimited, true)
		l.lose(diskID(1))
		s := l.propose(disk)
		s.Replaces = diskID(1)
		require.Nil(t, l.preview(s).Obstacle, count)
		require.NoError(t, l.add(s))
		require.True(t, l.isComplete(), count)
	}
}

func TestThereIsNoForecastUntilTheStoresHaveMeasuredTheirReplicas(t *testing.T) {
	w := newWorld(t, rand.New(rand.NewPCG(1, 1)), slices.Repeat([]worldDisk{{size: 8 << 30}}, 4))
	w.write(4<<30, false)
	h := w.obs.Stores[diskID(1)]
	h.Measuring = true
	w.obs.Stores[diskID(1)] = h
	_, err := new(Adviser).Advise(w.st, w.obs, LayoutQuery{})
	require.NoError(t, err, "its earlier measurement still counts")
	delete(w.obs.Held, diskID(1))
	_, err = new(Adviser).Advise(w.st, w.obs, LayoutQuery{})
	require.ErrorIs(t, err, ErrSpaceUnknown)
}

func TestAConversionThatHasNoRoomToBeginCannotEnd(t *testing.T) {
	l := &layoutLife{world: newWorld(t, rand.New(rand.NewPCG(1, 1)), slices.Repeat([]worldDisk{{size: 1 << 40}}, 4))}
	l.write(2<<40/100*90, false)
	require.Nil(t, l.advise(LayoutQuery{Survive: new(1)}).Best.Obstacle)
	l.write(2<<40/100*9, false)
	o := l.advise(LayoutQuery{Survive: new(1)}).Best.Obstacle
	require.Equal(t, NoRoom, o.Kind)
	require.InEpsilon(t, 2<<40/100*96, o.Has, 0.03)
}

// After a disk had died, the margin and the headroom together refused a move that ends.
func TestAConversionWithoutADeadDiskIsAcceptedIfItEnds(t *testing.T) {
	disks := []worldDisk{{size: 4 << 40}, {size: 4 << 40}, {size: 8 << 40}, {size: 8 << 40}}
	l := &layoutLife{world: newWorld(t, rand.New(rand.NewPCG(1, 1)), disks)}
	l.write(8<<40/100*93, true)
	l.lose(diskID(4))
	l.apply(LayoutQuery{Survive: new(1), Without: []chain.StoreID{diskID(4)}})
	require.Equal(t, code21, l.st.LayoutSpec().Code)
	require.True(t, l.isComplete(), l.describe())
}

// A conversion was accepted that had to pause shortly before its end, because it leaves some space to clients.
func TestAnAcceptedConversionLeavesTheHeadroomFree(t *testing.T) {
	const segment = 64 << 20
	for _, size := range []int64{1 << 30, 2 << 30, 8 << 30, 1 << 40} {
		l := &layoutLife{world: newWorld(t, rand.New(rand.NewPCG(1, 1)), slices.Repeat([]worldDisk{{size: size}}, 3))}
		l.apply(LayoutQuery{Survive: new(1)})
		require.Equal(t, code21, l.st.LayoutSpec().Code)
		var stored, accepted int64
		for l.advise(LayoutQuery{Without: []chain.StoreID{diskID(1)}}).Best.Obstacle == nil {
			accepted = stored
			stored += l.write(size/50, false)
		}
		free := size - storeSlack - accepted // each of the two other disks gets a copy
		require.GreaterOrEqual(t, free, 2*store.HeadroomFor(size, segment), size)
		require.Less(t, free, 2*store.HeadroomFor(size, segment)+size/6, size)
	}
}
