package data

import (
	"slices"

	"catena/chain"
)

// persister gives each durable write a token, and remembers what waits for it. It also has the replica's state record.
//
// Invariant: writes become durable in the order of their tokens, and waits is in that order.
type persister struct {
	out  *outbox
	lost *lostSet

	// state is what the next PersistState writes. Each field has one writer: the streamer sets CommitPath, the joiner sets its
	// stream and its progress, and Replica sets Config and Boot. The lost chunks are taken from lost.
	state          State
	token, durable uint64
	waits          []wait
}

type waitKind uint8

const (
	waitState waitKind = iota + 1
	waitOp
	waitRemove
	waitCopy
	waitPath
	waitDone
	waitBacklog
	waitQuarantine
	waitOther
)

// wait is an action that is due once a token is durable.
type wait struct {
	token uint64
	kind  waitKind
	epoch chain.Epoch
	op    uint64
	ids   []chain.ChunkID
}

// newToken returns the token for the next write, and registers what is due once that is durable.
func (p *persister) newToken(w wait) uint64 {
	p.token++
	w.token, w.epoch = p.token, p.state.Config.Epoch
	p.waits = append(p.waits, w)
	return p.token
}

// saveState writes the state record, and returns its token. kind and ids describe what waits for it.
func (p *persister) saveState(kind waitKind, ids ...chain.ChunkID) uint64 {
	s := p.state
	s.Config, s.Lost = s.Config.Clone(), p.lost.takeForSave()
	token := p.newToken(wait{kind: kind, ids: ids})
	p.out.emit(PersistState{Token: token, State: s})
	return token
}

// saveLost writes the state record if the set of lost chunks has changed.
func (p *persister) saveLost() {
	if p.lost.isUnsaved {
		p.saveState(waitOther)
	}
}

// quarantine sets chunks aside. That is durable before any later record of a scan's progress.
func (p *persister) quarantine(ids []chain.ChunkID) {
	token := p.newToken(wait{kind: waitQuarantine, ids: ids})
	p.out.emit(Quarantine{Token: token, Chunks: ids})
}

// isQuarantining reports whether a quarantine is not durable yet.
func (p *persister) isQuarantining() bool {
	return slices.ContainsFunc(p.waits, func(w wait) bool { return w.kind == waitQuarantine })
}

// cancel leaves nothing to do for a token, because the store has refused its write.
func (p *persister) cancel(token uint64) {
	for i, w := range p.waits {
		if w.token == token {
			p.waits[i].kind, p.waits[i].op = waitOther, 0
		}
	}
}

// takeDue records that the writes up to a token are durable, and returns what has waited for them.
func (p *persister) takeDue(token uint64) []wait {
	p.durable = max(p.durable, min(token, p.token))
	n := 0
	for n < len(p.waits) && p.waits[n].token <= p.durable {
		n++
	}
	due := slices.Clone(p.waits[:n])
	p.waits = slices.Delete(p.waits, 0, n)
	return due
}
