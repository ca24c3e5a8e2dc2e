package status

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// SiteLines describes this site's part in a pair, and its single replicas. It is empty for a site that has neither.
func SiteLines(o *adminapi.ReplicationOverview) (lines []string) {
	if o.Standby != nil {
		lines = standbyLines(o.Standby, o.Time)
	}
	switch s := o.Source; {
	case s == nil:
	case s.State == adminapi.SiteRetired:
		lines = append(lines, "this site has been replaced by "+s.Endpoint)
	default:
		lines = append(lines, fmt.Sprintf("the standby at %s is %s", s.Endpoint, copyTextAt(SourceCopy(s), o.Time)),
			fmt.Sprintf("it gets %s, with %s pending and %d failed", phrase.CountOf(s.Buckets, "bucket"), countChanges(s.Pending), s.Failed),
			HealthLine("the standby", s.Health, o.Time))
	}
	for i, r := range o.Replicas {
		if i == maxCopyFindings {
			return append(lines, fmt.Sprintf("`catena replicate status` lists all %d such buckets", len(o.Replicas)))
		}
		lines = append(lines, fmt.Sprintf("the bucket %s is a read-only copy of %q at another site", r.Bucket, r.Source))
	}
	return lines
}

// LostStandbyExit is the way out for a read-only site whose standby is gone.
const LostStandbyExit = "If the other site is lost for good, `catena replicate unpair --force` makes this one writable"

// HandoverExit returns the ways out of a handover or a cancellation that is stuck, or "".
func HandoverExit(s *adminapi.SourceStatus) string {
	switch {
	case s.IsBlockedByKeys():
		return "`catena replicate handover --cancel` makes this site writable again, and `catena replicate handover --leave-failed` goes on without the failed keys"
	case s.State == adminapi.SiteHandedOver && s.Readable == adminapi.ReadableNo:
		return "do not promote the standby before it can read its objects. `catena replicate handover --cancel` makes this site writable again"
	case len(s.Problems) == 0:
		return ""
	case s.State == adminapi.SiteHandingOver:
		return "remove the cause, or make this site writable again with `catena replicate handover --cancel`"
	case s.State == adminapi.SiteHandedOver, s.State == adminapi.SiteResuming:
		return "bring the standby back. " + LostStandbyExit
	}
	return ""
}

func standbyLines(s *adminapi.StandbyStatus, now time.Time) (lines []string) {
	switch s.State {
	case adminapi.SiteStandby:
		lines = append(lines, "this site is a read-only standby, and is "+copyTextAt(StandbyCopy(s), now))
		if !s.LastContact.IsZero() {
			lines = append(lines, "its source reported that at "+MomentText(s.LastContact, now), HealthLine("its source", s.SourceHealth, now))
		}
		if !s.Earliest.IsZero() {
			lines = append(lines, "`catena replicate promote --at` reaches back to "+MomentText(s.Earliest.Add(time.Second-1), now))
		}
	case adminapi.SitePromoted:
		lines = append(lines, "this site was a standby, and was promoted at "+MomentText(s.Promoted, now))
	}
	if k := s.Kept; k.Versions > 0 || k.Buckets > 0 {
		lines = append(lines, fmt.Sprintf("at %s it kept %s with %s, and %s", MomentText(k.Counted, now),
			phrase.CountText(k.Versions, "earlier version", "earlier versions"), phrase.FormatSize(k.Bytes), phrase.CountOf(k.Buckets, "deleted bucket")))
	}
	return lines
}

func standbyFindings(s *adminapi.StandbyStatus, now time.Time) (out []Finding) {
	const askSource = "run `catena status` at the source, which shows what holds up the copy"
	upTo := s.Except.UpTo(s.CompleteUpTo)
	switch {
	case s.State == adminapi.SitePromoting:
		out = append(out, nextStep(Danger, "this site is read-only, because its promotion has not ended", "unless `catena replicate promote` still runs, repeat it with the same flags"))
	case s.State != adminapi.SiteStandby:
	case s.Readable == adminapi.ReadableNo:
		out = append(out, nextStep(Warning, "this standby cannot take over, because it cannot read some of its objects", "solve its other problems. Promote it only if the source is lost"))
	case s.HasHandedOver:
		out = append(out, nextStep(Warning, "this standby is read-only, and its source had handed over when it last reported, at "+MomentText(s.LastContact, now),
			"if the source is still read-only, run `catena replicate promote` here. If it was made writable with `unpair --force`, run `catena replicate pair` here instead"))
	case s.LastContact.IsZero():
		out = append(out, nextStep(Warning, "this standby has had no report from its source yet", "if `catena replicate pair` has failed, repeat it. Otherwise "+askSource))
	case isOlder(s.LastContact, longSilence, now):
		out = append(out, nextStep(Warning, "this standby has had no report from its source since "+MomentText(s.LastContact, now),
			askSource+". If the source is lost, run `catena replicate promote` here"))
	case s.IsSourceHeld:
		out = append(out, nextStep(Warning, "this standby gets nothing, because its source was recovered, and may have less than this site",
			"resume the buckets that are held at the source, or run `catena replicate promote` here"))
	case upTo.IsZero():
		out = append(out, nextStep(Notice, "this standby may lack anything, because its source reports no complete copy", "unless the first copy is under way, "+askSource))
	case isOlder(upTo, lateCopy, now):
		out = append(out, nextStep(Warning, "this standby is behind its source", askSource))
	}
	if s.Except != nil && s.Except.Changes > 0 && s.State == adminapi.SiteStandby {
		out = append(out, nextStep(Warning, "this standby lacks keys that could not be copied, or serves older contents for them", askSource, s.Except.Reasons()...))
	}
	if s.State == adminapi.SiteStandby {
		out = append(out, healthFindings("the source", s.SourceHealth, now)...)
	}
	if n := s.Kept.OnlyCopies; n > 0 {
		out = append(out, nextStep(Warning, fmt.Sprintf("this site keeps %s that the other one may lack", phrase.CountText(n, "hidden version", "hidden versions")),
			"list them with `catena replicate kept list --only-copies`, and `restore` them with the same flag at a writable site. "+
				"The originals of what `copy-back` has fetched count too. `discard` frees the others as well, so read the list first"))
	}
	if len(s.Overridden) > 0 {
		out = append(out, nextStep(Warning, "the other site's users, keys or settings have undone changes of this one, which may include revocations",
			"list them with `catena replicate kept list --only-copies`, and repeat the changes at the writable site"))
	}
	return out
}

func sourceFindings(o *adminapi.ReplicationOverview) []Finding {
	s := o.Source
	one := func(level Level, title, step string) []Finding {
		return []Finding{nextStep(level, title, cmp.Or(HandoverExit(s), step), s.Problems...)}
	}
	isHeld := slices.ContainsFunc(o.Buckets, func(r adminapi.ReplicationStatus) bool { return r.Site != "" && r.State == adminapi.ReplicationHeld })
	switch {
	case s.State == adminapi.SiteRetired:
		return one(Danger, "this site is read-only, because its standby has been promoted",
			"give clients the address "+s.Endpoint+". To go back, run `catena replicate switch` here, which keeps the writes that never left. "+LostStandbyExit)
	case s.State == adminapi.SiteHandedOver:
		return one(Warning, "this site is read-only, because it has handed over", "run `catena replicate promote` at the standby")
	case s.IsBlockedByKeys():
		return []Finding{nextStep(Danger, "neither site accepts writes, because keys have failed during the handover", HandoverExit(s), s.Except.Reasons()...)}
	case s.State == adminapi.SiteHandingOver:
		return one(Warning, "this site is read-only while it sends its last writes to the standby", "let it finish, or take it back with `catena replicate handover --cancel`")
	case s.State == adminapi.SiteResuming:
		return one(Warning, "this site is read-only until the standby confirms that it was not promoted", "bring the standby back, if it is away")
	case s.NeedsPairing:
		return one(Danger, "this site has no copy, because its standby has lost the pairing", "run `catena replicate pair` at the standby again")
	case isHeld:
		return one(Warning, "the standby gets nothing, because this site was recovered", "resume each bucket that is held, or promote the standby if it has more")
	case len(s.Problems) > 0:
		return one(Warning, "this site cannot bring its standby up to date", "run `catena status` at the standby, and bring it back if it is away. The copy resumes by itself")
	case isOlder(s.Checked, longSilence, o.Time):
		return one(Warning, "no gateway has checked the standby since "+MomentText(s.Checked, o.Time), "read the gateways' logs for lines about the standby")
	}
	return nil
}
