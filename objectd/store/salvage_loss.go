package store

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
	"slices"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store/internal/format"
	"catena/objectd/vfs"
)

// A gap in the log may hide the delete of any row that precedes it. But revs are consecutive, so later records show which
// replicas had entries in the gap. This file finds the last such gap of each replica. For example:
//
//	record   10     11     12     13     14
//	entry    A: 5   B: 8   lost   A: 6   B: 10
//
// A continues with rev 6, so all its rows are certain. B lacks rev 9, so its bound is record 13, and the rows of its rev 8 are
// uncertain. "Salvage" in FORMAT.md has all rules.

// lossBound is a record after which a replica has lost no entry, with the use number of its segment. A row is certain if this
// or a later record wrote or copied it. The zero value makes all rows certain.
type lossBound struct {
	Record  uint64 `json:"record"`
	Segment uint64 `json:"segment"`
}

// noneCertain makes no row certain.
var noneCertain = lossBound{math.MaxUint64, math.MaxUint64}

// lossFinder reads the records that the rows do not reflect.
type lossFinder struct {
	// last is the previous record, and gap the first record after the newest gap.
	last     uint64
	gap      lossBound
	replicas map[Key]*lossEvidence
}

// lossEvidence is what the records so far prove about an index replica.
type lossEvidence struct {
	bound lossBound
	// checked is the record up to which bound accounts for all gaps.
	checked uint64
	// rev belongs to the newest entry that is known to precede the current record. epoch is zero if it is unknown.
	rev   uint64
	epoch chain.Epoch
	// rowsRev is the rev of the rows, if they are usable.
	rowsRev uint64
	// pending has the deletes that are not known to be committed. unconfirmed has those that a lost truncation may have discarded.
	pending, unconfirmed []pendingDelete
}

// pendingDelete is an entry's delete of a version of an owner key.
type pendingDelete struct {
	rev   uint64
	owner string
}

// discardFrom forgets the pending deletes with at least this rev.
func (e *lossEvidence) discardFrom(rev uint64) {
	e.pending = slices.DeleteFunc(e.pending, func(d pendingDelete) bool { return d.rev >= rev })
}

func (in *inspection) newLossFinder(s *Store) *lossFinder {
	f := &lossFinder{replicas: map[Key]*lossEvidence{}}
	if !in.rowsUsable {
		return f
	}
	f.last = in.position - 1
	for k, r := range s.replicas.byKey {
		f.replicas[k] = &lossEvidence{rev: r.applied.Rev, epoch: r.applied.Epoch, rowsRev: r.applied.Rev}
	}
	return f
}

// visit adds the next valid record to the evidence about its replica. deletes has the rows that it deletes.
func (f *lossFinder) visit(s *Store, r *Record, deletes [][]byte) {
	isCompacted := f.last == 0 && len(f.replicas) == 0 && !s.segs.LacksBeginning()
	if r.no != f.last+1 && !isCompacted {
		f.gap = lossBound{r.no, r.at.UseNum}
	}
	f.last = r.no
	if f.replicas[r.key] == nil {
		f.replicas[r.key] = &lossEvidence{}
	}
	switch e := f.replicas[r.key]; c := r.content.(type) {
	case *createRecord:
		e.checked = r.no
	case *entryRecord:
		f.observeEntry(e, r.entry(), deletes)
	case *pageRecord:
		f.observePage(e, r, c)
	case *imageRecord:
		f.observePosition(e, c.applied)
		// An image does not show pending entries. The floor proves that none from the gap was pending.
		// If the image still lacks an entry from before the gap, a truncation is lost.
		if s.segs.Get(r.at.FileNum, r.at.UseNum).Floor() >= f.gap.Record && c.applied.Rev >= e.rev {
			e.checked = r.no
		}
	case *endInstallRecord:
		f.observePosition(e, c.applied)
	case *truncateRecord:
		f.observeTruncation(e, c)
	case *shortenRecord:
		f.observeShorten(e, c)
	}
}

// assumeLoss attributes the newest gap to a replica, unless a record since then has ruled that out. next is the epoch of its
// log after the gap, or zero. If that has not changed, no truncation in the gap has discarded the pending entries.
func (f *lossFinder) assumeLoss(e *lossEvidence, next chain.Epoch) {
	if f.gap.Record <= e.checked {
		return
	}
	e.bound, e.checked = f.gap, f.gap.Record
	if next.IsZero() || next != e.epoch {
		e.unconfirmed, e.pending = append(e.unconfirmed, e.pending...), nil
	}
}

// observeEntry judges the gaps since the replica's previous entry. They held none if the new one continues its rev and epoch.
func (f *lossFinder) observeEntry(e *lossEvidence, next *index.Entry, deletes [][]byte) {
	if next.Rev <= e.rev {
		e.discardFrom(next.Rev)
	}
	if next.Rev > e.rowsRev {
		if next.Rev != e.rev+1 || !e.epoch.IsZero() && next.PrevEpoch != e.epoch {
			f.assumeLoss(e, next.PrevEpoch)
		}
		e.rev, e.epoch = next.Rev, next.Epoch
		for _, row := range deletes {
			if owner := tablet.VersionOwner(row); owner != nil {
				e.pending = append(e.pending, pendingDelete{next.Rev, string(owner)})
			}
		}
	}
	e.checked = f.last
}

// observeTruncation keeps the epoch. If that is now too high, it can only make a gap count as a loss.
func (f *lossFinder) observeTruncation(e *lossEvidence, c *truncateRecord) {
	if c.beginsInstall() { // a snapshot replaces whatever was lost
		*e = lossEvidence{checked: f.last, rev: e.rowsRev, rowsRev: e.rowsRev}
		return
	}
	e.discardFrom(c.rev)
	f.assumeLoss(e, chain.Epoch{})
	e.rev = max(c.rev-1, e.rowsRev) // the rows may already reflect later entries, which observeEntry skips
}

// observePosition notes that a replica had applied an entry.
func (f *lossFinder) observePosition(e *lossEvidence, at index.Applied) {
	isReplaced := at.Rev == e.rev && at.Epoch != e.epoch && !at.Epoch.IsZero() && !e.epoch.IsZero()
	if at.Rev > e.rev || isReplaced {
		f.assumeLoss(e, at.Epoch)
		e.rev, e.epoch = at.Rev, at.Epoch
	}
	isSameLog := f.gap.Record <= e.checked || !at.Epoch.IsZero() && at.Epoch == e.epoch
	for isSameLog && len(e.pending) > 0 && e.pending[0].rev <= at.Rev {
		e.pending = e.pending[1:]
	}
}

func (f *lossFinder) observePage(e *lossEvidence, r *Record, c *pageRecord) {
	for i := range c.rows {
		f.observePosition(e, index.Applied{Rev: c.rows[i].rev})
	}
	if !r.isCopy() { // a page of a snapshot may be older than the entries before it
		f.assumeLoss(e, chain.Epoch{})
		if e.bound.Record != 0 {
			e.bound = lossBound{r.no + 1, r.at.UseNum}
		}
	}
}

// observeShorten passes the bound to the child of a split. The parent had applied all entries that change the child's rows.
func (f *lossFinder) observeShorten(parent *lossEvidence, c *shortenRecord) {
	f.observePosition(parent, c.applied)
	if old := f.replicas[c.childKey]; c.child != nil && (old == nil || old.rowsRev == 0) {
		f.replicas[c.childKey] = &lossEvidence{bound: parent.bound, checked: f.last, rev: c.child.applied.Rev}
	}
}

// lossBounds returns the bounds of the replicas that may lack rows or entries, by Key.String.
func (in *inspection) lossBounds() map[string]lossBound {
	f, bounds := in.losses, map[string]lossBound{}
	if !in.survey.HasEnd {
		f.gap = noneCertain
	}
	for k, e := range f.replicas {
		f.assumeLoss(e, chain.Epoch{})
		if e.bound.Record != 0 || !in.rowsUsable {
			bounds[k.String()] = e.bound
		}
	}
	return bounds
}

const maxSalvageFile = 16 << 20

// findBounds sets v.bounds. An interrupted salvage has destroyed evidence of the loss, so its bounds stay. They are still exact
// if its rows are usable.
func (v *salvager) findBounds() error {
	var earlier map[string]lossBound
	if v.in.isInterrupted {
		b, err := vfs.ReadFile(v.s.dir.FS, v.s.dir.Join(salvageFile), maxSalvageFile)
		text := b[:max(len(b)-4, 0)]
		switch {
		case err != nil && !errors.Is(err, vfs.ErrTooLong):
			return err
		case !bytes.Equal(b, withChecksum(text)) || json.Unmarshal(text, &earlier) != nil: // damaged, or from an older release
			v.in.losses.gap = noneCertain
		case v.in.rowsUsable:
			v.bounds = earlier
			return nil
		}
	}
	v.bounds = v.in.lossBounds()
	for k, b := range earlier {
		if b.Record > v.bounds[k].Record {
			v.bounds[k] = b
		}
	}
	return nil
}

// saveBounds writes salvageFile.
func (v *salvager) saveBounds() error {
	text, err := json.Marshal(v.bounds)
	if err != nil {
		return err
	}
	return v.s.dir.WriteFile(salvageFile, withChecksum(text))
}

func withChecksum(b []byte) []byte {
	return binary.LittleEndian.AppendUint32(slices.Clip(b), format.Sum(0, b))
}
