package status

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/master"
	"catena/master/state"
	"catena/objectd/store"
	"catena/s3api/conversion"
)

// empties matches any advice to put an empty directory in the place of a disk.
const empties = "store replace|store remove|so that it is empty|mount an empty disk|put an empty directory"

func all(changes ...func(*world)) func(*world) {
	return func(w *world) {
		for _, change := range changes {
			change(w)
		}
	}
}

// These changes are about the last disk of withLostDisk.

func seen(change func(*StoreView)) func(*world) { return func(w *world) { w.view(3, change) } }
func foundAs(s datadir.State) func(*world)      { return seen(func(v *StoreView) { v.Lost.State = s }) }
func failed(f failure) func(*world) {
	return all(broken, seen(func(v *StoreView) { v.Failure, v.Used = f, true }))
}
func hungDisk(h adminapi.Hung) func(*world) {
	return all(failed(failure{Hung: true}), seen(func(v *StoreView) { v.Hung = &h }))
}
func broken(w *world)   { w.st.Stores[3].Away.Broken = true }
func onlyCopy(w *world) { w.st.Stores[3].OnlyCopy = 1 }
func complete(w *world) { w.st.Below, w.st.BelowFactor = nil, 0 }
func drained(w *world) {
	complete(w)
	w.st.Stores[3].Intent, w.st.Stores[3].Replicas = chain.IntentDrain, 0
}
func removing(w *world)        { w.st.Stores[3].Intent = chain.IntentRemove }
func damageElsewhere(w *world) { w.space(0).Damaged = 1 }
func hidden(w *world)          { w.view(3, func(v *StoreView) { v.Lost.Hidden = true }) }
func otherStore(w *world)      { w.view(3, func(v *StoreView) { v.Lost.Found = chain.StoreID{0xab} }) }
func liveStore(w *world)       { w.view(3, func(v *StoreView) { v.Lost.Found = chain.StoreID{1} }) }
func leaderless(w *world)      { w.st.Leader = chain.StoreID{} }

func withLostDisk() *world {
	w := newServer(4)
	w.lose(3)
	w.shorten(0, 1)
	return w
}

func TestAdviceAboutADiskThatIsAway(t *testing.T) {
	checkExamples(t, withLostDisk, []example{
		{"missing", all(), `^Disk /d3 is missing\..*\n  Next: Replace the disk.*\n +catena store replace 04000000 NEW_DIR\n`, ""},
		{"in its place", all(), "verbose: put an empty directory in its place", ""},
		{"unwatched", seen(func(v *StoreView) { v.Unwatched = true }), "store replace", "in its place"},
		{"only copy", onlyCopy, "Do not empty or replace its directory: some files cannot be read.*Bring the disk back", empties},
		{"only copy, broken", all(onlyCopy, broken), "Repair or remount", empties},
		{"stale", all(onlyCopy, func(w *world) { w.st.Stores[3].DownCopies = 1 }), "outdated, but may be the last ones", empties},
		{"no leader", leaderless, "Do not empty or replace its directory yet", empties + "|repair begins"},
		{"damage elsewhere", damageElsewhere, "unless the disk is lost for good: it may have the only intact copies", "Next: Replace"},
		{"not mounted", all(foundAs(datadir.Unmounted), seen(func(v *StoreView) { v.ReplaceError = "as intended" })),
			"^Disk /d3 was not mounted when the server started.*mount an empty disk.*Next: Mount it, and restart", "as intended"},
		{"read-only", foundAs(datadir.NotUsable), "Make /d3 writable.*dmesg", ""},
		{"other cluster", foundAs(datadir.OtherCluster), "Keep the contents of /d3, which belong to another cluster", "in its place"},
		{"hidden", hidden, "--ignore-mounts.*unmount the disk at /d3", ""},
		{"hidden only copy", all(hidden, onlyCopy), "unmount the disk at /d3", empties},
		{"other disk", otherStore, "Keep the contents of the disk at /d3.*has the data of disk ab000000", empties},
		{"other disk, not needed", all(otherStore, complete), "lost for good, run `catena store replace", "in its place"},
		{"other disk, too few", all(otherStore, func(w *world) { w.st.Factor = 4 }), "Keep the contents.*store replace", ""},
		{"old disk mounted over it", all(otherStore, hidden, complete), "Keep the contents", empties},
		{"live disk in its place", all(liveStore, damageElsewhere), "Do not empty /d3: disk 01000000 there is in use.*only intact copies", "in its place"},
		{"other folder", failed(FailureOf(&store.Error{Kind: store.ErrIdentity})), "Do not empty.*Keep /d3/store, which belongs to another disk", empties},
		{"denied", failed(failure{Denied: true}), "chown -R", empties + "|Repair or"},
		{"removed file", failed(failure{Removed: true}), "unless the server repairs it by itself", ""},
		{"removed last file", all(failed(failure{Removed: true}), onlyCopy), "do not stop the server yet.*/proc/PID/fd", empties},
		{"deleted last copy", all(failed(failure{Gone: true}), onlyCopy), "do not restart yet.*findmnt -T /d3", empties},
		{"truncated", all(failed(failure{Truncated: true}), onlyCopy), "was truncated", "Repair or"},
		{"damaged index", failed(failure{Damaged: true, Rebuilt: true}), "the server rebuilds it", empties},
		{"damaged index, full", all(failed(failure{Damaged: true, Rebuilt: true}), func(w *world) { w.st.Stores[3].Full = true }), "Free enough space", empties},
		{"damaged", failed(failure{Damaged: true}), "verbose: catena recover DIR.*so that it is empty", ""},
		{"damaged, as others", all(failed(failure{Damaged: true}), damageElsewhere), "Delete none of its files.*move everything in /d3", "unless the disk is lost"},
		{"damaged identity", all(foundAs(datadir.Damaged), damageElsewhere), "unless the disk is lost for good.*writes the identity file of /d3", ""},
		{"older copy", seen(func(v *StoreView) { v.Lost.State, v.Lost.OlderCopy = datadir.Damaged, true }), "newest state", "writes the identity"},
		{"hung", failed(failure{Hung: true}), "touch -a /d3 && sync /d3", ""},
		{"hung, and returns", hungDisk(adminapi.Hung{}), "returns by itself when it responds", "[Rr]estart the server when"},
		{"hung twice", hungDisk(adminapi.Hung{NotBefore: time.Unix(1<<32, 0)}), "not return by itself before .*restart the server when", "returns by itself"},
		{"hung, with an error", hungDisk(adminapi.Hung{Refusal: "why"}), "not return by itself: why.*restart the server when", "returns by itself"},
		{"starved", failed(failure{Starved: true}), "Free space on the disk, check that with `df`", ""},
		{"starved at the start", seen(func(v *StoreView) { v.Failure.Starved = true }), "^Disk /d3 is out of use.*has lost nothing.*delete a snapshot", "is missing"},
		{"no room for its log", seen(func(v *StoreView) { v.Used, v.Space = true, &adminapi.Space{Total: gib} }), "is out of use.*Other files take 1.0GiB.*log has room", empties},
		{"given up", seen(func(v *StoreView) { v.Lost.Store.GivenUp = true }), "another history.*Move everything in /d3", ""},
		{"force gave up writes", func(w *world) { w.st.Stores[3].GivenUp = 2 }, "`catena recover` gave up.*first copy its directory.*Next:", ""},
		{"restore gave it up", func(w *world) { w.st.Stores[3].Reason = state.ReasonGivenUp }, "a restore from a backup gave up.*first copy its directory", ""},
		{"accepted loss", func(w *world) { w.st.Stores[3].GivenUp, w.st.Stores[3].Kept = 5, 5 }, "until `catena lost release`", "` gave up|removes them"},
		{"drained", drained, "catena store remove 04000000", "empty"},
		{"being removed", all(removing, func(w *world) { w.forecast() }), "needs no replacement", "store replace"},
		{"being removed, but no place", all(removing, func(w *world) { w.forecast().Present.Obstacle = &state.Obstacle{Kind: state.TooFewDisks} }), "store replace", "needs no"},
		{"drained, but needed", all(drained, onlyCopy), "Do not empty", empties},
		{"drained, with writes", all(drained, func(w *world) { w.st.Stores[3].GivenUp = 1 }), "first copy its directory.*store remove", ""},
		{"another disk is full", all(func(w *world) { w.space(0).Kept = 0 }, seen(func(v *StoreView) { v.ReplaceError = "why" })), "FIRST FREE SPACE on the disk of /d0.*not used yet: why", ""},
		{"awaited", func(w *world) { w.st.Stores[3].Away.WaitLeft = time.Hour }, "The repair begins at", ""},
		{"awaited, too few disks", func(w *world) { w.st.Stores[3].Away.WaitLeft, w.st.Factor = time.Hour, 4 }, "The repair needs a disk", "repair begins"},
		{"others take its copies", func(w *world) {
			w.st.Stores[2].Replaces = chain.StoreID{9}
			w.shorten(0, 1).Config.Syncing = []chain.ReplicaID{{Store: chain.StoreID{3}}}
		}, "/d2 +03000000 +working", "being filled"},
	})
}

func TestAdviceAboutADiskInUse(t *testing.T) {
	slow := seen(func(v *StoreView) { v.Slow = new(time.Minute) })
	hangs := seen(func(v *StoreView) { v.Hanging = new(time.Minute) })
	failing := func(w *world) { w.space(3).Failing = true }
	draining := func(w *world) { w.st.Stores[3].Intent = chain.IntentDrain }
	damagedLog := func(w *world) { w.stopVoter(2); w.st.Voters[2].Damaged = true }
	replaced := func(w *world) {
		w.lose(3)
		w.shorten()
		w.st.Stores[3].State, w.st.Stores[3].OnlyCopy = chain.StoreReplaced, 1
	}
	refilled := all(seen(func(v *StoreView) { v.Refilled = true }), func(w *world) { w.shorten(); w.st.Stores[3].OnlyCopy, w.st.Stores[3].DownCopies = 1, 1 })
	resolved := func(w *world) {
		w.space(3).Damaged = 1
		w.then(func(st *adminapi.Status) {
			st.DamagedObjects = []adminapi.DamagedObject{{Bucket: "b", Key: "k", Resolved: true}}
		})
	}
	checkExamples(t, func() *world { return newServer(4) }, []example{
		{"inaccessible", seen(func(v *StoreView) { v.Inaccessible = "denied" }), "access to /d3", ""},
		{"hangs", hangs, "Reads and writes can hang.*goes on without it", ""},
		{"all hang", all(hangs, func(w *world) { w.views.Nodes[chain.NodeID{}].Awaited = true }), "frozen file system", ""},
		{"slow", slow, "verbose: If it is failing, run `catena store replace 04000000 NEW_DIR`.*mount an empty disk at /d3", ""},
		{"slow, needs a join", all(slow, seen(func(v *StoreView) { v.NeedsJoin = true })), "verbose: store replace", "mount an empty disk"},
		{"slow, only copy", all(slow, onlyCopy), "Do not empty.*Do not touch disk /d3", empties},
		{"slow, one copy", all(slow, onlyCopy, func(w *world) { w.st.Factor = 1 }), "first get a second one with `catena layout apply`", empties},
		{"had damage, one disk", func(w *world) {
			*w = *newServer(1)
			w.st.Factor, w.st.Stores[0].OnlyCopy, w.space(0).DamagedReads = 1, 1, 1
		}, "first get a second one with `catena store add NEW_DIR --apply`", "layout apply"},
		{"slow, shared", all(slow, func(w *world) { w.space(3).Device = "8:0" }), "clone it", empties},
		{"slow, damaged", all(slow, func(w *world) { w.space(3).Damaged = 1 }), "intact parts.*has damaged data.*Do not empty or replace any", empties},
		{"failing", failing, "Next: Add a disk", ""},
		{"failing, draining", all(failing, draining, func(w *world) { w.forecast() }), "Wait until its files have moved", ""},
		{"failing, blocked", all(failing, draining, func(w *world) { w.forecast().Present.Obstacle = &state.Obstacle{Kind: state.NoPlace} }), "Next: Add a disk", "Wait"},
		{"failing, stopped", all(failing, draining, func(w *world) { w.st.Forecast.Paused = true }), "plan resume", "Wait"},
		{"failing, drained", all(failing, drained), "catena store remove", ""},
		{"damaged and full", all(func(w *world) { w.fill(3); w.space(3).Damaged = 1 }), "cannot be repaired while it is full", ""},
		{"had damage", func(w *world) { w.space(3).DamagedReads = 1 }, "Remove no other working disk before this one.*catena scrub --wait", ""},
		{"verified", all(func(w *world) { w.space(3).DamagedReads = 1 }, seen(func(v *StoreView) { v.Scrub = &adminapi.Scrub{LastDamagedReads: 1} })),
			"^All files.*Warning: Disk /d3 has returned damaged data.*needs replacing if that recurs", "scrub --wait"},
		{"damaged files", all(resolved, func(w *world) { w.then(func(st *adminapi.Status) { st.DamagedObjects[0].Resolved = false }) }),
			"^Files are damaged on all disks in use. Some files cannot be read.*Do not empty or replace any", "has damaged data|Wait"},
		{"damaged files hold up a repair", all(resolved, func(w *world) {
			w.then(func(st *adminapi.Status) { st.DamagedObjects[0].Resolved, st.Below = false, 1 })
		}),
			"They can hold up repairs and drains.*Next: Bring back", ""},
		{"damage of deleted files", resolved, "^All files can be read.*no current file needs", "has damaged data|Bring back|Wait"},
		{"damage of kept versions", all(resolved, func(w *world) {
			w.then(func(st *adminapi.Status) {
				st.Replication = &adminapi.ReplicationOverview{Standby: &adminapi.StandbyStatus{State: adminapi.SitePromoted, Kept: adminapi.KeptTally{Versions: 1}}}
			})
		}), "^All files can be read.*stays until it expires", "has damaged data|Wait"},
		{"damaged log", damagedLog, "^Disk /d2 no longer keeps.*catena store replace 03000000", ""},
		{"damaged log, incomplete", all(damagedLog, func(w *world) { w.shorten(0, 1) }), "yet: some files lack a copy", empties},
		{"damaged log, another lost", all(damagedLog, func(w *world) { w.stopVoter(1) }), "from 2 of 3 disks, and 1 would be left", empties},
		{"damaged log, damage elsewhere", all(damagedLog, damageElsewhere), "yet: other disks may have damaged data", empties},
		{"log is refilled", all(damagedLog, func(w *world) { w.st.Voters[2].ResetRequest = 1 }), "keep its directory", empties},
		{"log of another user", func(w *world) { w.stopVoter(2); w.st.Voters[2].Denied = true }, "Give /d2 .* `chown -R`", empties},
		{"stopped voter", func(w *world) { w.stopVoter(2) }, "Next: Restart the server", empties},
		{"stopped voter, replaced", func(w *world) { w.stopVoter(2); w.st.VotersReady = 3 }, "^All files", "Restart"},
		{"drained spare", all(drained, func(w *world) { w.lose(2) }), "`catena store drain --cancel 04000000`", ""},
		{"replaced", replaced, "may have the last copy.*mount the old disk at a path of its own.*--replaced-store DIR", ""},
		{"replaced, below a disk", all(replaced, seen(func(v *StoreView) { v.Hidden = true })), "unmount the disk at /d3, move the directory below it", ""},
		{"replaced, but a restart may do", all(replaced, func(w *world) { w.lose(2); w.view(2, func(v *StoreView) { v.Failure.Rebuilt = true }) }), "rebuilds it", "--replaced-store"},
		{"replaced, and nothing is down", all(replaced, func(w *world) { w.shorten(0).Unwritable, w.st.Stores[3].OnlyCopy = true, 0 }), "not in place", "--replaced-store"},
		{"replaced long ago", all(replaced, func(w *world) { w.st.Stores[3].OnlyCopy = 0 }), "A replaced disk may still have", ""},
		{"removed", all(replaced, seen(func(v *StoreView) { v.AwaitsDeletion = true }), func(w *world) { w.st.Stores[3].Removed, w.st.Stores[3].OnlyCopy = true, 0 }),
			"removed disk /d3 may still have.*before you use `catena recover`", ""},
		{"refilled", refilled, "do not use `catena recover`.*put the old one back", "Do not touch|only working copy"},
		{"refilled, with later writes", all(refilled, func(w *world) { w.st.Stores[3].OnlyCopy = 3 }), "only working copy", ""},
	})
}

func TestAFullDiskAsksForDeletesLast(t *testing.T) {
	node := func(change func(*NodeView)) func(*world) {
		return func(w *world) { change(w.views.Nodes[chain.NodeID{}]) }
	}
	releasing := func(bytes int64) func(*world) {
		return func(w *world) {
			w.then(func(st *adminapi.Status) { st.Stores[3].Space.Releasing, st.Releasing = bytes, &adminapi.Releasing{} })
		}
	}
	quarantine := func(w *world) { w.space(3).Quarantined = 1 }
	const deletes = "delete files"
	checkExamples(t, func() *world { w := newServer(4); w.fill(3); w.forecast(); return w }, []example{
		{"full", all(), "^Disk /d3 is full. Files can be read, but uploads can fail.*only deleting the versions.*Next: Add a disk.*delete files", "Room for|release-grace"},
		{"before versions", func(w *world) { w.st.Feature = chain.FeatureVersions - 1 }, deletes, "deleting the versions"},
		{"all full", func(w *world) { w.st.Refusing = 2 }, "No room for large", ""},
		{"room again", func(w *world) { w.space(3).Free = gib }, "All files can be read and written.*space has just been freed", deletes},
		{"inodes", seen(func(v *StoreView) { v.LacksInodes = true }), "df -i", deletes},
		{"no reserve", func(w *world) { w.space(3).Kept = 0 }, "at once, or even deletes can stop", deletes},
		{"freeing", node(func(v *NodeView) { v.Freeing = true }), "before you delete anything", deletes},
		{"uploads", node(func(v *NodeView) { v.Inflight = gib }), "before you delete anything", deletes},
		{"enough is deleted", releasing(gib), "freed enough space", deletes},
		{"too little is deleted", releasing(1 << 20), "verbose: delete files.*free up to 1.0MiB", ""},
		{"outage", all(releasing(gib), func(w *world) { w.st.Unwritable = 1 }), "Deletes can fail or free nothing", "freed enough"},
		{"a drained disk has room", func(w *world) { w.st.Stores[0].Intent = chain.IntentDrain }, "drain --cancel 01000000", deletes},
		{"a removed disk had room", func(w *world) { w.st.Stores[0].Intent, w.st.Stores[0].State = chain.IntentRemove, chain.StoreReplaced }, deletes, "--cancel"},
		{"other files", func(w *world) { w.space(3).Used = 4 * gib }, "Other files take 5.0GiB", deletes},
		{"withheld space", func(w *world) { w.space(3).Used, w.space(3).Withheld = 4*gib, 5*gib }, deletes, "Other files"},
		{"no objects", func(w *world) { w.st.Stores[3].Replicas = 0 }, "frees nothing here", deletes},
		{"objects beside it", func(w *world) { w.st.Stores[3].Replicas, w.space(3).Device = 0, "8:0" }, deletes, "frees nothing here"},
		{"nothing can move", func(w *world) { w.st.Balanced = true }, "verbose: Replace it with a larger disk.*`catena store drain` moves", "Add a disk"},
		{"quarantine", quarantine, "catena quarantine drop", ""},
		{"quarantine is needed", all(quarantine, func(w *world) { w.shorten(0, 1) }), "removed once all files have their copies", "quarantine drop"},
		{"backlog", func(w *world) {
			w.then(func(st *adminapi.Status) {
				st.Events = eventsWith("queue", adminapi.TargetState{BacklogBytes: 20 << 20})
			})
		}, "events take 20.0MiB.*events remove hook:queue", ""},
	})
}

func TestAdviceAboutHosts(t *testing.T) {
	down := func(w *world) { w.stopHost(3); w.shorten(0, 1) }
	rejoined := func(w *world) {
		successor := w.st.Nodes[3]
		successor.ID, successor.Alive = chain.NodeID{9}, true
		w.st.Nodes = append(w.st.Nodes, successor)
	}
	left := func(w *world) { w.st.Nodes[3].Trust.Locked, w.st.Stores[3].Reason = true, state.ReasonGivenUp }
	checkExamples(t, func() *world { return newCluster(4) }, []example{
		{"down", down, "^Host h3 is down.*Start Catena.*lost for good, run `catena node remove 04000000`", "stop the server|Disk "},
		{"its error", down, "verbose: dial tcp: refused", ""},
		{"only copy", all(down, onlyCopy), "Do not empty, replace or remove the absent disks", "node remove"},
		{"damage elsewhere", all(down, damageElsewhere), "Keep the absent disks", "node remove"},
		{"joined again", all(down, rejoined), "has joined again.*catena node remove 04000000", "--join"},
		{"joined again, only copy", all(down, rejoined, onlyCopy), "Start Catena", "node remove"},
		{"joined again, no leader", all(down, rejoined, leaderless), "Start Catena", "node remove"},
		{"left by a recovery", all(down, rejoined, left, func(w *world) { w.st.Nodes[4].Host = "other" }), "Keep it switched off", "node unlock"},
		{"left by a recovery, and back", all(down, rejoined, left), "Do not start its old directories", "node unlock"},
		{"maintenance", all(down, func(w *world) { w.lose(2); w.st.Maintenance = map[chain.NodeID]int64{{4}: int64(time.Hour)} }), "bring it back as soon as you can", "node remove"},
		{"slow disk", seen(func(v *StoreView) { v.Slow = new(time.Minute) }), "verbose: Disk h3:/d3 is slow.*It is on host h3", ""},
		{"slow disk of a needed voter", func(w *world) { w.stopHost(2); w.view(1, func(v *StoreView) { v.Slow = new(time.Minute) }) }, "would lack a majority", empties},
		{"full", func(w *world) { w.fill(3) }, "only after `--release-grace`", ""},
		{"quarantine", func(w *world) { w.fill(3); w.space(3).Quarantined = 1 }, "verbose: quarantine drop.*quarantine list` on host h3", ""},
		{"quarantine without an API", func(w *world) { w.fill(3); w.space(3).Quarantined, w.st.Nodes[3].Roles = 1, chain.RoleStore }, "is full", "catena quarantine"},
		{"full disk of a master", func(w *world) { w.views.Nodes[chain.NodeID{2}].MasterDiskFull = true }, "records on host h1 is full", ""},
		{"dead voter without a disk", func(w *world) {
			w.views.Nodes[chain.NodeID{2}].DeadVoters = []master.VoterStatus{{Store: chain.StoreID{7}, Role: master.RoleDead, Reason: "no space"}}
			leaderless(w)
		}, "Host h1 no longer keeps.*No space.*catena node remove 02000000", ""},
		{"too few hosts", func(w *world) { w.st.Nodes[2].Host, w.st.Nodes[3].Host = "h1", "h1" }, "several copies on one host.*Host h1 has most copies", ""},
	})
}

func TestFindingsFollowTheForecast(t *testing.T) {
	fills := func(w *world) {
		w.st.Stores[3].Replaces = chain.StoreID{9}
		w.shorten(0, 1).Config.Syncing = []chain.ReplicaID{{Store: chain.StoreID{4}}}
	}
	blocked := func(o state.Obstacle) func(*world) { return func(w *world) { w.st.Layout.Present.Obstacle = &o } }
	tooSmall := blocked(state.Obstacle{Kind: state.DiskTooSmall, Store: chain.StoreID{4}, Has: 9 * gib, Needs: 17 * gib})
	wider := func(w *world) {
		w.st.Layout.IsBetter, w.st.Layout.Best.Layout.Code, w.st.Layout.Best.Total = true, chain.DefaultCode, 30*gib
	}
	copies := func(n uint8) func(*world) {
		return func(w *world) {
			best := w.st.Layout.Best
			w.st.Factor, w.st.Coding = n, nil
			w.forecast().Best, w.st.Layout.IsBetter = best, true
		}
	}
	codedOff := func(w *world) { w.views.Nodes[chain.NodeID{}].CodedOff = true }
	crowded := func(level string) func(*world) {
		return func(w *world) { w.st.Coding.Crowded = []state.CrowdedDomain{{Level: level, Name: "new"}} }
	}
	leaving := func(l adminapi.Leaving) func(*world) {
		l.Codes = []chain.Code{chain.DefaultCode}
		return func(w *world) { w.then(func(st *adminapi.Status) { st.Coding.Leaving = &l }) }
	}
	checkExamples(t, func() *world { w := newServer(4); w.code(2, 2); w.forecast(); return w }, []example{
		{"room", all(), `Room for about 5.0GiB of large files with the code 2\+2, of 20.0GiB`, "layout apply"},
		{"repair", fills, "^Disk /d3 is being filled.*Wait for the repair", "No repair"},
		{"repair without a forecast", all(fills, func(w *world) { w.st.Layout = nil }), "If this lasts", "Wait"},
		{"too small", all(fills, tooSmall, func(w *world) { w.fill(3) }), "^Disk /d3 is too small: it has 10.0GiB.* needs a disk of 19.0GiB. Files can.*Next: Replace it with a larger", "Wait|is full|being filled from"},
		{"no place for a lost disk", all(func(w *world) { w.lose(3); w.shorten(0, 1) }, blocked(state.Obstacle{Kind: state.TooFewDisks, Has: 3, Needs: 4})),
			"^Disk /d3 is missing. All files.*need 4 disks, and only 3", "Wait|more problem"},
		{"wider", wider, `With the erasure code 4\+2, about 10.0GiB more would fit.*catena layout apply`, "upgrade"},
		{"wider after an upgrade", all(wider, func(w *world) { w.st.Feature = chain.FeatureLayouts - 1 }), "First run `catena upgrade`", ""},
		{"wider, but copies by choice", all(wider, func(w *world) { w.st.Coding.Settings.IsDefault = false }), "Room", "layout apply"},
		{"wider, but coded off", all(copies(3), wider, codedOff), "Room", "layout apply"},
		{"wider, but a disk is away", all(wider, func(w *world) { w.lose(3) }), "is missing", "layout apply"},
		{"one copy", all(copies(1), codedOff), `only one copy.*Move to the code 2\+2.*catena layout apply`, "catena factor"},
		{"two copies on four disks", copies(2), `could survive the loss of any 2 disks.*Move to the code 2\+2`, "catena factor"},
		{"two copies after an outage", all(copies(2), func(w *world) { w.st.Layout.Best, w.st.Layout.IsBetter = w.st.Layout.Present, false }),
			"although there are disks for three.*catena layout apply --survive 2", "catena factor"},
		{"grown into a cluster", all(crowded("rack"), func(w *world) { w.st.Layout.IsBetter, w.st.Layout.Best.Survives.Host = true, true }),
			`With the code 2\+2, the files do not survive the loss of a host.*catena layout apply`, "spread widely"},
		{"crowded rack", crowded("rack"), `The loss of rack "new" makes files unreadable`, "loss of one disk"},
		{"new name of the host", all(crowded("host"), func(w *world) { w.lose(3) }), "is missing", "unreadable|spread widely"},
		{"given up", func(w *world) {
			w.st.Coding.Groups[0].Down, w.st.Losses = []chain.ChainID{10, 11, 12}, chain.Losses{{Chain: 10, Positions: []chain.ChainID{10}, Released: true}}
			w.st.Layout.Present.Obstacle = &state.Obstacle{Kind: state.TooFewDisks, Has: 3, Needs: 4}
		}, "need 4 disks.* All files can be read and written", "cannot be read|catena lost"},
		{"conversion lacks room", func(w *world) {
			w.views.Nodes[chain.NodeID{}].Shortage = &conversion.Shortage{Store: chain.StoreID{1}, Free: gib, Needed: 3 * gib}
		}, "held up by the room on disk /d0, which needs 2.0GiB more.*add a disk", "1.0GiB free"},
		{"leaving", leaving(adminapi.Leaving{Versions: adminapi.Tally{Objects: 2, Bytes: gib}}), "The layout is changing: 1.0GiB of files are left", ""},
		{"leaving is held up", leaving(adminapi.Leaving{
			Uploads: []adminapi.OpenUploads{{Bucket: "b", Count: 1}}, Unreadable: []adminapi.UnconvertedVersion{{Bucket: "b", Key: "k"}}, AwaitsLoss: true,
		}), `abort-uploads b --older-than 1d.*b "k".*catena lost release`, ""},
	})
}

func TestOnlyTheRoomOfASingleServerMakesAWaitHopeless(t *testing.T) {
	for kind, want := range map[state.ObstacleKind]bool{state.DiskTooSmall: true, state.NoRoom: true, state.TooFewDisks: false, state.DiskAway: false, state.NoPlace: false} {
		for _, w := range []*world{newServer(4), newCluster(4)} {
			w.forecast().Present.Obstacle = &state.Obstacle{Kind: kind}
			require.False(t, IsHopeless(w.status()), "nothing is awaited")
			w.shorten(0, 1)
			st := w.status()
			require.Equal(t, want && len(st.Nodes) == 0, IsHopeless(st), kind)
			st.Releasing = &adminapi.Releasing{Bytes: 1}
			require.False(t, IsHopeless(st))
		}
	}
}

// Whatever else is known about a disk that is away, nothing empties it while files or the masters need it. The plain text has each warning.
func TestANeededDiskIsNeverEmptied(t *testing.T) {
	facts := []func(*world){
		broken, complete, drained, hidden, otherStore, liveStore, damageElsewhere,
		foundAs(datadir.Missing), foundAs(datadir.Dead), foundAs(datadir.Damaged), foundAs(datadir.Unmounted), foundAs(datadir.OtherCluster), foundAs(datadir.NotUsable),
		failed(failure{Damaged: true}), failed(failure{Damaged: true, Rebuilt: true}), failed(failure{Denied: true}), failed(failure{Gone: true}), failed(failure{Hung: true}),
		failed(failure{Removed: true}), failed(failure{Starved: true}), failed(failure{Truncated: true}), failed(failure{OtherFolder: true}),
		onlyCopy, leaderless, func(w *world) { w.st.Stores[3].GivenUp = 1 }, func(w *world) { w.st.Stores[3].GivenUp, w.st.Stores[3].Kept = 1, 1 },
	}
	random, offered, offer := rand.New(rand.NewPCG(1, 2)), 0, regexp.MustCompile(empties)
	for range 3000 {
		w := withLostDisk()
		for range random.IntN(5) {
			facts[random.IntN(len(facts))](w)
		}
		st, s := w.status(), w.st.Stores[3]
		plain, next, remedy := plainText(t, st), st.Stores[3].Next, st.Stores[3].Remedy
		v, _ := w.views.store(s.ID)
		if s.OnlyCopy > 0 || st.Leader == "" || v.Failure.OtherFolder {
			require.False(t, offer.MatchString(next), next)
			require.Contains(t, plain, keepDirectory)
		} else if w.space(0).Damaged > 0 && offer.MatchString(next) && v.Lost.Found.IsZero() {
			require.Contains(t, plain, "only intact copies")
		}
		if remedy.Action != "" {
			offered++
			require.Zero(t, w.space(0).Damaged)
			require.Zero(t, v.Lost.Found)
		}
		require.Equal(t, s.GivenUp > s.Kept, strings.Contains(plain, "first copy its directory"), plain)
		require.Equal(t, s.Kept > 0, strings.Contains(plain, "catena export --given-up"), plain)
		if v.Failure.Gone && s.OnlyCopy > 0 {
			require.Contains(t, plain, "/proc/PID/fd")
		}
	}
	require.NotZero(t, offered)
}

// With two of three directories lost, status used to advise replacing both with empty ones. No start is possible then.
func TestNoAdviceToReplaceANeededMaster(t *testing.T) {
	id := func(n byte) chain.StoreID { return chain.StoreID{n} }
	recorded := []chain.StoreID{id(1), id(2), id(3)}
	now := func(roles ...string) (out []master.VoterStatus) {
		for i, r := range roles {
			out = append(out, master.VoterStatus{Store: id(byte(i + 1)), Role: r})
		}
		return out
	}
	require.Empty(t, VotersWithout(id(3), recorded, now("leader", "follower", "dead")))
	require.Empty(t, VotersWithout(id(4), recorded, now("leader", "follower", "dead", "spare")))
	require.Contains(t, VotersWithout(id(3), recorded, now("follower", "dead", "dead")), "2 of 3 disks, and 1 would be left; first bring back another lost directory")
	require.Contains(t, VotersWithout(id(2), recorded[:2], now("follower", "dead")), "clone it", "with two, both are needed, and no other one is lost")
	require.NotEmpty(t, VotersWithout(id(3), recorded, now("leader", "dead", "follower")), "its own vote does not count")
}
