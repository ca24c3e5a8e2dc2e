package status

import (
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
)

// This file shortens the advice about a store to one step and its cautions.
// Invariant: a remedy replaces a disk only if the full advice does, and it has a caution wherever that says to keep a directory.

const (
	keepDirectory = "Do not empty or replace its directory"
	checkDisk     = "Look for errors of the disk with `dmesg` and `smartctl`"
)

// remedy returns nil if the store has no advice, or if all of that must be read.
func (s *subject) remedy() *adminapi.Remedy {
	switch {
	case s.api.Next == "", s.isRefilledInOutage(), masterAdvice(s.plan, s.i) != "":
		return nil
	case s.isReplacedButNeeded():
		return s.replacedRemedy()
	case !s.isAway():
		r := s.liveRemedy()
		r.Cautions = append(r.Cautions, s.liveCautions()...)
		return &r
	}
	r := s.absence().remedy()
	r.Cautions = append(sentences(replaceObstacles(s.store.ID, s.node)), r.Cautions...)
	return r
}

func (s *subject) replacedRemedy() *adminapi.Remedy {
	if s.view.Hidden {
		return nil
	}
	return &adminapi.Remedy{
		Cautions: []string{"Keep the old disk. If other disks are absent, bring those back first."},
		Step:     "Stop the server, and mount the old disk at a path of its own. Add its directory to the others, and start once with `--replaced-store DIR`.",
	}
}

func replaceRemedy(step string, id chain.StoreID) adminapi.Remedy {
	return adminapi.Remedy{Step: step, Action: ActionReplace, Command: fmt.Sprintf("catena store replace %.8s NEW_DIR", id)}
}

func removeRemedy(step string, id chain.StoreID) adminapi.Remedy {
	return adminapi.Remedy{Step: step, Action: ActionRemove, Command: fmt.Sprintf("catena store remove %.8s", id)}
}

// liveRemedy returns the step for the worst fault of a store that is in use. The order is that of diskFault.
func (s *subject) liveRemedy() adminapi.Remedy {
	switch api := s.api; {
	case api.Inaccessible:
		return adminapi.Remedy{Step: "Give the server access to " + api.Path + " and the directories above it. It needs no restart."}
	case api.IsStalled() && s.node.Awaited:
		return adminapi.Remedy{Step: "Look for a frozen file system, a fault of shared storage, or an overloaded machine. The server needs no restart."}
	case api.IsStalled():
		return adminapi.Remedy{Step: checkDisk + ". After 15 seconds, the server goes on without it."}
	case IsFailing(*api) && api.Intent == "":
		return adminapi.Remedy{Step: "Add a disk, so that the files can move off this one.", Command: "catena store add NEW_DIR"}
	case IsFailing(*api) && api.Replicas > 0:
		return adminapi.Remedy{Step: "Wait until its files have moved to other disks, and then remove it."}
	case IsFailing(*api):
		return removeRemedy("Remove the disk. Its files have moved to others.", s.store.ID)
	case api.Full:
		return fullRemedy(api, s.fullnessOf(api, s.view))
	case !api.SlowSince.IsZero():
		return adminapi.Remedy{Step: checkDisk + ", and for other programs that use it."}
	case hasDamage(*api):
		return adminapi.Remedy{Step: "Wait a minute for the repair. If the damage stays, bring back any disk that is absent or was replaced."}
	case hadDamage(*api) && !isVerifiedSinceDamage(api):
		return adminapi.Remedy{Step: "Verify all disks, because more may be damaged.", Action: ActionScrub, Command: "catena scrub --wait"}
	case hadDamage(*api):
		return adminapi.Remedy{Step: checkDisk + ". All of its damage is repaired, but it needs replacing if that recurs."}
	}
	return adminapi.Remedy{}
}

func (s *subject) liveCautions() (out []string) {
	isSuspect := hadDamage(*s.api) || !s.api.SlowSince.IsZero()
	switch {
	case hasDamage(*s.api):
		out = append(out, "Do not empty or replace any directory: each may have the last intact part of a file.")
	case isSuspect && s.plan.whyKeep(s.i) != "":
		out = append(out, keepDirectory+" yet: the other disks cannot do without it.")
	}
	if mostDamaged(s.stores) == s.i {
		out = append(out, "Remove no other working disk before this one: the others may have the only intact copies.")
	}
	return out
}

// fullRemedy prefers the ways to make room that delete nothing.
func fullRemedy(s *adminapi.Store, f fullness) (r adminapi.Remedy) {
	switch otherFiles := otherFilesAdvice(s.Space, f.others); {
	case hasRoomAgain(*s):
		r.Step = "Wait 10 seconds: it has room again."
	case f.lacksInodes:
		r.Step = "Move other programs' files off the disk: it has too few free inodes, as `df -i` shows."
	case lacksReserve(s.Space):
		r.Step = "Stop whatever fills the disk, and free some space at once, or even deletes can stop. Leave the files in Catena's directories alone."
		r.Cautions = sentences(otherFiles)
	case f.freeing, f.inflight > enoughRoom:
		r.Step = "Look again in a minute, before you delete anything: deleted files or running uploads are giving space back."
	case !f.outage && f.releasing > f.short+enoughRoom:
		r.Step = "Wait: deleted files will probably have freed enough space by " + f.until.Format(time.RFC3339) + "."
	case f.drainedWithRoom != nil:
		r.Step = "Use the drained disk again, which has room."
		r.Command = fmt.Sprintf("catena store drain --cancel %.8s", f.drainedWithRoom.ID)
	case otherFiles != "":
		r.Step = phrase.Sentence(otherFiles)
	case f.hasNoObjects:
		r.Step = "Replace it with a larger disk. Deleting files from buckets frees nothing here."
	case f.stuck:
		r.Step, r.Cautions = "Replace it with a larger disk, or delete files from buckets.", f.deleteCautions()
	default:
		r.Step, r.Cautions = "Add a disk with `catena store add NEW_DIR`, or delete files from buckets.", f.deleteCautions()
	}
	return r
}

// deleteCautions explains why a delete may seem to free nothing, so that nobody deletes more than is needed.
func (f *fullness) deleteCautions() (out []string) {
	if f.outage {
		out = append(out, "Deletes can fail or free nothing while writes fail.")
	}
	if f.hasNetwork {
		out = append(out, "Deleted files free their space only after `--release-grace`.")
	}
	if f.allowsVersions {
		out = append(out, "In a bucket that keeps versions, only deleting the versions frees space.")
	}
	return out
}

func (a *absence) remedy() *adminapi.Remedy {
	var r adminapi.Remedy
	switch {
	case a.view.Lost.Store.GivenUp:
		return &adminapi.Remedy{
			Cautions: []string{"The others went on without it. Any data on it belongs to another history, and `catena export` reads that."},
			Step:     phrase.Sentence(absentAdvice.first(a)),
		}
	case a.isLeftByRecovery():
		return &adminapi.Remedy{Step: phrase.Sentence(absentAdvice.first(a))}
	case a.silentNode != nil:
		r = a.hostRemedy()
	default:
		r = a.diskRemedy()
	}
	r.Cautions = append(sentences(returnWarnings.all(a)), r.Cautions...)
	return &r
}

// hostRemedy has no step if the host only needs to be started. hostFindings adds that one, because a host may have no stores.
func (a *absence) hostRemedy() (r adminapi.Remedy) {
	switch {
	case a.nodeHasOnlyCopy():
		r.Cautions = []string{"Do not empty, replace or remove the absent disks: they may have the only copy of some files."}
	case a.hasRejoined():
		r.Step = "Remove its old node: the host has joined again as a new one."
		r.Command = text("catena node remove $node")(a)
		r.Cautions = []string{"Keep the old directories until all files have their copies again."}
	}
	if a.hasDamageElsewhere() {
		r.Cautions = append(r.Cautions, "Keep the absent disks: they may have the only intact copies of files that are damaged on others.")
	}
	return r
}

func (a *absence) diskRemedy() (r adminapi.Remedy) {
	f := a.view.Failure
	isRepairable := (f.Removed || f.Truncated || f.Damaged) && !f.Rebuilt && !f.Denied && a.view.Lost.State == 0
	switch {
	case a.isExpendable() && a.isDrained() && a.isComplete():
		return removeRemedy("Remove the disk. It is drained, and no file needs it.", a.store.ID)
	case a.isExpendable() && isRepairable && a.stuck == "":
		return replaceRemedy("Replace the disk, unless the server repairs it by itself in the next minutes.", a.store.ID)
	case !a.isSimplyLost():
		return adminapi.Remedy{Step: phrase.Sentence(returns.first(a)), Cautions: sentences(reasonsToKeep.first(a))}
	case a.isExpendable():
		return replaceRemedy("Replace the disk. If it was only unplugged or moved, put it back and restart instead.", a.store.ID)
	}
	r.Step = text("Bring the disk back at $path with its data, and restart the server.")(a)
	switch {
	case isStale(a.cluster, a.store):
		r.Cautions = []string{keepDirectory + ": its copies are outdated, but may be the last ones. Bring back the other disks first."}
	case a.hasOnlyCopy():
		r.Cautions = []string{keepDirectory + ": some files cannot be read without it."}
	case a.whyKeep != "":
		r.Cautions = []string{keepDirectory + " yet: the other disks cannot do without it."}
	case a.hasDamageElsewhere():
		r.Cautions = []string{keepDirectory + " unless the disk is lost for good: it may have the only intact copies of files that are damaged on others."}
	}
	if f.Gone {
		r.Cautions = append(r.Cautions, "If the directory was deleted, do not restart yet. The server still has some of its files open, and loses them for good when it stops. "+
			"List them with `ls -l /proc/PID/fd | grep deleted`, and copy each /proc/PID/fd/NUMBER to another disk, under its old name.")
	}
	return r
}

// isExpendable reports whether an empty directory can take the store's place without any loss.
func (a *absence) isExpendable() bool {
	isNeeded := a.hasOnlyCopy() || a.whyKeep != "" || a.hasDamageElsewhere() || a.isLeaderless()
	return !isNeeded && !a.view.Failure.OtherFolder && !a.hasOtherStore()
}

// isSimplyLost reports whether the directory is missing or its disk returned an error, and no more is known.
func (a *absence) isSimplyLost() bool {
	lost, f := a.view.Lost, a.view.Failure
	if lost.Hidden || lost.OlderCopy || a.hasOtherStore() || f != (failure{Gone: f.Gone}) {
		return false
	}
	isMissing := slices.Contains([]datadir.State{0, datadir.Missing, datadir.Dead}, lost.State)
	return isMissing && (a.store.Away.Broken || !a.view.Used)
}
