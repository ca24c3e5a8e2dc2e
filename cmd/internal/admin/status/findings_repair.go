package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"catena/cmd/internal/admin/redundancy"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

// This file has the findings about missing copies, lost files, and the work that moves data.
// Invariant: a step says to wait for that work only if repairWillEnd.

// presentObstacle returns why the masters' work cannot end, or nil.
func presentObstacle(st adminapi.Status) *adminapi.Obstacle {
	if st.Layout == nil {
		return nil
	}
	return st.Layout.Present.Obstacle
}

// isRoomObstacle reports whether an obstacle is the size of the disks. o may be nil.
func isRoomObstacle(o *adminapi.Obstacle) bool {
	return o != nil && (o.Kind == string(state.DiskTooSmall) || o.Kind == string(state.NoRoom))
}

// repairWillEnd reports whether all missing copies are known to get a place. Without a forecast, only the running repairs tell.
func repairWillEnd(st adminapi.Status) bool {
	c := CopiesIn(st)
	if presentObstacle(st) != nil || redundancy.Basis(c.Basis) == redundancy.Stalled || hasUnreadable(st) || len(st.DamagedObjects) > 0 {
		return false
	}
	return st.Layout != nil || c.Repairs > 0 && countChainsBelow(withoutPositions(st), st.Factor) <= c.Repairs+c.Moves
}

// repairFindings returns the state of the missing copies and of the moves. It is a problem of its own only if none of the causes explains it.
func repairFindings(st adminapi.Status, causes []Finding) (out findings) {
	if isNew(st) || !KnowsChains(st) {
		return nil
	}
	coding := cmp.Or(st.Coding, &adminapi.Coding{})
	isAway := hasDiskAway(st) || hasKind(causes, diskWantedBack, diskRefilled) || len(brokenLinks(st)) > 0
	isExplained := isAway || st.Leader == "" || hasDamagedFiles(st) || slices.ContainsFunc(st.Stores, hasDamage)
	isShort := lacksRedundancy(st) || st.Unwritable > 0 || countChainsBelow(withoutPositions(st), st.Factor) > 0
	isIncomplete := st.Below > 0 || coding.Degraded > 0 || len(coding.Unwritable) > 0
	level, _ := effectOf(st)
	level = max(level, Warning)

	progress := caution(kindCopying, progressText(st))
	if c := CopiesIn(st); c.Repairs+c.Moves > 0 {
		estimate := cmp.Or(WhyNoEstimate(st), EstimateText(st.CopySeconds, &c))
		progress.Details = sentences(phrase.CountOf(c.Repairs, "repair") + " and " + phrase.CountOf(c.Moves, "move") + ": " + estimate)
	}
	progress.EndsByItself = repairWillEnd(st) && !st.Paused
	f := Finding{Kind: "copies_missing", Level: level, IsAwaited: isIncomplete, Title: "Some copies are not in place.", Step: seeDetails}
	switch o := presentObstacle(st); {
	case hasUnreadable(st) && !isAway && !hasDamagedFiles(st):
		f.Kind, f.Title, f.Step = "data_missing", "The disks in use lack some data.", "Keep all old disks. "+seeDetails
	case o != nil:
		f = Finding{Kind: kindObstacle, Level: level, IsAwaited: isIncomplete || st.Full > 0 || MoveLeft(st) != "", Title: o.Cause, Step: o.Remedy, Stores: nonEmpty(o.Store)}
		// The step for a disk that is away or full ends these obstacles too.
		if o.Kind != string(state.DiskTooSmall) && (isAway || o.Kind == string(state.NoRoom) && hasKind(causes, KindFull)) {
			f.IsConsequence, f.Step = true, ""
		}
		if f.IsConsequence && o.Kind == string(state.DiskAway) { // the disk has a finding of its own
			f.Title = "The repair cannot end until each lost disk is back or replaced."
		}
		if isBeyondRebuild(st, o) {
			f.IsConsequence, f.Step = true, ""
		}
	case isShort && !isExplained:
		if filling := filter(st.Stores, func(s adminapi.Store) bool { return isFilling(st, s) }); len(filling) > 0 {
			f.Title, f.Stores = disksAre(st, filling, "is being filled from the others", "are being filled from the others"), idsOf(filling)
		}
		if f.EndsByItself = repairWillEnd(st); f.EndsByItself {
			f.Step = "Wait for the repair, and keep any old disk until it has ended."
		}
	default:
		if progress.IsAwaited = isIncomplete; isIncomplete && progress.Title == "" {
			progress.Title = idleText(st, isShort || isExplained)
		}
		f = Finding{}
	}
	out.addIf(f.Kind != "", f)
	out.addIf(progress.Title != "", progress)
	return out
}

// progressText describes the copies that run. It is empty if none does.
func progressText(st adminapi.Status) string {
	c, text := CopiesIn(st), "Files are moving between disks"
	switch {
	case c.Repairs+c.Moves == 0:
		return ""
	case c.Repairs > 0 && presentObstacle(st) != nil:
		text = "The part of the repair that has a place is running"
	case c.Repairs > 0:
		text = "The repair is running"
	}
	switch basis := redundancy.Basis(c.Basis); {
	case basis == redundancy.Stalled:
		text = "Copying has stalled: a disk has received nothing for half a minute"
	case WhyNoEstimate(withoutPositions(st)) != "":
		text = "Copying is planned, but the problems may hold it up"
	case c.BytesLeft > 0:
		text += fmt.Sprintf(": %s left, about %s", phrase.FormatSize(c.BytesLeft), phrase.AboutTime(st.CopySeconds))
		text += when(basis == redundancy.Measuring || basis == redundancy.Assumed, " at a first guess")
	}
	if st.Repair.Cap > 0 {
		text += fmt.Sprintf(". A cap limits each disk to %s/s, and `catena repair set --cap none` lifts it", phrase.FormatSize(st.Repair.Cap))
	}
	return text + "."
}

// idleText describes chains that are incomplete while nothing is copied. isShort is set if that is more than a step of a change.
func idleText(st adminapi.Status, isShort bool) string {
	awaited := slices.IndexFunc(st.Stores, func(s adminapi.Store) bool { return !s.WaitedUntil.IsZero() })
	switch {
	case !isShort:
		return "The disks are confirming a change."
	case st.Leader == "" || hasUnreadable(st):
	case countUsable(st.Stores) < disksNeeded(st):
		return "The repair needs a disk to return, or a new one."
	case awaited >= 0:
		return "The repair begins at " + timeText(st.Stores[awaited].WaitedUntil) + ", unless the absent disks return."
	}
	return "Some copies are not in place."
}

// caution returns a finding that applies whichever problem is solved first.
func caution(kind Kind, text string) Finding {
	return Finding{Kind: kind, Level: Notice, IsConsequence: true, Title: text}
}

// cautions returns what an operator must not do in this state, and the ways out that can cost data.
func cautions(st adminapi.Status, causes []Finding) (out findings) {
	add := func(applies bool, kind Kind, text string) { out.addIf(applies, caution(kind, text)) }
	isDown := hasUnreadable(st)
	last := filter(st.Stores, func(s adminapi.Store) bool {
		isRefilled := slices.ContainsFunc(causes, func(f Finding) bool { return f.Kind == diskRefilled && slices.Contains(f.Stores, s.ID) })
		return s.Serves() && s.OnlyCopy > 0 && (st.Factor > 1 || s.NeededShards > 0 || isDown) && !isRefilled
	})
	keep := caution(kindLastCopy, "Do not touch "+disksText(st, last)+": some files cannot be read without "+byCount(len(last), "it.", "them."))
	keep.Stores = idsOf(last)
	isShort := st.Leader == "" || st.VotersReady < st.VotersWanted || lacksRedundancy(st)
	cannotStart := !HasSeveralNodes(st) && KnowsChains(st) && !canStartWith(st, len(mastersWithFiles(st)))
	hasDiskLeft := HasSeveralNodes(st) || slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.Serves() })
	kept := filter(st.Stores, func(s adminapi.Store) bool { return s.Deleting })

	add(isCutOff(st), "cut_off", "If the other hosts run, the cluster may work without this one. Run `catena status` there before you recover anything.")
	out.addIf(len(last) > 0, keep)
	add(isShort, "keep_working_disks", "Until this is over, "+when(HasSeveralNodes(st), "stop no host and ")+"remove no disk that works.")
	add(cannotStart, "cannot_start", "The server cannot start again until most of its disks are back.")
	add((cannotStart || st.Leader == "") && hasDiskLeft, "recovery",
		"Nothing is repaired until most hosts and disks work. Only if they are lost for good, stop this server and run `catena recover DIR...`.")
	add(st.Leader != "" && isDown, "giving_up", "Only if the missing disks are lost for good, `catena recover` goes on without them. It first shows what would be lost.")
	add(replacedMayHelp(st) && len(StoresInUse(st.Stores)) < len(st.Stores) && !hasKind(causes, diskWantedBack), "replaced_disk_may_help",
		"A replaced disk may still have the unreadable files. To use it again, start once with its directory and `--replaced-store DIR`.")
	add(countSoleCopies(st) > 0 && hasWitness(st) && liveStores(st) <= 1 && st.Coding == nil, "one_copy_left", fmt.Sprintf(
		"To accept writes with one copy, run `catena factor 2`, and `catena factor %d` when the disks are replaced. Until then, the loss of one more disk loses the new files too.", st.Factor))
	add(len(kept) > 0 && isDown, "removed_disk_may_help", "The removed "+disksText(st, kept)+" may still have the unreadable files, which are deleted there once all files "+
		"have their copies. To keep them, unmount or copy the directory before you use `catena recover`.")
	return out
}

// replacedMayHelp reports whether files are unreadable that a replaced store may bring back. If stores in use are away, their
// advice comes first: often, a restart is enough.
func replacedMayHelp(st adminapi.Status) bool {
	return hasUnreadable(st) && !slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.State == "absent" || s.State == "failed" })
}

const damageWaysOut = "To use a replaced disk again, start once with its directory and `--replaced-store DIR`. If the log names a missing segment, put that file back."

// lossFindings returns the files that are damaged or lost.
func lossFindings(st adminapi.Status) (out findings) {
	damaged, isFull := damagedKeys(st.DamagedObjects, false), len(st.DamagedObjects) == adminapi.MaxDamagedObjects
	repairs, isUnderWay := repairLines(st)
	isUnchecked := slices.ContainsFunc(st.DamagedObjects, func(o adminapi.DamagedObject) bool { return o.Unchecked && !o.Resolved })
	disks := idsOf(filter(st.Stores, hasDamage))
	files := Finding{
		Kind: kindFilesDamaged, Level: Danger, IsAwaited: len(damaged) > 0, Title: "Files are damaged on all disks in use.", Stores: disks,
		Lines: slices.Concat(damaged, repairs, nonEmpty(when(isFull, "There may be more."),
			when(isUnchecked, "Some of them cannot be checked now, and may already be replaced or deleted."),
			when(len(damaged) > 0 && hasDataToMove(st), heldByDamage), keepAllDisks)),
		Step: "Bring back any absent or replaced disk that may have them. Only if there is none, upload them again or delete them.",
		Details: []string{"`catena object BUCKET KEY --version-id ID` shows the copies. " + damageWaysOut,
			"In a bucket that keeps versions, also delete the damaged version by its id. The files leave this list after `--release-grace` at the latest."},
	}
	if isUnderWay {
		files.Step, files.EndsByItself = "Wait a few minutes.", true
	}
	out.addIf(len(damaged)+len(repairs) > 0, files)

	// A standby's earlier versions are not repaired, and keep their damage until they expire.
	keepsVersions := st.Replication != nil && st.Replication.Standby != nil && st.Replication.Standby.Kept.Versions > 0
	old := Finding{
		Kind: kindOldDamage, Level: Notice, IsAwaited: !keepsVersions, EndsByItself: true, Stores: disks, Details: damagedKeys(st.DamagedObjects, true),
		Title: "Some damaged data is left that no current file needs.",
		Lines: nonEmpty("It is repaired, or removed after `--release-grace`.", when(hasDataToMove(st), heldByOldDamage), when(isFull, "There may be more damaged files."),
			when(keepsVersions, "If it belongs to an earlier version that this standby keeps, that version cannot be restored, and stays until it expires.")),
	}
	out.addIf(len(old.Details) > 0, old)
	out.addIf(len(st.MalformedRows) > 0, Finding{
		Kind: kindMalformed, Level: Danger, IsAwaited: true, Title: "The records of some files cannot be decoded.", Details: malformedLines(st.MalformedRows),
		Lines: []string{"Their data is kept, and no disk is at fault. Do not delete these files, and do not replace a disk for this."},
		Step:  "Verify all disks. If this stays, report a bug with the output of `catena status --verbose`.", Action: ActionScrub, Command: "catena scrub --wait",
	})
	out.addIf(hasUnreleasedLoss(st.Forced), Finding{
		Kind: "data_lost", Level: Danger, Title: "Data was lost.", Step: "List the lost files, and restore them from a backup.", Command: "catena lost",
		Lines: append(lossRepairLines(st.Replication), "If a lost disk is found, `catena recover --found DIR` heals files from it. What is left of the others is kept for `catena export`, and `catena lost release` frees that space.",
			"This message stays until then, even if all files are back."),
	})
	out.addIf(st.MissingReads > 0 && len(damaged) == 0, Finding{
		Kind: "reads_failed", Level: Warning, Title: "Some reads have not found their data since the server started.",
		Lines:   []string{"Before you delete such files, bring back any absent or replaced disk that may have them."},
		Details: []string{phrase.CountText(int64(st.MissingReads), "read", "reads") + " failed, and the log has them under \"object data missing\". " + damageWaysOut},
		Step:    "List the files that still lack data.", Command: "catena fsck",
	})
	return out
}

// conversionFindings returns the move to another layout, and what holds up a conversion.
func conversionFindings(st adminapi.Status) (out findings) {
	c, left := cmp.Or(st.Coding, &adminapi.Coding{}), MoveLeft(st)
	f := Finding{Kind: KindMoving, Level: Notice, IsAwaited: left != "", Title: "Files are being converted to the erasure code."}
	if left != "" {
		f.Title = "The layout is changing: " + left + "."
	}
	for _, text := range c.Waits {
		if !isLeftToLeaving(c.Leaving, text) {
			f.Lines = append(f.Lines, "It is held up by "+text+".")
		}
	}
	if l := c.Leaving; l != nil {
		f.Lines = append(f.Lines, leavingHolds(st, l)...)
		f.Details = sentences(l.Error, when(!l.OldChunksUntil.IsZero(), "the old data of converted files is removed by "+timeText(l.OldChunksUntil)))
		for _, v := range l.Unreadable {
			f.Details = append(f.Details, fmt.Sprintf("The conversion of %s %q has failed: %s", v.Bucket, v.Key, v.Error))
		}
	}
	f.EndsByItself = len(f.Lines) == 0 && repairWillEnd(st)
	out.addIf(left != "" || len(f.Lines) > 0, f)
	return out
}

// isLeftToLeaving reports whether leavingHolds speaks for a line of Coding.Waits. It knows better whether room is lacking, but
// it knows of uploads only once they are counted, and only of those in the old code. l may be nil.
func isLeftToLeaving(l *adminapi.Leaving, wait string) bool {
	return l != nil && (strings.HasPrefix(wait, roomOnDisk) || len(l.Uploads) > 0)
}

// leavingHolds returns what an operator must end before a code can be retired.
func leavingHolds(st adminapi.Status, l *adminapi.Leaving) (lines []string) {
	for _, u := range l.Uploads {
		lines = append(lines, fmt.Sprintf("It cannot end before %s in bucket %s: `catena bucket abort-uploads %[2]s --older-than 1d` ends forgotten ones.",
			phrase.CountText(int64(u.Count), "unfinished upload", "unfinished uploads"), u.Bucket))
	}
	for _, v := range l.Unreadable {
		lines = append(lines, fmt.Sprintf("It cannot end while %s %q, %sversion %s, fails to convert. Delete it only if it cannot be read any more.",
			v.Bucket, v.Key, when(v.IsKept, "kept "), v.Version))
	}
	if l.AwaitsLoss {
		lines = append(lines, "It cannot end before `catena lost release`, because a lost disk may have files in that code.")
	}
	for _, s := range st.Stores {
		if l.Room != nil && l.Room.Store == s.ID {
			lines = append(lines, "It is held up by "+roomText(st, s, l.Room.Needed-l.Room.Free)+".")
		}
	}
	return lines
}
