package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

const (
	// A copy needs attention from the age lateCopy on, and a site that has not reported from longSilence on. The alerts have about the same figures.
	lateCopy    = time.Hour
	longSilence = 10 * time.Minute
	// maxCopyFindings bounds the paragraphs about single buckets, of which a site can have thousands.
	maxCopyFindings = 10
)

// CopyCondition returns the urgency of a replication's state, and a word for it.
func CopyCondition(r adminapi.ReplicationStatus, now time.Time) (Level, string) {
	isLate := isOlder(r.CopiedUpTo, lateCopy, now)
	switch r.State {
	case adminapi.ReplicationCurrent:
		if isLate {
			return Warning, "behind"
		}
		return Good, r.State
	case adminapi.ReplicationCopying, adminapi.ReplicationInactive:
		return Notice, r.State
	case adminapi.ReplicationPaused:
		if !isLate {
			return Notice, r.State
		}
	}
	return Warning, r.State
}

// isOlder reports whether a time is known, and has at least an age.
func isOlder(t time.Time, age time.Duration, now time.Time) bool {
	return !t.IsZero() && now.Sub(t) >= age
}

// MomentText returns a time with its age. It rounds down, so that it never claims a later time.
func MomentText(t, now time.Time) string {
	text, age := t.UTC().Format(time.RFC3339), int64(now.Sub(t).Seconds())
	if age < -1 {
		return fmt.Sprintf("%s (%s in the future, so a clock is or was wrong)", text, phrase.AboutTime(-age))
	}
	return fmt.Sprintf("%s (%s ago)", text, phrase.AboutTime(age))
}

func countChanges(n int64) string { return phrase.CountText(n, "change", "changes") }

func nextStep(level Level, title, step string, facts ...string) Finding {
	return Finding{Kind: "replication", Level: level, Title: title, Lines: facts, Step: step}
}

// ReplicationFindings returns a paragraph for each problem of the site and its copies, the most urgent first.
func ReplicationFindings(o *adminapi.ReplicationOverview) (out []Finding) {
	if o == nil {
		return nil
	}
	if o.IsStale {
		out = append(out, nextStep(Notice, "the state of this site's pairing cannot be read now, so an earlier one is shown", "`catena replicate site` has the error"))
	}
	if o.Standby != nil {
		out = append(out, standbyFindings(o.Standby, o.Time)...)
	}
	if o.Source != nil {
		out = append(out, sourceFindings(o)...)
	}
	if s := o.Source; s != nil && s.State != adminapi.SiteRetired {
		out = append(out, healthFindings("the standby", s.Health, o.Time)...)
		out = append(out, onlyAtStandbyFindings(s)...)
	}
	out = append(out, waitingFindings(o)...)
	var buckets []Finding
	for _, r := range o.Buckets {
		if f, ok := copyFinding(r, o.Time); ok && !isExplainedBySite(r, o.Source) {
			buckets = append(buckets, f)
		}
	}
	byUrgency := func(a, b Finding) int { return cmp.Compare(b.Level, a.Level) }
	slices.SortStableFunc(buckets, byUrgency)
	if more := len(buckets) - maxCopyFindings; more > 1 {
		rest := nextStep(buckets[maxCopyFindings].Level, fmt.Sprintf("%d more copies need attention", more), "`catena replicate status` shows all")
		buckets = append(buckets[:maxCopyFindings], rest)
	}
	out = append(out, buckets...)
	slices.SortStableFunc(out, byUrgency)
	return out
}

// isExplainedBySite reports whether the finding about the whole site has the cause of a bucket's problem.
func isExplainedBySite(r adminapi.ReplicationStatus, site *adminapi.SourceStatus) bool {
	if r.Site == "" || site == nil {
		return false
	}
	if adminapi.LacksData(r.Readable) && r.State == adminapi.ReplicationFailing && r.Failed == 0 && r.Error == "" {
		return adminapi.LacksData(site.Readable)
	}
	return site.State == adminapi.SiteRetired || len(site.Problems) > 0 && r.State == adminapi.ReplicationOffline
}

// copyFinding returns false for a replication that needs nothing.
func copyFinding(r adminapi.ReplicationStatus, now time.Time) (Finding, bool) {
	level, _ := CopyCondition(r, now)
	names := r.Bucket + " --to " + r.Target
	var what, step string
	switch {
	case r.State == adminapi.ReplicationHeld:
		what = "is held, because " + cmp.Or(r.HeldBecause, "this site was recovered and the target may have what was lost here")
		step = fmt.Sprintf("fetch what only the target has with `catena replicate copy-back %s`, and then run `catena replicate resume %[1]s --overwrite`", names)
	case r.IsRecreated:
		return nextStep(Warning, fmt.Sprintf("the bucket %s was deleted and created again, and the new one is not copied to %s", r.Bucket, r.Target),
			fmt.Sprintf("`catena replicate add %s --to URL` with another bucket in the URL keeps the old copies. `catena replicate remove %s` ends this warning",
				r.Bucket, names)), true
	case r.State == adminapi.ReplicationPaused:
		what, step = "is paused", fmt.Sprintf("`catena replicate resume %s`. Until then, lifecycle rules remove nothing that has not been copied", names)
	case r.State == adminapi.ReplicationRefused && r.Site == "":
		what, step = "is refused by its target", fmt.Sprintf("if the target was promoted on purpose, move the clients there, and run `catena replicate remove %s`", names)
	case r.State == adminapi.ReplicationRefused:
		what, step = "is refused by the standby", "see whether it was promoted: run `catena replicate site` there"
	case r.IsDenied && r.Site == "":
		what = "has keys that its target refuses"
		step = fmt.Sprintf("restore their rights at the target, or repeat `catena replicate add %s` with new keys, which keeps the other settings", names)
	case r.State == adminapi.ReplicationOffline:
		what, step = "cannot use its target", "bring the target back. The copy then resumes by itself"
	case adminapi.LacksData(r.Readable):
		level, what, step = Warning, "cannot be read in full", "run `catena status` there. Until it is repaired, this site may have the only intact copies"
	case r.State == adminapi.ReplicationFailing && r.Failed > 0:
		what, step = "lacks some objects", fmt.Sprintf("`catena replicate status %s` lists the keys and the reasons", r.Bucket)
	case r.State == adminapi.ReplicationFailing:
		what, step = "fails", fmt.Sprintf("remove the cause. `catena replicate resync %s` then tries again at once", names)
	case level == Warning:
		what, step = "is behind", "if its backlog keeps growing, raise the limit of its bandwidth, or make the link or the target faster"
	case len(r.Warnings) > 0 && r.State != adminapi.ReplicationInactive:
		level, what, step = Notice, "has no record of its writer", "let the keys read and write `PREFIX.catena-writer` there, or upgrade a target that is a Catena"
	default:
		return Finding{}, false
	}
	complete := copyTextAt(BucketCopy(&r), now)
	f := nextStep(level, fmt.Sprintf("the copy of %s at %s %s", r.Bucket, r.Target, what), step,
		fmt.Sprintf("it is %s, with %s pending and %d failed", complete, countChanges(r.Pending), r.Failed))
	f.Lines = slices.Concat(f.Lines, DamagedLines(r.Health), r.Warnings)
	if r.Error != "" {
		f.Lines = append(f.Lines, "error: "+r.Error)
	}
	return f, true
}

func printReplication(b *strings.Builder, o *adminapi.ReplicationOverview) {
	if o == nil {
		return
	}
	rows := [][]string{{"BUCKET", "TARGET", "STATE", "COMPLETE UP TO", "PENDING", "FAILED"}}
	for _, r := range o.Buckets {
		if r.Site != "" && o.Source != nil { // the finding about the site sums these up
			continue
		}
		_, condition := CopyCondition(r, o.Time)
		upTo := "unknown"
		if !r.CompleteUpTo.IsZero() {
			upTo = MomentText(r.CompleteUpTo, o.Time) + UncheckedText(&r)
		}
		rows = append(rows, []string{r.Bucket, r.Target, condition, upTo, fmt.Sprint(r.Pending), fmt.Sprint(r.Failed)})
	}
	if len(rows) > 1 {
		b.WriteString("replication:\n" + phrase.FormatTable("  ", rows))
	}
}
