package state

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"catena/chain"
	"catena/master/state/internal/reports"
)

// The masters ask a tablet to split, and publish its child once the members have created it. They never abort a split.
// chain/SPLIT.md describes the protocol.
//
// Invariant: each member of a child's first configuration has the complete child on its disk.

// BeginSplit asks a tablet to split, and reserves a chain id for its child. It starts no new epoch.
type BeginSplit struct {
	Chain      chain.ChainID `json:"chain"`
	Generation uint64        `json:"generation"`
	// Key is the first owner key of the child.
	Key    []byte `json:"key"`
	Reason string `json:"reason,omitempty"`
}

// FinishSplit publishes the child of a tablet. It needs no BeginSplit, because restored masters may have lost that.
type FinishSplit struct {
	Chain chain.ChainID `json:"chain"`
	// Expect is the epoch in which the serving members, except for those in Without, have reported the child.
	Expect  chain.Epoch       `json:"expect"`
	Child   chain.Tablet      `json:"child"`
	Without []chain.ReplicaID `json:"without,omitempty"`
}

func (st *State) beginSplit(c *BeginSplit) error {
	i, err := tabletList(st.Tablets).toSplit(c.Chain, c.Generation, c.Key)
	switch {
	case st.Feature < chain.FeatureSplit:
		return ErrNeedsUpgrade
	case err != nil:
		return err
	case st.Chain(c.Chain).Child != nil:
		return fmt.Errorf("tablet %d is splitting already", st.Tablets[i].ID)
	}
	child := st.Tablets[i].Child(st.nextChain(), c.Key)
	st.chains().setChild(c.Chain, &child)
	return nil
}

func (st *State) finishSplit(c *FinishSplit) error {
	i, err := tabletList(st.Tablets).toSplit(c.Chain, c.Child.Generation-1, c.Child.Start)
	if err != nil {
		return err
	}
	parent, id := st.Chain(c.Chain), c.Child.Chain
	child := parent.newChild(id, c.Without)
	switch {
	case parent.Config.Epoch != c.Expect:
		return fmt.Errorf("chain %d is at epoch %s, not %s", c.Chain, parent.Config.Epoch, c.Expect)
	case !child.Config.Writable(): // replicas that do not serve would have to be in the child's recoverable set
		return fmt.Errorf("the child of chain %d would be below min_ack", c.Chain)
	case id == 0 || st.Chain(id) != nil || c.Child.ID != chain.TabletID(id) || !bytes.Equal(c.Child.End, st.Tablets[i].End):
		return fmt.Errorf("tablet %d cannot be the child of tablet %d", c.Child.ID, st.Tablets[i].ID)
	}
	st.Tablets = slices.Replace(st.Tablets, i, i+1, st.Tablets[i].AfterSplit(&c.Child), c.Child)
	st.chains().setChild(c.Chain, nil)
	st.Chains = append(st.Chains, child)
	slices.SortFunc(st.Chains, func(a, b *Chain) int { return cmp.Compare(a.Config.Chain, b.Config.Chain) })
	st.Feature = max(st.Feature, chain.FeatureSplit) // a backup may be older than the upgrade
	return nil
}

// newChild returns a chain with some serving members of c. Other replicas of c may have created a child too, which is discarded.
func (c *Chain) newChild(id chain.ChainID, without []chain.ReplicaID) *Chain {
	without = slices.Concat(without, c.Config.Syncing)
	isLeftOut := func(r chain.ReplicaID) bool { return slices.Contains(without, r) }
	child := (&Chain{Next: c.Next, Suspect: c.Suspect, Damaged: c.Damaged, Config: c.Config.Child(id, without)}).clone()
	child.Suspect, child.Damaged = slices.DeleteFunc(child.Suspect, isLeftOut), slices.DeleteFunc(child.Damaged, isLeftOut)
	for _, r := range without { // as after a move, the child of a serving member is kept until the chain is complete
		child.Former = append(child.Former, Former{Replica: r, Void: true, Moved: true, Discarded: c.Config.IsSyncing(r)})
	}
	for _, f := range c.Former {
		child.Former = append(child.Former, Former{Replica: f.Replica, Void: true, Discarded: true})
	}
	return child
}

// splitter begins and finishes the splits of tablets. tabletnotes.go has its explanations.
//
// Invariant: it begins no split on a store that takes part in another one.
type splitter struct {
	st      *State
	obs     *Observed
	reports *reports.Index
	members *memberStatus
	cluster *clusterView
	out     *batch
}

// finishSplits publishes the children that all serving members of their parents have reported. If a split is overdue, min_ack
// members are enough: one full or hanging disk must not block the child's keys.
func (sr *splitter) finishSplits() {
	if !sr.reports.HasSplits() {
		return
	}
	for _, c := range sr.st.Chains {
		cfg := &c.Config
		child, without := sr.reportedChild(c)
		isDue := len(without) == 0 || sr.obs.OverdueSplits[cfg.Chain]
		if child != nil && isDue && !sr.out.changes(c) && len(cfg.Serving)-len(without) >= int(cfg.MinAck) {
			sr.out.emitFor(c, Command{FinishSplit: &FinishSplit{Chain: cfg.Chain, Expect: cfg.Epoch, Child: *child, Without: without}})
		}
	}
}

// reportedChild returns the unpublished child that working members have reported in this epoch, if any, and the other members.
// They share one log, which has at most one such child.
func (sr *splitter) reportedChild(c *Chain) (child *chain.Tablet, without []chain.ReplicaID) {
	cfg := &c.Config
	for _, r := range cfg.Serving {
		if t := sr.reports.Child(cfg, r); t != nil && sr.st.Chain(t.Chain) == nil && sr.members.works(c, r) {
			child = t
		} else {
			without = append(without, r)
		}
	}
	return child, without
}

const (
	// largePerStore is the target number of full-size tablet replicas per store. The split size grows with the data, because even
	// idle replicas use CPU time.
	largePerStore = 16
	// maxTabletsPerStore and maxSplitTablets bound TabletLimit: the replicas of tablets on an average store, and the tablets in all.
	maxTabletsPerStore = 128
	maxSplitTablets    = 2048
	// Splits stop at finalFactor times that limit. A list of finalTablets fits in one message.
	finalFactor, finalTablets = 8, 2 * maxSplitTablets
	// doublingsPerLimit is how often the split size doubles while a cluster gains TabletLimit tablets.
	doublingsPerLimit = 16
	// largestShare divides the size of a typical store. A tablet of that size always splits, so that it still fits on other stores.
	largestShare = 4
)

// splitLimits are the thresholds for splits in a cluster of its present size.
type splitLimits struct {
	// bytes is the size, and rate the requests per second, at which a tablet splits; 0 if it never does.
	bytes, rate int64
	// tablets is the number at which splits stop.
	tablets int
	// sizeOnly is set once the cluster has half of TabletLimit. Load comes and goes, and must not use up the tablets that data needs.
	sizeOnly bool
}

// TabletLimit returns the number of tablets that a cluster should have at most. From half of it on, they split less and less readily.
func (st *State) TabletLimit() int {
	return min(max(len(st.stores().staying()), 1)*maxTabletsPerStore/max(int(st.Factor), 1), maxSplitTablets)
}

// MaxTablets returns the number of tablets at which splits stop.
func (st *State) MaxTablets() int {
	if st.Feature < chain.FeatureRepair { // the map must fit in a message as JSON
		return st.TabletLimit()
	}
	return min(finalFactor*st.TabletLimit(), finalTablets)
}

// TabletLimitWith returns MaxTablets.
//
// Deprecated: The limit no longer depends on the loads. Use MaxTablets.
func (st *State) TabletLimitWith(map[chain.ChainID]TabletLoad) int { return st.MaxTablets() }

// Splitting returns the chains whose children are not published yet.
func (st *State) Splitting() []*Chain {
	return st.chains().where(func(c *Chain) bool { return c.Child != nil })
}

func (sr *splitter) splitLimits() splitLimits {
	var bytes, requests int64
	for _, t := range sr.st.Tablets {
		bytes, requests = bytes+sr.obs.Estimates[t.Chain], requests+sr.obs.Tablets[t.Chain].Requests()
	}
	stores, factor := int64(max(len(sr.st.stores().staying()), 1)), int64(sr.st.Factor)
	out := splitLimits{tablets: sr.st.MaxTablets(), sizeOnly: len(sr.st.Tablets) >= sr.st.TabletLimit()/2}
	if least := sr.obs.Limits.SplitBytes; least > 0 {
		out.bytes = max(least, sr.raisedSplitSize(least), bytes*factor/stores/largePerStore)
	}
	canSpread := stores > factor || len(sr.st.Nodes) > 1
	if least := sr.obs.Limits.SplitRate; least > 0 && canSpread { // more hot tablets than stores would not spread the load further
		out.rate = max(least, 2*requests/stores)
	}
	return out
}

// raisedSplitSize returns the split size of a cluster with many tablets. Tablets never merge, so keys in order of time leave them behind
// when they expire, and so does a deleted bucket. That ends once the split size exceeds what such a bucket holds at one time.
func (sr *splitter) raisedSplitSize(least int64) int64 {
	limit := sr.st.TabletLimit()
	doublings := (len(sr.st.Tablets) - limit/2) * doublingsPerLimit / max(limit, 1)
	if doublings <= 0 {
		return least
	}
	sizes := []int64{0}
	for _, s := range sr.st.stores().staying() {
		sizes = append(sizes, sr.obs.Stores[s.ID].Used+sr.obs.Stores[s.ID].Free)
	}
	slices.Sort(sizes)
	largest := sizes[len(sizes)/2] / largestShare
	if least > largest>>doublings {
		return largest
	}
	return least << doublings
}

func (l splitLimits) isLarge(t TabletLoad) bool { return l.bytes > 0 && t.Bytes >= l.bytes }
func (l splitLimits) isHot(t TabletLoad) bool   { return l.rate > 0 && t.Requests() >= l.rate }

// splitOf returns the split that a tablet needs, or nil.
func (l splitLimits) splitOf(t *chain.Tablet, load TabletLoad) *BeginSplit {
	split := BeginSplit{Chain: t.Chain, Generation: t.Generation}
	switch {
	case !load.Current:
		return nil
	case l.isLarge(load) && t.CanSplitAt(load.SizeKey):
		split.Key, split.Reason = load.SizeKey, fmt.Sprintf("it has %d MiB", load.Bytes>>20)
	case l.isHot(load) && !l.sizeOnly && t.CanSplitAt(load.LoadKey):
		split.Key, split.Reason = load.LoadKey, fmt.Sprintf("it serves %d requests a second", load.Requests())
	default:
		return nil
	}
	return &split
}

// beginSplit plans the split of at most one tablet. A store takes part in one split at a time.
func (sr *splitter) beginSplit() {
	limits := sr.splitLimits()
	if len(sr.st.Tablets) == 0 || sr.whyNoSplits(limits) != "" {
		return
	}
	splitting := sr.st.Splitting()
	isBusy := func(r chain.ReplicaID) bool {
		return sr.members.health(r.Store).Full || slices.ContainsFunc(splitting, func(c *Chain) bool { return c.HasMember(r.Store) })
	}
	for _, t := range sr.st.Tablets[1:] {
		c, split := sr.st.Chain(t.Chain), limits.splitOf(&t, sr.obs.Tablets[t.Chain])
		if split != nil && sr.cluster.view(c).canMove() && sr.st.redundancy().hasSoundMembers(c) && !slices.ContainsFunc(c.Config.Serving, isBusy) {
			sr.out.emit(Command{BeginSplit: split})
			return
		}
	}
}

// whyNoSplits returns why no tablet may split, or "".
func (sr *splitter) whyNoSplits(limits splitLimits) string {
	switch {
	case sr.st.Feature < chain.FeatureSplit:
		return "splits need `catena upgrade`"
	case sr.st.Paused:
		return "an operator has stopped moves and splits"
	case len(sr.st.Tablets) >= limits.tablets:
		return fmt.Sprintf("the cluster has reached its limit of %d tablets; more stores raise it, up to %d", limits.tablets, finalTablets)
	}
	return ""
}
