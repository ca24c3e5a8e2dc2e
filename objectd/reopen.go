package objectd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// This file brings back a store that failed because its files are damaged, or because its disk hung. The store gets a new disk
// value, so that no goroutine of the failed one can reach it.

// CanReopen reports whether ReopenDisk may be called for a store now. The masters must have committed its failure. If it needs
// a salvage, all chains must also go on without it: its files may be the last copy, and a salvage changes them.
func (n *Node) CanReopen(id chain.StoreID) bool {
	d, m := n.disks()[id], n.Map()
	if d == nil || m == nil || !d.isReported.Load() {
		return false
	}
	err := d.failure()
	hasFailed := func(s chain.Store) bool { return s.ID == id && s.State == chain.StoreFailed }
	return slices.ContainsFunc(m.Stores, hasFailed) && (errors.Is(err, ErrHung) || store.IsRepairable(err) && (store.IsRebuilt(err) || n.goOnWithout(id)))
}

// goOnWithout reports whether no chain counts on a store, and each has a complete replica on a live one.
// A replica leaves the recoverable set only when its chain can commit without it. A position may have no other store to go to,
// so it is enough that its group can decode its shards.
func (n *Node) goOnWithout(id chain.StoreID) bool {
	n.mapMu.Lock()
	defer n.mapMu.Unlock()
	m := n.Map()
	isOnStore := func(r chain.ReplicaID) bool { return r.Store == id }
	disks := n.disks()
	isLive := func(r chain.ReplicaID) bool {
		d := disks[r.Store] // this node knows that one of its stores has failed before the map shows it
		return m.IsLive(r.Store) && (d == nil || d.failure() == nil)
	}
	for _, c := range m.Chains {
		if c.Kind == chain.KindCoded {
			if !isUnused(m, &c) && !canDecode(m, &c, func(r chain.ReplicaID) bool { return !isOnStore(r) && isLive(r) }) {
				return false
			}
		} else if slices.ContainsFunc(slices.Concat(c.Serving, c.Syncing, c.Recoverable), isOnStore) || !slices.ContainsFunc(c.Settled, isLive) {
			return false
		}
	}
	return n.isCurrent
}

// isUnused reports whether a position's group has never taken a write, because one of its first members has yet to start. That
// member may be waiting for this store.
func isUnused(m *chain.Map, c *chain.Config) bool {
	return slices.ContainsFunc(append(c.Siblings(), c.Chain), func(id chain.ChainID) bool {
		position := m.Chains[id]
		return m.Pending[id] && position.Shard.Generation == 0
	})
}

// canDecode reports whether K positions of a chain's group are complete, and have a member that works.
func canDecode(m *chain.Map, c *chain.Config, works func(chain.ReplicaID) bool) bool {
	complete := 0
	for _, id := range append(c.Siblings(), c.Chain) {
		if !m.Pending[id] && slices.ContainsFunc(m.Chains[id].Settled, works) {
			complete++
		}
	}
	return complete >= int(c.Shard.Code.K)
}

// ReopenDisk opens a failed store again (see CanReopen), or one that Start lacked. It repairs damage first. dc must have a higher incarnation. If the repair fails,
// the disk fails again, with that error. A full disk keeps its previous error, so that it can be reopened later.
// Calls for one store must not overlap with each other or with CloseDisk.
func (n *Node) ReopenDisk(ctx context.Context, dc DiskConfig) error {
	old := n.disks()[dc.ID]
	if err := n.fence(ctx, dc.ID); err != nil {
		return fmt.Errorf("objectd: close store %s: %w", dc.ID, err)
	}
	cache, err := n.beginAdd(dc.ID, old)
	if err != nil {
		return fmt.Errorf("objectd: reopen store %s: %w", dc.ID, err)
	}
	defer n.opening.Done()
	dc.Refilled = true // in case somebody has just emptied the directory
	d := newDisk(dc)
	if old != nil && store.IsRepairable(old.failure()) {
		d.repairing.Store(old.err.Load())
		if n.goOnWithout(dc.ID) {
			err = n.rebuild(ctx, dc)
		}
	}
	if err == nil {
		stop := context.AfterFunc(ctx, d.files.Revoke) // rebuilding the rows can take minutes
		d.st, err = n.openStore(d, dc, cache)
		stop()
	}
	if err != nil && ctx.Err() == nil {
		n.diskFailed(d, err)
	}
	d.repairing.Store(nil)
	if ctx.Err() != nil || !n.adopt(d, true) {
		return errors.Join(store.ErrClosed, d.close())
	}
	return err
}

// fenceWait is how long fence waits for the calls of a failed store.
const fenceWait = 10 * time.Second

// fence makes sure that a failed store never touches its directory again. Pebble cannot be closed after a failure.
func (n *Node) fence(ctx context.Context, id chain.StoreID) error {
	d := n.disks()[id]
	if d == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, fenceWait)
	defer cancel()
	n.CloseDisk(ctx, d.id)
	store.MarkMissing(n.cfg.Registerer, d.id)
	d.files.Revoke()
	for ctx.Err() == nil {
		if _, busy := d.calls.Ended(); !busy {
			return nil
		}
		time.Sleep(10 * time.Millisecond)
	}
	return ctx.Err()
}

// rebuild repairs or salvages a closed store. If ctx ends first, it interrupts that like a crash.
func (n *Node) rebuild(ctx context.Context, dc DiskConfig) error {
	files := vfs.NewRevocable(dc.FS)
	defer files.Revoke()
	dc.FS, dc.Refilled = files, false
	done := make(chan error, 1)
	go func() {
		opts := store.RebuildOptions{Salvage: true, Uncertain: store.KeepUncertain, SkipList: true} // the other stores refill it
		report, err := store.Rebuild(n.cfg.storeConfig(dc, nil, nil), opts)
		for _, f := range report.Findings[:min(len(report.Findings), maxLogged)] {
			n.cfg.Logger.Warn("found damage in failed store", "store", dc.ID.String(), "part", f.Part, "file", f.File, "detail", f.Detail)
		}
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// resume starts the replicas of a disk that was opened again, as the first map does after a restart. The caller holds mapMu.
func (n *Node) resume(d *disk) {
	n.replicas.deleteLost(func(a address) bool { return a.replica.Store == d.id })
	if n.Map() == nil {
		return // the first map does the rest
	}
	n.startFound()
	n.applyMap(n.Map())
	n.audits.requestAll()
}
