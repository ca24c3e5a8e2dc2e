package objectd

import (
	"maps"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/chain/wire"
)

// A chunk or payload with a damaged copy is a suspect. The disk with that copy has all members verify theirs, and remembers
// the suspects without any intact copy. Each disk does so at most once in verifyInterval, so members cannot keep each other
// busy. Repairs that fail add their suspects again, so none of this is stored.

const (
	// verifyInterval is how long a suspect with an intact copy is ignored after its check.
	verifyInterval = 30 * time.Second
	// recheckInterval is the time between two checks of other suspects. It grows up to maxRecheckInterval, so that the
	// disk rests for recheckRest times as long as the checks take.
	recheckInterval    = 5 * time.Second
	maxRecheckInterval = time.Minute
	recheckRest        = 10
	// maxSuspects limits the suspects of a disk.
	maxSuspects = 4096
)

// suspectKey names a chunk or, if row is set, a payload.
type suspectKey struct {
	chain chain.ChainID
	chunk chain.ChunkID
	row   string
}

type suspect struct {
	// chunk has only the bucket and the key for a payload.
	chunk data.Chunk
	due   time.Time
	// At most one of isCleared and isLost is set, once a check has had a result.
	isCleared, isLost bool
}

// suspects has the suspects of a disk.
type suspects struct {
	mu    sync.Mutex
	byKey map[suspectKey]suspect
	// added holds a token if there are new suspects.
	added chan struct{}
}

func (s *suspects) add(k suspectKey, c data.Chunk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.byKey[k]; !known && putBounded(&s.byKey, k, suspect{chunk: c}, maxSuspects) {
		select {
		case s.added <- struct{}{}:
		default:
		}
	}
}

func (s *suspects) addChunk(on chain.ChainID, c data.Chunk) {
	s.add(suspectKey{chain: on, chunk: c.Header.ID}, c)
}

func (s *suspects) addRow(on chain.ChainID, row []byte) {
	if owner, ok, _ := tablet.RowOwner(row); ok {
		bucket, key := chain.ParseOwnerKey(owner)
		s.add(suspectKey{chain: on, row: string(row)}, data.Chunk{Header: data.Header{Bucket: bucket, Key: key}})
	}
}

func (s *suspects) update(k suspectKey, v suspect) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.byKey[k] = v
}

// snapshot removes the expired suspects and returns the others.
func (s *suspects) snapshot() map[suspectKey]suspect {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(s.byKey, func(_ suspectKey, v suspect) bool { return v.isCleared && now.After(v.due) })
	return maps.Clone(s.byKey)
}

// checkSuspects checks the suspects of a disk, one at a time, until the disk fails or the node stops.
func (n *Node) checkSuspects(d *disk) {
	ticks := time.NewTicker(time.Second)
	defer ticks.Stop()
	for {
		select {
		case <-n.stop:
			return
		case <-d.failedCh:
			return
		case <-d.suspects.added:
		case <-ticks.C:
			d.suspectDamaged()
		}
		all := d.suspects.snapshot()
		for k, s := range all {
			if !s.isCleared && time.Now().After(s.due) && n.background.Err() == nil && !d.hasFailed() {
				d.suspects.update(k, n.checkSuspect(k, s, len(all)))
			}
		}
	}
}

// suspectDamaged adds the chunks that the store knows to be damaged.
func (d *disk) suspectDamaged() {
	known, damaged := d.suspects.snapshot(), d.st.Damaged()
	for _, c := range damaged[:min(len(damaged), maxSuspects)] {
		if _, ok := known[suspectKey{chain: c.Key.Chain, chunk: c.ID}]; ok {
			continue
		}
		if info, _ := d.st.Chunk(c.Key, c.ID); info.Header.ID == c.ID { // it may have been removed
			d.suspects.addChunk(c.Key.Chain, info.Chunk)
		}
	}
}

// suspectLost adds the chunks that the replica lacks because no member could read them.
func (r *dataReplica) suspectLost() {
	if r.mayLackChunks.Load() {
		s, _ := r.status(r.node.background)
		for _, h := range s.Lost {
			r.disk.suspects.addChunk(r.addr.chain, data.Chunk{Header: h})
		}
	}
}

// checkSuspect returns the new state of one of count suspects. Only the first check has the members read their disks.
func (n *Node) checkSuspect(k suspectKey, s suspect, count int) suspect {
	began := time.Now()
	if best, known := n.bestCopy(k.chain, wire.CopyCheck{Chunk: k.chunk, Row: []byte(k.row), Verify: s.due.IsZero()}); known {
		s.isLost = n.isBeyondRepair(k, s.chunk, best)
		s.isCleared = !s.isLost
	}
	if s.isLost && k.row == "" {
		n.cfg.MarkDamaged(n.background, s.chunk.Header)
	}
	s.due = time.Now().Add(max(recheckInterval, min(time.Duration(count)*recheckRest*time.Since(began), maxRecheckInterval)))
	if s.isCleared {
		s.due = time.Now().Add(verifyInterval)
	}
	return s
}

// isBeyondRepair reports whether a suspect is still needed and has no intact copy, given the best one of the members.
func (n *Node) isBeyondRepair(k suspectKey, c data.Chunk, best wire.CopyState) bool {
	if k.row != "" || best == wire.CopyPresent {
		return best == wire.CopyDamaged // an absent row was deleted
	}
	if referenced, err := n.cfg.IsReferenced(c.Header); err == nil && !referenced {
		return false
	}
	_, ok := n.assembleChunk(k.chain, c)
	return !ok
}

// DamagedObject names a key of which some data has no intact copy.
type DamagedObject struct {
	Bucket chain.BucketID
	Key    string
}

// DamagedObjects returns up to limit damaged objects that the working disks know of. It never waits for a disk.
func (n *Node) DamagedObjects(limit int) (objects []DamagedObject) {
	seen := map[DamagedObject]bool{}
	for _, d := range n.disks() {
		for _, s := range d.suspects.snapshot() {
			o := DamagedObject{s.chunk.Header.Bucket, s.chunk.Header.Key}
			if s.isLost && !seen[o] && len(objects) < limit && !d.hasFailed() {
				objects, seen[o] = append(objects, o), true
			}
		}
	}
	return objects
}
