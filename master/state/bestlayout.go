package state

import (
	"cmp"
	"math/bits"
	"slices"

	"catena/chain"
)

// This file chooses a layout for a set of stores. It fills a new cluster on them with each layout that has a chance.

const (
	// A narrower code costs less in each write and repair, and leaves stores over, so that some groups stay complete while one is out.
	// So the code of ChooseCode wins if it holds usualPercent of the most, and otherwise the narrowest with narrowPercent.
	usualPercent, narrowPercent = 92, 96
	// maxFilledStores is the number of stores up to which each layout is tried. Beyond it, capacityLimit alone decides.
	maxFilledStores = 64
)

// layoutWish is what a layout has to achieve.
type layoutWish struct {
	// losses is the number of lost disks to survive. There are more stores than that.
	losses int
	// survivesHost asks to survive the loss of one of two hosts, too. With more hosts, every layout tries that.
	survivesHost bool
	// factor is the least number of copies.
	factor uint8
	// codes, if not nil, has the only codes that may be chosen, the preferred one first. The zero code stands for copies.
	codes  []chain.Code
	limits Limits
}

// defaultLosses returns the protection of a cluster whose operator has not chosen one.
func defaultLosses(stores int) int { return min(stores, defaultFactor) - 1 }

// FirstLayout returns the layout of a new cluster. parity is the number of parity shards that the operator wants, or 0.
func FirstLayout(stores []ProposedStore, parity uint8) LayoutSpec {
	domains := domainsOf(stores)
	usual := ChooseCode(domains, parity)
	if len(slices.Compact(domains)) == 1 { // the directories of a trial stand for equal disks
		return FirstLayoutWith(stores, usual)
	}
	var codes []chain.Code
	for code := usual; parity > 0 && code.Validate() == nil; code.K-- {
		codes = append(codes, code)
	}
	return firstLayoutAmong(stores, usual, codes)
}

// FirstLayoutWith is like FirstLayout if the operator has named a code that the stores suffice for. The zero code asks for copies.
func FirstLayoutWith(stores []ProposedStore, code chain.Code) LayoutSpec {
	return firstLayoutAmong(stores, code, []chain.Code{code})
}

// firstLayoutAmong returns the best layout with the protection of a code. codes is layoutWish.codes.
func firstLayoutAmong(stores []ProposedStore, like chain.Code, codes []chain.Code) LayoutSpec {
	if len(stores) == 0 {
		return LayoutSpec{Factor: defaultFactor}
	}
	wish := layoutWish{losses: defaultLosses(len(stores)), codes: codes, limits: DefaultLimits()}
	wish.limits.DataChains = trialDataChains
	if !like.IsZero() {
		wish.losses, wish.factor = int(like.M), FactorFor(like)
	}
	return chooseLayout(stores, wish)
}

func domainsOf(stores []ProposedStore) (domains [][4]string) {
	for _, s := range stores {
		domains = append(domains, s.Domain)
	}
	return domains
}

// chooseLayout returns the layout that holds most. It keeps large objects off the SSDs, unless that costs protection or much space.
func chooseLayout(stores []ProposedStore, wish layoutWish) LayoutSpec {
	others := slices.DeleteFunc(slices.Clone(stores), func(s ProposedStore) bool { return s.Class == chain.ClassSSD })
	if len(others) == 0 || len(others) == len(stores) {
		return bestOn(stores, stores, chain.SSDsLikeOthers, wish).Layout
	}
	shared := bestOn(stores, stores, chain.SSDsShared, wish)
	if len(others) < int(shared.Layout.Factor) {
		return shared.Layout
	}
	apart := bestOn(stores, others, chain.SSDsForIndex, wish)
	isWeaker := apart.Survives.Disks < shared.Survives.Disks || shared.Survives.Host && !apart.Survives.Host
	if isWeaker || paysToShare(shared.Total, apart.Total) {
		return shared.Layout
	}
	return apart.Layout
}

// paysToShare reports whether SSDs add enough room for large objects to take some: a quarter.
func paysToShare(with, without int64) bool { return with >= without+without/4 }

// bestOn returns the best layout whose large objects go to some of the stores. It returns zero if they are too few for the wished codes.
func bestOn(all, forChunks []ProposedStore, ssds chain.SSDUse, wish layoutWish) LayoutForecast {
	layouts, usual := candidates(forChunks, ssds, wish)
	limits := map[LayoutSpec]int64{}
	for _, l := range layouts {
		limits[l] = capacityLimit(forChunks, l)
	}
	slices.SortStableFunc(layouts, func(a, b LayoutSpec) int { return cmp.Compare(limits[b], limits[a]) })
	var tried []LayoutForecast
	var most int64
	for _, l := range layouts {
		if limits[l] < most/100*usualPercent {
			break
		}
		f := LayoutForecast{Layout: l, Total: limits[l]}
		if len(all) <= maxFilledStores {
			f = fillNewCluster(all, l, wish.limits)
		}
		tried, most = append(tried, f), max(most, f.Total)
	}
	var best cheapest[LayoutForecast]
	for _, f := range tried {
		isUsual := f.Layout.Code == usual && f.Total >= most/100*usualPercent
		best.offer(f, oneIf(!isUsual), oneIf(f.Total < most/100*narrowPercent), f.Layout.Code.Width())
	}
	return best.value
}

// candidates returns the layouts that have the wished protection, and the code among them that equal disks usually get.
func candidates(stores []ProposedStore, ssds chain.SSDUse, wish layoutWish) (layouts []LayoutSpec, usual chain.Code) {
	copies := LayoutSpec{Factor: max(uint8(wish.losses+1), wish.factor), SSDs: ssds}
	if wish.codes != nil {
		for _, code := range wish.codes {
			if code.Width() <= len(stores) {
				layouts = append(layouts, LayoutSpec{Code: code, Factor: copies.Factor, SSDs: ssds})
			}
		}
		return layouts, wish.codes[0]
	}
	layouts = []LayoutSpec{copies}
	if wish.losses == 0 {
		return layouts, usual
	}
	records, domains := make([]*Store, len(stores)), domainsOf(stores)
	for i, d := range domains {
		records[i] = &Store{Store: chain.Store{Domain: d}}
	}
	countsPairs := wish.survivesHost || wish.losses == int(chain.DefaultCode.M) && len(stores) <= maxMirroredStores
	widest := min(widthLimit(records, wish.losses, countsPairs), maxChosenWidth)
	for k := max(wish.losses, chain.MinDataShards); k+wish.losses <= widest; k++ {
		coded := copies
		coded.Code = chain.Code{K: uint8(k), M: uint8(wish.losses)}
		layouts = append(layouts, coded)
	}
	if wish.losses == int(chain.DefaultCode.M) {
		return layouts, ChooseCode(domains, 0)
	}
	return layouts, ChooseCode(domains, uint8(wish.losses))
}

// capacityLimit returns a size of objects that no placement can exceed: a store holds at most one copy or shard of each chunk.
func capacityLimit(stores []ProposedStore, l LayoutSpec) int64 {
	var sizes []int64
	var sum int64
	for _, s := range stores {
		size := s.Capacity / int64(countSharing(stores, s))
		sizes, sum = append(sizes, size), sum+size
	}
	slices.Sort(sizes)
	width := int64(cmp.Or(l.Code.Width(), int(l.Factor)))
	for _, largest := range slices.Backward(sizes) {
		if width == 1 || largest <= sum/width {
			break
		}
		sum, width = sum-largest, width-1
	}
	return sum / width * max(int64(l.Code.K), 1)
}

// countSharing returns the number of stores that share the file system of one of them.
func countSharing(stores []ProposedStore, s ProposedStore) (n int) {
	for _, o := range stores {
		n += oneIf(o.Domain == s.Domain && o.Device == s.Device)
	}
	return n
}

// The numbers of chains with which a server begins by default.
const trialTablets, trialDataChains = 12, 32

// fillNewCluster returns how much a new cluster holds in a layout, without the copies that it makes once its groups are full.
func fillNewCluster(stores []ProposedStore, l LayoutSpec, limits Limits) LayoutForecast {
	init := Init{
		Cluster: chain.ClusterID{1}, Feature: chain.NewestFeature, Tablets: trialTablets, DataChains: cmp.Or(limits.DataChains, trialDataChains),
		Factor: l.Factor, Code: l.Code, SSDs: l.SSDs,
	}
	obs := Observed{Limits: limits, Stores: map[chain.StoreID]Health{}}
	for i, s := range stores {
		init.Stores = append(init.Stores, s.newStore(i))
		obs.Stores[ProposedID(i)] = s.health()
	}
	st := &State{}
	if st.init(&init) != nil {
		return LayoutForecast{Layout: l}
	}
	m := newModel(st, obs)
	m.rest()
	f := LayoutForecast{Layout: l, Survives: m.survival()}
	f.Total = m.fill(false)
	return f
}

// proposedFrom describes stores that are up as if they were empty.
func proposedFrom(stores []*Store, spaces map[chain.StoreID]*fileSystem) (out []ProposedStore) {
	for _, s := range stores {
		f := spaces[s.ID]
		out = append(out, ProposedStore{Domain: s.Domain, Class: s.Class, Capacity: f.capacity, Device: f.device})
	}
	return out
}

// roundedSize keeps the first six bits of a size, so that small changes of the free space do not change a choice.
func roundedSize(size int64) int64 {
	dropped := max(bits.Len64(uint64(max(size, 0)))-6, 0)
	return max(size>>dropped<<dropped, 1)
}
