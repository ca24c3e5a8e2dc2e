package standby

import (
	"cmp"
	"context"
	"encoding/json"
	"sync/atomic"
	"time"

	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/manage/adminapi"
)

const (
	// reportSpace has at most one report for each reportEvery, named by its time.
	reportSpace = "standby-claims"
	reportEvery = time.Minute
)

// reportLog stores the progress reports that a standby receives. A report tells up to which time the source's writes have arrived.
//
// The latest report is in reportRecord, and the status shows it. About one report a minute is also logged, so that a promotion to an
// earlier time can tell how complete the copy was then.
type reportLog struct {
	// records and sourceRecords are those of the Service.
	records, sourceRecords *registry.Registry
	// isSingleServer allows a report to stay in memory, since no other gateway needs it.
	isSingleServer bool
	// recoveryID is Service.recoveryID.
	recoveryID func() string
	// onComplete is called when a report shows a complete copy, and the one before did not.
	onComplete func()

	// unsaved is a renewal that is newer than reportRecord, or nil. See renewal.go.
	unsaved atomic.Pointer[progressReport]
	// lastLogged is the last report that this gateway has logged. Service.receiving guards it.
	lastLogged progressReport
}

// add stores the newest report of the source, and logs it if that is due. A renewal repeats the number of the last report with a
// later time.
func (l *reportLog) add(ctx context.Context, r progressReport, isRenewal bool) error {
	if isRenewal && l.keepInMemory(ctx, r) {
		return nil
	}
	if err := l.replaceLatest(ctx, &r, isRenewal); err != nil {
		return err
	}
	last := &l.lastLogged
	isDue := last.Pairing != r.Pairing || last.copiedUpTo().IsZero() || r.Received.Sub(last.Received) >= reportEvery
	isDue = isDue || isRenewal && last.Number != r.Number // it may be the last entry for a long time
	if r.copiedUpTo().IsZero() || !isDue {
		return nil
	}
	r.IsFinal, r.HasHandedOver = false, false // a source can take that back
	r.Health = nil
	if e := r.Except; e != nil { // the names would take too much room
		r.Except = &adminapi.Exceptions{CopiedUpTo: e.CopiedUpTo, Changes: e.Changes, HasMore: true}
	}
	public, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := put(ctx, l.sourceRecords, reportSpace, timeName(r.Latest.UnixMilli()), &registry.Entry{Public: public}); err != nil {
		return err
	}
	l.lastLogged = r
	return nil
}

// replaceLatest stores a report if it has the next number, or the same one for a renewal. rollback.go has the reason for the
// numbers.
func (l *reportLog) replaceLatest(ctx context.Context, r *progressReport, isRenewal bool) error {
	unsaved := cmp.Or(l.unsaved.Swap(nil), &progressReport{})
	return l.sourceRecords.Update(ctx, siteSpace, string(reportRecord), func(e *registry.Entry) (*registry.Entry, error) {
		old, _ := decode[progressReport](e) // a damaged record counts as none
		if old == nil || old.Pairing != r.Pairing {
			old = &progressReport{}
		}
		want := old.Number + 1
		if isRenewal {
			want = old.Number
		}
		if r.Number != want {
			return nil, errOtherPosition()
		}
		if unsaved.Pairing == r.Pairing {
			old = unsaved
		}
		r.Latest = maxTime(r.Received, old.Latest)
		if r.copiedUpTo().IsZero() {
			r.WasCompleteUpTo = cmp.Or(old.copiedUpTo(), old.WasCompleteUpTo)
		} else if old.copiedUpTo().IsZero() { // a resync has ended, which may have hidden versions
			l.onComplete()
		}
		public, err := json.Marshal(r)
		return &registry.Entry{Public: public}, err
	})
}

// at returns the last report of a pairing that is known to have arrived by a time, or by now if t is zero. The result is zero if
// there is none.
func (l *reportLog) at(ctx context.Context, in *inbound, t time.Time) (progressReport, error) {
	r, err := l.latest(ctx)
	if err == nil && r != nil && !t.IsZero() && maxTime(r.Received, r.Latest).After(t) {
		r, err = l.findLogged(ctx, t)
	}
	if err != nil || r == nil || r.Pairing != in.Pairing {
		return progressReport{}, err
	}
	if in.State != adminapi.SiteStandby { // a promotion stores the report even if the disks are full, so keep it small
		r.IsHeld, r.Health = false, nil
	}
	if r.RecoveryID != l.recoveryID() { // a recovery may have lost what the report covers
		r.WasCompleteUpTo = cmp.Or(r.copiedUpTo(), r.WasCompleteUpTo)
		r.CompleteUpTo, r.IsFinal, r.HasHandedOver = time.Time{}, false, false
		if r.Except != nil {
			r.Except.CopiedUpTo = time.Time{}
		}
	}
	return *r, nil
}

// findLogged returns the last logged report up to a time, or nil.
func (l *reportLog) findLogged(ctx context.Context, t time.Time) (*progressReport, error) {
	found := ""
	err := l.records.EachName(ctx, reportSpace, "", func(name string) error {
		if name <= timeName(t.UnixMilli()) {
			found = name
		}
		return nil
	})
	if err != nil || found == "" {
		return nil, err
	}
	e, err := l.records.Get(ctx, reportSpace, found)
	if err != nil {
		return nil, err
	}
	return decode[progressReport](&e)
}

// keepInMemory keeps a renewal without a write to disk if it only advances the time, and reports whether it has. The caller holds
// Service.receiving.
func (l *reportLog) keepInMemory(ctx context.Context, r progressReport) bool {
	isLogged := l.lastLogged.Number == r.Number || r.copiedUpTo().IsZero()
	if !l.isSingleServer || !isLogged {
		return false
	}
	last, err := l.latest(ctx)
	if err != nil || last == nil || !r.onlyAdvancesTimeOf(last) {
		return false
	}
	r.Latest, r.WasCompleteUpTo = maxTime(r.Received, last.Latest), last.WasCompleteUpTo
	l.unsaved.Store(&r)
	return true
}

// onlyAdvancesTimeOf reports whether a report has the same facts as an earlier one, apart from a later time. Losing such a report
// in a crash only makes the copy look older.
func (r *progressReport) onlyAdvancesTimeOf(old *progressReport) bool {
	isSamePosition := r.Pairing == old.Pairing && r.Number == old.Number && r.RecoveryID == old.RecoveryID
	isSameState := r.IsFinal == old.IsFinal && r.HasHandedOver == old.HasHandedOver && r.IsHeld == old.IsHeld && r.OnlyCopies == old.OnlyCopies
	isNoEarlier := !r.CompleteUpTo.Before(old.CompleteUpTo) && !r.copiedUpTo().Before(old.copiedUpTo())
	return isSamePosition && isSameState && isNoEarlier && r.copiedUpTo().IsZero() == old.copiedUpTo().IsZero()
}

// latest returns the last progress report, or nil. The caller may change it.
func (l *reportLog) latest(ctx context.Context) (*progressReport, error) {
	unsaved := l.unsaved.Load()
	if unsaved == nil {
		return reportRecord.read(ctx, l.records)
	}
	r := *unsaved
	if r.Except != nil {
		r.Except = new(*r.Except)
	}
	return &r, nil
}

// trim deletes the reports that no time after horizon needs.
func (l *reportLog) trim(ctx context.Context, horizon time.Time) error {
	last := ""
	return l.records.EachName(ctx, reportSpace, "", func(name string) (err error) {
		if name > timeName(horizon.UnixMilli()) {
			return nil
		}
		if last != "" {
			err = put(ctx, l.records, reportSpace, last, nil)
		}
		last = name
		return err
	})
}
