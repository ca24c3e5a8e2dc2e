package standby

import (
	"context"
	"sync/atomic"

	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/manage/adminapi"
	"catena/objectd/idle"
)

// This file lets the disks of a single server sleep while it is paired. The source runs a round every few seconds, which ends with
// a progress report to the standby. Each numbered report is a write at both sites.
//
// So after its last change, a source sends only reportsAfterChange numbered reports. It then sends renewals, which repeat the last
// number with a later time. A single server keeps renewals and the results of such rounds in memory. After a restart it falls back
// to the stored records, which only makes the copy look older.

// reportsAfterChange is the fewest reports that reveal a rollback of the source to before a change. One would not do, since a
// standby may always be ahead by one. See rollback.go.
const reportsAfterChange = 2

// detectChanges reports whether the site may have changed since the last round began, and then makes numbered reports due. In a
// cluster, it always may have.
func (x *sender) detectChanges() bool {
	n, isKnown := x.cfg.Disks.Changes()
	if isKnown && x.changes != nil && *x.changes == n {
		return false
	}
	x.changes, x.reportsDue = &n, reportsAfterChange
	return true
}

// lastRound has the result of the source's last round, which its status shows.
type lastRound struct {
	records *registry.Registry
	// unsaved is newer than lastRoundRecord, or nil.
	unsaved atomic.Pointer[adminapi.SourceStatus]
}

// keepInMemory replaces the result without a write to disk.
func (l *lastRound) keepInMemory(status *adminapi.SourceStatus) { l.unsaved.Store(status) }

// write stores the result of a round.
func (l *lastRound) write(ctx context.Context, status *adminapi.SourceStatus) error {
	err := lastRoundRecord.write(idle.Bookkeeping(ctx), l.records, status)
	l.unsaved.Store(nil)
	return err
}

// read returns the result of the last round, or nil. The caller may change its fields.
func (l *lastRound) read(ctx context.Context) (*adminapi.SourceStatus, error) {
	if status := l.unsaved.Load(); status != nil {
		return new(*status), nil
	}
	return lastRoundRecord.read(ctx, l.records)
}
