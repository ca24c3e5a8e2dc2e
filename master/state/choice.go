package state

import (
	"errors"
	"slices"

	"catena/chain"
)

// This file chooses the code of a new cluster.

// MinStoresForCode is the number of stores from which a new cluster codes its objects without being asked to.
const MinStoresForCode = 4

// defaultCodes lists the codes that a cluster chooses by itself, the widest first. All have two parity shards, because each
// further one adds a copy to every small write. From seven stores on they leave stores over, so that some groups stay
// complete while a store is out.
var defaultCodes = []struct {
	minStores int
	code      chain.Code
}{
	{minStores: 12, code: chain.Code{K: 8, M: 2}},
	{minStores: 10, code: chain.Code{K: 6, M: 2}},
	{minStores: 6, code: chain.Code{K: 4, M: 2}},
	{minStores: 5, code: chain.Code{K: 3, M: 2}},
	{minStores: MinStoresForCode, code: chain.Code{K: 2, M: 2}},
}

const (
	// maxChosenWidth limits the stores that one write and one rebuild involve.
	maxChosenWidth = 16
	// maxMirroredStores is the number of stores up to which two hosts get a code that survives the loss of either. That leaves
	// half of the space for objects, which is too little for larger clusters.
	maxMirroredStores = 8
)

// ChooseCode returns the code for a new cluster whose stores have these failure domains, or zero if it should keep copies.
// Each store counts as a disk. The code survives the loss of a zone, rack or host wherever there are three of them.
//
// parity is the number of parity shards that the operator wants, or 0. The result has fewer if the stores are too few.
func ChooseCode(domains [][4]string, parity uint8) chain.Code {
	stores := make([]*Store, len(domains))
	for i, d := range domains {
		stores[i] = &Store{Store: chain.Store{Domain: d}}
	}
	if parity > 0 {
		return widestCode(stores, int(parity))
	}
	for _, d := range defaultCodes {
		if len(stores) >= d.minStores && d.code.Width() <= widthLimit(stores, int(d.code.M), len(stores) <= maxMirroredStores) {
			return d.code
		}
	}
	return chain.Code{}
}

// widestCode is ChooseCode for a given parity. At most half of a code is parity.
func widestCode(stores []*Store, parity int) chain.Code {
	least := min(parity, 2) // below that, copies survive more losses
	for m := min(parity, chain.MaxParityShards); m >= least; m-- {
		k := min(widthLimit(stores, m, false), maxChosenWidth) - m
		if k >= max(m, chain.MinDataShards) {
			return chain.Code{K: uint8(k), M: uint8(m)}
		}
	}
	return chain.Code{}
}

// widthLimit returns the most positions that a group can have, with at most parity of them in each zone, rack and host. Only
// the levels with three domains or more count, or with two if countsPairs is set. A level that allows no code does not count.
func widthLimit(stores []*Store, parity int, countsPairs bool) int {
	limit := len(stores)
	for level := range diskLevel {
		domains, places := placesAt(level, stores, 1), placesAt(level, stores, parity)
		counts := domains >= 3 || domains == 2 && countsPairs
		if counts && places >= parity+chain.MinDataShards {
			limit = min(limit, places)
		}
	}
	return limit
}

// SuggestedCode returns the code that a new cluster would choose for the stores that stay.
func (st *State) SuggestedCode() chain.Code {
	var domains [][4]string
	for _, s := range st.stores().staying() {
		domains = append(domains, s.Domain)
	}
	return ChooseCode(domains, st.Coding.Wish.Parity)
}

// CanChooseCode reports whether a new cluster has the nodes that it waits for, each with a store unless it runs none.
func (st *State) CanChooseCode() bool {
	lacksStores := func(n chain.Node) bool {
		return n.Roles.HasAny(chain.RoleStore) && !slices.ContainsFunc(st.Stores, func(s *Store) bool { return s.Node == n.ID })
	}
	wish := st.Coding.Wish
	return !wish.IsZero() && len(st.Nodes)+len(st.RemovedNodes) >= wish.Nodes && !slices.ContainsFunc(st.Nodes, lacksStores)
}

// CodeChoice fulfils chain.Coding.Wish. It carries the result of FirstChoice, so that a release with other rules replays the
// log to the same state.
type CodeChoice struct {
	// Code is zero if the cluster keeps copies.
	Code chain.Code `json:"code,omitzero"`
	// SSDs needs chain.FeatureLayouts.
	SSDs chain.SSDUse `json:"ssds,omitempty"`
}

// FirstChoice returns the choice of a new cluster, or nil while it lacks nodes or the sizes of their stores.
func (st *State) FirstChoice(obs Observed) *CodeChoice {
	if !st.CanChooseCode() || !obs.knowsSpace(st) {
		return nil
	}
	stores := st.stores().staying()
	isAway := func(s *Store) bool { return !obs.up(st, s.ID) }
	if st.Feature < chain.FeatureLayouts || slices.ContainsFunc(stores, isAway) {
		return &CodeChoice{Code: st.SuggestedCode()}
	}
	l := FirstLayout(proposedFrom(stores, fileSystemsOf(st, &obs)), st.Coding.Wish.Parity)
	return &CodeChoice{Code: l.Code, SSDs: l.SSDs}
}

func (st *State) chooseCode(c *CodeChoice) error {
	if st.Coding.Wish.IsZero() {
		return errors.New("the cluster has no choice of a code to make")
	}
	next := st.Clone()
	next.Coding.Wish, next.SSDs = chain.CodeWish{}, c.SSDs
	if !c.Code.IsZero() {
		next.Factor, next.FactorGrows = max(st.Factor, FactorFor(c.Code)), false
		next.Undo = nil // the code needs the stores and the factor that a revert would take back
		if err := next.setCoding(&SetCoding{Code: c.Code, IsDefault: true}); err != nil {
			return err
		}
		next.Coding.IsStandard = true
	}
	*st = *next
	return nil
}
