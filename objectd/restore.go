package objectd

import (
	"slices"
	"time"

	"catena/chain"
	"catena/chain/data"
)

// A member copies a missing chunk as in a repair. Its neighbour usually lacks the chunk too, but the neighbour's driver then
// reads any copy on the node's disks. The object may be deleted meanwhile. The restored chunk is then an orphan, which the
// orphan scan removes.

const (
	// restoreBatch is the number of chunks of a chain that are restored together.
	restoreBatch = 256
	// restorePoll is the polling interval. restore abandons a batch after maxIdlePolls polls without progress.
	restorePoll  = 100 * time.Millisecond
	maxIdlePolls = 100
	// maxLogged is the number of chunks that an audit names in the log.
	maxLogged = 10
)

// isRestoring reports whether a chunk is being restored.
func (n *Node) isRestoring(on chain.ChainID, id chain.ChunkID) bool {
	a := n.auditorOf(on)
	if a == nil {
		return false
	}
	batch := a.restoring.Load()
	return batch != nil && slices.ContainsFunc(*batch, func(h data.Header) bool { return h.ID == id })
}

// restore makes the members copy the missing chunks, and waits as long as they make progress.
func (p *auditPass) restore() {
	batch, left := p.missing, slices.Clone(p.missing)
	p.missing = nil
	p.restoring.Store(&batch)
	defer p.restoring.Store(nil)
	for idle := 0; len(left) > 0 && idle < maxIdlePolls; idle++ {
		before := len(left)
		left = slices.DeleteFunc(left, func(h data.Header) bool { return p.requestCopies(h.ID, idle%10 == 0) })
		if len(left) < before {
			idle = 0
		}
		if len(left) > 0 && !p.node.pause(restorePoll) {
			return
		}
	}
	p.restored += len(batch) - len(left)
	for _, h := range left {
		p.recordLoss(h)
		p.failed++
		if p.failed <= maxLogged {
			p.node.cfg.Logger.Error("chunk restore failed; will retry", "object", h.Key,
				"bucket_id", h.Bucket.String(), "chunk", h.ID.String())
		}
	}
}

// recordLoss makes the members that lack a needed chunk mark it as lost. A later audit may not see the disk with the last
// copy.
func (p *auditPass) recordLoss(h data.Header) {
	if p.survey.lookUp(p.chain, h) != needRestore {
		return
	}
	lacking, _, _ := p.node.findLacking(p.chain, h.ID) // after an error, the next attempt marks it
	for _, r := range lacking {
		r.box.post(data.MarkLost{Header: h})
	}
}

// requestCopies reports whether all members have a chunk. If ask is set, the others are asked to copy it.
func (p *auditPass) requestCopies(id chain.ChunkID, ask bool) (done bool) {
	lacking, _, err := p.node.findLacking(p.chain, id)
	if ask {
		for _, r := range lacking {
			r.box.post(data.Repair{Chunks: []chain.ChunkID{id}})
		}
	}
	return err == nil && len(lacking) == 0
}

func (p *auditPass) log() {
	if p.restored > 0 {
		p.node.cfg.Logger.Warn("restored chunks that replicas had lost", "chain", p.chain, "chunks", p.restored, "failed", p.failed)
	}
}
