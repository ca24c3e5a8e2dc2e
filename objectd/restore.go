package objectd

import (
	"context"
	"maps"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/wire"
)

// A member copies a missing chunk as in a repair. Its neighbour usually lacks the chunk too, but the neighbour's driver then
// reads any copy on the disks of any node. The object may be deleted meanwhile. The restored chunk is then an orphan, which
// the orphan scan removes.

const (
	// restoreBatch is the number of chunks of a chain that are restored together.
	restoreBatch = 256
	// restorePoll is the polling interval. restore abandons a batch after maxIdlePolls polls without progress.
	restorePoll  = 100 * time.Millisecond
	maxIdlePolls = 100
	// restoreFor is how long a node looks for copies of a chunk after a request to restore it.
	restoreFor = maxIdlePolls * restorePoll
	// maxLogged is the number of chunks that an audit names in the log.
	maxLogged = 10
)

// restoring has the chunks that members on this node were asked to restore. The entries expire, because the node that has
// asked may fail.
type restoring struct {
	mu    sync.Mutex
	until map[chain.ChunkID]time.Time
}

func (s *restoring) add(ids []chain.ChunkID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(s.until, func(_ chain.ChunkID, until time.Time) bool { return now.After(until) })
	if s.until == nil {
		s.until = map[chain.ChunkID]time.Time{}
	}
	for _, id := range ids {
		s.until[id] = now.Add(restoreFor)
	}
}

func (s *restoring) has(id chain.ChunkID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.until[id])
}

// restoreAbsent starts to copy the chunks that are absent. states has an element for each id.
func (r *dataReplica) restoreAbsent(ids []chain.ChunkID, states []wire.CopyState) {
	var absent []chain.ChunkID
	for i, state := range states {
		if state == wire.CopyAbsent {
			absent = append(absent, ids[i])
		}
	}
	if len(absent) > 0 {
		r.node.finder.restoring.add(absent)
		r.box.Post(data.Repair{Chunks: absent})
	}
}

// markLostIfAbsent records the chunks that are absent as lost.
func (r *dataReplica) markLostIfAbsent(ctx context.Context, chunks []data.Header) error {
	states, err := r.copyStates(ctx, idsOf(chunks))
	for i, state := range states {
		if state == wire.CopyAbsent {
			r.box.Post(data.MarkLost{Header: chunks[i]})
		}
	}
	return err
}

// restore makes the members copy the missing chunks, and waits as long as they make progress.
func (p *auditPass) restore() {
	batch, left := p.missing, p.missing
	p.missing = nil
	for idle := 0; len(left) > 0 && idle < maxIdlePolls; idle++ {
		before := len(left)
		left = p.requestCopies(left, idle%10 == 0)
		if len(left) < before {
			idle = 0
		}
		if len(left) > 0 && !p.pause(restorePoll) {
			return
		}
	}
	p.restored += len(batch) - len(left)
	for _, h := range left {
		p.recordLoss(h)
		p.failed++
		if p.failed <= maxLogged {
			p.cfg.Logger.Error("chunk restore failed; will retry", "object", h.Key,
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
	_, _ = p.members.worstCopies(p.chain, wire.MemberRequest{MarkLost: []data.Header{h}}) // after an error, the next attempt marks it
}

// requestCopies returns the chunks that a member lacks or may lack. If ask is set, those members are asked to copy them.
func (p *auditPass) requestCopies(chunks []data.Header, ask bool) (left []data.Header) {
	worst, err := p.members.worstCopies(p.chain, wire.MemberRequest{Chunks: idsOf(chunks), Restore: ask})
	if err != nil {
		return chunks
	}
	for i, state := range worst {
		if state == wire.CopyAbsent {
			left = append(left, chunks[i])
		}
	}
	return left
}

func (p *auditPass) log() {
	if p.restored > 0 && p.config.Kind == chain.KindCoded {
		p.cfg.Logger.Info("restored shards", "chain", p.chain, "shards", p.restored, "failed", p.failed)
	} else if p.restored > 0 {
		p.cfg.Logger.Warn("restored chunks that replicas had lost", "chain", p.chain, "chunks", p.restored, "failed", p.failed)
	}
}
