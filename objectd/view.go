package objectd

import (
	"context"
	"maps"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/transport/workers"
)

// nodeView is what the parts of a node share. They read it without a lock, and only Node changes it.
type nodeView struct {
	cfg Config
	// diskSet is replaced as a whole: see disks.
	diskSet atomic.Pointer[map[chain.StoreID]*disk]
	cmap    atomic.Pointer[chain.Map]
	peers   atomic.Pointer[Peers]
	// stop is closed when Stop begins. background is the context of calls to other nodes, and ends then too.
	stop       chan struct{}
	background context.Context
	// workers runs queries.
	workers *workers.Pool
}

// Map returns the newest map, or nil before the first SetMap.
func (v *nodeView) Map() *chain.Map { return v.cmap.Load() }

// chainConfig returns the configuration of a chain in the newest map.
func (v *nodeView) chainConfig(c chain.ChainID) chain.Config {
	if m := v.cmap.Load(); m != nil {
		return m.Chains[c]
	}
	return chain.Config{Chain: c}
}

// noReplica returns the refusal for a replica that does not run on this node.
func (v *nodeView) noReplica(c chain.ChainID) *chain.Refusal {
	return &chain.Refusal{Kind: chain.RefusedNotReady, Chain: c, Newest: v.chainConfig(c), Detail: "no such replica on this node"}
}

// disks returns the node's disks, including those that have failed or were closed. The caller must not change the map.
func (v *nodeView) disks() map[chain.StoreID]*disk {
	if p := v.diskSet.Load(); p != nil {
		return *p
	}
	return nil
}

// putDisk adds a disk to the result of disks, or replaces it. After Start, the caller holds mapMu.
func (v *nodeView) putDisk(d *disk) {
	next := map[chain.StoreID]*disk{}
	maps.Copy(next, v.disks())
	next[d.id] = d
	v.diskSet.Store(&next)
}

// IsLocal reports whether a store is one of the node's disks.
func (v *nodeView) IsLocal(id chain.StoreID) bool { return v.disks()[id] != nil }

// pause waits for d. It returns false if the node stops first.
func (v *nodeView) pause(d time.Duration) bool { return v.pauseUnless(nil, d) }

// pauseOn is like pause, but also returns false if a disk fails or is closed first.
func (v *nodeView) pauseOn(d *disk, wait time.Duration) bool { return v.pauseUnless(d.failedCh, wait) }

func (v *nodeView) pauseUnless(failed <-chan struct{}, wait time.Duration) bool {
	select {
	case <-time.After(wait):
		return true
	case <-v.stop:
	case <-failed:
	}
	return false
}
