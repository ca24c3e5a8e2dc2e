package objectd

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/data"
)

// If most disks of a chain go back to older copies, or a chain is forced to start from an old replica, its members
// lack chunks without knowing it. The protocol cannot tell such a chunk from one that was removed, but the index
// can. So the node looks for chunks that only some members or the quarantine have. If an object refers to one, the
// chunk is missing, and the members that lack it copy it as in a repair.
//
// The object may be deleted meanwhile. The restored chunk is then an orphan, which the orphan scan removes.

const (
	// maxMissing is the number of chunks that are restored at once. Others are found again later.
	maxMissing = 1024
	// maxBackoff is the most rounds, one a second, between two requests for a missing chunk.
	maxBackoff = 64
	// comparePage is the number of chunks that are compared together.
	comparePage = 1000
)

var (
	errMemberDown     = errors.New("a member of the chain is not running")
	errTooManyMissing = errors.New("too many chunks are being restored")
)

// missingChunks has the chunks that are being restored. It is safe for concurrent use.
type missingChunks struct {
	mu   sync.Mutex
	byID map[chain.ChunkID]missingChunk
}

type missingChunk struct {
	chain   chain.ChainID
	header  data.Header
	lacking []*dataReplica
	// rounds is the number of rounds since the chunk was found, and next the round of the next request.
	rounds, next int
}

// add adds a chunk unless it is known. It returns errTooManyMissing if there is no room.
func (m *missingChunks) add(c missingChunk) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, known := m.byID[c.header.ID]; known {
		return nil
	}
	if len(m.byID) >= maxMissing {
		return errTooManyMissing
	}
	m.byID[c.header.ID] = c
	return nil
}

// update replaces a chunk, or removes it if no member lacks it.
func (m *missingChunks) update(c missingChunk) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.byID[c.header.ID] = c; len(c.lacking) == 0 {
		delete(m.byID, c.header.ID)
	}
}

func (m *missingChunks) has(id chain.ChunkID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, ok := m.byID[id]
	return ok
}

func (m *missingChunks) all() []missingChunk {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.byID))
}

// lackedBy reports whether a replica lacks any of the chunks.
func (m *missingChunks) lackedBy(r replica) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.byID {
		if slices.ContainsFunc(c.lacking, func(l *dataReplica) bool { return l == r }) {
			return true
		}
	}
	return false
}

// restore runs until the node stops. It compares the members of each data chain once, because a disk can go back to an
// older copy only while the process is down. The sweep of the quarantine finds the other missing chunks.
func (n *Node) restore() {
	compared := map[chain.ChainID]*comparison{}
	for n.pause(time.Second) {
		n.requestMissing()
		m := n.Map()
		if m == nil {
			continue
		}
		for id, c := range m.Chains {
			if c.Kind != chain.KindData {
				continue
			}
			if compared[id] == nil {
				compared[id] = &comparison{}
			}
			n.compareMembers(&c, compared[id])
		}
	}
}

// comparison is the progress of compareMembers for one chain.
type comparison struct {
	after chain.ChunkID
	done  bool
}

// compareMembers looks for missing chunks in the next page of a chain. After an error, the next round repeats the page.
func (n *Node) compareMembers(c *chain.Config, p *comparison) {
	// The review of a restarted replica is enough for two members.
	if p.done || len(c.Serving) <= 2 {
		return
	}
	if _, reviewed := n.lacked(c.Chain); !reviewed {
		return
	}
	partial, end, err := n.listPartial(c, p.after)
	if err != nil {
		return
	}
	for _, h := range partial {
		if _, err := n.checkMissing(c.Chain, h); err != nil {
			return
		}
	}
	p.after, p.done = end, end == chain.ChunkID{}
}

// listPartial returns the chunks of the next page that only some members have, and the last id of the page. That is zero
// for the last page.
func (n *Node) listPartial(c *chain.Config, after chain.ChunkID) (partial []data.Header, end chain.ChunkID, err error) {
	copies := map[data.Header]int{}
	for _, member := range c.Serving {
		page, more, err := n.ListChunks(context.Background(), c.Chain, member, after, comparePage)
		if err != nil {
			return nil, end, err
		}
		for _, h := range page {
			copies[h]++
		}
		if more && (end == chain.ChunkID{} || page[len(page)-1].ID.Compare(end) < 0) {
			end = page[len(page)-1].ID
		}
	}
	for h, count := range copies {
		if count < len(c.Serving) && (end == chain.ChunkID{} || h.ID.Compare(end) <= 0) {
			partial = append(partial, h)
		}
	}
	return partial, end, nil
}

// checkMissing reports whether an object refers to a chunk that a member lacks or cannot read. If a member lacks it, the
// chunk is restored.
func (n *Node) checkMissing(on chain.ChainID, h data.Header) (needed bool, err error) {
	if lacking, damaged, err := n.findLacking(on, h.ID); err != nil || len(lacking) == 0 && !damaged {
		return false, err
	}
	if referenced, err := n.cfg.IsReferenced(h); err != nil || !referenced {
		return false, err
	}
	// The chunk may have been on its way down the chain. It was on every member before a row referred to it.
	lacking, damaged, err := n.findLacking(on, h.ID)
	if err != nil || len(lacking) == 0 {
		return damaged, err
	}
	return true, n.missing.add(missingChunk{chain: on, header: h, lacking: lacking})
}

// findLacking returns the members that do not have a chunk, and whether the copy of any other is known to be damaged.
func (n *Node) findLacking(on chain.ChainID, id chain.ChunkID) (lacking []*dataReplica, damaged bool, err error) {
	m := n.Map()
	if m == nil || len(m.Chains[on].Serving) == 0 {
		return nil, false, errMemberDown
	}
	for _, member := range m.Chains[on].Serving {
		r, ok := n.lookup(address{on, member}).(*dataReplica)
		if !ok {
			return nil, false, errMemberDown
		}
		has, err := await(context.Background(), &r.actor, func() (bool, error) { return r.hasChunk(id) })
		if err != nil {
			return nil, false, err
		}
		if !has {
			lacking = append(lacking, r)
		}
		damaged = damaged || r.disk.st.IsDamaged(r.key, id)
	}
	return lacking, damaged, nil
}

func (r *dataReplica) hasChunk(id chain.ChunkID) (bool, error) {
	if err := r.enterStore(); err != nil {
		return false, err
	}
	defer r.disk.leave()
	return r.disk.st.HasChunk(r.key, id)
}

// requestMissing asks the members for the missing chunks, and forgets those that are restored or no longer needed.
func (n *Node) requestMissing() {
	restored := 0
	for _, c := range n.missing.all() {
		lacking, _, err := n.findLacking(c.chain, c.header.ID)
		if err != nil {
			continue // the round does not count
		}
		if c.lacking = lacking; len(lacking) == 0 {
			restored++
		} else if c.rounds >= c.next {
			n.requestChunk(&c)
		}
		c.rounds++
		n.missing.update(c)
	}
	if restored > 0 {
		n.cfg.Logger.Warn("restored chunks that replicas had lost", "chunks", restored)
	}
}

// requestChunk asks the members that lack a chunk to copy it. If its object was deleted, no member lacks it any more.
func (n *Node) requestChunk(c *missingChunk) {
	if c.rounds > 0 {
		if referenced, err := n.cfg.IsReferenced(c.header); err == nil && !referenced {
			c.lacking = nil
			return
		}
	}
	if c.next = c.rounds + min(max(c.rounds, 4), maxBackoff); c.rounds == maxBackoff {
		n.cfg.Logger.Error("chunk not restored yet; its last copy may be damaged, or a store full", "object", c.header.Key,
			"bucket_id", c.header.Bucket.String(), "chunk", c.header.ID.String())
	}
	for _, r := range c.lacking {
		r.box.post(data.Repair{Chunks: []chain.ChunkID{c.header.ID}})
	}
}
