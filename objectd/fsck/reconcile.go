package fsck

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"catena/chain"
)

// dispute summarizes the findings of an index chain.
type dispute struct {
	// tablet and chain are those of the first page. isPartial is set if that was not the beginning, because of a split.
	tablet    chain.Tablet
	chain     chain.Config
	isPartial bool
	// rows counts the rows that differ. blamed has the stores with any finding, including damage.
	rows   int
	blamed map[chain.StoreID]bool
}

// Reconcile compares the replicas of the tablets with a member on a store. It evicts a member that all others contradict, and the
// masters replace it. It returns a line for each chain that it has repaired, and for each that still differs. It calls pace with
// the size of each page. An error means that it could not compare everything.
//
// It skips a tablet that any member has found equal after since, which is when the store's pass began.
func (c *Checker) Reconcile(ctx context.Context, store chain.StoreID, since time.Time, pace func(bytes int64) error) (repaired, differing []string, err error) {
	m := c.cfg.Cluster.Map()
	for _, t := range shuffledFor(store, m.Tablets) {
		members := m.Chains[t.Chain].Serving
		own := slices.IndexFunc(members, func(r chain.ReplicaID) bool { return r.Store == store })
		if len(members) < 2 || own < 0 || !c.differs(ctx, &t, members[own], since, pace) {
			continue
		}
		// The wrong member may have the last intact copy of a payload, so the second comparison reads them all.
		for id, d := range c.findDisputes(ctx, &t, pace, true) {
			if member, err := c.evict(ctx, d); err != nil {
				differing = append(differing, fmt.Sprintf("chain %d: %d rows differ between the replicas, see `catena fsck`: %v", id, d.rows, err))
			} else {
				repaired = append(repaired, fmt.Sprintf("chain %d: replica %s had %d wrong rows and has left the chain", id, member, d.rows))
			}
		}
	}
	return repaired, differing, c.uncheckedError()
}

// differs reports whether the members of a tablet have different rows. It leaves the verdict with the store's own member.
func (c *Checker) differs(ctx context.Context, t *chain.Tablet, own chain.ReplicaID, since time.Time, pace func(int64) error) bool {
	cfg := c.cfg.Cluster.Map().Chains[t.Chain]
	if c.wasEqualAfter(ctx, t, &cfg, since) {
		return false
	}
	began := time.Now()
	differs := len(c.findDisputes(ctx, t, pace, false)) > 0
	if differs || !c.skipped[chainName(t.Chain)] {
		verdict := &Verdict{Age: time.Since(began), Equal: !differs}
		_, _ = c.ask(ctx, &cfg, own, Request{Op: OpVerdict, Tablet: *t, Verdict: verdict}) // refused after a split or a new epoch
	}
	return differs
}

// findDisputes returns the chains whose rows differ in the range of a tablet. After a split there can be several.
func (c *Checker) findDisputes(ctx context.Context, in *chain.Tablet, pace func(int64) error, verify bool) map[chain.ChainID]*dispute {
	disputes := map[chain.ChainID]*dispute{}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.walk(ctx, cursor{start: in.Start, end: in.End}, func(t *chain.Tablet, cfg *chain.Config, from []byte) ([]byte, error) {
		p, err := c.comparePage(ctx, t, cfg, from, verify)
		if err != nil {
			return nil, err
		}
		if disputes[t.Chain] == nil {
			disputes[t.Chain] = &dispute{tablet: *t, chain: *cfg, isPartial: from != nil, blamed: map[chain.StoreID]bool{}}
		}
		disputes[t.Chain].add(p.findings)
		if err = pace(p.bytes); err != nil {
			cancel()
		}
		return p.span.To, err
	})
	maps.DeleteFunc(disputes, func(_ chain.ChainID, d *dispute) bool { return d.rows == 0 })
	return disputes
}

func (d *dispute) add(findings []Finding) {
	for _, f := range findings {
		if f.Kind != DamagedRow {
			d.rows++
		}
		for _, s := range f.Stores {
			d.blamed[s] = true
		}
	}
}

// evict removes the only wrong member from its chain. The member refuses if the chain or the tablet has changed since the first page.
func (c *Checker) evict(ctx context.Context, d *dispute) (member chain.ReplicaID, err error) {
	i := slices.IndexFunc(d.chain.Serving, func(r chain.ReplicaID) bool { return d.blamed[r.Store] })
	switch {
	case i < 0 || d.isPartial || c.skipped[chainName(d.chain.Chain)]:
		return member, errors.New("the comparison was interrupted")
	case len(d.blamed) > 1:
		return member, errors.New("more than one replica may be wrong or damaged, so all are kept")
	}
	member = d.chain.Serving[i]
	if _, err := c.ask(ctx, &d.chain, member, Request{Op: OpEvict, Tablet: d.tablet}); err != nil {
		return member, err
	}
	if !poll(ctx, retryTimeout, func() bool { return !slices.Contains(c.cfg.Cluster.Map().Chains[d.chain.Chain].Serving, member) }) {
		return member, fmt.Errorf("replica %s has stopped, but the masters have not removed it yet", member)
	}
	return member, nil
}
