package chaintest

import (
	"math/bits"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
)

// In a scope with Split, the master has asked the tablet to pass its only object to a child. Each replica may take its next step at
// any time, with a map of the present phase or of any earlier one.
//
// The explorer runs only the parent's chain. It checks that all replicas derive the same correct child, whose chain is then like that
// of the other scopes. It assumes that the child overwrites the object as soon as it is published.

// splitPhase is the master's progress in the split.
type splitPhase uint8

const (
	phaseAsked splitPhase = iota
	phasePublished
	phaseStarted
)

const (
	// childChain is the chain of the child.
	childChain = 2
	// rangeRequest is the id of all commands that change the range.
	rangeRequest = maxOps + 1
)

// xsplit is the master's part of a state.
type xsplit struct {
	phase splitPhase
	// reports has a bit for each replica that has reported the child in this epoch.
	reports uint8
}

// mapOf returns a replica's map in a phase.
func mapOf(n *xnode, phase splitPhase) *chain.Map {
	cfg, parent := n.r.Status().Config, firstTablet()
	child := parent.Child(childChain, ownerOf(0))
	m := &chain.Map{Tablets: []chain.Tablet{parent.AfterSplit(&child), child}}
	switch phase {
	case phaseAsked:
		m.Tablets, m.Splits = []chain.Tablet{parent}, map[chain.ChainID]chain.Tablet{parent.Chain: child}
	case phaseStarted:
		m.Started = map[chain.ChainID]bool{childChain: true}
	}
	m.Chains = map[chain.ChainID]chain.Config{parent.Chain: cfg}
	return m
}

// splitChoices appends the possible steps of the split.
func (x *explorer) splitChoices(w *world, acts []action) []action {
	for _, id := range w.nodes[:x.scope.Replicas] {
		for phase := range w.split.phase + 1 {
			acts = x.replicaChoices(w, x.nodes[id], phase, acts)
		}
	}
	switch {
	case bits.OnesCount8(w.split.reports) >= x.scope.MinAck:
		acts = append(acts, action{kind: actPublish})
	case w.split.phase == phasePublished:
		acts = append(acts, action{kind: actStarted})
	}
	return acts
}

// replicaChoices appends the steps that a replica takes with a map of a phase. It omits children that are too late to be published.
func (x *explorer) replicaChoices(w *world, n *xnode, phase splitPhase, acts []action) []action {
	m, st, at := mapOf(n, phase), n.r.Status(), uint8(n.at)
	if st.Active && st.Agreed && st.Config.Writable() && st.Config.Head() == n.id && n.keys().NextCommand(m) != nil {
		acts = append(acts, action{actSetRange, at, uint8(phase)})
	}
	switch n.keys().NextStep(m, n.id, &st) {
	case tablet.StepTrim:
		if n.split.end == nil {
			acts = append(acts, action{actTrim, at, 0})
		}
	case tablet.StepChild:
		mustReport := w.split.reports&(1<<at) == 0 && n.epoch == x.masters[w.master].Config.Epoch
		if w.split.phase == phaseAsked && (!n.hasChild || mustReport) {
			acts = append(acts, action{actChild, at, 0})
		}
	}
	return acts
}

// split executes a step of the split.
func (t *turn) split(a action) {
	w, at := t.w, int(a.a)
	switch a.kind {
	case actSetRange:
		t.step(at, a, uint32(a.b), func(s *nodeStep) {
			s.step(index.Propose{ID: rangeRequest, Command: s.n.keys().NextCommand(mapOf(s.n, splitPhase(a.b)))})
		})
	case actChild:
		t.createChild(a)
	case actTrim:
		t.step(at, a, 0, func(s *nodeStep) { s.n.trim(s.n.keys()) })
	case actPublish:
		w.split = xsplit{phase: phasePublished}
	case actStarted:
		w.split.phase = phaseStarted
	}
}

// createChild creates and checks a replica's child unless it exists, and reports it.
func (t *turn) createChild(a action) {
	n := t.x.nodes[t.w.nodes[a.a]]
	if !n.hasChild {
		t.rule(func(c *indexChain) { c.checkChild(&n.indexProc, n.deriveChild(n.keys())) })
		t.step(n.at, a, 0, func(s *nodeStep) { s.n.hasChild, s.n.flushed = true, s.n.applied.Seq })
	}
	if n.epoch == t.bench.master.Config.Epoch {
		t.w.split.reports |= 1 << n.at
	}
}

// recoverFlushed applies the entries whose rows a split has flushed before a crash.
func (s *nodeStep) recoverFlushed(rec *index.Recovered) {
	for s.n.applied.Seq < s.n.flushed {
		s.n.applyEntry(rec.Entries[0])
		rec.Applied, rec.Retained, rec.Entries = s.n.applied, append(rec.Retained, rec.Entries[0]), rec.Entries[1:]
	}
	s.n.rows.trim(s.n.split.end)
}

func describeSplit(a action) string {
	who := letter(int(a.a))
	return map[actKind]string{
		actSetRange: who + " proposes a range, by a map in which the child is " + [...]string{"planned", "published", "started"}[a.b],
		actChild:    who + " has created its child, and reports it",
		actTrim:     who + " deletes the child's rows",
		actPublish:  "the master publishes the child",
		actStarted:  "the child has started",
	}[a.kind]
}
