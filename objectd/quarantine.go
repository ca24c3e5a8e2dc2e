package objectd

import (
	"errors"
	"slices"
	"time"

	"catena/chain"
	"catena/objectd/store"
)

// Quarantined copies are dropped in batches. Each batch costs one sync and is followed by
// a pause.
const (
	dropBatch = 32
	dropPause = time.Second
	// maxDue limits how many copies findDue returns.
	maxDue = 128 * dropBatch
	// fullSweepEvery is how often sweep looks for copies while the store is full.
	fullSweepEvery = 5 * time.Second
)

// sweep drops the quarantined copies of a disk whose chains are complete. It looks for them
// once a minute and keeps them for QuarantineGrace, unless the store is full. A copy that an
// object needs is restored instead (restore.go).
func (n *Node) sweep(d *disk) {
	var checked uint64
	for n.waitForSweep(d) && !d.hasFailed() {
		copies, bytes, err := n.dropDue(d, &checked)
		if copies > 0 {
			n.cfg.Logger.Info("dropped quarantined copies", "store", d.id.String(), "copies", copies, "bytes", bytes)
		}
		if err != nil && !d.failIfGone(err) && !d.hasFailed() && !errors.Is(err, store.ErrClosed) {
			n.cfg.Logger.Warn("dropping quarantined copies failed; retrying", "store", d.id.String(), "err", err)
		}
	}
}

// waitForSweep waits for a minute, or until the store is full. It returns false if the node
// stops first.
func (n *Node) waitForSweep(d *disk) bool {
	for left := min(n.cfg.QuarantineGrace, time.Minute); left > 0; left -= fullSweepEvery {
		if !n.pause(min(left, fullSweepEvery)) {
			return false
		}
		if d.st.Free() <= 0 {
			break
		}
	}
	return true
}

// dropDue drops the copies that are due. It returns early when the node stops.
func (n *Node) dropDue(d *disk, checked *uint64) (copies int, bytes int64, err error) {
	for {
		due, err := n.findDue(d, checked)
		if err != nil {
			return copies, bytes, err
		}
		for batch := range slices.Chunk(due, dropBatch) {
			// A chain may have lost a member since findDue checked it.
			batch = slices.DeleteFunc(batch, func(q store.QuarantinedChunk) bool { return !n.cfg.FullyReplicated(q.Key.Chain) })
			if err := n.dropCopies(d, batch); err != nil {
				return copies, bytes, err
			}
			copies, bytes = copies+len(batch), bytes+sizeOf(batch)
			if !n.pause(dropPause) {
				return copies, bytes, nil
			}
		}
		if len(due) < maxDue {
			return copies, bytes, nil
		}
	}
}

// findDue returns copies that may be dropped now, at most maxDue. It asks whether a copy is needed when it is new, and
// when it is due. checked is the number up to which all copies have been checked once.
func (n *Node) findDue(d *disk, checked *uint64) (due []store.QuarantinedChunk, err error) {
	s := n.newSurvey()
	before := time.UnixMilli(n.cfg.Clock.Now().WallMs)
	if d.st.Free() > 0 {
		before = before.Add(-n.cfg.QuarantineGrace)
	}
	newest := *checked
	err = d.st.EachQuarantined(func(q store.QuarantinedChunk) bool {
		newest = max(newest, q.No)
		isDue := !q.Since.After(before) && s.isReplicated(q.Key.Chain)
		if !isDue && q.No <= *checked {
			return true
		}
		if needed, known := s.isNeeded(&q); isDue && known && !needed {
			due = append(due, q)
		}
		return len(due) < maxDue
	})
	if err == nil && len(due) < maxDue && !s.postponed {
		*checked = newest
	}
	return due, err
}

// survey remembers answers during one pass over the quarantine.
type survey struct {
	node       *Node
	replicated map[chain.ChainID]bool
	// unknown has the copies that could not be checked. Each attempt can take seconds, so the pass skips similar ones.
	unknown map[chainAndBucket]bool
	// postponed is set if a copy has to be checked again.
	postponed bool
}

type chainAndBucket struct {
	chain  chain.ChainID
	bucket chain.BucketID
}

func (n *Node) newSurvey() *survey {
	return &survey{node: n, replicated: map[chain.ChainID]bool{}, unknown: map[chainAndBucket]bool{}}
}

func (s *survey) isReplicated(c chain.ChainID) bool {
	if _, asked := s.replicated[c]; !asked {
		s.replicated[c] = s.node.cfg.FullyReplicated(c)
	}
	return s.replicated[c]
}

// isNeeded reports whether an object needs a copy, and whether that is known.
func (s *survey) isNeeded(q *store.QuarantinedChunk) (needed, known bool) {
	group := chainAndBucket{q.Key.Chain, q.Header.Bucket}
	if s.unknown[group] {
		return false, false
	}
	needed, err := s.node.checkMissing(q.Key.Chain, q.Header)
	s.postponed = s.postponed || err != nil
	if err != nil && !needed {
		s.unknown[group] = true
	}
	return needed, !s.unknown[group]
}

func sizeOf(copies []store.QuarantinedChunk) (n int64) {
	for i := range copies {
		n += int64(copies[i].Header.Size)
	}
	return n
}

func (n *Node) dropCopies(d *disk, copies []store.QuarantinedChunk) error {
	d.begin()
	defer d.end()
	return d.st.DropQuarantined(copies...)
}

// EachQuarantined calls visit for each quarantined copy on the working disks, disk by
// disk, until visit returns false.
func (n *Node) EachQuarantined(visit func(chain.StoreID, store.QuarantinedChunk) bool) error {
	var errs []error
	for _, d := range n.sortedDisks() {
		if d.failure() != nil {
			continue
		}
		more, err := d.eachQuarantined(visit)
		errs = append(errs, err)
		if !more {
			break
		}
	}
	return errors.Join(errs...)
}

// eachQuarantined is EachQuarantined for one disk. It reports whether visit wants more. It returns early if
// the disk fails, because a read from a disk that hangs may never end.
func (d *disk) eachQuarantined(visit func(chain.StoreID, store.QuarantinedChunk) bool) (more bool, err error) {
	copies, enough, done := make(chan store.QuarantinedChunk), make(chan struct{}), make(chan error, 1)
	defer close(enough)
	go func() {
		done <- d.use(func() error {
			return d.st.EachQuarantined(func(q store.QuarantinedChunk) bool {
				select {
				case copies <- q:
					return true
				case <-enough:
					return false
				}
			})
		})
	}()
	for {
		select {
		case q := <-copies:
			if !visit(d.id, q) {
				return false, nil
			}
		case err := <-done:
			return true, err
		case <-d.failedCh:
			return true, d.failure()
		}
	}
}

// DropQuarantined deletes quarantined copies on one disk and returns when that is durable. It keeps and returns those
// that an object is known to need. If their chain or their tablet is down, that is not known.
func (n *Node) DropQuarantined(id chain.StoreID, copies []store.QuarantinedChunk) (kept []store.QuarantinedChunk, err error) {
	d := n.disks[id]
	if d == nil {
		return nil, nil
	}
	var drop []store.QuarantinedChunk
	s := n.newSurvey()
	for _, q := range copies {
		if needed, _ := s.isNeeded(&q); needed {
			kept = append(kept, q)
		} else {
			drop = append(drop, q)
		}
	}
	return kept, d.use(func() error { return n.dropCopies(d, drop) })
}

// sortedDisks returns the disks sorted by id.
func (n *Node) sortedDisks() []*disk {
	out := make([]*disk, 0, len(n.disks))
	for _, d := range n.disks {
		out = append(out, d)
	}
	slices.SortFunc(out, func(a, b *disk) int { return slices.Compare(a.id[:], b.id[:]) })
	return out
}
