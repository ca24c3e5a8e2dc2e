package status

import (
	"fmt"
	"path/filepath"
	"slices"

	"catena/chain"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/master"
)

// The advice about a disk is its next step, and what must be known before that. This file has it for the disks that are in use.
// Invariant: no advice empties a directory that may hold the last copy of a chain, or a voter that the masters need to
// start. That stays true if an operator follows the advice about all stores at once, see replacements. None empties the
// directory of a store that works while the server runs.

const (
	keepDirectory = "Do not empty or replace its directory"
	checkDisk     = "Look for errors of the disk with `dmesg` and `smartctl`"
	seeLog        = checkDisk + ", and read the server's log. Keep its directory."
	keepAllDisks  = "Do not empty or replace any directory that is in use: each may have the last intact part of a file."
	addOrDelete   = "Add a disk with `catena store add NEW_DIR`, or delete files from buckets."
)

// adviser has the facts that only the server knows. The stores of st and of masters are in the same order.
type adviser struct {
	st      adminapi.Status
	masters *master.Status
	views   *ClusterView
	plan    *replacements
}

func newAdviser(st adminapi.Status, masters *master.Status, views *ClusterView, voters []chain.StoreID) *adviser {
	masters = WithoutGivenUpShards(masters)
	return &adviser{st: st, masters: masters, views: views, plan: planReplacements(st.Stores, masters, voters)}
}

// subject is a store, as the masters, the admin API and its node know it.
type subject struct {
	*adviser
	i     int
	store *master.StoreStatus
	api   adminapi.Store
	view  StoreView
	node  *NodeView
}

func (d *adviser) subject(i int) *subject {
	s := &subject{adviser: d, i: i, store: &d.masters.Stores[i], api: d.st.Stores[i]}
	s.view, s.node = d.views.store(s.store.ID)
	return s
}

// faults returns the faults of the store, each with its advice.
func (s *subject) faults() (out []Finding) {
	add := func(kind Kind, applies bool) {
		if kind != "" && applies {
			f := s.advise(kind)
			f.Kind = kind
			out = append(out, f)
		}
	}
	if s.store.State == chain.StoreReplaced {
		add(diskWantedBack, s.isWantedBack())
		return out
	}
	worst, voter := worstFault(s.api), s.deadVoter()
	if worst == diskMissing && s.view.Lost.State == datadir.Unmounted {
		worst = diskUnmounted
	}
	if worst == diskMissing && s.view.Failure.Starved {
		worst = diskOutOfUse
	}
	add(diskRefilled, s.isRefilledInOutage())
	add(worst, worst != KindFull || !isTooSmall(s.st, s.api) || lacksReserve(s.api.Space))
	add(damageFault(s.st, s.api), true)
	// If the masters have enough voters in other directories, only a damaged log needs attention.
	add(diskRecords, s.store.Alive && voter != nil && (voter.Damaged || voter.ResetRequest != 0 || s.masters.VotersReady < s.masters.VotersWanted))
	return out
}

func (s *subject) advise(kind Kind) Finding {
	switch {
	case kind == diskWantedBack:
		return s.replacedAdvice()
	case kind == diskRefilled:
		return s.refilledAdvice()
	case kind == diskRecords:
		return s.voterAdvice()
	case kind == diskDamaged, kind == diskHadDamage:
		return s.damageAdvice(kind)
	case s.store.Away != nil:
		return s.absentAdvice()
	case kind == diskInaccessible:
		return Finding{Step: "Give the server access to " + s.api.Path + " and the directories above it. It needs no restart."}
	case s.api.IsStalled() && s.node.Awaited:
		return Finding{Step: "Look for a frozen file system, a fault of shared storage, or an overloaded machine. The server needs no restart."}
	case s.api.IsStalled():
		return Finding{Step: checkDisk + ". After 15 seconds, the server goes on without it."}
	case kind == diskFailing:
		return s.failingAdvice()
	case kind == KindFull:
		return s.fullAdvice()
	case kind == diskSlow && s.plan.sharesDisk(s.i):
		return Finding{Step: checkDisk + ". If it is failing, stop the server and clone it to a new disk: other directories are on it too."}
	case kind == diskSlow:
		return s.withReplacement("If it is failing", Finding{Step: checkDisk + ", and for other programs that use it."})
	}
	return Finding{Step: seeLog}
}

// withReplacement adds how to replace a disk that works, or why that must not be done yet. condition begins the sentence.
func (s *subject) withReplacement(condition string, f Finding) Finding {
	if why := s.plan.whyKeep(s.i); why != "" {
		f.Lines = append(f.Lines, keepDirectory+" yet: "+why+".")
		return f
	}
	inPlace := when(!s.view.NeedsJoin, ", or stop the server, mount an empty disk at "+s.api.Path+", and start")
	f.Details = append(f.Details, fmt.Sprintf("%s, %s%s. Keep the old disk for a while.", condition, s.replaceText(), inPlace))
	return f
}

func (s *subject) replaceText() string {
	return fmt.Sprintf("run `catena store replace %.8s NEW_DIR` with an empty directory on another disk", s.store.ID)
}

// command returns advice whose step is `catena store replace` or `catena store remove`.
func (s *subject) command(action, step string) Finding {
	return Finding{Step: step, Action: action, Command: fmt.Sprintf("catena store %s %.8s", action, s.store.ID) + when(action == ActionReplace, " NEW_DIR")}
}

func (s *subject) failingAdvice() (f Finding) {
	switch {
	case s.api.Intent != "" && s.api.Replicas == 0:
		f = s.command(ActionRemove, "Remove the disk. Its files have moved to others.")
	case s.api.Intent != "" && s.st.Paused:
		f = Finding{Step: "Resume the moves, so that the files can move off this disk.", Action: ActionResume, Command: "catena plan resume"}
	case s.api.Intent != "" && presentObstacle(s.st) == nil && (s.st.Layout != nil || MovesLeft(s.st) > 0):
		f = Finding{Step: "Wait until its files have moved to other disks, and then remove it.", EndsByItself: true}
	default:
		f = Finding{Step: "Add a disk, so that the files can move off this one.", Command: "catena store add NEW_DIR"}
	}
	f.Lines = nonEmpty(when(s.api.Intent == "", s.orderCaution()))
	f.Details = []string{fmt.Sprintf("A copy that a repair had just written was damaged. `catena plan drain %.8s` shows where its files can go.", s.store.ID)}
	return f
}

// damageAdvice is for a store that has or had damage. Data can decay between two passes of the scrub, so it may have more.
func (s *subject) damageAdvice(kind Kind) Finding {
	f := Finding{Lines: nonEmpty(s.orderCaution())}
	switch {
	case kind == diskDamaged && s.api.Space.Free == 0:
		f.Step = "Make room on it: its damaged data cannot be repaired while it is full."
		return s.withReplacement("If that is impossible", f)
	case kind == diskDamaged:
		f.Lines = append(f.Lines, keepAllDisks)
		f.Step = "Look again in a minute: it is repaired if another disk has an intact copy. If the damage stays, bring back any disk that is absent or was replaced."
		f.Details = []string{fmt.Sprintf("%d of its chunks are damaged. %s", s.api.Space.Damaged, damageWaysOut)}
		return f
	case isVerifiedSinceDamage(s.api):
		f.Step = checkDisk + ". All of its damage is repaired or no longer needed, but it needs replacing if that recurs."
	default:
		f.Step, f.Action, f.Command = "Verify all disks, because more may be damaged.", ActionScrub, "catena scrub --wait"
	}
	f.Details = []string{phrase.CountText(int64(s.api.Space.DamagedReads), "read", "reads") + " found damaged data on it."}
	return s.withReplacement("If damage recurs, or if `dmesg` or `smartctl` show errors", f)
}

// orderCaution returns the caution that the store with the most damage is replaced first. It is empty for the others.
func (s *subject) orderCaution() string {
	return when(mostDamaged(s.st.Stores) == s.i, "Remove no other working disk before this one: the others may have the only intact copies.")
}

// deadVoter returns the master in the store's directory if that has stopped, and otherwise nil.
func (s *subject) deadVoter() *master.VoterStatus {
	if i := slices.IndexFunc(s.masters.Voters, func(v master.VoterStatus) bool { return v.Store == s.store.ID && v.Role == master.RoleDead }); i >= 0 {
		return &s.masters.Voters[i]
	}
	return nil
}

func (s *subject) voterAdvice() Finding {
	switch v := s.deadVoter(); {
	case v.ResetRequest != 0:
		return Finding{Step: checkDisk + ", and keep its directory. Its records are damaged, and are restored from the others once most disks work."}
	case v.Denied && !v.Damaged:
		return Finding{Step: "Give " + s.api.Path + " and all files in it to the server's user with `chown -R`, and restart."}
	case s.api.Hung != nil:
		return Finding{Step: s.hungText()}
	case !v.Damaged:
		return Finding{Step: "Restart the server."}
	}
	f := Finding{Lines: []string{"Its records are damaged, and the running server cannot repair them."}}
	if s.plan.whyKeep(s.i) == "" {
		f = s.command(ActionReplace, "Replace the disk: its records are damaged, and the running server cannot repair them.")
	}
	return s.withReplacement("To replace it", f)
}

func (s *subject) isRefilledInOutage() bool {
	return s.view.Refilled && slices.ContainsFunc(s.masters.Below, func(c master.ChainStatus) bool { return c.Down })
}

// refilledAdvice is for a store that was created empty, while chains are down.
func (s *subject) refilledAdvice() Finding {
	return Finding{
		Lines: nonEmpty(
			"The old folder "+filepath.Join(s.api.Path, datadir.StoreFolder)+" may have the unreadable files. If it still exists, do not use `catena recover`.",
			"Keep the new folder until all files have their copies again, because it may have later writes.",
			when(OnlyChains(s.store) > s.store.DownCopies, "The new one has the only working copy of some files, so first let other disks copy them, or download them."),
		),
		Step: "Stop the server, move the new folder elsewhere, put the old one back, and restart.",
	}
}

// isWantedBack reports whether a replaced store may have the last copies. It returns false if a restart brings back other stores,
// which may be enough.
func (s *subject) isWantedBack() bool {
	return s.store.OnlyCopy > 0 && !slices.ContainsFunc(s.masters.Stores, func(o master.StoreStatus) bool {
		v, _ := s.views.store(o.ID)
		return o.Away != nil && v.Failure.Rebuilt
	})
}

func (s *subject) replacedAdvice() Finding {
	find := "and mount the old disk at a path of its own"
	if s.view.Hidden {
		find = "unmount the disk at " + s.api.Path + ", move the directory below it to a path of its own, and mount the disk again"
	}
	return Finding{
		Lines: []string{"Keep the old disk. If other disks are absent, bring those back first."},
		Step:  "Stop the server, " + find + ". Add its directory to the others, and start once with `--replaced-store DIR`.",
	}
}
