package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
	"catena/master"
	"catena/master/state"
	"catena/objectd/store"
)

// Three full stores each referred to the advice about the others, although deleting was the remedy.
func TestFullStoresDoNotReferToEachOther(t *testing.T) {
	s := adminapi.Store{State: "live", Alive: true, Full: true, Replicas: 45}
	f := fullness{outage: true}
	require.NotContains(t, fullAdvice(&s, f), "other stores")
	require.Contains(t, fullAdvice(&s, f), "those in the other chains can make room")
	f.othersAway = true
	require.Contains(t, fullAdvice(&s, f), "first follow the advice about the other stores")
}

// A client that overwrote one part had filled the disks, and the only advice was to delete objects.
func TestAFullStoreSaysThatSpaceIsBeingFreed(t *testing.T) {
	s := adminapi.Store{State: "live", Alive: true, Full: true, Replicas: 45}
	require.NotContains(t, fullAdvice(&s, fullness{}), "overwrites")
	require.Regexp(t, "being freed right now.*overwrites.*to free space", fullAdvice(&s, fullness{freeing: true}))
	require.Contains(t, fullAdvice(&s, fullness{freeing: true, releasing: 48 << 20}), "48.0MiB more", "it lacks what is being freed")
}

// Noncurrent versions had filled the disk, and the advice was to delete objects, which only adds markers.
func TestAFullStoreMentionsVersions(t *testing.T) {
	advice := func(feature uint32) string {
		s := adminapi.Store{State: "live", Alive: true, Full: true, Replicas: 45}
		d := adviser{st: &master.Status{Feature: feature}, views: &ClusterView{}}
		return fullAdvice(&s, d.fullnessOf(&s, StoreView{}))
	}
	require.Regexp(t, "delete objects.*a plain delete frees nothing.*catena du", advice(chain.FeatureVersions))
	require.NotContains(t, advice(chain.FeatureVersions-1), "versioning")
}

func TestAJoinerOfAChainThatIsDownIsNoCopyInProgress(t *testing.T) {
	plan := func(down bool) string {
		var b strings.Builder
		printPlan(&b, adminapi.Status{Leader: "a", Trouble: []adminapi.Chain{{Syncing: make([]adminapi.Replica, 1), Down: down}}})
		return b.String()
	}
	require.Contains(t, plan(false), "copies in progress")
	require.NotContains(t, plan(true), "copies in progress")
}

func TestAFailedStoreIsNoSpareMaster(t *testing.T) {
	st := master.Status{Leader: chain.StoreID{1}, Stores: make([]master.StoreStatus, 3)}
	for i, role := range []string{"leader", "spare", "spare"} {
		id := chain.StoreID{byte(i + 1)}
		st.Stores[i].ID, st.Stores[i].State = id, chain.StoreLive
		st.Voters = append(st.Voters, master.VoterStatus{Store: id, Role: role})
	}
	require.Len(t, mastersOf(&st, &ClusterView{}), 3)
	st.Stores[2].Broken = true
	require.Len(t, mastersOf(&st, &ClusterView{}), 2)
}

// The summary looked healthy while every upload failed.
func TestTheSummaryNamesFullChains(t *testing.T) {
	st := fixture.TwoHosts()
	require.NotContains(t, statusText(t, st), "FULL")
	st.Full = 30
	require.Contains(t, statusText(t, st), "data: all objects have 2 copies\nspace: FULL: 30 of 30 chains refuse new objects")
}

// Operators were told to delete objects where that freed nothing, or only much later than promised.
func TestAFullStorePromisesOnlyWhatDeletesAchieve(t *testing.T) {
	s := adminapi.Store{State: "live", Alive: true, Full: true, Space: &adminapi.Space{Device: "8:1"}}
	beside := func(device string) string {
		other := adminapi.Store{Replicas: 45, Space: &adminapi.Space{Device: device}}
		return fullAdvice(&s, fullnessOf([]adminapi.Store{s, other}, s.Space, -50<<20, nil))
	}
	require.NotContains(t, beside("8:2"), "delete objects")
	require.Contains(t, beside("8:2"), "needs up to 122.0MiB more", "the reserve, a segment and a chunk")
	require.Contains(t, beside("8:1"), "delete objects")
	s.Replicas = 45
	require.Contains(t, fullAdvice(&s, fullness{}), "within seconds")
	require.Contains(t, fullAdvice(&s, fullness{hasNetwork: true}), "only after --release-grace")
}

// A running master had lost its disk, and the only advice was not to stop it.
func TestADeadVoterWithoutAStoreHasAdvice(t *testing.T) {
	st := fixture.TwoHosts()
	st.Masters = append(st.Masters, adminapi.Master{Store: fixture.FullID("eeee"), Node: fixture.FullID("2222"), Role: master.RoleDead})
	require.Contains(t, statusText(t, st), "join a new master with an empty directory, and run `catena node remove 22220000`")
	st.Masters[1].Store = fixture.FullID("d1bb")
	require.NotContains(t, statusText(t, st), "join a new master")
}

// A disk whose repair had ended was named as a cause of the next loss.
func TestARepairedStoreIsNoCause(t *testing.T) {
	on := func(n byte) adminapi.Replica { return adminapi.Replica{Store: chain.StoreID{n}} }
	st := adminapi.Status{Factor: 3, Trouble: []adminapi.Chain{{Serving: []adminapi.Replica{on(1), on(2)}, Former: []adminapi.Replica{on(3), on(4)}}}}
	require.Equal(t, "has failed", storeCause(st, adminapi.Store{ID: fixture.FullID("03"), State: "failed"}, time.Time{}))
	require.Empty(t, storeCause(st, adminapi.Store{ID: fixture.FullID("04"), State: "failed"}, time.Time{}))
	st.Stores = slices.Repeat([]adminapi.Store{{State: "live", Alive: true}}, st.Factor)
	require.Contains(t, storeCause(st, adminapi.Store{ID: fixture.FullID("04"), State: "absent", WaitedUntil: time.Unix(60, 0)}, time.Unix(0, 0)), "unless it returns")
}

// Regression: the summary promised new copies of chains that had no copy left.
func TestNoRepairIsPromisedWithoutASource(t *testing.T) {
	now := time.Now()
	absent := adminapi.Store{State: "absent", OnlyCopy: 4, WaitedUntil: now.Add(time.Minute)}
	st := adminapi.Status{Factor: 1, Unwritable: 4, Stores: []adminapi.Store{absent, {State: "live", Alive: true}}}
	require.Equal(t, "is absent, and may have the only copy of 4 chains: waiting does not help, so bring it back", storeCause(st, absent, now))
}

// Regression: the empty successors of replaced stores were blamed for chains that they had never had.
func TestOnlyAStoreThatCanHelpIsAskedBack(t *testing.T) {
	st := &master.Status{Leader: chain.StoreID{1}, Unwritable: 1, Below: []master.ChainStatus{{Unwritable: true, Down: true}}}
	successor, old := master.StoreStatus{Away: &master.Away{}}, master.StoreStatus{OnlyCopy: 1}
	old.State = chain.StoreReplaced
	st.Stores = []master.StoreStatus{successor, old}
	require.Empty(t, stuckWithout(st, &successor))
	require.Contains(t, StoresOf(st, &ClusterView{}, nil, nil)[1].Next, "but this one may have; to use it again")

	st.Below[0].Down = false
	require.Contains(t, stuckWithout(st, &successor), "accept no writes")
}

// Regression: after two folders were swapped, the advice was to restart without a change, or to empty the directory.
func TestAdviceForTheFolderOfAnotherStore(t *testing.T) {
	require.False(t, FailureOf(&store.Error{Kind: store.ErrIdentity, Err: store.ErrDamaged}).OtherFolder)
	advice := absentAdvice.first(absent(broken, func(a *absence) { a.view.Failure = FailureOf(&store.Error{Kind: store.ErrIdentity}) }))
	require.Contains(t, advice, "/d2/store belongs to another store, so keep it")
	require.NotContains(t, advice, "empty directory")
}

// Regression: the operator was told both to put the old folder back and not to touch the directory.
func TestARefilledStoreMayGetItsOldFolderBack(t *testing.T) {
	st := &master.Status{Factor: 2, Below: []master.ChainStatus{{Down: true}}, Stores: []master.StoreStatus{{Alive: true, OnlyCopy: 1, DownCopies: 1}}}
	views := &ClusterView{Nodes: map[chain.NodeID]*NodeView{{}: {Stores: map[chain.StoreID]StoreView{{}: {Refilled: true}}}}}
	d := &adviser{st: st, views: views, stores: []adminapi.Store{{Path: "/d1"}}}
	d.advise(&replacements{st: st, stores: d.stores})
	require.Equal(t, refilledAdvice("/d1", 0), d.stores[0].Next)

	st.Stores[0].OnlyCopy, d.stores[0].Next = 3, ""
	d.advise(&replacements{st: st, stores: d.stores})
	require.Contains(t, d.stores[0].Next, "the only working copy of 2 chains")
}

func TestAFullStoreWithoutChainsIsNotToldToDeleteObjects(t *testing.T) {
	for _, short := range []int64{0, 10 << 20} {
		advice := fullAdvice(&adminapi.Store{}, fullness{hasNoObjects: true, short: short})
		require.Contains(t, advice, "deleting objects frees nothing here")
		require.NotContains(t, advice, "delete objects")
	}
}

// Regression: nothing warned that a forced start lets a removed store delete the files that it has kept.
func TestStatusNamesRemovedStoresThatMayHaveTheLastCopies(t *testing.T) {
	st := adminapi.Status{Stores: []adminapi.Store{{ID: "1111000000", Path: "/d4", Removed: true, Deleting: true}}}
	require.NotContains(t, statusText(t, st), "/d4")
	st.Trouble = []adminapi.Chain{{Down: true}}
	require.Regexp(t, "removed store 11110000.*/d4.*before you use `catena force`", statusText(t, st))
}

func TestStatusMentionsABlockedDrain(t *testing.T) {
	st := adminapi.Status{Leader: "1111000000", Stores: []adminapi.Store{{ID: "1111000000", Intent: adminapi.ActionRemove, Replicas: 2}}}
	require.Contains(t, statusText(t, st), "a drain is unfinished")
}

// adviceWhileAway returns the advice about an absent store that has no voter.
func adviceWhileAway(s master.StoreStatus) string {
	s.ID, s.Away = chain.StoreID{4}, &master.Away{}
	st := &master.Status{Leader: chain.StoreID{1}, Chains: 45, Stores: []master.StoreStatus{s}}
	st.Voters = []master.VoterStatus{{Store: st.Leader, Role: master.RoleLeader}}
	return StoresOf(st, &ClusterView{}, nil, []chain.StoreID{st.Leader})[0].Next
}

// Regression: status advised bringing back a store that a restore had given up, which erased the writes that only it had.
func TestAStoreThatARestoreGaveUpIsCopiedFirst(t *testing.T) {
	var s master.StoreStatus
	require.NotContains(t, adviceWhileAway(s), "first copy")
	s.Reason = state.ReasonGivenUp
	require.Regexp(t, "`catena restore give-up`.*first copy its directory.*to bring it back", adviceWhileAway(s))
}

// Regression: after a drained disk was unplugged as advised, status asked for it back and did not name the removal.
func TestAnUnpluggedDrainedStoreIsToBeRemoved(t *testing.T) {
	var s master.StoreStatus
	s.Intent = chain.IntentDrain
	require.Contains(t, adviceWhileAway(s), "catena store remove 04000000")
	require.NotContains(t, adviceWhileAway(s), "empty")
	for _, needed := range []master.StoreStatus{{Replicas: 1}, {OnlyCopy: 1}, {GivenUp: 1}} {
		needed.Intent = chain.IntentDrain
		require.NotContains(t, adviceWhileAway(needed), "store remove")
	}
}

// Regression: after a disk had failed, a drained store took its copies but not its vote, and nothing said why.
func TestStatusSaysThatADrainKeepsAVoteVacant(t *testing.T) {
	spare := adminapi.Store{ID: "aaaa2000ffff", State: "live", Alive: true, Intent: adminapi.ActionDrain}
	st := adminapi.Status{Leader: "bbbb", VotersReady: 2, VotersWanted: 3, Stores: []adminapi.Store{spare}, Masters: []adminapi.Master{{Store: spare.ID, Role: master.RoleSpare}}}
	require.Contains(t, drainedVoterAdvice(st), "`catena store drain --cancel aaaa2000`")
	st.VotersReady = 3
	require.Empty(t, drainedVoterAdvice(st))
	st.VotersReady, st.Stores[0].Intent = 2, ""
	require.Empty(t, drainedVoterAdvice(st), "it is about to vote")
}

// Regression: a new disk was mounted in the place of a drained one. The advice to unplug and erase the old one named only that path.
func TestAdviceAboutAnOldDiskProtectsTheOneInItsPlace(t *testing.T) {
	old := adminapi.Store{ID: "aaaa1000ffff", Path: "/d1", State: "replaced", Intent: adminapi.ActionDrain, Drained: true}
	st := adminapi.Status{Stores: []adminapi.Store{old, {ID: "bbbb2000ffff", Path: "/d1", State: "live", Alive: true, Space: &adminapi.Space{Machine: "boot"}}}}
	text := DrainedText(st, old)
	require.Contains(t, text, "keep the one that is at /d1 now, which has store bbbb2000")
	require.NotContains(t, text, "unplug")
}

// Regression: a deleted directory shared its disk with two voters. Its removal advised to unplug and erase that disk.
func TestAnUnknownDiskIsNotCalledSafeToUnplug(t *testing.T) {
	down := adminapi.Store{ID: "aaaa1000ffff", Path: "/a/3", State: "failed"}
	st := adminapi.Status{Stores: []adminapi.Store{down, {ID: "bbbb2000ffff", Path: "/a/1", State: "live", Alive: true, Space: &adminapi.Space{Device: "7:1"}}}}
	require.Contains(t, UnplugAdvice(st, down), "cannot tell which disk it is on")
	require.Contains(t, UnplugAdvice(st, st.Stores[1]), "cannot tell whether its disk also has /a/3", "the one that is down may have the only copies")
}

// Regression: without a leader, status counted down to a repair that could not begin.
func TestNoRepairIsPromisedWithoutALeader(t *testing.T) {
	require.NotZero(t, absent(awaited).waitedUntil())
	require.Zero(t, absent(awaited, leaderless).waitedUntil())
}

// Regression: `status --wait` succeeded with all disks full. The runbook then restarts the server, which does not start.
func TestAFullClusterIsNotReadyForARestart(t *testing.T) {
	st := adminapi.Status{Leader: "leader", Chains: 45, Factor: 3, MapVersion: 1}
	require.NoError(t, CheckAwaited(st, true))
	st.Full = 45
	require.ErrorContains(t, CheckAwaited(st, true), "disks are full")
}

// Regression: with one disk lost and another full, status kept advising an empty directory, which the server could not record.
func TestAFullDiskIsNamedAsTheObstacleToAReplacement(t *testing.T) {
	lost, other := chain.StoreID{1}, chain.StoreID{2}
	node := &NodeView{Stores: map[chain.StoreID]StoreView{lost: {}, other: {Path: "/d2", Space: &adminapi.Space{Total: 1 << 30, Kept: minReserve}}}}
	require.Empty(t, replaceObstacles(lost, node))
	node.Stores[other].Space.Kept = 0
	node.Stores[lost] = StoreView{ReplaceError: "no majority"}
	require.Regexp(t, "^FIRST FREE SPACE on the disk of /d2.*not used yet: no majority$", replaceObstacles(lost, node))
}

// Regression: a replacement disk was too small and filled up. Status said that nothing fits on the old one, and advised to delete objects.
func TestAFullStoreNamesTheDrainThatKeepsItFull(t *testing.T) {
	stores := []adminapi.Store{
		{ID: fixture.FullID("aa"), State: "live", Alive: true, Full: true, Replicas: 8},
		{ID: fixture.FullID("bb"), State: "live", Alive: true, Intent: adminapi.ActionRemove, Replicas: 37},
	}
	d := adviser{st: &master.Status{Balanced: true}, views: &ClusterView{}, stores: stores}
	advice := fullAdvice(&stores[0], d.fullnessOf(&stores[0], StoreView{}))
	require.Contains(t, advice, "`catena store drain --cancel bb000000`")
	require.NotContains(t, advice, "they do not fit")
	require.Contains(t, idlePlanText(adminapi.Status{Full: 8, Stores: stores}), "a drain is unfinished")
}

// Regression: status promised new copies within ten minutes, although the only other store was full or drained.
func TestNoRepairIsPromisedWithoutAStoreForIt(t *testing.T) {
	now := time.Now()
	absent, live := adminapi.Store{State: "absent", WaitedUntil: now.Add(time.Minute)}, adminapi.Store{State: "live", Alive: true, Replicas: 45}
	causeWith := func(spare adminapi.Store) string {
		spare.State, spare.Alive = "live", true
		return storeCause(adminapi.Status{Factor: 3, Stores: []adminapi.Store{absent, live, live, spare}}, absent, now)
	}
	require.Contains(t, causeWith(adminapi.Store{}), "created elsewhere")
	require.Equal(t, "is absent", causeWith(adminapi.Store{Full: true}))
	require.Equal(t, "is absent", causeWith(adminapi.Store{Intent: adminapi.ActionDrain}))
}

// A drain showed "about a second" for as long as a chunk had no intact copy.
func TestCopiesHaveNoEstimateWhileObjectsAreDamaged(t *testing.T) {
	st := adminapi.Status{CopySeconds: 1, Copies: &adminapi.Copies{Repairs: 1, RepairSeconds: 1, Moves: 1, BytesLeft: 1}, DamagedObjects: make([]adminapi.DamagedObject, 1)}
	var b strings.Builder
	printCopies(&b, st)
	require.Contains(t, b.String(), "no estimate while objects are damaged")
	require.NotContains(t, b.String(), "a second")
}

// Only stores reported their space, so the status was silent until the master had stopped.
func TestStatusNamesTheFullDiskOfAMaster(t *testing.T) {
	id := chain.NodeID{1}
	st := &master.Status{Nodes: []master.NodeStatus{{Node: chain.Node{ID: id, Host: "m1"}}}}
	var b strings.Builder
	printNodes(&b, adminapi.Status{Nodes: nodesOf(st, &ClusterView{Nodes: map[chain.NodeID]*NodeView{id: {MasterDiskFull: true}}})})
	require.Contains(t, b.String(), "on host m1 is FULL")
}

// The operator was sent to the host that had left its chains first, although its return changed nothing.
func TestStatusNamesTheStoresThatEndAnOutage(t *testing.T) {
	st := &master.Status{Leader: chain.StoreID{9}, Stores: make([]master.StoreStatus, 2), Below: []master.ChainStatus{{Down: true}}}
	for i := range st.Stores {
		s := &st.Stores[i]
		s.ID, s.State, s.OnlyCopy, s.DownCopies, s.Away = chain.StoreID{byte(i + 1)}, chain.StoreFailed, 1, 1, &master.Away{}
	}
	st.Below[0].Config.Recoverable = []chain.ReplicaID{{Store: st.Stores[1].ID}}
	out := adminapi.Status{Stores: StoresOf(st, &ClusterView{}, nil, nil), Trouble: []adminapi.Chain{{Down: true}}}
	require.Contains(t, out.Stores[0].Next, "cannot restart them")
	require.Contains(t, out.Stores[0].Next, "do not empty or replace its directory")
	require.Contains(t, out.Stores[1].Next, "which are down without it")
	var b strings.Builder
	printCauses(&b, out, time.Now())
	require.Contains(t, b.String(), "they have the newest copies: 02000000 ()\n")

	st.Stores[0].OnlyCopy++ // of a chain that serves from a damaged member
	require.False(t, isStale(st, &st.Stores[0]))
}

// The summary said that chains refuse new objects, and the advice about their store that it accepts them.
func TestTheSummaryAgreesThatAStoreHasRoomAgain(t *testing.T) {
	summary := func(free int64) string {
		var b strings.Builder
		store := adminapi.Store{State: "live", Alive: true, Full: true, Space: &adminapi.Space{Free: free}}
		printSummary(&b, adminapi.Status{Chains: 45, Full: 45, Stores: []adminapi.Store{store}}, time.Now())
		return b.String()
	}
	require.Contains(t, summary(0), "FULL")
	require.Contains(t, summary(enoughRoom+1), "have room again")
}

// Two voters had died of full disks. A gateway showed all nodes as alive, and only the advice to restore a backup was left.
func TestAGatewayShowsDeadVotersWithoutALeader(t *testing.T) {
	id := chain.NodeID{1}
	dead := master.VoterStatus{Store: chain.StoreID{2}, Role: master.RoleDead, Reason: "no space left on device"}
	st := &master.Status{Nodes: []master.NodeStatus{{Node: chain.Node{ID: id, Host: "m1"}}}}
	views := &ClusterView{Nodes: map[chain.NodeID]*NodeView{id: {DeadVoters: []master.VoterStatus{dead}}}}
	var b strings.Builder
	printClusterMasters(&b, adminapi.Status{Nodes: nodesOf(st, views), Masters: mastersOf(st, views)})
	require.Contains(t, b.String(), "dead      02000000 on m1 (no space left on device)")
	require.Contains(t, b.String(), "fix this error and restart its node")
}

// The advice about an empty store was to remove its node, although another store of that node had the only copy of most chains.
func TestNoRemovalIsAdvisedForANodeWithAnOnlyCopy(t *testing.T) {
	node := chain.NodeID{7}
	st := &master.Status{
		Leader: chain.StoreID{9}, Factor: 3, BelowFactor: 1, Stores: make([]master.StoreStatus, 2), Below: []master.ChainStatus{{Down: true}},
		Nodes: []master.NodeStatus{{Node: chain.Node{ID: node}}, {Alive: true}},
	}
	for i := range st.Stores {
		s := &st.Stores[i]
		s.ID, s.Node, s.State, s.OnlyCopy, s.Away = chain.StoreID{byte(i + 1)}, node, chain.StoreFailed, i, &master.Away{}
	}
	advice := StoresOf(st, &ClusterView{}, nil, nil)[0].Next
	require.Contains(t, advice, "do not remove its node")
	require.NotContains(t, advice, "catena node remove")
	require.NotContains(t, advice, "its chains lack")
}

// A chain lacked only the chunk of a deleted object, and the advice was to put the failed disk back.
func TestNoOldDiskIsNeededForADeletedObject(t *testing.T) {
	text := func(resolved bool) string {
		st := adminapi.Status{Trouble: []adminapi.Chain{{Next: state.OldDiskRemedy}}, DamagedObjects: []adminapi.DamagedObject{{Resolved: resolved}}}
		OmitOldDiskRemedy(&st)
		return st.Trouble[0].Next
	}
	require.Contains(t, text(true), "this ends after --release-grace")
	require.Contains(t, text(false), "put it back")
}

// During an outage, a deleted object was reported as damaged again.
func TestDamageThatCannotBeCheckedIsMarked(t *testing.T) {
	var b strings.Builder
	printDamagedObjects(&b, []adminapi.DamagedObject{{Key: "k"}})
	require.NotContains(t, b.String(), "cannot be checked")
	printDamagedObjects(&b, []adminapi.DamagedObject{{Key: "k", Unchecked: true}})
	require.Contains(t, b.String(), "may already be replaced or deleted")
}
