package health

import (
	"cmp"
	"slices"
	"time"

	"catena/cmd/internal/manage/adminapi"
)

// MaxAge is how long a report of good health counts. A report of damage counts until the site replaces it.
const MaxAge = 3 * time.Minute

// Completeness is what is known about how complete a copy is.
type Completeness struct {
	// CompleteUpTo is a time before which it has every change. If that is zero, WasCompleteUpTo may have an earlier result.
	CompleteUpTo, WasCompleteUpTo time.Time
	// Except has the keys that the copy lacks, and the time up to which it has all others. It may be nil.
	Except *adminapi.Exceptions
	// IsFinal means that the source accepts no more writes, and that the copy has all of them.
	IsFinal bool
	// Readable is set by Assess.
	Readable string
}

// Assess returns what remains true of a site's confirmations, given its health. h is nil if the site has sent none. If it cannot
// read some objects, no time remains. If it names the damaged ones, the copy is complete except for those. If its health is
// unknown, the times stay, and mean only that the changes have arrived.
func Assess(confirmed Completeness, h *adminapi.SiteHealth, now time.Time) Completeness {
	c := confirmed
	c.Readable = Readable(h, now)
	if !adminapi.LacksData(c.Readable) {
		return c
	}
	upTo := c.Except.UpTo(c.CompleteUpTo)
	except := *cmp.Or(c.Except, &adminapi.Exceptions{})
	c.CompleteUpTo, c.IsFinal = time.Time{}, false
	if c.Readable == adminapi.ReadableNo {
		c.WasCompleteUpTo, except.CopiedUpTo = cmp.Or(upTo, c.WasCompleteUpTo), time.Time{}
		if c.Except != nil {
			c.Except = &except
		}
		return c
	}
	except.CopiedUpTo, except.Damaged, except.Keys = upTo, h.Damaged, slices.Clone(except.Keys)
	except.HasMore = except.HasMore || h.Damaged > int64(len(h.DamagedKeys))
	for _, key := range h.DamagedKeys {
		except.Keys = append(except.Keys, adminapi.ReplicationFinding{Key: key, Reason: "its copy is damaged"})
	}
	c.Except = &except
	return c
}

// Readable returns one of the values of adminapi for a site's health, which may be nil.
func Readable(h *adminapi.SiteHealth, now time.Time) string {
	switch {
	case h == nil:
		return adminapi.ReadableUnknown
	case h.HasUnreadable:
		return adminapi.ReadableNo
	case h.Damaged > 0:
		return adminapi.ReadableDamaged
	case h.IsUnsure, now.Sub(h.Checked).Abs() > MaxAge: // a time in the future means that the clock was set back
		return adminapi.ReadableUnknown
	}
	return adminapi.ReadableYes
}

// ObstacleToHandover returns why a standby must not take over, as the end of a sentence about it, or "".
// A standby of release 0.4 sends no health, and a handover to it must still work.
func ObstacleToHandover(h *adminapi.SiteHealth, leavesFailed bool, now time.Time) string {
	switch readable := Readable(h, now); {
	case h == nil:
		return ""
	case readable == adminapi.ReadableNo:
		return "cannot read some of its objects"
	case readable == adminapi.ReadableDamaged && !leavesFailed:
		return "has damaged objects"
	case readable == adminapi.ReadableUnknown, h.IsUnsure:
		return "cannot tell whether it can read its objects"
	case h.IsFull:
		return "is full"
	case h.IsUnwritable:
		return "has too few working disks to accept writes"
	}
	return ""
}
