package objectd

import (
	"maps"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/chain/transport/ticks"
	"catena/chain/wire"
)

// A chunk or payload with a damaged copy is a suspect. The disk with that copy asks all members to verify their copies, and remembers
// the suspects without any intact copy. Each disk does so at most once per clearedTTL, so members cannot keep each other
// busy. Repairs that fail add their suspects again, so suspects are not persisted.

const (
	// clearedTTL is how long a suspect with an intact copy is ignored after its check.
	clearedTTL = 30 * time.Second
	// recheckInterval is the time between two checks of other suspects. It grows up to maxRecheckInterval, so that
	// checks use about a tenth of the disk's time.
	recheckInterval    = 5 * time.Second
	maxRecheckInterval = time.Minute
	recheckIdleFactor  = 10
	// maxSuspects limits the suspects of a disk.
	maxSuspects = 4096
)

// suspectKey names a chunk or, if row is set, a payload.
type suspectKey struct {
	chain chain.ChainID
	chunk chain.ChunkID
	row   string
}

// suspectState is the result of the last conclusive check.
type suspectState int

const (
	suspectUnchecked suspectState = iota
	suspectCleared
	suspectUnrecoverable
)

type suspect struct {
	object DamagedObject
	// chunk is zero for a payload.
	chunk data.Chunk
	state suspectState
	due   time.Time
	// badBlock is the block of the chunk that had no intact copy at the last check.
	badBlock uint32
}

// suspectSet tracks a disk's possibly damaged chunks and payloads.
type suspectSet struct {
	mu    sync.Mutex
	byKey map[suspectKey]suspect
	// added holds a token if there are new suspects.
	added chan struct{}
}

func (s *suspectSet) add(k suspectKey, v suspect) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.byKey[k]; !known && putBounded(&s.byKey, k, v, maxSuspects) {
		select {
		case s.added <- struct{}{}:
		default:
		}
	}
}

func (s *suspectSet) addChunk(chainID chain.ChainID, c data.Chunk) {
	s.add(suspectKey{chain: chainID, chunk: c.Header.ID}, suspect{object: DamagedObject{c.Header.Bucket, c.Header.Key}, chunk: c})
}

func (s *suspectSet) addRow(chainID chain.ChainID, row []byte) {
	if owner, ok, _ := tablet.RowOwner(row); ok {
		bucket, key := chain.ParseOwnerKey(owner)
		s.add(suspectKey{chain: chainID, row: string(row)}, suspect{object: DamagedObject{bucket, key}})
	}
}

func (s *suspectSet) update(k suspectKey, v suspect) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.byKey[k] = v
}

// pruneAndList removes the expired suspects and returns the others.
func (s *suspectSet) pruneAndList() map[suspectKey]suspect {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(s.byKey, func(_ suspectKey, v suspect) bool { return v.state == suspectCleared && now.After(v.due) })
	return maps.Clone(s.byKey)
}

// checkSuspects checks the suspects of a disk, one at a time, until the disk fails or the node stops.
func (n *Node) checkSuspects(d *disk) {
	tick := ticks.Next(time.Second)
	for {
		select {
		case <-n.stop:
			return
		case <-d.failedCh:
			return
		case <-d.suspects.added:
		case <-tick:
			tick = ticks.Next(time.Second)
			d.addDamagedSuspects()
		}
		all := d.suspects.pruneAndList()
		for k, s := range all {
			if s.state != suspectCleared && time.Now().After(s.due) && n.background.Err() == nil && !d.hasFailed() {
				d.suspects.update(k, n.checkSuspect(k, s, len(all)))
			}
		}
	}
}

// addDamagedSuspects adds the chunks that the store knows to be damaged.
func (d *disk) addDamagedSuspects() {
	known, damaged := d.suspects.pruneAndList(), d.st.Damaged()
	for _, c := range damaged[:min(len(damaged), maxSuspects)] {
		if _, ok := known[suspectKey{chain: c.Key.Chain, chunk: c.ID}]; ok {
			continue
		}
		if info, _ := d.st.Chunk(c.Key, c.ID); info.Header.ID == c.ID { // it may have been removed
			d.suspects.addChunk(c.Key.Chain, info.Chunk)
		}
	}
}

// addLostSuspects adds the chunks that the replica lacks because no member could read them.
func (r *dataReplica) addLostSuspects() {
	if r.mayLackChunks.Load() {
		s, _ := r.status(r.node.background)
		for _, h := range s.Lost {
			r.disk.suspects.addChunk(r.addr.chain, data.Chunk{Header: h})
		}
	}
}

// checkSuspect checks s and returns its new state. count scales the backoff. Members read their disks only until a check is conclusive.
func (n *Node) checkSuspect(k suspectKey, s suspect, count int) suspect {
	began := time.Now()
	if n.Map().IsRetired(k.chain) {
		return suspect{state: suspectCleared, due: began.Add(clearedTTL)}
	}
	q := wire.CopyCheck{Chunk: k.chunk, Row: []byte(k.row), Verify: s.state == suspectUnchecked}
	if best, known := n.members.bestCopy(k.chain, q); known {
		if !n.isUnrecoverable(k, &s, best) {
			return suspect{state: suspectCleared, due: time.Now().Add(clearedTTL)}
		}
		s.state = suspectUnrecoverable
	}
	if s.state == suspectUnrecoverable && k.row == "" {
		n.cfg.MarkDamaged(n.background, s.chunk.Header)
	}
	s.due = time.Now().Add(max(recheckInterval, min(time.Duration(count)*recheckIdleFactor*time.Since(began), maxRecheckInterval)))
	return s
}

// isUnrecoverable reports whether a suspect is still needed and has no intact copy. best is the best state any member reported.
func (n *Node) isUnrecoverable(k suspectKey, s *suspect, best wire.CopyState) bool {
	if k.row != "" || best == wire.CopyPresent {
		return best == wire.CopyDamaged // an absent row was deleted
	}
	if referenced, err := n.cfg.HasRow(s.chunk.Header); err == nil && !referenced {
		return false
	}
	return n.finder.lacksBlock(k.chain, s)
}

// lacksBlock reports whether a block of a suspect's chunk is intact on no node, and cannot be decoded.
func (f *copyFinder) lacksBlock(on chain.ChainID, s *suspect) bool {
	return s.findBadBlock(func(p []byte, off uint32) bool { return f.readAnyBlock(on, s.chunk, p, off) })
}

// findBadBlock reports whether read fails for a block of the chunk. It begins with the one that failed last, so that
// lasting damage costs one block per check.
func (s *suspect) findBadBlock(read func(p []byte, off uint32) bool) bool {
	size, p := s.chunk.Header.Size, make([]byte, data.BlockSize)
	blocks := uint32(data.Blocks(size))
	for range blocks {
		if off := s.badBlock * data.BlockSize; !read(p[:min(data.BlockSize, size-off)], off) {
			return true
		}
		s.badBlock = (s.badBlock + 1) % blocks
	}
	return false
}

// DamagedObject names an object with data that has no intact copy.
type DamagedObject struct {
	Bucket chain.BucketID
	Key    string
}

// DamagedObjects returns up to limit damaged objects that the working disks know of. It never waits for a disk.
func (n *Node) DamagedObjects(limit int) (objects []DamagedObject) {
	seen := map[DamagedObject]bool{}
	for _, d := range n.disks() {
		for _, s := range d.suspects.pruneAndList() {
			if s.state == suspectUnrecoverable && !seen[s.object] && len(objects) < limit && !d.hasFailed() {
				objects = append(objects, s.object)
				seen[s.object] = true
			}
		}
	}
	return objects
}
