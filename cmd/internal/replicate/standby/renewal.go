package standby

import (
	"context"

	"catena/cmd/internal/manage/adminapi"
	"catena/objectd/idle"
)

// This file lets the disks of a single server sleep while its rounds go on.
//
// After the last change, a source sends reportsAfterChange numbered reports. It then only renews the last one. What such rounds
// learn stays in memory at a single server. A restart falls back to the stored records, which claim an earlier time.

// reportsAfterChange is the fewest reports that reveal a rollback to before a change, since a standby may be ahead by one.
const reportsAfterChange = 2

// noteChanges reports whether the site may have changed since the last round began. In a cluster, it always may have.
func (x *sender) noteChanges() bool {
	n, isKnown := x.cfg.Disks.Changes()
	if isKnown && x.changes != nil && *x.changes == n {
		return false
	}
	x.changes, x.reportsDue = &n, reportsAfterChange
	return true
}

// writeSent stores the result of a round.
func (s *Service) writeSent(ctx context.Context, status *adminapi.SourceStatus) error {
	err := sentRecord.write(idle.Bookkeeping(ctx), s.own, status)
	s.unsavedSent.Store(nil)
	return err
}

// readSent returns the result of the last round, or nil. The caller may change its fields.
func (s *Service) readSent(ctx context.Context) (*adminapi.SourceStatus, error) {
	if status := s.unsavedSent.Load(); status != nil {
		return new(*status), nil
	}
	return sentRecord.read(ctx, s.own)
}

// keepInMemory reports whether a renewal has only newer times than the stored records, and then keeps it. The caller holds receiving.
func (s *Service) keepInMemory(ctx context.Context, c progressReport) bool {
	isInHistory := s.lastReport.Number == c.Number || c.copiedUpTo().IsZero()
	if s.cfg.Disks == nil || !isInHistory {
		return false
	}
	last, err := s.readReport(ctx)
	if err != nil || last == nil || !c.hasFactsOf(last) {
		return false
	}
	c.Latest, c.WasCompleteUpTo = maxTime(c.Received, last.Latest), last.WasCompleteUpTo
	s.unsavedReport.Store(&c)
	return true
}

// hasFactsOf reports whether a report withdraws nothing that an earlier one claims, and adds only a later time.
func (c *progressReport) hasFactsOf(old *progressReport) bool {
	isSamePosition := c.Pairing == old.Pairing && c.Number == old.Number && c.History == old.History
	isSameState := c.IsFinal == old.IsFinal && c.HasHandedOver == old.HasHandedOver && c.IsHeld == old.IsHeld && c.OnlyCopies == old.OnlyCopies
	isNoEarlier := !c.CompleteUpTo.Before(old.CompleteUpTo) && !c.copiedUpTo().Before(old.copiedUpTo())
	return isSamePosition && isSameState && isNoEarlier && c.copiedUpTo().IsZero() == old.copiedUpTo().IsZero()
}

// readReport returns the last progress report, or nil. The caller may change it.
func (s *Service) readReport(ctx context.Context) (*progressReport, error) {
	unsaved := s.unsavedReport.Load()
	if unsaved == nil {
		return reportRecord.read(ctx, s.own)
	}
	c := *unsaved
	if c.Except != nil {
		c.Except = new(*c.Except)
	}
	return &c, nil
}
