package torture

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// targets has the number of faults for each kind of region.
type targets map[regionKind]int

// damagePlan lists what a round damages in one store.
type damagePlan struct {
	targets targets
	// cuts has the candidates of each fault that hits a whole segment.
	cuts [][]faultKind
	// mayRefill is set if this damage can make the store fail. The masters then fill it from scratch.
	mayRefill bool
	// skipsReads leaves all damage to the scrub. A read of one damaged payload gets the whole replica replaced.
	skipsReads bool
}

// scrubbedPlans are used in turn. Their number is prime, so each meets every store, running and stopped.
// The server replaces log, rows and Raft files as a whole, so it would not find a second fault in them.
var scrubbedPlans = []damagePlan{
	{targets: targets{regionChunk: 14, regionIdentity: 1, regionPayload: 20, regionHeader: 2}, skipsReads: true},
	{targets: targets{regionChunk: 14, regionIdentity: 1, regionTable: 1}, mayRefill: true},
	{targets: targets{regionChunk: 14, regionIdentity: 1, regionRecord: 1, regionHeader: 2}},
	{targets: targets{regionIdentity: 1}, cuts: [][]faultKind{{truncation, oldCopy}}, mayRefill: true},
	{targets: targets{regionChunk: 14, regionIdentity: 1, regionPayload: 20, regionHeader: 2}},
	{targets: targets{regionChunk: 14, regionIdentity: 1, regionManifest: 1}, mayRefill: true},
	// A start needs either the identity or STORE to know whose directory this is.
	{targets: targets{regionChunk: 14, regionStoreID: 1, regionRecord: 1, regionTable: 1}, mayRefill: true},
}

// choose returns the faults for one store. Each plan also damages the keys and a Raft file.
func (r *damageRun) choose(plan damagePlan, live map[regionKind][]region) (chosen []*fault) {
	all := targets{regionKeys: 1, regionRaftLog: 1}
	if len(live[regionSnapshot]) > 0 && r.rng.IntN(3) == 0 {
		all = targets{regionKeys: 1, regionSnapshot: 1}
	}
	maps.Copy(all, plan.targets)
	for _, kind := range slices.Sorted(maps.Keys(all)) {
		candidates := allFaults
		if wholeFiles[kind] == "" {
			candidates = blockFaults
		}
		for _, target := range r.pick(live[kind], all[kind]) {
			chosen = append(chosen, &fault{region: target, candidates: candidates})
		}
	}
	// An old copy lacks only the recent bodies.
	recent := slices.DeleteFunc(slices.Concat(live[regionChunk], live[regionPayload]), func(body region) bool {
		return !slices.Contains(r.recent, body.object)
	})
	for i, body := range r.pick(recent, len(plan.cuts)) {
		chosen = append(chosen, &fault{region: body, candidates: plan.cuts[i]})
	}
	return chosen
}

// pick returns up to n random regions. It spares one header of each segment, which would otherwise be lost.
func (r *damageRun) pick(regions []region, n int) (picked []region) {
	hasHeader := map[string]bool{}
	for _, i := range r.rng.Perm(len(regions)) {
		if next := regions[i]; len(picked) < n && !hasHeader[next.file] {
			picked = append(picked, next)
			hasHeader[next.file] = next.kind == regionHeader
		}
	}
	return picked
}

// inject tries the candidates of each fault until one changes its region. A small file has no blocks to swap, and a file may
// not have changed.
func (r *damageRun) inject(dir string, chosen []*fault, old image) error {
	for _, d := range chosen {
		d.dir = dir
		for _, kind := range r.order(d) {
			d.faultKind = kind
			changed, err := d.inject(r.rng, old.predecessor(d.region))
			if err != nil {
				return err
			}
			if changed {
				r.faults = append(r.faults, d)
				break
			}
		}
	}
	return nil
}

// order shuffles the candidates of a fault. Those that the run has not covered come first.
func (r *damageRun) order(d *fault) []faultKind {
	kinds := slices.Clone(d.candidates)
	r.rng.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
	covered := func(k faultKind) int { return min(r.found[combination(fileClasses[d.kind], k, r.isDown)], 1) }
	slices.SortStableFunc(kinds, func(a, b faultKind) int { return cmp.Compare(covered(a), covered(b)) })
	return kinds
}

// fileClasses groups the kinds of regions for the coverage.
var fileClasses = map[regionKind]string{
	regionChunk: "segment", regionPayload: "segment", regionRecord: "segment", regionHeader: "segment",
	regionTable: "pebble", regionManifest: "pebble", regionRaftLog: "raft", regionSnapshot: "raft",
	regionIdentity: "identity", regionKeys: "identity", regionStoreID: "identity",
}

var stateNames = map[bool]string{false: "running", true: "stopped"}

func combination(class string, k faultKind, isDown bool) string {
	return fmt.Sprintf("%s/%s/%s", class, k, stateNames[isDown])
}

// coverage counts faults by their kind of region, and again by their combination.
type coverage map[string]int

func (c coverage) add(d *fault, isDown bool) {
	c[string(d.kind)]++
	c[combination(fileClasses[d.kind], d.faultKind, isDown)]++
}

// missing returns the kinds of regions and the combinations without a fault.
func (c coverage) missing() (names []string) {
	for kind, class := range fileClasses {
		names = append(names, string(kind))
		for _, k := range allFaults {
			if class != "identity" || k != swapBlocks { // these files have one block
				names = append(names, combination(class, k, false), combination(class, k, true))
			}
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return c[name] > 0 })
}
