package server

import (
	"context"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/objectd/gc"
	"catena/objectd/store"
)

// This file collects what only a node itself knows about its stores. The masters know the rest.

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

// measure returns the space on the disks that respond within MeasureTimeout.
func (srv *server) measure(ctx context.Context) diskSpace {
	if srv.Node == nil {
		return diskSpace{masterDiskFull: srv.isMasterDiskFull(ctx)}
	}
	ctx, cancel := context.WithTimeout(ctx, status.MeasureTimeout)
	defer cancel()
	// The release rows are read first, because a disk that hangs takes Stats the whole time.
	released := srv.pendingRelease(ctx)
	return diskSpace{
		space: srv.Node.Stats(ctx), pendingRelease: released, slow: srv.Node.Slow(),
		hanging: srv.Node.Hanging(), awaited: srv.Node.AwaitsDisks(), inaccessible: srv.Node.Inaccessible(),
	}
}

// pendingRelease returns the space of deleted objects. After half of MeasureTimeout it returns
// what was counted so far, so that measure can still answer in time.
func (srv *server) pendingRelease(ctx context.Context) *gc.PendingRelease {
	ctx, cancel := context.WithTimeout(ctx, status.MeasureTimeout/2)
	defer cancel()
	out, err := srv.Removal.PendingRelease(ctx)
	if err != nil {
		srv.Log.Debug("cannot count all space of deleted objects", "err", err) // Partial is set
	}
	return &out
}

// View implements operator.Local.
func (srv *server) View(ctx context.Context) *status.NodeView { return srv.viewOf(srv.measure(ctx)) }

// viewOf returns the view of this node.
func (srv *server) viewOf(m diskSpace) *status.NodeView {
	v := &status.NodeView{
		Stores: map[chain.StoreID]status.StoreView{}, Ignored: ignoredDirs(srv.Identity.Plan()), StateDirError: phrase.FirstLine(srv.Identity.StateDirError()),
		Awaited: m.awaited, Release: m.pendingRelease, HasLeader: srv.HasLeader(), MasterDiskFull: m.masterDiskFull,
	}
	v.DeadVoters, v.Coded, v.Keys = srv.deadVoters(), srv.Config.Coded, srv.keysView()
	v.RestingSince = srv.idle.RestingSince()
	v.Protections, v.CodedOff = srv.Config.Protections(), srv.Config.CodedOff
	if srv.network != nil {
		v.Unreachable = srv.network.Endpoint.Unreachable()
	}
	if srv.Backend != nil {
		v.Inflight = srv.Backend.InflightBytes()
		v.MissingReads, v.Unreadable = srv.Backend.UnrepairedReads(adminapi.MaxDamagedObjects)
	}
	if parts := srv.Access.Load(); parts != nil {
		v.AuditLogError, v.DamagedIdentities = phrase.FirstLine(parts.Audit.Err()), parts.Directory.Damaged()
		v.AuditWebhooks, v.People = parts.AuditWebhooks(), parts.People.Report()
	}
	if srv.Node == nil {
		return v
	}
	v.DamagedObjects, v.MalformedRows = srv.Node.DamagedObjects(adminapi.MaxDamagedObjects), srv.Node.MalformedRows()
	v.MalformedRows = v.MalformedRows[:min(len(v.MalformedRows), adminapi.MaxMalformedRows)]
	v.Freeing, v.Expiry = srv.Removal.IsFreeing(), srv.Expiry.Status()
	v.Copies, v.Shortage, v.Leaving = srv.Node.CopyReport(), srv.ConversionRoom.Shortage(), srv.LeavingReport()
	rec := srv.Identity.Record()
	for _, s := range rec.Stores {
		v.Stores[s.ID] = srv.storeViewOf(&rec, s, m)
	}
	v.AddScrubs(srv.Node.ScrubStatus())
	return v
}

// storeViewOf merges the identity record, the state of a store and the space on its disk.
func (srv *server) storeViewOf(rec *datadir.Record, s datadir.Store, m diskSpace) status.StoreView {
	plan := srv.Identity.Plan()
	v := status.StoreView{
		Path: s.Path, Used: slices.ContainsFunc(plan.Use, func(u datadir.Use) bool { return u.Store == s.ID }),
		Hidden: rec.IsHidden(s.ID), Refilled: srv.Node.Refilled(s.ID), NeedsJoin: rec.Shared && !srv.Identity.StartsWithout(s.ID),
		Failure: status.FailureOf(srv.Node.Failure(s.ID)), Unwatched: !srv.Identity.LooksAt(s.ID),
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
	if hung, ok := srv.dirs.hung.Load(s.ID); ok && s.InUse() {
		v.Hung, v.Failure.Hung = new(hung.(adminapi.Hung)), true
	}
	if err := m.inaccessible[s.ID]; err != nil {
		v.Inaccessible = err.Error()
	}
	return v
}

// ignoredDirs returns the directories that the server was started with but does not use, also those
// below disks. It leaves out those of absent stores, because the status of the store explains them.
func ignoredDirs(p datadir.Plan) (out []adminapi.IgnoredDir) {
	absent := map[string]bool{}
	for _, l := range p.Lost {
		if s, _ := p.Record.Find(l.Store.ID); s.InUse() {
			absent[l.Store.Path] = true
		}
	}
	for _, d := range p.Ignored {
		if d.Covered || !absent[d.Path] {
			out = append(out, adminapi.IgnoredDir(d))
		}
	}
	return out
}

func spaceFor(sp store.Stats, on device, grace time.Duration) *adminapi.Space {
	out := &adminapi.Space{
		Used: sp.Used, Free: max(sp.Free, 0), Kept: sp.Kept, Total: sp.Total, LogWaits: sp.LogWaits, Device: on.number, Disk: on.disk, Machine: on.machine,
		Chunks: sp.Chunks, ChunkBytes: sp.ChunkBytes, Damaged: sp.Damaged, DamagedReads: sp.DamagedReads, Quarantined: sp.Quarantined,
		QuarantinedBytes: sp.QuarantinedBytes, Reserved: sp.ReservedBytes, FreeSegments: sp.FreeSegmentBytes, Failing: sp.Failing,
		Dead: sp.Dead, NearlyFull: sp.NearlyFull, Withheld: sp.Withheld,
	}
	if sp.Quarantined > 0 {
		out.QuarantinedUntil = status.ToSecond(sp.QuarantinedLast.Add(grace))
	}
	return out
}
