package main

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/identity"
	"catena/master"
	"catena/objectd"
	"catena/objectd/expiry"
	"catena/objectd/gc"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// This file collects what only a node itself knows about its stores. The masters know the rest.

// measureTimeout is how long a status request waits for the disks' space.
const measureTimeout = time.Second

// nodeView is what a node reports for `catena status`. It travels as JSON, so a release may only add fields.
type nodeView struct {
	Stores        map[chain.StoreID]storeView
	Ignored       []admin.IgnoredDir
	StateDirError string
	// Coded is its setting --coded.
	Coded chain.Code `json:",omitzero"`
	// HasLeader is set if the node is in contact with a leader of the masters.
	HasLeader bool
	// Unreachable has the nodes that it has just failed to connect to.
	Unreachable []chain.NodeID
	// MasterDiskFull is set if it has a master but no stores, and a directory has less than minMasterSpace.
	MasterDiskFull bool
	// DeadVoters has its voters that have stopped. Without a leader, other nodes may not know of them.
	DeadVoters []master.VoterStatus
	// Awaited is set if so many disks hang that the node waits for them.
	Awaited bool
	// Release is the space of the deleted objects that the node removes, or nil if it removes none. Freeing is set if it
	// has removed some in the last seconds.
	Release *gc.PendingRelease
	Freeing bool
	// DamagedObjects has the objects without an intact copy that its stores know of.
	DamagedObjects []objectd.DamagedObject
	// MalformedRows has the first rows that its replicas cannot decode.
	MalformedRows []objectd.MalformedRow
	// Expiry is the state of its worker for lifecycle rules.
	Expiry expiry.Status
	// Copies has the contents of its replicas, and the rates of its joiners.
	Copies objectd.CopyReport
	// The remaining fields are those of its gateway.
	Inflight          int64
	MissingReads      uint64
	AuditLogError     string
	DamagedIdentities int
}

// storeView is what a node knows about one of its recorded stores.
type storeView struct {
	Path string
	// Used is set if the node has opened the directory. Lost is set if the start did not find the store.
	Used bool
	Lost identity.Lost
	// Hidden is set if the disk of a later store hides it, and Refilled if it was created empty at a start.
	Hidden, Refilled bool
	// NeedsJoin is set if the node could not start with an empty directory in its place.
	NeedsJoin bool
	// Unwatched is set if the node does not look for an empty directory in its place.
	Unwatched bool
	// AwaitsDeletion is set until the node has tried to delete the store after its removal. DeleteError is why the last attempt failed.
	AwaitsDeletion bool
	DeleteError    string
	// ReplaceError is why the empty directory at its path has not replaced it.
	ReplaceError string
	// Space is nil if the disk does not respond. Free is like Space.Free, but negative if the reserve is short.
	Space       *admin.Space
	Free        int64
	LacksInodes bool
	// Slow and Hanging are how long the disk has been slow or has hung, or nil.
	Slow, Hanging *time.Duration
	// Inaccessible is why the directory cannot be used.
	Inaccessible string
	Failure      failure
	// Scrub is nil unless the store works.
	Scrub *admin.Scrub
}

// failure classifies the error that has stopped a store. See absence for the meanings.
type failure struct {
	Starved, Hung, Removed, Truncated, Gone, Damaged, Rebuilt, Denied, OtherFolder bool
}

func failureOf(err error) failure {
	return failure{
		Starved: vfs.IsNoSpace(err), Hung: errors.Is(err, objectd.ErrHung), Removed: store.IsRemoved(err), Truncated: store.IsTruncated(err),
		Gone: errors.Is(err, vfs.ErrMoved), Damaged: store.IsDamage(err), Rebuilt: store.IsRebuilt(err), Denied: errors.Is(err, fs.ErrPermission),
		OtherFolder: isOtherFolder(err),
	}
}

// isOtherFolder reports whether a store has found the identity of another one. A missing identity has a cause.
func isOtherFolder(err error) bool {
	e, ok := errors.AsType[*store.Error](err)
	return ok && e.Kind == store.ErrIdentity && e.Err == nil
}

// diskSpace is the space on the disks, and how they respond.
type diskSpace struct {
	// space lacks the stores whose disks do not respond.
	space map[chain.StoreID]store.Stats
	// pendingRelease is the space that deleted objects still take, or nil if it is unknown.
	pendingRelease *gc.PendingRelease
	// slow holds the slow stores, with the time for which they have been slow.
	slow map[chain.StoreID]time.Duration
	// hanging holds the stores whose disks hang, with the time for which no call has finished.
	hanging map[chain.StoreID]time.Duration
	// inaccessible holds the stores whose directories cannot be used, with the reasons.
	inaccessible map[chain.StoreID]error
	// awaited is set if so many disks hang that the server waits for them.
	awaited bool
	// masterDiskFull is the result of isMasterDiskFull.
	masterDiskFull bool
}

// measure returns the space on the disks that respond within measureTimeout.
func (srv *server) measure(ctx context.Context) diskSpace {
	if srv.Node == nil {
		return diskSpace{masterDiskFull: srv.isMasterDiskFull(ctx)}
	}
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	// The release rows are read first, because a disk that hangs takes Stats the whole time.
	released := srv.pendingRelease(ctx)
	return diskSpace{
		space: srv.Node.Stats(ctx), pendingRelease: released, slow: srv.Node.Slow(),
		hanging: srv.Node.Hanging(), awaited: srv.Node.AwaitsDisks(), inaccessible: srv.Node.Inaccessible(),
	}
}

// pendingRelease returns the space of deleted objects. After half of measureTimeout it returns
// what was counted so far, so that measure can still answer in time.
func (srv *server) pendingRelease(ctx context.Context) *gc.PendingRelease {
	ctx, cancel := context.WithTimeout(ctx, measureTimeout/2)
	defer cancel()
	out, err := srv.Removal.PendingRelease(ctx)
	if err != nil {
		srv.Log.Debug("cannot count all space of deleted objects", "err", err) // Partial is set
	}
	return &out
}

// viewOf returns the view of this node.
func (srv *server) viewOf(m diskSpace) *nodeView {
	v := &nodeView{
		Stores: map[chain.StoreID]storeView{}, Ignored: ignoredDirs(srv.Identity.Plan()), StateDirError: firstLine(srv.Identity.StateDirError()),
		Awaited: m.awaited, Release: m.pendingRelease, HasLeader: srv.HasLeader(), MasterDiskFull: m.masterDiskFull,
	}
	v.DeadVoters, v.Coded = srv.deadVoters(), srv.Config.Coded
	if srv.network != nil {
		v.Unreachable = srv.network.Endpoint.Unreachable()
	}
	if srv.Backend != nil {
		v.Inflight, v.MissingReads = srv.Backend.InflightBytes(), srv.Backend.MissingReads()
	}
	if parts := srv.Access.Load(); parts != nil {
		v.AuditLogError, v.DamagedIdentities = firstLine(parts.Audit.Err()), parts.Directory.Damaged()
	}
	if srv.Node == nil {
		return v
	}
	v.DamagedObjects, v.MalformedRows = srv.Node.DamagedObjects(admin.MaxDamagedObjects), srv.Node.MalformedRows()
	v.MalformedRows = v.MalformedRows[:min(len(v.MalformedRows), admin.MaxMalformedRows)]
	v.Freeing, v.Expiry = srv.Removal.IsFreeing(), srv.Expiry.Status()
	v.Copies = srv.Node.CopyReport()
	rec := srv.Identity.Record()
	for _, s := range rec.Stores {
		v.Stores[s.ID] = srv.storeViewOf(&rec, s, m)
	}
	v.addScrubs(srv.Node.ScrubStatus())
	return v
}

// storeViewOf merges the identity record, the state of a store and the space on its disk.
func (srv *server) storeViewOf(rec *identity.Record, s identity.Store, m diskSpace) storeView {
	plan := srv.Identity.Plan()
	v := storeView{
		Path: s.Path, Used: slices.ContainsFunc(plan.Use, func(u identity.Use) bool { return u.Store == s.ID }),
		Hidden: rec.IsHidden(s.ID), Refilled: srv.Node.Refilled(s.ID), NeedsJoin: rec.Shared && !srv.Identity.StartsWithout(s.ID),
		Failure: failureOf(srv.Node.Failure(s.ID)), Unwatched: !srv.Identity.LooksAt(s.ID),
		AwaitsDeletion: srv.dirs.awaitsDeletion(s.ID), DeleteError: srv.dirs.deletions.get(s.ID), ReplaceError: srv.dirs.replacements.get(s.ID),
	}
	if lost, ok := plan.FindLost(s.ID); ok {
		v.Lost, v.Path = lost, lost.Store.Path // another store may be at the recorded path now
	}
	if sp, ok := m.space[s.ID]; ok {
		v.Space, v.Free, v.LacksInodes = spaceFor(sp, srv.dirs.get(s.ID).device, srv.Config.QuarantineGrace), sp.Free, sp.LacksInodes
	}
	if d, ok := m.slow[s.ID]; ok {
		v.Slow = &d
	}
	if d, ok := m.hanging[s.ID]; ok {
		v.Hanging = &d
	}
	if err := m.inaccessible[s.ID]; err != nil {
		v.Inaccessible = err.Error()
	}
	return v
}

// ignoredDirs returns the directories that the server was started with but does not use, also those
// below disks. It leaves out those of absent stores, because the status of the store explains them.
func ignoredDirs(p identity.Plan) (out []admin.IgnoredDir) {
	absent := map[string]bool{}
	for _, l := range p.Lost {
		if s, _ := p.Record.Find(l.Store.ID); s.InUse() {
			absent[l.Store.Path] = true
		}
	}
	for _, d := range p.Ignored {
		if d.Covered || !absent[d.Path] {
			out = append(out, admin.IgnoredDir(d))
		}
	}
	return out
}

// firstLine returns the first line of an error, or "" for nil. Joined errors have a line for each directory.
func firstLine(err error) string {
	if err == nil {
		return ""
	}
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

func spaceFor(sp store.Stats, on device, grace time.Duration) *admin.Space {
	out := &admin.Space{
		Used: sp.Used, Free: max(sp.Free, 0), Kept: sp.Kept, Total: sp.Total, LogWaits: sp.LogWaits, Device: on.number, Disk: on.disk, Machine: on.machine,
		Chunks: sp.Chunks, ChunkBytes: sp.ChunkBytes, Damaged: sp.Damaged, DamagedReads: sp.DamagedReads, Quarantined: sp.Quarantined,
		QuarantinedBytes: sp.QuarantinedBytes, Reserved: sp.ReservedBytes, FreeSegments: sp.FreeSegmentBytes, Failing: sp.Failing,
		Dead: sp.Dead, NearlyFull: sp.NearlyFull,
	}
	if sp.Quarantined > 0 {
		out.QuarantinedUntil = toSecond(sp.QuarantinedLast.Add(grace))
	}
	return out
}
