package chaintest

import (
	"bytes"
	"cmp"
	"maps"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
)

// This file is a replica's part in a split. Like objectd/split.go, it leaves the decisions to tablet.Range.
// The simulated store flushes the rows and then creates a child, or trims them, atomically. The tests of objectd/store
// check that the real one does.

// splitProgress is the store's work for the splits of a replica. Only busyGen is lost in a crash.
type splitProgress struct {
	// busyGen is the indexProc.gen that started the background work, or 0.
	busyGen int
	// child shares its rows with the replica, until the parent trims them.
	child *indexProc
	// end is the owner key at which the rows were trimmed, or nil.
	end []byte
}

// newMachine returns the state machine for a start of the replica.
func (p *indexProc) newMachine() machine {
	if p.c.splits == nil {
		return &registers{fail: p.c.w.Fail}
	}
	return newTabletMachine(p, *cmp.Or(p.n.newestMap().TabletOn(p.c.id), &p.c.split.tablet), p.c.w.Fail)
}

func (n *indexNode) newestMap() *chain.Map { return n.maps[len(n.maps)-1] }

// advanceSplit takes the next step of a split, if there is one. It runs at each tick.
func (p *indexProc) advanceSplit() {
	m := p.n.newestMap()
	if cfg := m.Chains[p.c.id]; cfg.Position(p.id) == 0 {
		p.proposeAsHead(m)
	}
	if p.split.busyGen == p.gen {
		return
	}
	switch keys, status := p.keys(), p.r.Status(); keys.NextStep(m, p.id, &status) {
	case tablet.StepTrim:
		if !bytes.Equal(p.split.end, keys.End) {
			p.inBackground(func() { p.trim(keys) })
		}
	case tablet.StepChild:
		if p.c.splits.children[keys.Child.Chain].procs[p.id] == nil {
			p.inBackground(func() { p.createChild(keys) })
			return
		}
		p.c.onReport(p, chain.Report{Kind: chain.ReportSplit, Chain: p.c.id, Epoch: status.Config.Epoch, From: p.id, Replica: p.id, Child: keys.Child})
	}
}

// proposeAsHead proposes the next entry of a split. It also stands in for gateways that create and change the bucket.
func (p *indexProc) proposeAsHead(m *chain.Map) {
	c := p.c
	if before, cmd := p.keys(), p.keys().NextCommand(m); cmd != nil {
		p.proposeOwn(cmd)
		if p.keys() != before {
			c.attackSplit(p.n)
		}
	}
	if p.machine.(*tabletMachine).bucketGeneration() == 0 || c.splits.isActive() && c.w.Chance(0.05) {
		c.lastOp++
		p.proposeOwn(command{op: c.lastOp, kind: opSetBucket, observed: p.applied.Time})
	}
}

// proposeOwn proposes a command whose answer is ignored.
func (p *indexProc) proposeOwn(cmd index.Command) {
	p.nextID++
	p.calls[p.nextID] = &try{}
	p.step(index.Propose{ID: p.nextID, Command: cmd}, "propose")
}

// inBackground runs work after a delay, unless the process ends first. The replica continues meanwhile.
func (p *indexProc) inBackground(work func()) {
	c, gen := p.c, p.gen
	delay := c.w.Between(0, c.opt.Disk.MaxSync)
	if !c.quiet && c.w.Chance(0.2) {
		delay += c.w.Between(0, 2*c.opt.Index.Lease)
	}
	p.split.busyGen = gen
	c.w.After(delay, func() {
		p.whenAwake(gen, func() {
			p.split.busyGen = 0
			work()
		})
	})
}

func (p *indexProc) trim(keys *tablet.Range) {
	p.flushed, p.split.child, p.split.end = p.applied.Seq, nil, keys.End
	p.rows.trim(keys.End)
}

func (p *indexProc) createChild(keys *tablet.Range) {
	c, child := p.c, p.c.splits.children[keys.Child.Chain]
	c.w.Trace.Logf("%s %s creates its replica of chain %d", c.w.Now(), p, child.id)
	rec := p.deriveChild(keys)
	if child.master == nil {
		c.checkChild(p, rec)
	} else if !child.planner.discarded[p.id] {
		c.w.Fail("replica %s creates a child that the master neither uses nor discards", p.id)
	}
	p.flushed, p.split.child = p.applied.Seq, child.create(p.id, *rec)
	c.attackSplit(p.n)
}

// deriveChild returns the first record of the child.
func (p *indexProc) deriveChild(keys *tablet.Range) *diskRecord {
	inherited, err := keys.InheritedRows(p.rows)
	p.machine.(*tabletMachine).check(err)
	page := p.rows.inSpans(keys.Child).page(nil, len(p.rows))
	page.Rows = append(page.Rows, inherited...)
	return &diskRecord{kind: recChild, page: page, base: keys.Since}
}

// visibleRows returns the rows that a snapshot reads. The shared ones are as the child has left them.
func (p *indexProc) visibleRows() rows {
	child := p.split.child
	if child == nil {
		return p.rows
	}
	out := maps.Clone(p.rows)
	out.trim(child.c.split.tablet.Start)
	maps.Copy(out, child.rows.inSpans(&child.c.split.tablet))
	return out
}
