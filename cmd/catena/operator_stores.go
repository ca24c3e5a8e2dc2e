package main

import (
	"cmp"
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
	"catena/objectd/gc"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// This file collects what `catena status` shows about the stores.

// measureTimeout is how long a status request waits for the disks' space.
const measureTimeout = time.Second

// diskSpace is the space on the disks.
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
}

// measure returns the space on the disks that respond within measureTimeout.
func (srv *server) measure(ctx context.Context) diskSpace {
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

// storesFor merges the masters' state, the identity record and the space on the disks.
func (srv *server) storesFor(st *master.Status, m diskSpace) []admin.Store {
	leftovers, releasing := srv.Masters.Leftovers(), m.releasing(srv.Node.Map())
	out := make([]admin.Store, len(st.Stores))
	for i := range st.Stores {
		s := &st.Stores[i]
		out[i] = srv.storeFor(s)
		l := leftovers[s.ID]
		if out[i].Leftover = l.Replicas; l.Waiting == 0 {
			out[i].LeftoverUntil = toSecond(l.Until)
		}
		if sp, ok := m.space[s.ID]; ok {
			out[i].Space = spaceFor(sp, srv.devices[s.ID], srv.Config.QuarantineGrace)
			out[i].Space.Releasing = min(releasing[s.ID], sp.ChunkBytes) // copies share their chunks
		}
		if slow, ok := m.slow[s.ID]; ok && s.Alive {
			out[i].SlowSince = toSecond(time.Now().Add(-slow))
		}
		if hangs, ok := m.hanging[s.ID]; ok && s.Alive {
			out[i].HangingSince = toSecond(time.Now().Add(-hangs))
		}
		if err := m.inaccessible[s.ID]; err != nil && s.Alive {
			out[i].Inaccessible, out[i].Reason = true, err.Error()
		}
	}
	srv.addAdvice(out, st, m)
	return out
}

// ignoredDirs returns the directories that the server was started with but does not use, also those
// below disks. It leaves out those of absent stores, because the status of the store explains them.
func ignoredDirs(p identity.Plan) (out []admin.IgnoredDir) {
	absent := map[string]bool{}
	for _, l := range p.Lost {
		if s, _ := p.Record.Find(l.Store.ID); !s.Replaced() {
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

// storeFor returns a store without its space, leftovers and advice.
func (srv *server) storeFor(s *master.StoreStatus) admin.Store {
	a := admin.Store{
		ID: s.ID.String(), State: storeState(s), Alive: s.Alive, Full: s.Full, Replicas: s.Replicas, OnlyCopy: s.OnlyCopy,
		Reason: cmp.Or(s.Seen, s.Reason),
	}
	if !s.Replaces.IsZero() {
		a.Replaces = s.Replaces.String()
	}
	rec, plan := srv.Identity.Record(), srv.Identity.Plan()
	if r, ok := rec.Find(s.ID); ok {
		a.Path = r.Path
	}
	if lost, ok := plan.FindLost(s.ID); ok {
		a.Path = lost.Store.Path // another store may be at the recorded path now
		if a.State == "absent" && lost.State == identity.Dead {
			a.State = "failed" // the masters know only that it is missing
		}
	}
	return a
}

// addAdvice sets what an operator should know about each store that is away, is full, is slow, hangs,
// has the last copy of a chain, or has a dead master beside it.
func (srv *server) addAdvice(out []admin.Store, st *master.Status, m diskSpace) {
	now, rec := time.Now(), srv.Identity.Record()
	lost := slices.ContainsFunc(st.Stores, func(s master.StoreStatus) bool { return s.Away != nil })
	damaged := slices.ContainsFunc(out, func(a admin.Store) bool { return a.Space != nil && a.Space.Damaged > 0 }) || mostDamaged(out) >= 0
	restarts := slices.ContainsFunc(st.Stores, func(s master.StoreStatus) bool { return s.Away != nil && store.IsRebuilt(srv.Node.Failure(s.ID)) })
	down := slices.ContainsFunc(st.Below, func(c master.ChainStatus) bool { return c.Down })
	plan := planReplacements(out, st, rec.Voters())
	for i := range out {
		s, a := &st.Stores[i], &out[i]
		switch {
		case s.State == chain.StoreReplaced && restarts: // a restart brings back other stores, which may be enough
		case s.State == chain.StoreReplaced && s.OnlyCopy > 0:
			hiddenAt := ""
			if rec.IsHidden(s.ID) {
				hiddenAt = a.Path
			}
			a.Next, a.Reason = replacedAdvice(s.OnlyCopy, lost, hiddenAt), ""
		case s.Away != nil:
			c := srv.absenceOf(s, st, now)
			c.damagedElsewhere, c.whyKeep = damaged, plan.whyKeep(i)
			c.otherFiles = otherFilesAdvice(a.Space, fullnessOf(out, a.Space, 0, nil).others)
			describeAbsence(a, *s.Away, c)
		case s.Full && s.Alive:
			f := fullnessOf(out, a.Space, m.space[s.ID].Free, releaseOf(m.pendingRelease))
			f.complete, f.outage, f.lacksInodes = st.BelowFactor == 0, st.Unwritable > 0, m.space[s.ID].LacksInodes
			f.othersAway = slices.ContainsFunc(st.Stores, func(o master.StoreStatus) bool { return o.Away != nil && o.State != chain.StoreReplaced })
			f.inflight, f.freeing = srv.Backend.InflightBytes(), srv.Removal.IsFreeing()
			f.stuck = st.Balanced && a.Leftover == 0 && slices.ContainsFunc(out, func(o admin.Store) bool { return o.Alive && !o.Full })
			a.Next = fullAdvice(a, f)
		}
		if s.Alive {
			addDiskAdvice(plan, i, m.awaited)
			a.Next = joinAdvice(masterAdvice(plan, i), a.Next)
			a.Next = joinAdvice(lastCopyAdvice(s, st.Factor), a.Next)
		}
		if down && srv.Node.Refilled(s.ID) {
			a.Next = joinAdvice(refilledAdvice(a.Path), a.Next)
		}
	}
}

// addDiskAdvice adds the advice about the disk of a live store that has returned damaged data, is slow, hangs, or is
// inaccessible.
func addDiskAdvice(plan *replacements, i int, awaited bool) {
	a := &plan.stores[i]
	switch {
	case a.Space == nil:
	case a.Space.Damaged > 0:
		a.Next = joinAdvice(damageAdvice(plan, i), a.Next)
	case a.Space.DamagedReads > 0:
		a.Next = joinAdvice(damagedReadsAdvice(plan, i), a.Next)
	}
	if !a.SlowSince.IsZero() {
		a.Next = joinAdvice(slowAdvice(plan, i), a.Next)
	}
	if a.Inaccessible {
		a.Next = joinAdvice(accessAdvice(a.Path), a.Next)
	} else if !a.HangingSince.IsZero() {
		a.Next = joinAdvice(hangAdvice(awaited), a.Next)
	}
}

// absenceOf returns the facts for the advice about a store that is away.
func (srv *server) absenceOf(s *master.StoreStatus, st *master.Status, now time.Time) absence {
	err := srv.Node.Failure(s.ID)
	plan := srv.Identity.Plan()
	lost, _ := plan.FindLost(s.ID)
	serving := 0
	for i := range st.Stores {
		if st.Stores[i].Alive && st.Stores[i].State != chain.StoreReplaced {
			serving++
		}
	}
	return absence{
		now: now, complete: st.BelowFactor == 0, leaderless: st.Leader.IsZero(), tooFewStores: serving < int(st.Factor), stuck: stuckChains(st), onlyCopy: s.OnlyCopy, givenUpWrites: s.GivenUp,
		used:       slices.ContainsFunc(plan.Use, func(u identity.Use) bool { return u.Store == s.ID }),
		starved:    vfs.IsNoSpace(err),
		hung:       errors.Is(err, objectd.ErrHung),
		removed:    store.IsRemoved(err),
		truncated:  store.IsTruncated(err),
		gone:       errors.Is(err, vfs.ErrMoved),
		damaged:    store.IsDamage(err) || lost.State == identity.Damaged,
		rebuilt:    store.IsRebuilt(err),
		full:       s.Full,
		unmounted:  lost.State == identity.Unmounted,
		readOnly:   lost.State == identity.NotUsable,
		dead:       lost.State == identity.Dead,
		denied:     errors.Is(err, fs.ErrPermission),
		found:      lost.Found,
		hidden:     lost.Hidden,
		olderCopy:  lost.OlderCopy,
		noIdentity: lost.State == identity.Damaged && !lost.OlderCopy,
		givenUp:    lost.Store.GivenUp,

		otherCluster: lost.State == identity.OtherCluster,
	}
}

// releasing returns the bytes of deleted objects on each store.
func (m diskSpace) releasing(cm *chain.Map) map[chain.StoreID]int64 {
	out := map[chain.StoreID]int64{}
	if m.pendingRelease == nil || cm == nil {
		return out
	}
	for id, n := range m.pendingRelease.Bytes {
		for _, r := range cm.Chains[id].Serving {
			out[r.Store] += n
		}
	}
	return out
}

// releaseOf returns when the space of deleted objects is freed. The caller sets the bytes.
func releaseOf(w *gc.PendingRelease) *admin.Releasing {
	if w == nil {
		return nil
	}
	return &admin.Releasing{From: w.From.UTC().Truncate(time.Second), Until: w.Until.UTC().Truncate(time.Second), Partial: w.Partial}
}

func spaceFor(sp store.Stats, on device, grace time.Duration) *admin.Space {
	out := &admin.Space{
		Used: sp.Used, Free: max(sp.Free, 0), Kept: sp.Kept, Total: sp.Total, LogWaits: sp.LogWaits, Device: on.number, Disk: on.disk,
		Chunks: sp.Chunks, ChunkBytes: sp.ChunkBytes, Damaged: sp.Damaged, DamagedReads: sp.DamagedReads, Quarantined: sp.Quarantined,
		QuarantinedBytes: sp.QuarantinedBytes, Reserved: sp.ReservedBytes, FreeSegments: sp.FreeSegmentBytes,
	}
	if sp.Quarantined > 0 {
		out.QuarantinedUntil = toSecond(sp.QuarantinedLast.Add(grace))
	}
	return out
}

// storeState returns the state of a store in one word. The masters' log marks any absent store
// as failed, but "failed" here means an I/O error, or damaged or lost files. Without a leader the log is
// not updated, so observed health takes precedence.
func storeState(s *master.StoreStatus) string {
	switch {
	case s.State == chain.StoreReplaced:
		return "replaced"
	case s.Broken || s.Away != nil && s.Away.Broken:
		return "failed"
	case s.State == chain.StoreFailed || s.Away != nil:
		return "absent"
	case s.State == chain.StoreLive:
		return "live"
	}
	return "unknown"
}
