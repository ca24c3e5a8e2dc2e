package codedsim

import (
	"fmt"
	"slices"

	"catena/chain"
	"catena/chain/coded"
	"catena/chain/data"
)

// world is a state of an exploration. Its numbers refer to the catalog.
type world struct {
	log uint16
	// mark is a planned command that has not committed, or 0.
	mark uint16
	// disks has the replicas in the order of masterLog.members.
	disks  [maxWidth + maxRebuilds]uint16
	passes [maxWidth]pass
	writes [maxChunks]write
}

// pass is the comparison of a pending position's member.
type pass struct {
	// audited is the epoch of the last one that has succeeded.
	audited uint8
	// version is the index of its map in the log, plus one. It is 0 while no comparison is in progress.
	version uint8
	// listed has a bit for each sibling that has answered. lists has a bit for each chunk that it had then.
	listed uint8
	lists  [maxWidth]uint8
}

// write is the progress of a chunk, with a bit for each position that has acknowledged it. view is 0 before it begins.
type write struct {
	view   uint16
	sealed uint8
}

// action describes a transition. It is about a position, or for verbLearn about a member.
type action struct {
	verb      verb
	on, other int
}

type verb uint8

const (
	verbRebuild verb = iota
	verbReturn
	verbPlanMark
	verbCommitMark
	verbLearn
	verbBegin
	verbOpen
	verbSeal
	verbCompare
	verbList
	verbRestore
)

// visitor receives a successor.
type visitor func(world, action)

func (x *explorer) firstWorld() (w world) {
	l := x.firstLog(x.Code, x.Code.Width()+x.Rebuilds)
	for i, a := range l.members {
		w.disks[i], _ = x.step(x.emptyDisk(a), diskOp{verb: verbLearn, config: l.configs[i][0]})
	}
	return w
}

// disk returns a replica.
func (x *explorer) disk(w *world, a address) *disk { return x.disks[*x.diskOf(w, a)] }

func (x *explorer) diskOf(w *world, a address) *uint16 {
	return &w.disks[slices.Index(x.logs[w.log].members, a)]
}

// try applies an operation to a replica, and reports whether it has succeeded.
func (x *explorer) try(w *world, a address, op diskOp) (ok bool) {
	d := x.diskOf(w, a)
	*d, ok = x.step(*d, op)
	return ok
}

func (x *explorer) successors(w world, visit visitor) {
	l := x.logs[w.log]
	for i, c := range l.st.Chains {
		if int(c.Config.Shard.Generation) < x.Rebuilds && (i == 0 || len(l.st.Chains[i-1].Former) > 0) {
			x.rebuild(w, verbRebuild, i, visit)
			x.rebuild(w, verbReturn, i, visit)
		}
		if c.Pending {
			x.planMark(w, i, visit)
			x.compare(w, i, visit)
		}
	}
	if w.mark != 0 {
		x.commitMark(w, visit)
	}
	for i, a := range l.members {
		for _, config := range l.configs[a.chain-group] {
			if next := w; x.disk(&w, a).epoch.Less(x.configs[config].Epoch) && x.try(&next, a, diskOp{verb: verbLearn, config: config}) {
				visit(next, action{verbLearn, i, int(x.configs[config].Epoch.N)})
			}
		}
	}
	for k := range x.Chunks {
		if k == 0 || w.writes[k-1].view != 0 {
			x.write(w, k, visit)
		}
	}
}

func (x *explorer) rebuild(w world, v verb, position int, visit visitor) {
	next := x.afterRebuild(v, w.log, position)
	if next == w.log {
		return
	}
	if members := x.logs[next].members; len(members) > len(x.logs[w.log].members) {
		w.disks[len(members)-1] = x.emptyDisk(members[len(members)-1])
	}
	w.log, w.passes[position] = next, pass{}
	for i, p := range w.passes {
		w.passes[i] = pass{audited: p.audited}
	}
	visit(w, action{verb: v, on: position})
}

func (x *explorer) planMark(w world, position int, visit visitor) {
	if w.mark != 0 {
		return
	}
	if w.mark = x.markFor(w.log, position, w.passes[position].audited); w.mark != 0 {
		visit(w, action{verb: verbPlanMark, on: position})
	}
}

func (x *explorer) commitMark(w world, visit visitor) {
	w.log, w.mark = x.afterMark(w.log, w.mark), 0
	for i, c := range x.logs[w.log].st.Chains {
		if !c.Pending {
			w.passes[i] = pass{}
		}
	}
	visit(w, action{verb: verbCommitMark})
}

// write visits the next steps of a chunk's writer. A refusal is not a step, because the writer then stops.
func (x *explorer) write(w world, k int, visit visitor) {
	if w.writes[k].view == 0 {
		for _, w.writes[k].view = range x.logs[w.log].views {
			visit(w, action{verb: verbBegin, other: k})
		}
		return
	}
	for i, cfg := range x.views[w.writes[k].view] {
		next, op := w, diskOp{verb: verbOpen, chunk: k, epoch: cfg.Epoch}
		if x.disk(&w, headOf(&cfg)).opened&(1<<k) != 0 {
			op.verb = verbSeal
			next.writes[k].sealed |= 1 << i
		}
		if w.writes[k].sealed&(1<<i) == 0 && x.try(&next, headOf(&cfg), op) {
			visit(next, action{op.verb, i, k})
		}
	}
}

// compare visits the next steps of a pending position's comparison.
func (x *explorer) compare(w world, position int, visit visitor) {
	l, p := x.logs[w.log], &w.passes[position]
	own := &l.st.Chains[position].Config
	if uint64(p.audited) == own.Epoch.N || !x.disk(&w, headOf(own)).isReviewedIn(own.Epoch) {
		return
	}
	if p.version == 0 {
		for i, m := range l.maps {
			if p.version = uint8(i + 1); m.Chains[own.Chain].Epoch == own.Epoch {
				visit(w, action{verbCompare, position, i})
			}
		}
		return
	}
	for i, cfg := range positionsOf(l.maps[p.version-1]) {
		if d := x.disk(&w, headOf(&cfg)); i != position && p.listed&(1<<i) == 0 && d.isReviewedIn(cfg.Epoch) {
			next := w
			next.passes[position].listed, next.passes[position].lists[i] = p.listed|1<<i, d.sealed
			visit(next, action{verbList, position, i})
		}
	}
	x.restore(w, own, visit)
}

// restore ends a comparison. It decodes only from members, because an old one may be lost.
func (x *explorer) restore(w world, own *chain.Config, visit visitor) {
	l, p := x.logs[w.log], &w.passes[own.Shard.Number]
	c, err := coded.Compare(l.maps[p.version-1], own.Chain, *p)
	if err != nil {
		return
	}
	page, err := c.Next()
	isComplete := err == nil && c.Done()
	for _, chunk := range page {
		k, holders := int(chunk.Header.ID.Ordinal), 0
		if x.disk(&w, headOf(own)).sealed&(1<<k) != 0 || !c.Needs(chunk, func(data.Header) bool { return false }) {
			continue
		}
		for _, sibling := range l.st.Chains {
			holders += int(x.disk(&w, headOf(&sibling.Config)).sealed >> k & 1)
		}
		isRestored := holders >= int(x.Code.K) && x.try(&w, headOf(own), diskOp{verb: verbOpen, chunk: k, epoch: own.Epoch}) &&
			x.try(&w, headOf(own), diskOp{verb: verbSeal, chunk: k})
		isComplete = isComplete && isRestored
	}
	if *p = (pass{audited: p.audited}); isComplete {
		p.audited = uint8(own.Epoch.N)
	}
	visit(w, action{verb: verbRestore, on: int(own.Shard.Number)})
}

// IsFenced implements coded.Siblings with the recorded answers.
func (p pass) IsFenced(c *chain.Config) bool { return p.listed&(1<<c.Shard.Number) != 0 }

// List implements coded.Siblings with the recorded answers.
func (p pass) List(c *chain.Config, _ chain.ChunkID) (page []data.Header, more bool, err error) {
	for k := range maxChunks {
		if p.lists[c.Shard.Number]&(1<<k) != 0 {
			page = append(page, data.Header{ID: chunkID(k)})
		}
	}
	return page, false, nil
}

// describe returns a description of an action that has led to a state.
func (x *explorer) describe(after *world, a action) string {
	switch a.verb {
	case verbRebuild:
		return fmt.Sprintf("the masters rebuild position %d", a.on)
	case verbReturn:
		return fmt.Sprintf("the masters return position %d to a former member", a.on)
	case verbPlanMark:
		return fmt.Sprintf("the masters plan to mark position %d as started", a.on)
	case verbCommitMark:
		return "that plan commits"
	case verbLearn:
		return fmt.Sprintf("%s persists epoch %d", x.logs[after.log].members[a.on], a.other)
	case verbBegin:
		var epochs []chain.Epoch
		for _, c := range x.views[after.writes[a.other].view] {
			epochs = append(epochs, c.Epoch)
		}
		return fmt.Sprintf("the writer of chunk %d begins with the epochs %v", a.other, epochs)
	case verbOpen:
		return fmt.Sprintf("the writer opens chunk %d at position %d", a.other, a.on)
	case verbSeal:
		return fmt.Sprintf("the writer seals chunk %d at position %d", a.other, a.on)
	case verbCompare:
		return fmt.Sprintf("position %d begins a comparison with map %d", a.on, a.other)
	case verbList:
		return fmt.Sprintf("position %d lists position %d", a.on, a.other)
	}
	return fmt.Sprintf("position %d ends its comparison, and has now audited epoch %d", a.on, after.passes[a.on].audited)
}
