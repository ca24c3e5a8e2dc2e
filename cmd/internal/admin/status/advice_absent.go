package status

import (
	"slices"

	"catena/chain"
	"catena/cmd/internal/node/datadir"
	"catena/master/state"
)

// absentAdvice is the advice about a store that is away. The first row that applies counts, here and in the tables below,
// unless their comment says "all".
var absentAdvice = table[*absence]{
	{"the others went on from an older state", func(a *absence) bool { return a.view.Lost.Store.GivenUp },
		func(a *absence) string {
			if slices.Contains([]datadir.State{datadir.Missing, datadir.Dead, datadir.Unmounted}, a.view.Lost.State) {
				return text("mount an empty disk in its place, and create the empty directory $path if it is missing: " + filledAtOnce + "; or $replace")(a)
			}
			return text("its data cannot be used any more; $empty")(a)
		}},
	{"a recovery went on without its node, and its host has a new one", func(a *absence) bool { return a.isLeftByRecovery() && a.hasNewNodeOnHost() },
		text("a recovery went on without its node $node, so do not start its old directories again; host $host now has another node")},
	{"a recovery went on without its node", (*absence).isLeftByRecovery,
		text("a recovery went on without host $host, so keep it switched off; a new host with --join TOKEN@HOST and empty directories gets the missing copies")},
	{"its node is alive, but does not respond to this one", func(a *absence) bool { return a.silentNode != nil && a.silentNode.Alive },
		inOrder(returnWarnings.all, meanings.first,
			text("its node at $address does not respond to this one; `catena status` on host $host, or its log, says how to bring the store back"))},
	{"its host is in maintenance, and the cluster works without it", func(a *absence) bool {
		return a.silentNode != nil && a.cluster.Maintenance[a.silentNode.ID] > 0 && !a.waitedUntil().IsZero() &&
			a.stuck == "" && !a.hasOnlyCopy() && a.successor() == nil
	}, inOrder(returnWarnings.all,
		text("host $host is in maintenance, so it is awaited until $until; when the work is done, start catena there with its directories as they are"))},
	{"its node is down", func(a *absence) bool { return a.silentNode != nil },
		inOrder(returnWarnings.all, meanings.first, nodeReplacements.first)},
	{"it is drained, and neither chains nor masters need it", func(a *absence) bool {
		return a.isDrained() && a.isComplete() && !a.isLeaderless() && !a.hasOnlyCopy() && a.whyKeep == "" && !a.hasDamageElsewhere() && returnWarnings.all(a) == ""
	}, text("it is drained, and every chain has all its copies without it; $remove")},
	{"its node responds", otherwise[*absence], inOrder(returnWarnings.all, meanings.first, returns.first, reasonsToKeep.first)},
}

// inOrder returns the advice of all parts.
func inOrder(parts ...func(*absence) string) func(*absence) string {
	return func(a *absence) (advice string) {
		for _, say := range parts {
			advice = joinAdvice(advice, say(a))
		}
		return advice
	}
}

const (
	copyFirst = ", and the server removes them when it is back: first copy its directory to another disk"
	// afterWait ends the sentence about the time until which chains wait for an absent store.
	afterWait  = ", unless another store has an older copy to update; after that, they are copied to other stores where possible"
	neverEmpty = "do not empty or replace its directory"
	// filledAtOnce ends the advice about an empty directory in the place of a store that is down.
	filledAtOnce = "it is filled from the other stores, without a restart"
)

// returnWarnings has all kinds of writes that were given up, and what the return of the store does to them.
var returnWarnings = table[*absence]{
	{"force gave up writes", func(a *absence) bool { return a.store.GivenUp > a.store.Kept },
		text("it may have the only copies of writes that `catena force` gave up in $givenUp chains" + copyFirst)},
	{"lost chains were given up", func(a *absence) bool { return a.store.Kept > 0 },
		text("it may have the only copies of $kept whose loss was accepted: if it returns, it keeps them for `catena export --given-up` until `catena lost release`")},
	{"a restore gave it up", func(a *absence) bool { return a.store.Reason == state.ReasonGivenUp && !hasHold(a.cluster.Losses) },
		text("it may have the only copies of writes that `catena restore give-up` gave up" + copyFirst)},
}

// meanings describes what the absence means for the store's chains.
var meanings = table[*absence]{
	{"its copies are stale", func(a *absence) bool { return isStale(a.cluster, a.store) },
		text("its copies of $onlyCopies chains that are down are stale, and cannot restart them; keep it in case the newer copies are lost")},
	{"it has only copies", (*absence).hasOnlyCopy, func(a *absence) string {
		return joinAdvice(onlyCopyMeaning(OnlyChains(a.store)), neededShardsMeaning(a.store.NeededShards))
	}},
	{"chains are stuck", func(a *absence) bool { return a.stuck != "" }, text("$stuck")},
	{"no master leads", (*absence).isLeaderless, text("its chains get no new copies: the masters have no leader until most of them are back")},
	{"no copy is missing", (*absence).isComplete, text("every chain has all its copies without it")},
	{"the missing copies were elsewhere", (*absence).isUnused, text("no chain that lacks a copy has had one on it")},
	{"it is drained of positions", func(a *absence) bool { return a.isDrained() && a.cluster.Coding != nil },
		text("it is drained, and holds no copies or positions")},
	{"no store can take its positions", func(a *absence) bool { return a.hasTooFewStores() && a.hasPositions() },
		text("its coding groups lack a position until it is back or replaced, or a store is added: no store may have two positions of a group")},
	{"no store can take its replicas", (*absence).hasTooFewStores,
		text("its chains lack a copy until it is back or another store takes them: there are too few other stores that have room and are not drained, " +
			"and a drained one gets copies only as a last resort")},
	// The disk failed before this process wrote to it, so the store can return with its data.
	{"chains wait for its dead disk", func(a *absence) bool { return !a.waitedUntil().IsZero() && a.view.Lost.State == datadir.Dead },
		text("its disk may still have all its data, so its chains wait until $until for a restart that can use it" + afterWait)},
	{"chains wait for it", func(a *absence) bool { return !a.waitedUntil().IsZero() },
		text("its chains run with one copy fewer and wait for it until $until" + afterWait)},
	{"chains are repaired", otherwise[*absence], text("any of its replicas that are still missing are rebuilt on other stores where possible")},
}

// returns describes how to bring the store back with its data.
var returns = table[*absence]{
	{"a mounted disk hides it", func(a *absence) bool { return a.view.Lost.Hidden },
		text("to bring it back, stop the server, unmount the disk at $path, and restart")},
	{"its directory has another store", (*absence).hasOtherStore, text("to bring it back, start with its own directory: $path has store $found")},
	{"its directory has another cluster", foundAs(datadir.OtherCluster),
		text("$path has a store of another cluster: keep its contents; to bring this store back, start with its own disk there")},
	{"its folder is that of another store", func(a *absence) bool { return a.view.Failure.OtherFolder },
		text("$folder belongs to another store, so keep it; to bring this one back, stop the server, move each such folder to the directory of its own store, and restart")},
	{"its disk was not mounted", foundAs(datadir.Unmounted), text("to bring it back, mount its disk and restart with $path")},
	{"its directory could not be written", foundAs(datadir.NotUsable),
		text("to bring it back, make $path writable and restart; if its files belong to another user, give them to the server's user with chown -R; " +
			"if it is read-only, the kernel may have found errors: check dmesg and the disk before you remount it read-write")},
	{"the server may not open its files", func(a *absence) bool { return a.view.Failure.Denied },
		text("to bring it back, give $path and all files in it to the server's user with chown -R, and restart")},
	{"a file was removed", func(a *absence) bool { return a.view.Failure.Removed },
		text("one of its files was removed or replaced, and the server may still have it open; the server repairs the store once all its chains go on without it; " +
			"if they cannot, do not stop the server yet: " +
			"find its removed .seg files with `ls -l /proc/PID/fd | grep deleted`, copy each /proc/PID/fd/NUMBER to its old name, and then restart; " +
			"a large store has only some of its files open")},
	{"its index is damaged on a full disk", func(a *absence) bool { return a.view.Failure.Rebuilt && a.store.Full },
		text("its index is damaged; to bring it back, free enough space on its disk for a second copy of the index, and restart the server: it rebuilds the index from the store's log")},
	{"its index is damaged", func(a *absence) bool { return a.view.Failure.Rebuilt },
		text("its index is damaged; the server rebuilds it from the store's log; if the store stays away, read the server's log, and restart")},
	{"its identity is damaged", (*absence).lacksIdentity, text("to bring it back, unless it is an older copy, start once with --rebuild-identity $path")},
	{"its directory has an older copy", func(a *absence) bool { return a.view.Lost.OlderCopy },
		text("to bring it back, mount the disk with its newest state at $path, and restart")},
	{"its data is damaged", (*absence).isDamaged,
		text("its data is damaged; the server repairs it once all its chains go on without it; if they cannot, see `catena store rebuild --help`")},
	{"a file was truncated", func(a *absence) bool { return a.view.Failure.Truncated },
		text("one of its files was truncated, and the chunks in it are lost unless other stores have them; " +
			"find out what changes its directory; the server repairs the store once all its chains go on without it; if they cannot, restart with $path as it is")},
	{"its disk hung", func(a *absence) bool { return a.view.Failure.Hung },
		text("to bring it back, restart the server with $path as it is when its disk responds again; " +
			"the server no longer tests that, but `touch -a $path && sync $path` returns once it does; if it does not, or the disk hangs again, repair or replace the disk")},
	{"its path leads elsewhere", func(a *absence) bool { return a.view.Failure.Gone },
		text("to bring it back, undo what has changed at $path, and restart: unmount a disk that was mounted over it, mount its own disk again, " +
			"or move the directory back; `findmnt -T $path` shows which disk is there now; " +
			"the server does not reopen the old store before that restart; if it was deleted, a restart does not bring it back, and frees the files that the server still has open in /proc/PID/fd")},
	{"it stopped on a full disk", func(a *absence) bool { return a.view.Failure.Starved },
		text("to bring it back, free space on its disk and restart; the server does not check that disk again, so check its free space with `df`")},
	{"its disk returned an error", func(a *absence) bool { return a.store.Away.Broken || a.view.Lost.State == datadir.Dead },
		text("to bring it back, repair or remount its disk and restart with $path as it is")},
	{"its log lacks room", func(a *absence) bool { return a.view.Used }, func(a *absence) string {
		return joinAdvice(a.otherFiles, "it rejoins them as soon as its log has room; if that takes minutes, restart the server")
	}},
	{"the start lacked its directory", otherwise[*absence], text("to bring it back, start with $path as it was")},
}

const (
	keepLive     = "store $found at $path is in use: do not empty it, and if you mount it elsewhere, start with that path too"
	keepContents = "keep the contents of $path until catena_master_chains_below_factor is 0"
	intactCopies = "may have the only intact copies of data that is damaged on other stores"
)

// reasonsToKeep describes whether the directory can be replaced. It offers a replacement only if the masters keep a majority and
// other stores have everything. Then it is safe also during an outage, and may be the only way to end that.
var reasonsToKeep = table[*absence]{
	{"its folder is that of another store", func(a *absence) bool { return a.view.Failure.OtherFolder }, text(neverEmpty)},
	{"it has only copies", (*absence).hasOnlyCopy, text(neverEmpty + "; if it is lost for good, $loss")},
	{"something must happen first", func(a *absence) bool { return a.whyKeep != "" }, text(neverEmpty + " yet: $whyKeep")},
	{"a live store is in its place", (*absence).hasLiveStore, func(a *absence) string {
		advice := keepLive
		if a.hasDamageElsewhere() {
			advice += "; the absent store " + intactCopies
		}
		if advice += "; if the absent store is lost for good, $replace"; a.isComplete() {
			advice += ", or `catena store remove $id` to go on without it"
		}
		return text(advice)(a)
	}},
	{"a disk with another store hides it", func(a *absence) bool { return a.view.Lost.Hidden && a.hasOtherStore() },
		text("keep the contents of that disk until catena_master_chains_below_factor is 0; after that, you can empty it, copy the store to it, and mount it again")},
	{"another store is there, and none can take the replicas", func(a *absence) bool { return a.hasOtherStore() && !a.isComplete() && a.hasTooFewStores() },
		text(keepContents + "; if its own directory is lost for good, $replace")},
	{"another store is there, and copies are missing", func(a *absence) bool { return a.hasOtherStore() && !a.isComplete() }, text(keepContents)},
	{"it and others have damage", func(a *absence) bool {
		return a.hasDamageElsewhere() && a.isDamaged() && !a.view.Failure.Rebuilt && !a.lacksIdentity()
	}, inOrder(text("it "+intactCopies+", so delete none of its files"), waysToReplace.first)},
	{"others have damage", (*absence).hasDamageElsewhere,
		inOrder(text("keep its directory unless its disk is lost for good: it "+intactCopies), waysToReplace.first)},
	{"nothing needs it", otherwise[*absence], waysToReplace.first},
}

// waysToReplace describes how to replace a store that no chain needs.
var waysToReplace = table[*absence]{
	{"its directory is taken", func(a *absence) bool { return a.hasOtherStore() || a.view.Lost.State == datadir.OtherCluster },
		text("if it is lost for good, $replace")},
	{"a mounted disk hides it", func(a *absence) bool { return a.view.Lost.Hidden },
		text("if its data is lost for good, run `catena store replace $id $path --ignore-mounts`: the mounted disk is filled from the other stores")},
	{"its index is damaged", func(a *absence) bool { return a.view.Failure.Rebuilt }, nothing[*absence]},
	{"it lacks newer files", func(a *absence) bool { return a.view.Failure.Removed || a.view.Lost.OlderCopy }, text("otherwise, $empty")},
	{"its identity is damaged", (*absence).lacksIdentity, text("if that fails, $empty")},
	{"its data is damaged", (*absence).isDamaged, text("if the repair fails, $empty")},
	{"its disk was not mounted", foundAs(datadir.Unmounted),
		text("if it is lost for good, mount an empty disk in its place, and create the empty directory $path if it is missing: " + filledAtOnce)},
	{"its disk works", func(a *absence) bool { return a.view.Used && !a.store.Away.Broken || a.view.Failure.Denied }, nothing[*absence]},
	{"its node does not watch its path", func(a *absence) bool { return a.view.Unwatched }, text("if it is lost for good, $replace")},
	{"its path leads elsewhere", func(a *absence) bool { return a.view.Failure.Gone },
		text("if it is lost for good, put an empty directory in its place, on a new disk if it had its own: " + filledAtOnce + "; or $replace")},
	{"its node watches its path", otherwise[*absence], text("if it is lost for good, put an empty directory in its place: " + filledAtOnce + "; or $replace")},
}

// nodeReturns has all that concerns the return of a node that is down. Nothing is known about its disks.
var nodeReturns = table[*absence]{
	{"its node is locked out", func(a *absence) bool { return a.silentNode.Trust.Locked }, text("its node is locked out, and cannot return before `catena node unlock $node`")},
	{"its node is down", func(a *absence) bool { return !a.silentNode.Trust.Locked },
		text("to bring it back, start catena on host $host with its directories as they are, or repair the network to $address; if its process runs but hangs, restart it")},
	{"its node is being removed", func(a *absence) bool { return a.silentNode.Intent == chain.IntentRemove },
		text("it is being removed, so it deletes its data once that is copied: to keep the node, first run `catena node drain --cancel $node`")},
	{"others have damage", (*absence).hasDamageElsewhere, text("keep its disks: they " + intactCopies)},
}

// nodeReplacements describes whether and how to go on without that node. Its return comes first, unless it has a successor.
var nodeReplacements = table[*absence]{
	{"it has only copies", (*absence).hasOnlyCopy, inOrder(nodeReturns.all, text(neverEmpty+"; if it is lost for good, $loss"))},
	{"its node has only copies", (*absence).nodeHasOnlyCopy, inOrder(nodeReturns.all, text("do not remove its node: see the advice about its other stores"))},
	{"its host has joined again", (*absence).hasRejoined,
		text("host $host has joined again as node $successor; `catena node remove $node` takes the old node out, and starts the repair if it still waits; " +
			"keep the old directories, if they still exist, until catena_master_chains_below_factor is 0")},
	{"a removal would not help", func(a *absence) bool {
		return a.isComplete() || a.isLeaderless() || a.isDrained() || a.silentNode.Intent != ""
	}, nodeReturns.all},
	{"no store can take its replicas", (*absence).hasTooFewStores,
		inOrder(nodeReturns.all, text("if the host is lost for good, add another with --join TOKEN@HOST, make room on a full one, or cancel a drain; then run `catena node remove $node`"))},
	{"other stores can take its replicas", otherwise[*absence],
		inOrder(nodeReturns.all, text("if the host is lost for good, `catena node remove $node` starts the repair now; if too few hosts remain, first add one with --join TOKEN@HOST"))},
}
