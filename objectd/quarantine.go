package objectd

import (
	"errors"
	"maps"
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

// sweep drops the quarantined copies of a disk that sweepCheck allows. It looks for them once a minute and keeps them
// for QuarantineGrace, unless the store is full.
func (n *Node) sweep(d *disk) {
	for n.waitForSweep(d) && !d.hasFailed() {
		copies, bytes, err := n.dropDue(d)
		if copies > 0 {
			n.cfg.Logger.Info("dropped quarantined copies", "store", d.id.String(), "copies", copies, "bytes", bytes)
		}
		if err != nil && !d.failIfGone(err) && !d.hasFailed() && !errors.Is(err, store.ErrClosed) {
			n.cfg.Logger.Warn("dropping quarantined copies failed; retrying", "store", d.id.String(), "err", err)
		}
	}
}

// waitForSweep waits for a minute, or until the store is full. It returns false if the node
// stops or the disk fails first.
func (n *Node) waitForSweep(d *disk) bool {
	for left := min(n.cfg.QuarantineGrace, time.Minute); left > 0; left -= fullSweepEvery {
		if !n.pauseOn(d, min(left, fullSweepEvery)) {
			return false
		}
		if d.st.Free() <= 0 {
			break
		}
	}
	return true
}

// dropDue drops the copies that are due. It returns early when the node stops.
func (n *Node) dropDue(d *disk) (copies int, bytes int64, err error) {
	for {
		full := d.st.Free() <= 0
		due, err := n.findDue(d, full)
		if err != nil {
			return copies, bytes, err
		}
		for batch := range slices.Chunk(due, dropBatch) {
			// A chain may have lost a member since findDue checked it.
			check := n.audits.newSweepCheck(full)
			batch = slices.DeleteFunc(batch, func(q store.QuarantinedChunk) bool { return !check.mayDrop(&q) })
			if err := d.dropCopies(batch); err != nil {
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

// findDue returns copies that may be dropped now, at most maxDue.
func (n *Node) findDue(d *disk, full bool) (due []store.QuarantinedChunk, err error) {
	before := time.UnixMilli(n.cfg.Clock.Now().WallMs)
	if !full {
		before = before.Add(-n.cfg.QuarantineGrace)
	}
	check := n.audits.newSweepCheck(full)
	err = d.st.EachQuarantined(func(q store.QuarantinedChunk) bool {
		if !q.Since.After(before) && check.mayDrop(&q) {
			due = append(due, q)
		}
		return len(due) < maxDue
	})
	return due, err
}

// sweepCheck decides which copies of one store may be dropped. It asks about each chain once.
type sweepCheck struct {
	*survey
	full     bool
	complete map[chain.ChainID]bool
}

func (s *auditSet) newSweepCheck(full bool) *sweepCheck {
	return &sweepCheck{survey: s.newSurvey(), full: full, complete: map[chain.ChainID]bool{}}
}

// mayDrop reports whether the sweep may drop q. Its chain must be complete and must not need it. A full store also drops
// the copies of deleted objects from incomplete chains, because it may need their space to join those chains.
func (c *sweepCheck) mayDrop(q *store.QuarantinedChunk) bool {
	id := q.Key.Chain
	if _, asked := c.complete[id]; !asked {
		c.complete[id] = c.isComplete(id)
	}
	if c.complete[id] {
		return c.classify(id, q.Header) == needNone
	}
	if !c.full {
		return false
	}
	referenced, ok := c.isReferenced(q.Header)
	return ok && !referenced
}

// isComplete reports whether a chain is complete, apart from missing chunks. Restoring those may need the space of the
// quarantine. A position is complete only together with its group.
func (s *auditSet) isComplete(id chain.ChainID) bool {
	if m := s.Map(); m.IsRetired(id) {
		return m.MayDeleteRetired(id)
	}
	if s.lacksPosition(id) {
		return false
	}
	if m := s.Map(); m != nil && len(m.Nodes) > 1 {
		return s.isCompleteInCluster(m, id)
	}
	if a := s.auditorOf(id); a != nil && a.lacksChunks.Load() {
		c := s.Map().Chains[id]
		return len(c.Serving) >= int(c.Factor)
	}
	return s.cfg.FullyReplicated(id)
}

// isCompleteInCluster is isComplete for a node that may not have the masters' leader. It asks the members what they report.
func (s *auditSet) isCompleteInCluster(m *chain.Map, id chain.ChainID) bool {
	c := m.Chains[id]
	if len(c.Serving) < int(c.Factor) {
		return false
	}
	review, err := s.members.reviewOf(&c)
	return err == nil && (review.AuditFailed || review.Complete && len(c.Syncing) == 0 && len(m.Damaged[id]) == 0)
}

func sizeOf(copies []store.QuarantinedChunk) (n int64) {
	for i := range copies {
		n += int64(copies[i].Header.Size)
	}
	return n
}

func (d *disk) dropCopies(copies []store.QuarantinedChunk) error {
	d.begin()
	defer d.end()
	return d.st.DropQuarantined(copies...)
}

// EachQuarantined calls visit for each quarantined copy on the working disks, disk by
// disk, until visit returns false.
func (n *Node) EachQuarantined(visit func(chain.StoreID, store.QuarantinedChunk) bool) error {
	var errs []error
	for _, d := range slices.SortedFunc(maps.Values(n.disks()), func(a, b *disk) int { return slices.Compare(a.id[:], b.id[:]) }) {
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

// eachQuarantined is EachQuarantined for one disk. It reports whether visit wants more.
// It returns early if the disk fails, because a read from a disk that hangs may never end.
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
// that an object needs. If their chain or their tablet does not answer, it drops them only if acceptLoss is set.
func (n *Node) DropQuarantined(id chain.StoreID, copies []store.QuarantinedChunk, acceptLoss bool) (kept []store.QuarantinedChunk, err error) {
	d := n.disks()[id]
	if d == nil {
		return nil, nil
	}
	var drop []store.QuarantinedChunk
	s := n.audits.newSurvey()
	for _, q := range copies {
		if need := s.classify(q.Key.Chain, q.Header); need == needNone || need == needUnknown && acceptLoss {
			drop = append(drop, q)
		} else {
			kept = append(kept, q)
		}
	}
	return kept, d.use(func() error { return d.dropCopies(drop) })
}
