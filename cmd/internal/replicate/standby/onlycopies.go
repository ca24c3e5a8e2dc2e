package standby

import (
	"context"
	"math"
	"slices"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
)

// This file decides which hidden versions of a standby are only copies. An only copy was hidden because the source lacks it,
// although no client has deleted it. It may exist nowhere else, so it never expires.
//
// The source usually marks such a version as it removes it (native/clientchanges.go). But it cannot do so for a bucket that it has
// lost, and a source of release 0.4 marks nothing. For those cases the standby records risk windows: whatever had arrived before a
// window, and is hidden during it, counts as an only copy.

const (
	// nothingShared is stored in tablet.Migration.Shared, the time up to which the source has a bucket's writes, if it may have none
	// of them.
	nothingShared = math.MinInt64
	// maxWindows bounds the record that a source can make its standby write.
	maxWindows = 64
)

// riskWindow is a time during which a standby cannot tell its source's deletions from its losses.
type riskWindow struct {
	From time.Time `json:"from"`
	// Until is zero while the window is open.
	Until time.Time `json:"until,omitzero"`
	// Arrived is the time by which all that the source may have lost had arrived.
	Arrived time.Time `json:"arrived"`
	// Resumed is when the source went on after its recovery, by the source's clock.
	Resumed time.Time `json:"released_at"`
}

// covers reports whether the source may have lost a version, which the standby has hidden at the time until.
func (w riskWindow) covers(o *tablet.Object, until int64) bool {
	if o.Trace.IsNote || o.Trace.Arrived > w.Arrived.UnixMilli() || until+tablet.ClockTolerance < w.From.UnixMilli() {
		return false
	}
	if w.Until.IsZero() || until <= w.Until.UnixMilli()+tablet.ClockTolerance {
		return true
	}
	// A version in the mode Compliance could not be hidden during the window, so its later removal may still be due to the loss.
	retention := o.Meta.Lock.Retention
	return retention.Mode == tablet.Compliance && retention.Until+tablet.ClockTolerance > w.From.UnixMilli()
}

type riskWindows []riskWindow

// readWindows returns all risk windows. A pairing that release 0.4 has recorded counts as one that never closes.
func (s *Service) readWindows(ctx context.Context) (all riskWindows, _ error) {
	in, err := inboundRecord.read(ctx, s.records)
	if err != nil || in == nil {
		return nil, err
	}
	for _, t := range in.LegacyPairings {
		all = append(all, riskWindow{From: t, Arrived: t})
	}
	stored, err := windowsRecord.read(ctx, s.records)
	if err != nil || stored == nil {
		return all, err
	}
	return append(all, *stored...), nil
}

func (all riskWindows) cover(o *tablet.Object, until int64) bool {
	return slices.ContainsFunc(all, func(w riskWindow) bool { return w.covers(o, until) })
}

// markOnlyCopy marks a kept row as an only copy if a window covers it. It changes only the row in memory.
func (all riskWindows) markOnlyCopy(o *tablet.Object) {
	o.Trace.IsOnlyCopy = o.Trace.IsOnlyCopy || all.cover(o, o.Trace.Until)
}

// isOnlyCopyIn reports whether a version in a hidden bucket is an only copy: the source never had the bucket, a client wrote the
// version here too late for it to be copied, or a window covers it.
func (all riskWindows) isOnlyCopyIn(m tablet.Migration, o *tablet.Object) bool {
	isUnsentWrite := !o.Trace.IsCopy && o.Modified > m.Shared
	return m.Shared == nothingShared || isUnsentWrite || all.cover(o, m.Finished)
}

// lastWindow returns the newest window of windowsRecord, or zero.
func lastWindow(all *[]riskWindow) riskWindow {
	if all == nil || len(*all) == 0 {
		return riskWindow{}
	}
	return (*all)[len(*all)-1]
}

// openWindowIfDue runs before the source can hide anything. It opens a window if the source has been resumed after another
// recovery. It also does for the first copy to a site that has data, if either site may run release 0.4.
func (c *call) openWindowIfDue(ctx context.Context) error {
	hasMarks := c.MarksOnlyCopies && c.requireSwitchLevel() == nil
	isUnmarked := !hasMarks && c.in.HadData && !c.in.hasCatalog()
	isDue := func(last riskWindow) bool { return isUnmarked || c.Resumed.After(last.Resumed) }
	return c.changeWindows(ctx, isDue, func(all []riskWindow) []riskWindow { return openWindow(all, c.Resumed) })
}

// checkForgottenStandby handles the pairing with a source that no longer knows this standby. The source may have lost that record
// together with objects, and has no replication left that could be held. So the operator must consent, and a window opens.
func (s *Service) checkForgottenStandby(ctx context.Context, q *adminapi.AcceptSource) (isForgotten bool, _ error) {
	in, err := inboundRecord.read(ctx, s.records)
	if err != nil || !s.isForgottenBy(in, q) {
		return false, err
	}
	if !q.TakeOver {
		return true, refuse("the source does not know this standby's pairing. " +
			"Pairing hides the objects and buckets that the source lacks, and removes the users and settings that it lacks. " +
			"If the source has lost data, or was restored from a backup, run `catena replicate promote` here instead, " +
			"and keep clients away from the source, which stays writable until it is paired as the standby. " +
			"If this standby was restored, or the source has run `catena replicate unpair`, pass --take-over")
	}
	always := func(riskWindow) bool { return true }
	return true, s.changeWindows(ctx, always, func(all []riskWindow) []riskWindow { return openWindow(all, time.Time{}) })
}

// isForgottenBy reports whether the source in a request lacks what it knew of this standby. in may be nil.
func (s *Service) isForgottenBy(in *inbound, q *adminapi.AcceptSource) bool {
	if in == nil || in.State != adminapi.SiteStandby || in.Source != q.Source.ID {
		return false
	}
	// Before its first catalog, the source need not have recorded the pairing. But it must still have the writes that it took over.
	if !in.hasCatalog() {
		return q.Source.Shared.Before(in.SourceHasUpTo)
	}
	// A source with another pairing has no position to compare with the standby's, so it would not notice that it was rolled back.
	hasOtherPairing := q.Pairing != "" && q.Pairing != in.Pairing // release 0.4 names none
	return q.Source.Standby != s.cfg.Site || hasOtherPairing
}

// openWindow appends a window that begins now. It extends the last one instead if that is still open, or there are too many.
func openWindow(all []riskWindow, resumed time.Time) []riskWindow {
	last := lastWindow(&all)
	next := riskWindow{From: now(), Arrived: now(), Resumed: maxTime(resumed, last.Resumed)}
	if n := len(all); n > 0 && (last.Until.IsZero() || n >= maxWindows) { // a longer window is safe: it only keeps more
		next.From, all = last.From, all[:n-1]
	}
	return append(all, next)
}

func maxTime(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// closeWindow ends the last window once the copy is complete again. All that the source has lost is hidden by then.
func (s *Service) closeWindow(ctx context.Context, copiedUpTo time.Time) error {
	isDue := func(last riskWindow) bool {
		return !last.From.IsZero() && last.Until.IsZero() && copiedUpTo.After(last.Resumed)
	}
	return s.changeWindows(ctx, isDue, func(all []riskWindow) []riskWindow {
		all[len(all)-1].Until = now()
		s.needsRecount.Store(true)
		return all
	})
}

// changeWindows writes windowsRecord only if isDue accepts its last window.
func (s *Service) changeWindows(ctx context.Context, isDue func(last riskWindow) bool, change func([]riskWindow) []riskWindow) error {
	stored, err := windowsRecord.read(ctx, s.records)
	if err != nil || !isDue(lastWindow(stored)) {
		return err
	}
	_, err = windowsRecord.update(ctx, s.sourceRecords, func(all *[]riskWindow) (*[]riskWindow, error) {
		if !isDue(lastWindow(all)) {
			return all, nil
		}
		if all == nil {
			return new(change(nil)), nil
		}
		return new(change(*all)), nil
	})
	return err
}
