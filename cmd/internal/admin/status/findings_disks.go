package status

import (
	"fmt"
	"slices"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

// This file finds the disks that are at fault. The copies that they lack, and their voters, are no findings of their own.

// The kinds of findings about a disk.
const (
	diskWantedBack   Kind = "disk_replaced_but_needed"
	diskFailed       Kind = "disk_failed"
	diskUnmounted    Kind = "disk_not_mounted"
	diskMissing      Kind = "disk_missing"
	diskOutOfUse     Kind = "disk_out_of_use"
	diskInaccessible Kind = "disk_inaccessible"
	diskSilent       Kind = "disk_not_responding"
	diskFailing      Kind = "disk_failing"
	diskSlow         Kind = "disk_slow"
	diskDamaged      Kind = "disk_damaged"
	diskHadDamage    Kind = "disk_had_damage"
	diskRefilled     Kind = "disk_created_empty"
	diskRecords      Kind = "disk_records_stopped"
	diskOther        Kind = "disk_needs_attention"
)

// fault is the end of a sentence about one host or disk, and about several. word is for tables, if the state of a store does not show it.
type fault struct {
	level           Level
	one, many, word string
}

var diskFaults = map[Kind]fault{
	diskWantedBack:   {Danger, "was replaced, but may have the last copy of some files", "were replaced, but may have the last copy of some files", ""},
	diskFailed:       {Danger, "has failed", "have failed", ""},
	diskUnmounted:    {Danger, "was not mounted when the server started", "were not mounted when the server started", ""},
	diskMissing:      {Danger, "is missing", "are missing", ""},
	diskOutOfUse:     {Danger, "is out of use", "are out of use", ""},
	diskInaccessible: {Danger, "is inaccessible", "are inaccessible", "inaccessible"},
	diskSilent:       {Danger, "does not respond", "do not respond", "not responding"},
	diskFailing:      {Danger, "is failing", "are failing", "failing"},
	KindFull:         {Warning, "is full", "are full", "full"},
	diskSlow:         {Warning, "is slow, and delays writes", "are slow, and delay writes", "slow"},
	diskDamaged:      {Warning, "has damaged data", "have damaged data", ""},
	diskHadDamage:    {Warning, "has returned damaged data", "have returned damaged data", ""},
	diskRefilled:     {Danger, "lacked its data at a start, and began empty", "lacked their data at a start, and began empty", ""},
	diskRecords:      {Warning, "no longer keeps the cluster's own records", "no longer keep the cluster's own records", ""},
	diskOther:        {Warning, "needs attention", "need attention", ""},
}

// worstFault returns what keeps a store that is in use from working well, apart from damaged data. It is empty if nothing does.
func worstFault(s adminapi.Store) Kind {
	switch {
	case s.State == "failed":
		return diskFailed
	case s.State == "absent" && s.Space == nil:
		return diskMissing
	case s.State == "absent":
		return diskOutOfUse
	case s.Inaccessible:
		return diskInaccessible
	case !s.Serves(), s.IsStalled():
		return diskSilent
	case IsFailing(s):
		return diskFailing
	case s.Full:
		return KindFull
	case !s.SlowSince.IsZero():
		return diskSlow
	}
	return ""
}

// damageFault returns what a store's damaged data means for its disk, or "". Data without an intact copy has a finding about the files.
func damageFault(st adminapi.Status, s adminapi.Store) Kind {
	switch {
	case hasDamage(s) && len(st.DamagedObjects) == 0:
		return diskDamaged
	case hadDamage(s) && !IsFailing(s) && !(hasDamage(s) && hasDamagedFiles(st)):
		return diskHadDamage
	}
	return ""
}

// isTooSmall reports whether the obstacle names a store. That explains why it is full.
func isTooSmall(st adminapi.Status, s adminapi.Store) bool {
	o := presentObstacle(st)
	return o != nil && o.Kind == string(state.DiskTooSmall) && o.Store == s.ID
}

// faultsOf returns the faults of a store, each with its advice but without a title.
func faultsOf(st adminapi.Status, d *adviser, i int) (out []Finding) {
	s := st.Stores[i]
	switch {
	case s.State != "replaced" && isOnSilentHost(st, s):
		return nil
	case d != nil:
		return d.subject(i).faults()
	case s.State == "replaced" && s.Next != "":
		return []Finding{earlierAdvice(diskWantedBack, s)}
	case s.State == "replaced":
		return nil
	}
	for _, kind := range []Kind{worstFault(s), damageFault(st, s)} {
		if kind != "" {
			out = append(out, earlierAdvice(kind, s))
		}
	}
	if len(out) == 0 && s.Next != "" && s.Remedy == nil {
		return []Finding{earlierAdvice(diskOther, s)}
	}
	return out
}

// earlierAdvice returns the advice that a server of an earlier release has sent about a store.
func earlierAdvice(kind Kind, s adminapi.Store) Finding {
	switch r := s.Remedy; {
	case s.Next == "" && kind != kindHostDown:
		return Finding{Kind: kind, Step: seeLog}
	case r == nil:
		return Finding{Kind: kind, Lines: sentences(s.Next)}
	default:
		return Finding{Kind: kind, Lines: slices.Clone(r.Cautions), Step: r.Step, Command: r.Command, Action: r.Action, Details: sentences(s.Next)}
	}
}

// diskFindings returns one finding for all stores that have the same fault and advice, like the directories on one full disk.
func diskFindings(st adminapi.Status, d *adviser) (out findings) {
	index, disks := map[string]int{}, map[string][]adminapi.Store{}
	for i, s := range st.Stores {
		for _, own := range faultsOf(st, d, i) {
			what := diskFaults[own.Kind]
			own.Level = what.level
			own.IsStanding = own.Kind == diskHadDamage && isVerifiedSinceDamage(s)
			own.IsAwaited = isAwaitedFault(st, own.Kind)
			if s.Drained && !s.Serves() && own.Kind != diskWantedBack {
				own.Level = Notice
			}
			key := fmt.Sprint(own.Kind, own.Level, own.IsStanding, own.Step, own.Command, own.Lines)
			if _, ok := index[key]; !ok {
				index[key], out = len(out), append(out, own)
			}
			f := &out[index[key]]
			disks[key] = append(disks[key], s)
			f.Title, f.Stores = disksAre(st, disks[key], what.one, what.many), idsOf(disks[key])
			f.Details = appendNew(f.Details, slices.Concat(storeDetails(st, s), own.Details)...)
		}
	}
	// The masters refuse uploads for a moment before or after a store counts as full.
	isExplained := hasKind(out, KindFull) || slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return isTooSmall(st, s) })
	out.addIf(st.Full > 0 && !isExplained, Finding{Kind: KindFull, Level: Warning, IsAwaited: true, IsConsequence: true, Title: "Some disks are full."})
	nearlyFull := filter(st.Stores, func(s adminapi.Store) bool { return isNearlyFull(s) && !isTooSmall(st, s) })
	out.addIf(len(nearlyFull) > 0, Finding{
		Kind: "disk_nearly_full", Level: Warning, Title: disksAre(st, nearlyFull, "is nearly full", "are nearly full"), Stores: idsOf(nearlyFull),
		Lines: nonEmpty("Overwrites may be slowed down, and long downloads of deleted files may break off.", backlogText(st.Events)), Step: addOrDelete,
	})
	return out
}

// isAwaitedFault reports whether `catena status --wait` waits for the end of a disk's fault.
func isAwaitedFault(st adminapi.Status, kind Kind) bool {
	switch kind {
	case KindFull: // a server whose disks are all full does not start again
		return st.Full > 0
	case diskDamaged, diskFailed, diskUnmounted, diskMissing, diskOutOfUse, diskInaccessible, diskSilent:
		return true
	}
	return false
}

// storeDetails returns since when and why a store does not work, and where it is.
func storeDetails(st adminapi.Status, s adminapi.Store) []string {
	since := when(!s.AwaySince.IsZero(), " since "+timeText(s.AwaySince)) + when(s.AwayOrLonger, " or longer (it was already absent when this server started)")
	reason := when(s.Reason != "" && s.State != "replaced", "; "+s.Reason)
	return sentences(
		when(since+reason != "", fmt.Sprintf("store %.8s: %s%s%s", s.ID, HealthText(s), since, reason)),
		when(HasSeveralNodes(st) && !isOnSilentHost(st, s), "it is on host "+s.Host+", to which \"the server\" and all paths refer"),
	)
}

// backlogText names the backlogs of events, if they matter to a disk that lacks space. No listing shows their size. e may be nil.
func backlogText(e *adminapi.Events) string {
	const notable = 1 << 20
	if e == nil {
		return ""
	}
	var total int64
	var largest adminapi.Target
	for _, t := range e.Targets {
		if total += t.BacklogBytes; t.BacklogBytes > largest.BacklogBytes {
			largest = t
		}
	}
	return when(total >= notable, fmt.Sprintf("Undelivered events take %s for each copy, which `catena du` does not count: "+
		"let %s take its %s, or discard them with `catena events remove %[2]s`.", phrase.FormatSize(total), largest.ID, phrase.FormatSize(largest.BacklogBytes)))
}
