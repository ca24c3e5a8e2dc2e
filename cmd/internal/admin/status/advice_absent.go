package status

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/master"
	"catena/master/state"
)

// This file has the advice about a disk that is away.

const (
	// filledAtOnce ends the advice about an empty directory in the place of a store that is down.
	filledAtOnce = "it is filled from the others, without a restart"
	intactCopies = "may have the only intact copies of files that are damaged on others"
	untilWhole   = "until all files have their copies again"
)

// absentAdvice is for a store whose own node responds.
func (s *subject) absentAdvice() Finding {
	failure, lost := s.view.Failure, s.view.Lost
	isRepairable := (failure.Removed || failure.Truncated || failure.Damaged) && !failure.Rebuilt && !failure.Denied && lost.State == 0
	var f Finding
	switch {
	case lost.Store.GivenUp:
		f.Lines = []string{"The others went on without it. Any data on it belongs to another history: `catena recover --found " + s.path() + "` heals lost objects from it, and `catena export` reads it."}
		f.Step = phrase.Sentence(s.emptyText())
		if slices.Contains([]datadir.State{datadir.Missing, datadir.Dead, datadir.Unmounted}, lost.State) {
			f.Step = phrase.Sentence(s.mountEmptyText()) + " Or " + s.replaceText() + "."
		}
	case s.isExpendable() && s.store.Intent == chain.IntentDrain && s.store.Replicas == 0 && s.masters.BelowFactor == 0:
		f = s.command(ActionRemove, "Remove the disk. It is drained, and no file needs it.")
	case s.isExpendable() && s.isSimplyLost() && s.store.Intent == chain.IntentRemove && presentObstacle(s.st) == nil && s.st.Layout != nil:
		f.Step = "Keep the disk until it has left this list. It is being removed, and needs no replacement: its files are restored on the others."
	case s.isExpendable() && isRepairable && s.masters.Unwritable == 0:
		f = s.command(ActionReplace, "Replace the disk, unless the server repairs it by itself in the next minutes.")
		f.Details = nonEmpty(s.wayBack(), s.wayToReplace())
	case s.isExpendable() && s.isSimplyLost():
		f = s.command(ActionReplace, "Replace the disk. If it was only unplugged or moved, put it back and restart instead.")
		f.Details = nonEmpty(s.wayBack(), s.wayToReplace())
	default:
		f.Step, f.Lines = s.wayBack(), s.reasonsToKeep()
	}
	if failure.Gone && !s.isExpendable() {
		f.Lines = append(f.Lines, "If the directory was deleted, do not restart yet. The server still has some of its files open, and loses them for good when it stops. "+
			"List them with `ls -l /proc/PID/fd | grep deleted`, and copy each /proc/PID/fd/NUMBER to another disk, under its old name.")
	}
	f.Lines = slices.Concat(s.replaceObstacles(), s.returnWarnings(), f.Lines)
	return f
}

// hostAdvice is for a store whose node does not respond. It has no step if the host only needs to be started.
func (s *subject) hostAdvice() (f Finding) {
	n, all := findNode(s.masters, s.store.Node), s.masters.Nodes
	if n == nil || s.store.Away == nil {
		return f
	}
	if n.Trust.Locked && s.store.Reason == state.ReasonGivenUp {
		f.Step = "Keep it switched off: a recovery went on without it. A new host with `--join TOKEN@HOST` and empty directories gets the missing copies."
		if slices.ContainsFunc(all, func(o master.NodeStatus) bool { return o.Host == n.Host && !o.Trust.Locked }) {
			f.Step = "Do not start its old directories again: a recovery went on without them, and the host has joined again."
		}
		return f
	}
	isSuccessor := func(o master.NodeStatus) bool {
		return o.Alive && o.ID != n.ID && o.Host == n.Host && o.Address == n.Address && o.Roles == n.Roles
	}
	f.Lines = s.returnWarnings()
	switch {
	case slices.ContainsFunc(s.masters.Stores, func(o master.StoreStatus) bool { return o.Node == n.ID && o.OnlyCopy > 0 }):
		f.Lines = append(f.Lines, "Do not empty, replace or remove the absent disks: they may have the only copy of some files.")
	case slices.ContainsFunc(all, isSuccessor) && s.st.Leader != "" && withoutPositions(s.st).Unwritable == 0:
		f.Step, f.Command = "Remove its old identity: the host has joined again with a new one.", fmt.Sprintf("catena node remove %.8s", n.ID)
		f.Lines = append(f.Lines, "Keep the old directories "+untilWhole+".")
	}
	if s.hasDamageElsewhere() {
		f.Lines = append(f.Lines, "Keep the absent disks: they "+intactCopies+".")
	}
	return f
}

// replaceObstacles returns what keeps a node from replacing its lost store. It records a new store in most of its directories,
// which takes a little space.
func (s *subject) replaceObstacles() []string {
	var full []string
	for id, v := range s.node.Stores {
		if id != s.store.ID && (v.Failure.Starved || lacksReserve(v.Space)) {
			full = append(full, v.Path)
		}
	}
	slices.Sort(full)
	isKnown := s.view.Lost.State == datadir.Unmounted // the title has the reason
	return sentences(
		when(len(full) > 0 && !s.view.Failure.Starved, "FIRST FREE SPACE on the disk of "+phrase.ShortList(full)+
			", unless you have done so: while it is full, the server may be unable to replace this disk, or to start again"),
		when(s.view.ReplaceError != "" && !isKnown, "the empty directory at its path is not used yet: "+s.view.ReplaceError),
	)
}

// returnWarnings names the writes that were given up, and what the return of the store does to them.
func (s *subject) returnWarnings() []string {
	const copyFirst = " gave up, and the server removes them when it is back: first copy its directory to another disk."
	return nonEmpty(
		when(s.store.GivenUp > s.store.Kept, "It may have the only copies of writes that `catena recover`"+copyFirst),
		when(s.store.Kept > 0, "It may have the only copies of files whose loss was accepted. If it returns, it keeps them for `catena export --given-up` until `catena lost release`."),
		when(s.store.Reason == state.ReasonGivenUp && !s.view.Lost.Store.GivenUp && !hasHold(s.masters.Losses), "It may have the only copies of writes that a restore from a backup"+copyFirst),
	)
}

// hungText describes how a disk that hung comes back.
func (s *subject) hungText() string {
	const otherwise = " If it does not, or if it hangs again, repair or replace the disk."
	restart := fmt.Sprintf("restart the server when the disk responds again: `touch -a %[1]s && sync %[1]s` returns once it does", s.path())
	switch h := s.api.Hung; {
	case h == nil: // its host runs an older release
		return phrase.Sentence(restart) + otherwise
	case h.Refusal != "":
		return "It hung, and does not return by itself: " + phrase.Printable(h.Refusal, "") + ". " + checkDisk + ". Then replace it, or " + restart + "."
	case !h.NotBefore.IsZero():
		return "It has hung twice within a day, so it does not return by itself before " + timeText(h.NotBefore) + ". " + checkDisk + ". Then replace it, or " + restart + "."
	}
	return checkDisk + ". It hung, and returns by itself when it responds." + otherwise
}

// wayBack describes how to bring the store back with its data.
func (s *subject) wayBack() string {
	path, failure, lost := s.path(), s.view.Failure, s.view.Lost
	switch {
	case lost.Hidden:
		return "To bring it back, stop the server, unmount the disk at " + path + ", and restart."
	case s.hasOtherStore():
		return fmt.Sprintf("To bring it back, start with its own directory: %s has the data of disk %.8s.", path, lost.Found)
	case lost.State == datadir.OtherCluster:
		return "Keep the contents of " + path + ", which belong to another cluster. To bring this disk back, mount it there, and restart."
	case failure.OtherFolder:
		return "Keep " + filepath.Join(path, datadir.StoreFolder) + ", which belongs to another disk. Stop the server, move each such folder to its own directory, and restart."
	case lost.State == datadir.Unmounted:
		return "Mount it, and restart with " + path + "."
	case lost.State == datadir.NotUsable:
		return "Make " + path + " writable, and restart. If its files belong to another user, give them to the server's user with `chown -R`. " +
			"If it is read-only, the kernel may have found errors: check `dmesg` and the disk before you remount it."
	case failure.Denied:
		return "Give " + path + " and all files in it to the server's user with `chown -R`, and restart."
	case failure.Removed:
		return "One of its files was removed or replaced. The server repairs that if the other disks have all files. If they do not, do not stop the server yet: " +
			"find the removed .seg files with `ls -l /proc/PID/fd | grep deleted`, copy each /proc/PID/fd/NUMBER to its old name, and then restart."
	case failure.Rebuilt && s.store.Full:
		return "Its index is damaged. Free enough space on the disk for a second copy of the index, and restart: the server rebuilds it."
	case failure.Rebuilt:
		return "Its index is damaged, and the server rebuilds it. If the disk stays away, read the server's log, and restart."
	case s.lacksIdentity():
		return "Stop the server, and run `catena recover DIR...` with all its directories: that writes the identity file of " + path + " again."
	case lost.OlderCopy:
		return "Mount the disk with its newest state at " + path + ", and restart."
	case failure.Damaged:
		return "Its data is damaged. The server repairs that if the other disks have all files. If they do not, stop it, and run `catena recover DIR...`."
	case failure.Truncated:
		return "One of its files was truncated, so find out what changes its directory. " +
			"The server repairs that if the other disks have all files. If they do not, restart with " + path + " as it is."
	case failure.Hung:
		return s.hungText()
	case failure.Gone:
		return "Bring the disk back at " + path + " with its data, and restart the server. `findmnt -T " + path + "` shows which disk is there now."
	case failure.Starved:
		return "Free space on the disk, check that with `df`, and restart. It is only full, and has lost nothing. On ZFS or btrfs, you may have to delete a snapshot."
	case s.store.Away.Broken, lost.State == datadir.Dead:
		return "Repair or remount the disk, and restart with " + path + " as it is."
	case s.view.Used:
		return cmp.Or(s.otherFilesText(), "Free space on the disk.") + " It returns as soon as its log has room. If that takes minutes, restart the server."
	}
	return "Bring the disk back at " + path + " with its data, and restart the server."
}

// reasonsToKeep describes whether the directory can be replaced. It offers a replacement only if the masters keep a majority and
// other stores have everything. Then it is safe also during an outage, and may be the only way to end that.
func (s *subject) reasonsToKeep() []string {
	found, path := s.view.Lost.Found, s.path()
	isLive := func(o master.StoreStatus) bool { return o.ID == found && o.Alive }
	switch why := s.plan.whyKeep(s.i); {
	case s.view.Failure.OtherFolder:
		return []string{keepDirectory + "."}
	case s.api.Stale:
		return []string{keepDirectory + ": its copies are outdated, but may be the last ones. Bring back the other disks first."}
	case s.store.OnlyCopy > 0:
		return []string{keepDirectory + ": some files cannot be read without it."}
	case why != "":
		return []string{keepDirectory + " yet: " + why + "."}
	case s.hasOtherStore() && slices.ContainsFunc(s.masters.Stores, isLive):
		return nonEmpty(fmt.Sprintf("Do not empty %s: disk %.8s there is in use. If you mount it elsewhere, start with that path too.", path, found),
			when(s.hasDamageElsewhere(), "The absent disk "+intactCopies+"."), s.wayToReplace())
	case s.hasOtherStore() && (s.view.Lost.Hidden || s.masters.BelowFactor > 0):
		lacksDisks := !s.view.Lost.Hidden && countUsable(s.st.Stores) < disksNeeded(s.st)
		return nonEmpty("Keep the contents of the disk at "+path+" "+untilWhole+".", when(lacksDisks, s.wayToReplace()))
	case s.hasDamageElsewhere() && s.view.Failure.Damaged && !s.view.Failure.Rebuilt, s.hasDamageElsewhere() && s.view.Lost.OlderCopy:
		return nonEmpty("Delete none of its files: it "+intactCopies+".", s.wayToReplace())
	case s.hasDamageElsewhere():
		return nonEmpty(keepDirectory+" unless the disk is lost for good: it "+intactCopies+".", s.wayToReplace())
	}
	return nonEmpty(s.wayToReplace())
}

// wayToReplace describes how to replace a store that no chain needs. It is empty if the disk only needs to be brought back.
func (s *subject) wayToReplace() string {
	const ifLost = "If it is lost for good, "
	switch failure, lost := s.view.Failure, s.view.Lost; {
	case s.hasOtherStore(), lost.State == datadir.OtherCluster:
		return ifLost + s.replaceText() + "."
	case lost.Hidden:
		return fmt.Sprintf("If its data is lost for good, run `catena store replace %.8s %s --ignore-mounts`: the mounted disk is filled from the others.", s.store.ID, s.path())
	case failure.Rebuilt:
		return ""
	case failure.Removed, failure.Damaged, lost.OlderCopy, lost.State == datadir.Damaged:
		return "If that fails, " + s.emptyText() + "."
	case lost.State == datadir.Unmounted:
		return ifLost + s.mountEmptyText() + "."
	case s.view.Used && !s.store.Away.Broken, failure.Denied:
		return ""
	case s.view.Unwatched:
		return ifLost + s.replaceText() + "."
	}
	return ifLost + "put an empty directory in its place, on a new disk if it had its own: " + filledAtOnce + ". Or " + s.replaceText() + "."
}

func (s *subject) path() string { return cmp.Or(s.view.Path, "its directory") }

func (s *subject) emptyText() string {
	return "move everything in " + s.path() + " to another disk, so that it is empty: " + filledAtOnce
}

func (s *subject) mountEmptyText() string {
	return "mount an empty disk in its place, and create the empty directory " + s.path() + " if it is missing: " + filledAtOnce
}

// isExpendable reports whether an empty directory can take the store's place without any loss.
func (s *subject) isExpendable() bool {
	return s.plan.whyKeep(s.i) == "" && !s.hasDamageElsewhere() && !s.view.Failure.OtherFolder && !s.hasOtherStore()
}

// isSimplyLost reports whether the directory is missing or its disk returned an error, and no more is known.
func (s *subject) isSimplyLost() bool {
	lost, f := s.view.Lost, s.view.Failure
	if lost.Hidden || lost.OlderCopy || f != (failure{Gone: f.Gone}) {
		return false
	}
	isMissing := slices.Contains([]datadir.State{0, datadir.Missing, datadir.Dead}, lost.State)
	return isMissing && (s.store.Away.Broken || !s.view.Used)
}

// hasDamageElsewhere reports whether stores in use have or had damaged data, which may be intact here.
func (s *subject) hasDamageElsewhere() bool {
	return slices.ContainsFunc(s.st.Stores, func(o adminapi.Store) bool { return hadDamage(o) || o.Space != nil && o.Space.Damaged > 0 })
}

// lacksIdentity reports whether only the identity file is known to be damaged.
func (s *subject) lacksIdentity() bool {
	return s.view.Lost.State == datadir.Damaged && !s.view.Lost.OlderCopy
}

// hasOtherStore reports whether the start found another store in the directory.
func (s *subject) hasOtherStore() bool { return !s.view.Lost.Found.IsZero() }
