package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/health"
)

// HealthOf returns what another site needs to know of a status. It uses the conditions of OverviewOf, so both sites say the same.
// Damaged is larger than the list of keys if some damage has no name.
func HealthOf(st adminapi.Status) adminapi.SiteHealth {
	if !KnowsCluster(st) || isCutOff(st) || !KnowsChains(st) {
		return adminapi.SiteHealth{IsUnsure: true}
	}
	h := adminapi.SiteHealth{
		HasUnreadable: hasUnreadable(st) || hasKeyProblems(st),
		HasLost:       hasUnreleasedLoss(st.Forced) || st.MissingReads > 0 || st.Encryption != nil && st.Encryption.Lost > 0,
		IsDegraded:    lacksRedundancy(st), IsFull: st.Full > 0, IsUnwritable: withoutPositions(st).Unwritable > 0,
	}
	addDamaged := func(bucket, key string) {
		h.Damaged++
		if bucket != "" {
			h.DamagedKeys = append(h.DamagedKeys, bucket+"/"+key)
		}
	}
	for _, o := range st.DamagedObjects {
		if !o.Resolved {
			addDamaged(o.Bucket, o.Key)
		}
	}
	for _, r := range st.MalformedRows {
		addDamaged(r.Bucket, r.Key)
	}
	h.IsUnsure = len(st.DamagedObjects) == adminapi.MaxDamagedObjects // the list may lack some
	return h
}

// healthFaults returns what is wrong with a site, each as the end of a sentence about it. h may be nil.
func healthFaults(h *adminapi.SiteHealth) []string {
	if h == nil {
		return nil
	}
	return nonEmpty(
		when(h.HasUnreadable, "CANNOT READ some of its objects"),
		when(h.Damaged > 0, "has "+phrase.CountText(h.Damaged, "damaged object", "damaged objects")),
		when(h.IsUnsure, "cannot tell what it can read"),
		when(h.HasLost, "has lost data earlier"),
		when(h.IsDegraded, "has less redundancy than it should"),
		when(h.IsFull, "is full"),
		when(h.IsUnwritable, "has too few working disks for writes"),
	)
}

func listText(items []string) string {
	last := len(items) - 1
	if last == 0 {
		return items[0]
	}
	return strings.Join(items[:last], ", ") + ", and " + items[last]
}

// HealthLine describes the health of a site, which may be nil. site names it, as in "the standby".
func HealthLine(site string, h *adminapi.SiteHealth, now time.Time) string {
	if h == nil {
		return "the health of " + site + " is unknown: it has reported none (release 0.4 cannot)"
	}
	faults := healthFaults(h)
	if len(faults) == 0 && health.Readable(h, now) == adminapi.ReadableUnknown {
		return "the health of " + site + " is unknown: its last report is from " + MomentText(h.Checked, now)
	}
	if len(faults) == 0 {
		faults = []string{"knows of no fault in its data"}
	}
	return fmt.Sprintf("%s %s, as of %s", site, listText(faults), MomentText(h.Checked, now))
}

// healthFindings returns a finding if another site has a fault. h may be nil.
func healthFindings(site string, h *adminapi.SiteHealth, now time.Time) []Finding {
	faults := healthFaults(h)
	if len(faults) == 0 {
		return nil
	}
	f := nextStep(Warning, site+" "+listText(faults), "run `catena status` there. Until it is repaired, this site may have the only intact copies")
	f.Lines = slices.Concat(DamagedLines(h), []string{"it reported that at " + MomentText(h.Checked, now)})
	f.IsStanding = h.HasLost && len(faults) == 1
	return []Finding{f}
}

// DamagedLines names the damaged keys of another site. h may be nil.
func DamagedLines(h *adminapi.SiteHealth) (lines []string) {
	for _, key := range cmp.Or(h, &adminapi.SiteHealth{}).DamagedKeys {
		lines = append(lines, fmt.Sprintf("%q is damaged there", key))
	}
	return lines
}

// CopyText puts a result of health.Assess into words, which follow "the copy is". moment formats a time.
func CopyText(c health.Completeness, moment func(time.Time) string) string {
	upTo, except := c.Except.UpTo(c.CompleteUpTo), ""
	if c.Except != nil {
		except = " except " + c.Except.String()
	}
	switch {
	case c.Readable == adminapi.ReadableNo && !c.WasCompleteUpTo.IsZero():
		return "NOT complete, because some of it cannot be read. It had received the changes up to " + moment(c.WasCompleteUpTo)
	case c.Readable == adminapi.ReadableNo:
		return "NOT complete, because some of it cannot be read"
	case upTo.IsZero() && !c.WasCompleteUpTo.IsZero():
		return "not known to be complete now. It was complete up to " + moment(c.WasCompleteUpTo)
	case upTo.IsZero():
		return "not known to be complete"
	case c.Readable == adminapi.ReadableYes, c.Readable == adminapi.ReadableDamaged:
		return "complete up to " + moment(upTo) + except
	}
	return "not known to be readable. It has received the changes up to " + moment(upTo) + except
}

func copyTextAt(c health.Completeness, now time.Time) string {
	return CopyText(c, func(t time.Time) string { return MomentText(t, now) })
}

// UncheckedText follows the time in a table, if the target is not known to read what it has confirmed.
func UncheckedText(r *adminapi.ReplicationStatus) string {
	if BucketCopy(r).Readable == adminapi.ReadableYes {
		return ""
	}
	return ", if it is readable"
}

// SourceCopy returns what a source says of the copy at its standby.
func SourceCopy(s *adminapi.SourceStatus) health.Completeness {
	return health.Completeness{CompleteUpTo: s.CompleteUpTo, Except: s.Except, Readable: s.Readable}
}

// StandbyCopy returns what a standby reports about its own copy.
func StandbyCopy(s *adminapi.StandbyStatus) health.Completeness {
	return health.Completeness{CompleteUpTo: s.CompleteUpTo, WasCompleteUpTo: s.WasCompleteUpTo, Except: s.Except, IsFinal: s.IsFinal, Readable: s.Readable}
}

// BucketCopy returns what a source says of the copy of one bucket. Another make of store reports no health, so its confirmations must do.
func BucketCopy(r *adminapi.ReplicationStatus) health.Completeness {
	c := health.Completeness{CompleteUpTo: r.CompleteUpTo, Readable: r.Readable}
	if !r.IsCatena {
		c.Readable = adminapi.ReadableYes
	}
	except := adminapi.Exceptions{CopiedUpTo: r.CopiedUpTo, Changes: r.Failed}
	if r.Readable == adminapi.ReadableDamaged && r.Health != nil {
		except.Damaged = r.Health.Damaged
	}
	if except.Changes+except.Damaged > 0 {
		c.Except = &except
	}
	return c
}
