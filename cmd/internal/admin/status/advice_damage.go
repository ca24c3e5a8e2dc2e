package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

// This file has the advice of `catena status` about damaged and missing data. Data can decay between two passes
// of the scrub. So a store that had damage may have more, although all damage that was found has been repaired.

// mostDamaged returns the index of the store that has to be replaced before any other one, or -1 if no store in use
// has returned damaged data.
func mostDamaged(stores []adminapi.Store) int {
	worst, most := -1, uint64(0)
	for i, s := range stores {
		if s.Alive && s.Space != nil && s.Space.DamagedReads > most {
			worst, most = i, s.Space.DamagedReads
		}
	}
	return worst
}

// damageAdvice returns the advice about a live store with damaged chunks. They are repaired within
// seconds if any store that is in use has an intact copy, and this one has room for it. isListed is set if status lists damaged objects of its node.
func damageAdvice(r *replacements, i int, isListed bool) string {
	chunks := r.stores[i].Space.Damaged
	if r.stores[i].Space.Free == 0 {
		advice := fmt.Sprintf("%d of its chunks are damaged, and cannot be repaired while it is full; other stores may have intact copies; make room on its disk", chunks)
		if why := r.whyKeep(i); why != "" {
			return advice + "; do not empty or replace its directory yet: " + why
		}
		return advice + ", or " + swapAdvice(r, i)
	}
	if isListed {
		return fmt.Sprintf("%d of its chunks are damaged: see the objects at the top, and do not empty or replace any directory", chunks)
	}
	return fmt.Sprintf("%d of its chunks are damaged; they are replaced within seconds if another store has an intact copy; "+
		"if this does not change, no store in use has one, and objects with these chunks may be unreadable: "+
		"if the log names a missing segment, put that file back; bring back every absent store; if disks were replaced, use them again: start once with the directory of each and --replaced-store DIR; "+
		"or download the objects that the log names with \"chunk damaged\", and server-side copies of them, "+
		"and upload them again, which saves those that can still be read; "+
		"only when no store or replaced disk is left that may have them, delete or overwrite those that cannot be read: that ends this state after --release-grace; "+
		"do not empty or replace any directory", chunks)
}

// damagedReadsAdvice returns the advice about a live store that has returned damaged data, if all of that is repaired.
func damagedReadsAdvice(r *replacements, i int) string {
	s := &r.stores[i]
	advice := phrase.CountText(int64(s.Space.DamagedReads), "read", "reads") + " found damaged data on its disk"
	order := "before this one is replaced, do not remove, empty or replace any other disk unless the advice about it says so: the others may have the only intact copies; "
	if isVerifiedSinceDamage(s) {
		advice += fmt.Sprintf("; all of it is repaired or deleted, and a scrub verified the whole store at %s; ", s.Scrub.LastEnded.Format(time.RFC3339))
		order = "if you replace or remove any disk, begin with this one; "
	} else {
		advice += ", and more may be damaged: `catena scrub --wait` verifies all stores now; "
	}
	advice += "replace the disk if damage recurs, or if dmesg or smartctl show errors; "
	if mostDamaged(r.stores) == i {
		advice += order
	}
	if why := r.whyKeep(i); why != "" {
		return advice + "do not replace this one yet: " + why
	}
	return advice + "to replace it, " + swapAdvice(r, i) + "; keep the old disk for a while: they may have damage too"
}

// isVerifiedSinceDamage reports whether a pass has ended since the store's last damaged read, and left no damage.
func isVerifiedSinceDamage(s *adminapi.Store) bool {
	return s.Scrub != nil && s.Scrub.LastDamagedReads == s.Space.DamagedReads && len(ScrubProblems(s.Scrub)) == 0 && !IsFailing(*s)
}

func IsFailing(s adminapi.Store) bool { return s.Space != nil && s.Space.Failing }

// failingAdvice returns the advice about a store whose disk is failing.
func failingAdvice(s *adminapi.Store) string {
	const cause = "its disk is failing: a copy that a repair had just written was damaged; "
	if s.Intent != "" && s.Replicas == 0 {
		return cause + fmt.Sprintf("it has no replicas left: run `catena store remove %.8s` and replace the disk", s.ID)
	}
	if s.Intent != "" {
		return cause + fmt.Sprintf("its replicas move to other stores; once it is drained, run `catena store remove %.8s` and replace the disk", s.ID)
	}
	return cause + fmt.Sprintf("it is NOT being drained: that begins by itself once the other stores can take all its replicas "+
		"without less fault tolerance, and moves are not stopped; add a store with `catena store add`; `catena plan drain %.8s` shows what is missing", s.ID)
}

// missingDataAdvice returns the advice about objects whose data no store in use has, or "" if no read has found one.
func missingDataAdvice(st adminapi.Status) string {
	if st.MissingReads == 0 {
		return ""
	}
	text := fmt.Sprintf("missing data: since this server started, %s failed because no store in use had the data of the object\n"+
		"  the log has the times and objects under \"object data missing\"; this count stays after they are restored or deleted\n",
		phrase.CountText(int64(st.MissingReads), "read", "reads"))
	if len(st.DamagedObjects) > 0 { // their list has the advice
		return text
	}
	return text + "  `catena fsck` lists the objects that still lack data; if there are any:\n" +
		"    bring back every store that is absent; to use a replaced one again, start once with its directory and --replaced-store DIR\n" +
		"    data that is in quarantine, or on a replica that has left its chain, is restored automatically\n" +
		"    if none has the data, upload these objects again from a backup, or delete them\n"
}

// OmitOldDiskRemedy replaces the advice to bring back old disks if all damaged objects are repaired, replaced or deleted.
func OmitOldDiskRemedy(st *adminapi.Status) {
	damaged := st.DamagedObjects
	if len(damaged) == 0 || len(damaged) == adminapi.MaxDamagedObjects || slices.ContainsFunc(damaged, func(o adminapi.DamagedObject) bool { return !o.Resolved }) {
		return
	}
	const wait = ". The known ones belong to objects that need nothing more, so this ends after --release-grace at the latest"
	for i := range st.Trouble {
		st.Trouble[i].Next = strings.Replace(st.Trouble[i].Next, state.OldDiskRemedy, wait, 1)
	}
}
