package objectd

import (
	"context"
	"errors"
	"fmt"

	"catena/chain"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// This file adds disks to a running node, and closes them.

func newDisk(dc DiskConfig) *disk {
	return &disk{
		id: dc.ID, incarnation: dc.Incarnation, dir: dc.Dir, fs: dc.FS, files: vfs.NewRevocable(dc.FS),
		failedCh: make(chan struct{}), removal: make(chan struct{}, 1),
		suspects: suspectSet{added: make(chan struct{}, 1)},
	}
}

// runDisk starts the background work of a disk whose store is open.
func (n *Node) runDisk(d *disk) {
	d.found = d.st.Replicas()
	d.blank, d.refilled = len(d.found) == 0, d.st.Refilled()
	d.running.Go(func() { n.ticker(d) })
	d.running.Go(func() { n.checkSuspects(d) })
	d.running.Go(func() { n.probe(d) })
	d.running.Go(func() { n.repairRows(d) })
	d.running.Go(func() { n.runScrub(d) })
	if n.cfg.FullyReplicated != nil {
		d.running.Go(func() { n.sweep(d) })
	}
}

// AddDisk creates the store of a new disk. The caller offers it to the masters afterwards, so no earlier map has a replica
// for it. If the store does not open, the disk counts as failed, as in Start. Calls must not overlap.
func (n *Node) AddDisk(dc DiskConfig) error {
	cache, err := n.beginAdd(dc.ID, nil)
	if err != nil {
		return fmt.Errorf("objectd: add store %s: %w", dc.ID, err)
	}
	defer n.opening.Done()
	d := newDisk(dc)
	if d.st, err = n.openStore(d, dc, cache); err != nil {
		n.diskFailed(d, err)
	}
	if !n.adopt(d, false) {
		err = errors.Join(store.ErrClosed, d.close())
	}
	if err != nil {
		return fmt.Errorf("objectd: add store %s: %w", dc.ID, err)
	}
	return nil
}

// beginAdd increments opening and returns a cache for a new disk. The shared cache has no room for the new disk's memtables.
// old is the disk that it replaces, or nil.
func (n *Node) beginAdd(id chain.StoreID, old *disk) (*store.Cache, error) {
	n.mapMu.Lock()
	defer n.mapMu.Unlock()
	switch {
	case n.closed:
		return nil, store.ErrClosed
	case n.disks()[id] != old:
		return nil, errors.New("the node has it already")
	}
	n.opening.Add(1)
	cache := store.NewCache(n.cfg.CacheBytes / int64(max(len(n.cfg.Disks), 1)))
	n.caches = append(n.caches, cache)
	return cache, nil
}

// adopt makes a new disk part of the node. It returns false if the node has stopped.
func (n *Node) adopt(d *disk, isReopened bool) bool {
	n.mapMu.Lock()
	defer n.mapMu.Unlock()
	if n.closed {
		return false
	}
	if d.failure() == nil {
		n.runDisk(d)
	}
	n.putDisk(d)
	if isReopened {
		n.resume(d)
	}
	return true
}

// errDiskClosed is the failure recorded for a working disk that CloseDisk closed.
var errDiskClosed = errors.New("the store is no longer in use")

// CloseDisk stops the replicas of a store that was replaced or removed, closes the store, and deletes its metrics. It does not
// report to the masters. It waits for a hung disk only until ctx ends. The store need not be on this node.
func (n *Node) CloseDisk(ctx context.Context, id chain.StoreID) {
	defer store.UnmarkFailed(n.cfg.Registerer, id)
	d := n.disks()[id]
	if d == nil {
		return
	}
	n.mapMu.Lock() // no map may start a replica on a store that closes
	n.diskFailed(d, errDiskClosed)
	d.found = nil
	for _, r := range n.replicas.on(d) {
		n.replicas.retire(r.base())
		n.replicas.forget(r.base().addr)
	}
	n.mapMu.Unlock()
	if d.st == nil {
		return
	}
	select {
	case <-d.beginClose():
	case <-ctx.Done():
	}
}
