package objectd

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/coded"
	"catena/chain/data"
	"catena/chain/wire"
	"catena/objectd/internal/sched"
	"catena/objectd/store"

	"golang.org/x/sync/errgroup"
)

// The audit of a position compares its list with those of its siblings, and decodes the shards that it lacks. For an empty member,
// that is the rebuild. For any other, it finds what a disk has lost. chain/CODING.md has the rules.

// maxShared limits the size of shardPass.shared.
const maxShared = 1 << 14

// maxDecoding is the number of shards that a pass restores at a time, so that reads and writes overlap, and shards share their syncs.
const maxDecoding = 16

// maxStripeBytes limits what all rebuilds of a node read at a time. With a window for each disk, reads over a slow link would time out.
const maxStripeBytes = 128 << 20

// shardPass is the state of one comparison of a position with its siblings.
type shardPass struct {
	*auditPass
	member *dataReplica

	// mu guards the fields below, and the survey and results of auditPass.
	mu slowLock
	// shared has the contents that several chunks share.
	shared map[string]*sharedShard
	// decoded and unrestored count successful and unsuccessful restores. Unlike auditPass.failed, unrestored includes shards that
	// no object is known to need.
	decoded, unrestored int
	// released is closed when the position leaves its rebuildQueue.
	released chan struct{}
}

// slowLock is a lock that may be held during pauses and calls. A goroutine that waits for a sync.Mutex would stop a simulated clock.
type slowLock chan struct{}

func (l slowLock) Lock()   { l <- struct{}{} }
func (l slowLock) Unlock() { <-l }

// sharedShard is a restored shard that others can clone. Its lock is held while it is decoded.
type sharedShard struct {
	slowLock
	id chain.ChunkID
}

// checkShards restores the shards that the head of a position lacks, and returns their number. It does nothing for other chains,
// or on another node.
func (p *auditPass) checkShards() (int, error) {
	if p.config.Kind != chain.KindCoded || p.isRemote(p.Map(), p.config.Head().Store) {
		return 0, nil
	}
	member := p.replicas.runningMember(p.chain, p.config.Head())
	if member == nil {
		return 0, errMemberDown
	}
	s := &shardPass{auditPass: p, member: member, mu: make(slowLock, 1), shared: map[string]*sharedShard{}}
	s.restoreInOrder()
	comparison, err := coded.Compare(p.Map(), p.chain, p.members)
	if err == nil {
		comparison.SkipEqualRanges(p.config, func(c *chain.Config) *data.Digests { return p.members.digestsOf(c, c.Head()) })
	}
	for err == nil && !comparison.Done() {
		s.restoreInOrder() // Sources may have started since. Going on by id could take days.
		if err = s.checkPage(comparison); err == nil && !comparison.Done() && s.unrestored == 0 {
			member.noteProgress()
		}
	}
	return s.decoded, err
}

// IsFenced implements coded.Siblings.
func (mc *memberClient) IsFenced(c *chain.Config) bool {
	review, err := mc.reviewOf(c)
	return err == nil && review.Done
}

func (mc *memberClient) List(c *chain.Config, after chain.ChunkID) ([]data.Header, bool, error) {
	return mc.listChunksOf(c.Chain, c.Head(), after, auditPage)
}

// checkPage restores the absent shards of the next page that an object needs, or may need.
func (s *shardPass) checkPage(comparison *coded.Comparison) error {
	s.member.removals.begin()
	defer s.member.removals.end()
	page, err := comparison.Next()
	if err != nil {
		return err
	}
	ids := make([]chain.ChunkID, len(page))
	for i := range page {
		ids[i] = page[i].Header.ID
	}
	states, err := s.member.copyStates(s.background, ids)
	if err != nil {
		return err
	}
	restores, failed := errgroup.WithContext(context.Background())
	restores.SetLimit(maxDecoding)
	for i, state := range states {
		if state == wire.CopyAbsent && failed.Err() == nil && comparison.Needs(page[i], s.mayBeReferenced) {
			restores.Go(func() error { return s.restoreAbsent(page[i].Header, page[i].Holders) })
		}
	}
	return restores.Wait()
}

func (s *shardPass) mayBeReferenced(h data.Header) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	referenced, ok := s.survey.hasRow(h)
	return referenced || !ok
}

// restoreAbsent restores a shard, and counts the result. It returns an error only if the pass cannot continue.
func (s *shardPass) restoreAbsent(h data.Header, holders []chain.ChainID) error {
	if s.hasLeft() {
		return errMemberDown
	}
	if s.member.removals.has(h.ID) || s.isRemovedFrom(holders, h) { // the page may be minutes old, and a failed attempt would waste a turn
		return nil
	}
	s.lacksChunks.Store(true)
	err := s.restoreShard(h)
	if err == nil {
		s.countDecoded()
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.hasEnded():
		return errMemberDown
	case !s.member.removals.has(h.ID) && !s.hasSettled(h, holders):
		s.recordUnrestored(h, err)
	}
	return nil
}

func (s *shardPass) countDecoded() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.decoded++
	s.member.noteProgress()
}

// hasEnded reports whether the member can take no more shards.
func (s *shardPass) hasEnded() bool {
	return s.background.Err() != nil || s.replicas.runningMember(s.chain, s.member.addr.replica) != s.member || s.hasLeft()
}

// hasLeft reports whether another member has taken the position.
func (s *shardPass) hasLeft() bool {
	c := s.member.config()
	return c.Position(s.member.addr.replica) < 0
}

// recordUnrestored makes the pass incomplete. It logs a failure only if an object is known to need the shard.
func (s *shardPass) recordUnrestored(h data.Header, err error) {
	s.unrestored++
	s.member.disk.suspects.addChunk(s.chain, data.Chunk{Header: h})
	if referenced, _ := s.survey.hasRow(h); !referenced || s.isGone(h) {
		s.isInconclusive = true // an upload may still commit its row; otherwise the removal ends the wait
		return
	}
	if s.failed++; s.failed <= maxLogged {
		s.cfg.Logger.Warn("shard restore failed; will retry", "object", h.Key, "bucket_id", h.Bucket.String(), "chunk", h.ID.String(), "err", err)
	}
}

// settleTime is how long a write or a removal usually takes to reach all positions.
const settleTime = 200 * time.Millisecond

// hasSettled reports whether a shard that could not be restored was only being written or removed.
func (s *shardPass) hasSettled(h data.Header, holders []chain.ChainID) bool {
	return s.unrestored < maxLogged && s.pause(settleTime) && (s.hasState(s.chain, h, wire.CopyPresent) || s.isRemovedFrom(holders, h))
}

// isRemovedFrom reports whether all these positions lack their shards of a chunk.
func (s *shardPass) isRemovedFrom(positions []chain.ChainID, h data.Header) bool {
	return !slices.ContainsFunc(positions, func(id chain.ChainID) bool { return !s.hasState(id, h, wire.CopyAbsent) })
}

// isGone reports whether so many complete positions lack a chunk that its removal must have begun. Its release row still
// refers to it until a store that was absent has removed its shard too.
func (s *shardPass) isGone(h data.Header) bool {
	lacking := 0
	for _, id := range availableOf(s.Map(), append(s.config.Siblings(), s.chain)) {
		if s.hasState(id, h, wire.CopyAbsent) {
			lacking++
		}
	}
	return coded.IsGone(s.config.Shard.Code, lacking)
}

func (s *shardPass) hasState(position chain.ChainID, h data.Header, want wire.CopyState) bool {
	states, err := s.members.worstCopies(position, wire.MemberRequest{Chunks: []chain.ChunkID{h.ID}})
	return err == nil && states[0] == want
}

// restoreShard creates a shard. If a sibling shares the bytes with a chunk that was already restored, it clones that chunk.
// Decoding each clone would need more space than the lost disk used.
func (s *shardPass) restoreShard(h data.Header) error {
	old := s.sharedShard(s.contentOf(h))
	old.Lock()
	defer old.Unlock()
	if old.id != (chain.ChunkID{}) && s.clone(h, old.id) == nil {
		return nil
	}
	err := s.decode(h)
	if err == nil {
		old.id = h.ID
	}
	return err
}

// contentOf returns the result of sharedContent for a chunk.
func (s *shardPass) contentOf(h data.Header) string {
	return sharedContent(s.config.Shard.Code, h, s.siblingsPendingLast(), func(id chain.ChainID) data.Chunk {
		found, _ := s.finder.readSibling(id, wire.CopyRequest{Chunk: h.ID, NoBytes: true}, false)
		return found.Chunk
	})
}

func (s *shardPass) sharedShard(content string) *sharedShard {
	s.mu.Lock()
	defer s.mu.Unlock()
	shard := s.shared[content]
	if shard == nil {
		if shard = (&sharedShard{slowLock: make(slowLock, 1)}); content != "" && len(s.shared) < maxShared {
			s.shared[content] = shard
		}
	}
	return shard
}

// siblingsPendingLast returns all siblings, not only those that the pass lists: it may have begun before K of them were fenced.
// Pending ones come last, because they gain shards during the pass, which would change the result of sharedContent.
func (s *shardPass) siblingsPendingLast() []chain.ChainID {
	m := s.Map()
	isPending := func(id chain.ChainID) bool { return m.Pending[id] }
	isComplete := func(id chain.ChainID) bool { return !m.Pending[id] }
	return slices.Concat(slices.DeleteFunc(s.config.Siblings(), isPending), slices.DeleteFunc(s.config.Siblings(), isComplete))
}

// sharedContent identifies the bytes of a chunk if K positions share them with other chunks, and otherwise returns "". A store's name
// for the bytes is not enough, because another store may answer for the next chunk. The checksums of K shards cover the whole chunk.
// A sealed shard never changes, so a position need not be fenced to describe it.
func sharedContent(code chain.Code, h data.Header, positions []chain.ChainID, describe func(chain.ChainID) data.Chunk) string {
	digest, lacking := sha256.New(), int(code.K)
	for ; lacking > 0; positions = positions[1:] {
		if len(positions) < lacking {
			return ""
		}
		if shard := describe(positions[0]); shard.Header == h && shard.Content.Extent != [3]uint64{} && len(shard.Sums) > 0 {
			fmt.Fprintln(digest, positions[0], h.Size, shard.Content.Extent, shard.Sums)
			lacking--
		}
	}
	return string(digest.Sum(nil))
}

// decode decodes a shard in turns, and writes it. The last turn ends when the shard is durable.
func (s *shardPass) decode(h data.Header) error {
	d, w := s.member.disk, sched.NewWaiter(s.urgency)
	defer d.sched.EndAll(w)
	var b []byte
	for done := 0; done < int(h.Size); done = len(b) {
		d.sched.Ask(w, 0, int(h.Size)-done)
		var size int
		select {
		case size = <-w.Turns:
		case <-d.failedCh:
			return errMemberDown
		case <-s.stop:
			return errMemberDown
		}
		stripe := int64(size) * int64(s.config.Shard.Code.K)
		if err := s.finder.stripes.Acquire(s.background, stripe); err != nil {
			return err
		}
		b = append(b, make([]byte, size)...)
		err := s.finder.decodeRange(s.config, h, b[done:], uint32(done), s.urgency())
		s.finder.stripes.Release(stripe)
		if err != nil {
			return err
		}
		d.sched.Receive(w, 0, size)
		s.member.countCopied(size)
	}
	if err := s.place(h, b); err != nil {
		return err
	}
	return s.seal(h, store.Sums(b))
}

// urgency ranks the rebuild. A group with only K complete positions cannot lose another one.
func (s *shardPass) urgency() sched.Urgency {
	spare := len(availableOf(s.Map(), s.config.Siblings())) - int(s.config.Shard.Code.K)
	return sched.LastCopy + sched.Urgency(max(spare, 0))
}

func (s *shardPass) isLastCopy() bool { return s.urgency() == sched.LastCopy }

// place writes a shard at the next place on the disk. If it succeeds, the caller must call seal.
func (s *shardPass) place(h data.Header, b []byte) error {
	if err := s.create(h, func(id uint64) data.Event { return data.Open{ID: id, Epoch: s.epoch(), Header: h, Kept: s.kept()} }); err != nil {
		return err
	}
	s.member.rebuilt.Store(h.ID, true)
	for off := 0; off < len(b); off += chain.MaxFrame {
		frame := b[off:min(off+chain.MaxFrame, len(b))]
		if err := s.ask(func(id uint64) data.Event { return data.Frame{ID: id, Chunk: h.ID, Offset: uint32(off), Bytes: frame} }); err != nil {
			s.close(h)
			return err
		}
	}
	return nil
}

func (s *shardPass) seal(h data.Header, sums data.Sums) error {
	defer s.close(h)
	return s.ask(func(id uint64) data.Event { return data.Seal{ID: id, Chunk: h.ID, Sums: sums} })
}

// close discards a shard, unless it is sealed.
func (s *shardPass) close(h data.Header) {
	s.member.box.Post(data.Abort{Chunk: h.ID})
	s.member.rebuilt.Delete(h.ID)
}

func (s *shardPass) clone(h data.Header, from chain.ChunkID) error {
	return s.create(h, func(id uint64) data.Event {
		return data.Clone{ID: id, Epoch: s.epoch(), Header: h, Old: from, Kept: s.kept()}
	})
}

// epoch returns the member's newest epoch. A shard never changes, so a pass can continue in a later one.
func (s *shardPass) epoch() chain.Epoch { return s.member.config().Epoch }

// kept returns the space that new shards leave free. A restored one may take it, or a disk could not replace a full one of its size.
func (s *shardPass) kept() int64 { return s.member.disk.keptFrom(chain.KindCoded) }

// create is like ask for the event that begins a shard, but refuses one that was removed. The actor checks that in the same step, so a
// removal either prevents the event or follows it.
func (s *shardPass) create(h data.Header, newEvent func(id uint64) data.Event) error {
	return s.ask(func(id uint64) data.Event {
		if s.member.removals.has(h.ID) {
			return nil
		}
		return newEvent(id)
	})
}

func (s *shardPass) ask(newEvent func(id uint64) data.Event) error {
	return s.replicas.request(context.WithoutCancel(s.background), s.chain, s.member.addr.replica, newEvent)
}

// isRebuilding reports whether a replica is the member of a pending position.
func (a *actor) isRebuilding() bool {
	c := a.config()
	return c.Kind == chain.KindCoded && c.Position(a.addr.replica) >= 0 && a.node.Map().Pending[c.Chain] && !a.ended.Load()
}
