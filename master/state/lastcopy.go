package state

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain"
)

// This file keeps a chain in service when only one of its members works. That needs a witness. Without one, the masters
// would stop too, and in a cluster the other members may only be cut off.

// maxReadPause is how long a tablet serves no reads while it gets a second copy. Requests outlast that.
const maxReadPause = 5 * chain.Second

// keepLastCopy returns the next step for a chain with one working member. With a factor of 2, the chain goes on with min_ack 1, until
// resize raises it again. With a higher one, the member becomes the sole copy, which serves reads. After either step, the other
// replicas can no longer restart the chain. So the usual repair comes first, unless clients would have to wait long for it.
func (rp *repairer) keepLastCopy(c *Chain) *ChangeChain {
	cfg := &c.Config
	if !rp.obs.HasWitness || rp.st.Feature < chain.FeatureRecovery || cfg.MinAck < 2 {
		return nil
	}
	working := slices.DeleteFunc(slices.Clone(cfg.Serving), func(r chain.ReplicaID) bool { return !rp.members.works(c, r) })
	if len(working) != 1 || !cfg.IsSettled(working[0]) || !rp.members.isUp(working[0].Store) {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(cfg.Serving), func(r chain.ReplicaID) bool { return r == working[0] })
	waitsForSpace := func(r chain.ReplicaID) bool { h := rp.members.health(r.Store); return h.WaitsForSpace && !h.Broken }
	isBack := func(r chain.ReplicaID) bool { return r != working[0] && rp.members.isUp(r.Store) }
	joiner, hasJoiner := rp.nextJoiner(c, others)
	// A data chain serves reads below min_ack, and any other one can take its writes.
	refillsData := hasJoiner && cfg.Kind == chain.KindData
	writesCanWait := refillsData && slices.ContainsFunc(rp.cluster.chains, takesChunks) || rp.waits.expectsCopy(c, joiner, rp.obs.Limits.Patience)
	readsCanWait := refillsData || rp.waits.expectsCopy(c, joiner, maxReadPause)
	switch {
	case slices.ContainsFunc(others, waitsForSpace): // a full disk is no reason to do without its copy
	case len(others) == 0 && slices.ContainsFunc(cfg.Recoverable, isBack):
		return &ChangeChain{Kind: ChangeNarrow, Replicas: working, Reason: "a former member is back, and could otherwise not join with its rows"}
	case rp.st.Factor == 2 && !writesCanWait:
		return &ChangeChain{Kind: ChangeResize, Factor: cfg.Factor, MinAck: 1, Reason: "one copy is left, and the factor is 2"}
	case readsCanWait:
	case len(others) > 0:
		return &ChangeChain{Kind: ChangeRemove, Replicas: others[:1], Void: rp.reports.IsDiverged(cfg, others[0]), Reason: "it does not work, and the last copy serves reads without it"}
	case !cfg.IsSoleCopy():
		return &ChangeChain{Kind: ChangeNarrow, Replicas: working, Reason: "it is the last copy that works"}
	}
	return nil
}

// nextJoiner returns the replica that joins a chain, or will after the members in gone have left. It returns zero and false if
// there is none, or if its store is full.
func (rp *repairer) nextJoiner(c *Chain, gone []chain.ReplicaID) (chain.ReplicaID, bool) {
	var r chain.ReplicaID
	if len(c.Config.Syncing) > 0 {
		r = c.Config.Syncing[0]
	} else if s := rp.chooser.candidate(c, gone); s != nil {
		r = c.joiner(s.ID)
	}
	if r.Store.IsZero() || rp.members.health(r.Store).Full {
		return chain.ReplicaID{}, false
	}
	return r, true
}

// takesChunks reports whether a data chain can store new chunks with at least two copies.
func takesChunks(c chainView) bool {
	isFull := func(s *storeView) bool { return s.health.Full }
	return c.Config.Kind == chain.KindData && !c.Pending && c.working() >= 2 && !slices.ContainsFunc(c.stores, isFull)
}

// narrow makes the only member the whole recoverable set. It then commits entries that the others may lack.
func (n *Chain) narrow(st *State, r chain.ReplicaID) error {
	cfg := &n.Config
	switch {
	case st.Feature < chain.FeatureRecovery:
		return ErrNeedsUpgrade
	case !slices.Equal(cfg.Serving, []chain.ReplicaID{r}):
		return fmt.Errorf("%s is not the only member", r)
	case cfg.IsSoleCopy():
		return errors.New("changes nothing")
	}
	cfg.Recoverable = []chain.ReplicaID{r}
	return nil
}
