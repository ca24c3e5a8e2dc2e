package status

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/identity"
	"catena/cmd/internal/phrase"
	"catena/master"
)

// The advice of `catena status` about a store explains what its state means and what to do.
// Invariant: no advice empties a directory that may hold the last copy of a chain, or a voter that the masters need to
// start. That stays true if an operator follows the advice about all stores at once, see replacements. None empties the
// directory of a store that works while the server runs.

// absence holds the facts for the advice about a store that is away.
type absence struct {
	now time.Time
	// id is the store's id. unwatched is set if its node would not notice an empty directory in its place.
	id        chain.StoreID
	unwatched bool
	// complete is set if every chain has all its copies without the store.
	// leaderless is set if no master leads, so that no chain can get a new copy.
	// tooFewStores is set if too few stores remain for the factor or for a code.
	complete, leaderless, tooFewStores bool
	// stuck describes what is down because too few copies work. It is empty if nothing is down.
	stuck string
	// used is set if this process opened the store's directory, and starved if it has stopped
	// using it until the next start, because the disk was full. damaged is set if its data could not be opened.
	// unmounted is set if its disk was not mounted at the start, readOnly if the directory
	// could not be written then, and dead if its device returned an I/O error. denied is set if
	// the server's user may not open its files.
	used, starved, damaged, unmounted, readOnly, dead, denied bool
	// noIdentity is set if only its identity file is known to be damaged, and olderCopy if its directory has an older copy.
	noIdentity, olderCopy bool
	// givenUp is set if the others went on from an older state without the store.
	givenUp bool
	// rebuilt is set if the next start repairs the damage. full is set if the disk was full when the store
	// was last in use.
	rebuilt, full bool
	// found is the other store that the start found in its directory; zero if none. foundLive is set if that one is in use.
	found     chain.StoreID
	foundLive bool
	// hung is set if this process stopped using the store because its disk hung.
	hung bool
	// removed is set if this process stopped using the store because one of its files was removed, and truncated if
	// one was truncated.
	removed, truncated bool
	// gone is set if it stopped because the path no longer leads to the directory.
	gone bool
	// hidden is set if the store is below the mount point of another disk, which has found or no store.
	hidden bool
	// otherFiles is the advice about other files on its disk, if they take much of it.
	otherFiles string
	// onlyCopy is the number of chains that may have their last copy there. whyKeep explains why an empty
	// directory cannot take its place now; empty if it can.
	onlyCopy int
	whyKeep  string
	// neededShards is the part of onlyCopy that are positions of coding groups. hasPositions is set if it has any position.
	neededShards int
	hasPositions bool
	// unused is set if no chain with a problem has had a replica on it. nodeHasOnlyCopy is set if a store of its node has onlyCopy.
	unused, nodeHasOnlyCopy bool
	// stale is set if those chains are down, and cannot restart from it.
	stale bool
	// givenUpWrites is the number of chains of which it may have the only copies of writes that `catena force` gave up.
	givenUpWrites int
	// givenUpByRestore is set if a restore of the masters went on without the store.
	givenUpByRestore bool
	// drained is set if a drain has moved all its replicas away.
	drained bool
	// hasCoding is set if the cluster has enabled a code.
	hasCoding bool
	// damagedElsewhere is set if stores in use have or had damaged data, which may be intact here.
	damagedElsewhere bool
	// otherCluster is set if its directory has a store of another cluster.
	otherCluster bool
	// otherFolder is set if the folder "store" in its directory is that of another store.
	otherFolder bool
	// silentNode is its node if that does not respond, and otherwise nil.
	silentNode *master.NodeStatus
	// successor is the node that runs in the place of silentNode, or nil.
	successor *master.NodeStatus
}

// describeAbsence sets the fields of a that tell how long the store has been away, what that
// means, and what to do.
func describeAbsence(a *admin.Store, away master.Away, c absence) {
	a.AwaySince, a.AwayOrLonger = c.now.Add(-away.For).UTC().Truncate(time.Second), away.OrLonger
	if away.WaitLeft > 0 && !c.leaderless { // only a leader ends the wait
		a.WaitedUntil = c.now.Add(away.WaitLeft).UTC().Truncate(time.Second)
	}
	path := cmp.Or(a.Path, "its directory")
	if c.givenUp {
		a.Next = fmt.Sprintf("its data cannot be used any more; %s", emptyAdvice(path))
		return
	}
	parts := c.returnWarnings()
	if c.silentNode != nil {
		a.Next = strings.Join(append(parts, c.meaning(a.WaitedUntil), c.unreachableAdvice(c.silentNode)), "; ")
		return
	}
	if len(parts) == 0 && c.isRemovable() {
		a.Next = "it is drained, and every chain has all its copies without it; " + removeAdvice(a.ID)
		return
	}
	parts = append(parts, c.meaning(a.WaitedUntil), c.restoreAdvice(path, away.Broken || c.dead))
	if s := c.replaceAdvice(path, away.Broken); s != "" {
		parts = append(parts, s)
	}
	a.Next = strings.Join(parts, "; ")
}

// isRemovable reports whether the store is drained, and neither chains nor masters need it back.
func (c *absence) isRemovable() bool {
	return c.drained && c.complete && !c.leaderless && c.onlyCopy == 0 && c.whyKeep == "" && !c.damagedElsewhere
}

// returnWarnings returns a warning for each kind of writes that the return of the store would erase.
func (c *absence) returnWarnings() (warnings []string) {
	const format = "it may have the only copies of writes that %s, and the server removes them when it is back: first copy its directory to another disk"
	if c.givenUpWrites > 0 {
		warnings = append(warnings, fmt.Sprintf(format, fmt.Sprintf("`catena force` gave up in %d chains", c.givenUpWrites)))
	}
	if c.givenUpByRestore {
		warnings = append(warnings, fmt.Sprintf(format, "`catena restore give-up` gave up"))
	}
	return warnings
}

// afterWait ends the sentence about the time until which chains wait for an absent store.
const afterWait = ", unless another store has an older copy to update; after that, they are copied to other stores where possible"

// meaning returns what the absence means for the store's chains. They wait for the store until
// the given time, or not at all if it is zero.
func (c *absence) meaning(until time.Time) string {
	switch {
	case c.stale:
		return fmt.Sprintf("its copies of %d chains that are down are stale, and cannot restart them; keep it in case the newer copies are lost", c.onlyCopy)
	case c.onlyCopy > 0:
		return joinAdvice(onlyCopyMeaning(c.onlyCopy-c.neededShards), neededShardsMeaning(c.neededShards))
	case c.stuck != "":
		return c.stuck
	case c.leaderless:
		return "its chains get no new copies: the masters have no leader until most of them are back"
	case c.complete:
		return "every chain has all its copies without it"
	case c.unused:
		return "no chain that lacks a copy has had one on it"
	case c.drained && c.hasCoding:
		return "it is drained, and holds no copies or positions"
	case c.tooFewStores && c.hasPositions:
		return "its coding groups lack a position until it is back or replaced, or a store is added: no store may have two positions of a group"
	case c.tooFewStores:
		return "its chains lack a copy until it is back or another store takes them: there are too few other stores that have room and are not drained, and a drained one gets copies only as a last resort"
	case !until.IsZero() && c.dead:
		// The disk failed before this process wrote to it, so the store can return with its data.
		return fmt.Sprintf("its disk may still have all its data, so its chains wait until %s for a restart that can use it%s", until.Format(time.RFC3339), afterWait)
	case !until.IsZero():
		return fmt.Sprintf("its chains run with one copy fewer and wait for it until %s%s", until.Format(time.RFC3339), afterWait)
	}
	return "any of its replicas that are still missing are rebuilt on other stores where possible"
}

// restoreAdvice returns how to bring the store back with its data.
func (c *absence) restoreAdvice(path string, broken bool) string {
	switch {
	case c.hidden:
		return fmt.Sprintf("to bring it back, stop the server, unmount the disk at %s, and restart", path)
	case !c.found.IsZero():
		return fmt.Sprintf("to bring it back, start with its own directory: %s has store %.8s", path, c.found)
	case c.otherCluster:
		return fmt.Sprintf("%s has a store of another cluster: keep its contents; to bring this store back, start with its own disk there", path)
	case c.otherFolder:
		return fmt.Sprintf("%s belongs to another store, so keep it; to bring this one back, stop the server, move each such folder to the directory of its own store, and restart",
			filepath.Join(path, identity.StoreFolder))
	case c.unmounted:
		return fmt.Sprintf("to bring it back, mount its disk and restart with %s", path)
	case c.readOnly:
		return fmt.Sprintf("to bring it back, make %s writable and restart; if its files belong to another user, give them to the server's user with chown -R; "+
			"if it is read-only, the kernel may have found errors: check dmesg and the disk before you remount it read-write", path)
	case c.denied:
		return fmt.Sprintf("to bring it back, give %s and all files in it to the server's user with chown -R, and restart", path)
	case c.removed:
		return "one of its files was removed or replaced, and the server may still have it open; the server repairs the store once all its chains go on without it; " +
			"if they cannot, do not stop the server yet: " +
			"find its removed .seg files with `ls -l /proc/PID/fd | grep deleted`, copy each /proc/PID/fd/NUMBER to its old name, and then restart; " +
			"a large store has only some of its files open"
	case c.rebuilt && c.full:
		return "its index is damaged; to bring it back, free enough space on its disk for a second copy of the index, and restart the server: it rebuilds the index from the store's log"
	case c.rebuilt:
		return "its index is damaged; the server rebuilds it from the store's log; if the store stays away, read the server's log, and restart"
	case c.noIdentity:
		return fmt.Sprintf("to bring it back, unless it is an older copy, start once with --rebuild-identity %s", path)
	case c.olderCopy:
		return fmt.Sprintf("to bring it back, mount the disk with its newest state at %s, and restart", path)
	case c.damaged:
		return "its data is damaged; the server repairs it once all its chains go on without it; if they cannot, see `catena store rebuild --help`"
	case c.truncated:
		return fmt.Sprintf("one of its files was truncated, and the chunks in it are lost unless other stores have them; "+
			"find out what changes its directory; the server repairs the store once all its chains go on without it; if they cannot, restart with %s as it is", path)
	case c.hung:
		return fmt.Sprintf("to bring it back, restart the server with %s as it is when its disk responds again; "+
			"the server no longer tests that, but `touch -a %[1]s && sync %[1]s` returns once it does; if it does not, or the disk hangs again, repair or replace the disk", path)
	case c.gone:
		return fmt.Sprintf("to bring it back, undo what has changed at %s, and restart: unmount a disk that was mounted over it, mount its own disk again, "+
			"or move the directory back; `findmnt -T %[1]s` shows which disk is there now; "+
			"the server does not reopen the old store before that restart; if it was deleted, a restart does not bring it back, and frees the files that the server still has open in /proc/PID/fd", path)
	case broken && !c.starved:
		return fmt.Sprintf("to bring it back, repair or remount its disk and restart with %s as it is", path)
	case c.starved:
		return "to bring it back, free space on its disk and restart; the server does not check that disk again, so check its free space with `df`"
	case c.used:
		return joinAdvice(c.otherFiles, "it rejoins them as soon as its log has room; if that takes minutes, restart the server")
	}
	return fmt.Sprintf("to bring it back, start with %s as it was", path)
}

// seeChains refers to the explanations of the masters, which know all replicas of each chain.
const seeChains = "the list of chains says whether `catena force` can start them from other replicas, or which data is lost"

// replaceAdvice returns whether and how to replace the store, or "" if nothing is lost. It offers a
// replacement only if the masters keep a majority and other stores have everything. Then it is safe also
// during an outage, and may be the only way to end that.
func (c *absence) replaceAdvice(path string, broken bool) string {
	const never = "do not empty or replace its directory"
	switch {
	case c.otherFolder:
		return never
	case c.onlyCopy > 0:
		return never + "; if it is lost for good, " + lossAdvice(c.onlyCopy-c.neededShards)
	case c.whyKeep != "":
		return never + " yet: " + c.whyKeep
	case c.foundLive:
		keep := fmt.Sprintf("store %.8s at %s is in use: do not empty it, and if you mount it elsewhere, start with that path too", c.found, path)
		if c.damagedElsewhere {
			keep += "; the absent store may have the only intact copies of data that is damaged on other stores"
		}
		return keep + "; if the absent store is lost for good, " + c.replaceOrRemove()
	case c.hidden && !c.found.IsZero():
		return "keep the contents of that disk until catena_master_chains_below_factor is 0; after that, you can empty it, copy the store to it, and mount it again"
	case !c.found.IsZero() && !c.complete:
		keep := fmt.Sprintf("keep the contents of %s until catena_master_chains_below_factor is 0", path)
		if c.tooFewStores {
			keep += "; if its own directory is lost for good, " + replaceCommand(c.id.String())
		}
		return keep
	case c.damagedElsewhere && c.damaged && !c.rebuilt && !c.noIdentity:
		return "it may have the only intact copies of data that is damaged on other stores, so delete none of its files; " + c.replacement(path, broken)
	case c.damagedElsewhere:
		const keep = "keep its directory unless its disk is lost for good: it may have the only intact copies of data that is damaged on other stores"
		return joinAdvice(keep, c.replacement(path, broken))
	}
	return c.replacement(path, broken)
}

// replacement returns how to replace a store that no chain needs, or "" if it should not be replaced.
func (c *absence) replacement(path string, broken bool) string {
	switch {
	case !c.found.IsZero(), c.otherCluster:
		return "if it is lost for good, " + replaceCommand(c.id.String())
	case c.hidden:
		return fmt.Sprintf("if its data is lost for good, run `catena store replace %.8s %s --ignore-mounts`: the mounted disk is filled from the other stores", c.id, path)
	case c.rebuilt:
		return ""
	case c.removed, c.olderCopy:
		return "otherwise, " + emptyAdvice(path)
	case c.noIdentity:
		return "if that fails, " + emptyAdvice(path)
	case c.damaged:
		return "if the repair fails, " + emptyAdvice(path)
	case c.unmounted:
		return fmt.Sprintf("if it is lost for good, mount an empty disk in its place, and create the empty directory %s if it is missing: %s", path, filledAtOnce)
	case c.used && !broken, c.denied:
		return ""
	case c.unwatched:
		return "if it is lost for good, " + replaceCommand(c.id.String())
	}
	where := "in its place"
	if c.gone {
		where += ", on a new disk if it had its own"
	}
	return fmt.Sprintf("if it is lost for good, put an empty directory %s: %s; or %s", where, filledAtOnce, replaceCommand(c.id.String()))
}

// replaceOrRemove returns the commands for a lost store. It offers a removal if no chain needs the store.
func (c *absence) replaceOrRemove() string {
	if !c.complete {
		return replaceCommand(c.id.String())
	}
	return fmt.Sprintf("%s, or `catena store remove %.8s` to go on without it", replaceCommand(c.id.String()), c.id)
}

// filledAtOnce ends the advice about an empty directory in the place of a store that is down.
const filledAtOnce = "it is filled from the other stores, without a restart"

// replaceCommand returns the command that replaces a store with a directory at another path.
func replaceCommand(id string) string {
	return fmt.Sprintf("run `catena store replace %.8s DIR` with an empty directory on another disk", id)
}

// swapAdvice returns instructions for replacing the disk of a working store.
func swapAdvice(s *admin.Store) string {
	return fmt.Sprintf("%s, or stop the server, mount an empty disk at %s, and start: it is filled from the others", replaceCommand(s.ID), s.Path)
}

func emptyAdvice(path string) string {
	return fmt.Sprintf("move everything in %s to another disk, so that it is empty: %s", path, filledAtOnce)
}

// masterAdvice returns the advice about a live store whose master is dead, or "" if there is none.
// If the masters have enough voters in other directories, only a damaged log needs one.
func masterAdvice(r *replacements, i int) string {
	s, st, path := &r.st.Stores[i], r.st, r.stores[i].Path
	at := slices.IndexFunc(st.Voters, func(v master.VoterStatus) bool { return v.Store == s.ID && v.Role == master.RoleDead })
	if at < 0 || !s.Alive {
		return ""
	}
	if st.Voters[at].ResetRequest != 0 {
		return "the log of its master is damaged; the other masters refill it once they have a leader; keep its directory, and check its disk"
	}
	enough := st.VotersReady >= st.VotersWanted
	if !st.Voters[at].Damaged {
		if enough {
			return ""
		}
		if st.Voters[at].Denied {
			return fmt.Sprintf("its master may not open its files; give %s and all files in it to the server's user with chown -R, and restart", path)
		}
		return "its master has stopped, and comes back at a restart"
	}
	damaged := "the log of its master is damaged, and the running server cannot repair it; "
	if enough {
		damaged += "another directory has taken its place, so this is not urgent; "
	}
	if why := r.whyKeep(i); why != "" {
		return damaged + "do not empty or replace its directory yet: " + why
	}
	return damaged + fmt.Sprintf("%s, or stop the server, move everything in %s elsewhere, and start with the empty directory: "+
		"store and master are filled from the others; keep the old files until catena_master_chains_below_factor is 0", replaceCommand(s.ID.String()), path)
}

// hangAdvice returns the advice about a live store whose disk hangs. awaited is set if the server waits for it,
// because too few others respond.
func hangAdvice(awaited bool) string {
	if awaited {
		return "too few disks respond, so writes wait; they continue by themselves when the disks respond, without a restart; " +
			"if this lasts, look for a frozen file system (`fsfreeze -u` ends that), a fault of the storage that the disks share, and an overloaded machine"
	}
	return "its disk does not respond, so writes to its chains wait; if this lasts 15 seconds, they go on without it; " +
		"look for errors with dmesg and smartctl"
}

// accessAdvice returns the advice about a live store whose directory is inaccessible.
func accessAdvice(path string) string {
	return fmt.Sprintf("the server cannot use its directory, so writes that need a new file wait; "+
		"give it access again to %s and the directories above: the store then continues by itself, without a restart; "+
		"after 15 seconds, the other stores go on without it if they can", path)
}

// slowAdvice returns what a slow disk means, and how to find the cause or replace it.
func slowAdvice(r *replacements, i int) string {
	s := &r.stores[i]
	check := fmt.Sprintf("its disk is slow, so all writes to its %d chains are slow; "+
		"look for errors with dmesg and smartctl, and for other programs that use the disk; ", s.Replicas)
	if r.sharesDisk(i) {
		return check + "if it is failing, stop the server and clone it to a new disk: other stores are on it too"
	}
	if why := r.whyKeep(i); why != "" {
		return check + "do not replace it yet: " + why
	}
	return check + "if it is failing, " + swapAdvice(s) + "; keep the old disk for a while"
}

// joinAdvice puts the more urgent advice before the other one. Either can be empty.
func joinAdvice(first, other string) string { return strings.Trim(first+"; "+other, "; ") }

// replacedAdvice returns the advice about a store that was replaced, although some chains have no other
// copy that works. othersAway is set if other stores are away, which may have such a copy. hiddenAt is the path
// whose disk hides the store, or empty.
func replacedAdvice(chains, groups int, othersAway bool, hiddenAt string) string {
	advice := fmt.Sprintf("no store in use has a complete copy of %d chains, but this one may have; ", chains)
	if chains == 0 {
		advice = fmt.Sprintf("the stores in use have too few shards of %s, but this one may have more; ", phrase.CountOf(groups, "coding group"))
	}
	if othersAway {
		advice += "first bring back the stores that are away; if that is not enough, use this one again; "
	}
	find := "mount its old disk at a path of its own"
	if hiddenAt != "" {
		find = fmt.Sprintf("unmount the disk at %s, move the directory below it to a path of its own, mount the disk again", hiddenAt)
	}
	return advice + "to use it again, stop the server, " + find + ", and start once with --replaced-store DIR, " +
		"where DIR is its directory there, and DIR added to the other directories; if that disk is lost for good, " + lossAdvice(chains)
}

// refilledAdvice returns the advice about a store that was created empty, for the time in which chains are down.
// onlyCopies is the number of working chains that have no other copy.
func refilledAdvice(path string, onlyCopies int) string {
	text := fmt.Sprintf("%s was missing at a start, so it was created empty; the old one may have the data of the chains that are down; "+
		"if it still exists, do not use `catena force`: stop the server, move the new one elsewhere, put the old one back, and restart; "+
		"keep the new one until no chain is below its factor, because it may have later writes", filepath.Join(path, identity.StoreFolder))
	if onlyCopies > 0 {
		text += fmt.Sprintf("; the new one has the only working copy of %s, so first let other stores copy them, or download their objects", phrase.CountOf(onlyCopies, "chain"))
	}
	return text
}

// lastCopyAdvice returns the advice about a live store that has the only working copy of some chains, or one of the last
// copies of chains that are down. It is empty if there are none. With a factor of 1, each copy is the only one.
func lastCopyAdvice(s *master.StoreStatus, factor uint8, hasDamagedObjects bool) string {
	var working, down string
	if n := OnlyChains(s) - s.DownCopies; n > 0 && factor > 1 {
		working = fmt.Sprintf("it has the only working copy of %s: do not touch its disk or its directory until other stores have them too (copies that were on a failing store, or are damaged, do not count)", phrase.CountOf(n, "chain"))
		if hasDamagedObjects { // if no member of a chain is intact, OnlyCopy counts it for each
			working = fmt.Sprintf("no other store has an intact copy of all data of %s: do not touch its disk or its directory; "+
				"first follow the advice about the damaged objects, if they need any: waiting does not repair them", phrase.CountOf(n, "chain"))
		}
	}
	if s.DownCopies > 0 {
		down = fmt.Sprintf("%s down, and it may have the newest copy that is left of them: do not touch its disk or its directory until they work again; "+
			"the list of chains says what they need", phrase.CountText(int64(s.DownCopies), "chain is", "chains are"))
	}
	return joinAdvice(joinAdvice(working, down), lastShardsAdvice(s.NeededShards))
}

// stuckWithout is like stuckChains, but returns "" if the return of a store would not help: only chains that are down are stuck,
// and it has no copy of them.
func stuckWithout(st *master.Status, s *master.StoreStatus) string {
	lacksMember := func(c master.ChainStatus) bool { return c.Unwritable && !c.Down }
	if !st.Leader.IsZero() && s.OnlyCopy == 0 && !slices.ContainsFunc(st.Below, lacksMember) {
		return ""
	}
	return stuckChains(st)
}

// stuckChains describes what is down because too few copies work, or returns "".
// A tablet without enough copies serves no reads either.
func stuckChains(st *master.Status) string {
	if st.Tablets == 0 && st.Leader.IsZero() && len(st.Nodes) <= 1 {
		return "nothing can be read or written until the masters have a leader"
	}
	unwritable, tablets := st.Unwritable-countUnwritable(st, chain.KindCoded), countUnwritable(st, chain.KindIndex)
	if unwritable <= 0 {
		return ""
	}
	why := "have too few working copies until enough lost stores are back or other stores have copied them"
	if slices.ContainsFunc(st.Below, func(c master.ChainStatus) bool { return c.Partitioned }) {
		why = "have too few working copies that reach each other; check the network between the hosts too"
	}
	if st.Leader.IsZero() {
		why = "cannot continue without their lost stores while the masters have no leader"
	}
	if tablets == 0 {
		return fmt.Sprintf("%d chains accept no writes: they %s", unwritable, why)
	}
	return fmt.Sprintf("reads and writes of the objects in %d of %d tablets are down: %d chains %s", tablets, st.Tablets, unwritable, why)
}

// countUnwritable returns the number of chains of a kind that take no writes.
func countUnwritable(st *master.Status, kind chain.Kind) (n int) {
	for i := range st.Below {
		if c := &st.Below[i]; c.Unwritable && c.Config.Kind == kind {
			n++
		}
	}
	return n
}
