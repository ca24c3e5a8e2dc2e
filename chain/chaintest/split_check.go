package chaintest

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
)

// This file has the invariants of splits, for the simulator and the explorer. The numbers are those of the rules in ../SPLIT.md.
// All expectations come from the committed log, which for a child begins with that of its parent.

// replay returns the rows that entries write.
func (p *indexProc) replay(log ...*index.Entry) rows {
	r := rows{}
	for _, e := range log {
		p.machine.apply(r, e)
	}
	return r
}

// rangeIn returns the range in some rows, or nil.
func (c *indexChain) rangeIn(r rows) *tablet.Range {
	keys, err := tablet.ReadRange(r)
	if err != nil {
		c.w.Fail("chain %d: %v", c.id, err)
	}
	return keys
}

// committedRange returns the chain's range at the end of its committed log.
func (c *indexChain) committedRange(p *indexProc) *tablet.Range {
	for _, e := range slices.Backward(c.checks.committed) {
		if !e.OpID.IsZero() {
			continue
		}
		keys := c.rangeIn(p.replay(e))
		if keys.Chain != c.id {
			return &tablet.Range{Tablet: *keys.Child, Since: keys.Since}
		}
		return keys
	}
	return &tablet.Range{Tablet: firstTablet()}
}

// checkTabletEntry checks an entry before it is added to the committed log.
func (c *indexChain) checkTabletEntry(p *indexProc, e *index.Entry) {
	keys, written := c.committedRange(p), p.replay(e)
	if log := c.checks.committed; len(log) > 0 && e.Time < log[len(log)-1].Time {
		c.w.Fail("the time of chain %d goes back at entry %d (rule 2)", c.id, e.Seq)
	}
	switch next := c.rangeIn(written); {
	case next != nil:
		c.checkNewRange(keys, next)
	case len(written.keptBy(&keys.Tablet)) < len(written):
		c.w.Fail("entry %d of chain %d writes a key outside its range (rule 1)", e.Seq, c.id)
	case c.checks.applied[opOf(e)] != 0:
		c.w.Fail("entry %d of chain %d executes op %d again (rule 2)", e.Seq, c.id, opOf(e))
	}
}

// checkNewRange checks that each split takes exactly its two entries.
func (c *indexChain) checkNewRange(old, next *tablet.Range) {
	begins := old.Child == nil && next.Child != nil && next.Generation == old.Generation+1
	ends := old.Child != nil && next.Child == nil && next.Generation == old.Generation
	switch {
	case !begins && !ends:
		c.w.Fail("entry %d of chain %d neither begins nor ends a split (rule 7)", next.Since.Seq, c.id)
	case ends && !c.splits.configured[old.Child.Chain]:
		c.w.Fail("chain %d ends its split before a disk has the child's configuration (rule 6)", c.id)
	}
}

// checkChild checks that a replica has derived the child from the state at the first entry of the split (rules 2 and 3).
func (c *indexChain) checkChild(p *indexProc, child *diskRecord) {
	keys := c.committedRange(p)
	if keys.Child == nil || keys.Since != child.base {
		c.w.Fail("replica %s creates a child at entry %d, where no split has committed (rule 4)", p.id, child.base.Seq)
		return
	}
	got := rows{}
	got.add(child.page)
	if err := p.checkRows(got, c.checks.committed[:keys.Since.Seq], keys.Child); err != nil {
		c.w.Fail("the child of replica %s: %v (rule 2)", p.id, err)
	}
}

// checkRows compares rows with those that a log leaves in a tablet. It ignores the range row, which a child rewrites.
func (p *indexProc) checkRows(got rows, log []*index.Entry, t *chain.Tablet) error {
	want := p.replay(log...).keptBy(t)
	if len(got) != len(want) {
		return fmt.Errorf("%d rows, want %d", len(got), len(want))
	}
	for _, key := range slices.Sorted(maps.Keys(want))[1:] { // the range row comes first
		if got[key] != want[key] {
			return fmt.Errorf("row %x is %x, want %x", key, got[key], want[key])
		}
	}
	return nil
}

// keptBy returns the rows that t owns, and all undivided rows. Unlike inSpans, it does not rely on the spans of a split.
func (r rows) keptBy(t *chain.Tablet) rows {
	out := rows{}
	for key, value := range r {
		owner, _, _ := tablet.RowOwner([]byte(key)) // apply has checked the key
		if !tablet.IsDivided([]byte(key)) || t.Contains(owner) {
			out[key] = value
		}
	}
	return out
}

// checkSplitsEnded checks that all splits have ended after the faults (rule 7), and that each tablet has only its own rows.
func (env *indexEnv) checkSplitsEnded() error {
	if env.splits.isActive() {
		return errors.New("a child has not started")
	}
	for _, c := range env.chains {
		for _, r := range c.master.Config.Serving {
			p := c.procs[r]
			if keys := p.keys(); keys.Child != nil || keys.Generation != c.split.tablet.Generation {
				return fmt.Errorf("replica %s has not ended its split", p)
			}
			if err := p.checkRows(p.rows, c.checks.committed, &c.split.tablet); err != nil {
				return fmt.Errorf("replica %s: %w", p, err)
			}
		}
	}
	return nil
}
