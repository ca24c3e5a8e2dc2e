package objectd

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// openDisks opens all disks in parallel, because each has to replay its log. It returns an error if a
// newer release has written to one. That disk must not count as failed, because the others would then
// replace its data.
func (n *Node) openDisks() error {
	var wg sync.WaitGroup
	tooNew := make(chan error, len(n.cfg.Disks))
	for _, dc := range n.cfg.Disks {
		n.putDisk(newDisk(dc))
	}
	for _, dc := range n.cfg.Disks {
		d := n.disks()[dc.ID]
		wg.Go(func() {
			st, err := n.openStore(d, dc, n.caches[0])
			switch {
			case errors.Is(err, store.ErrTooNew):
				tooNew <- fmt.Errorf("objectd: a newer release has written to store %s; start with that release: %w", d.id, err)
			case err != nil:
				n.diskFailed(d, err)
			default:
				d.st = st
			}
		})
	}
	wg.Wait()
	select {
	case err := <-tooNew:
		return err
	default:
		return nil
	}
}

// listingChecks is the number of checks for which a listing does not count as a stall. It is one call, but ext4 reads
// a directory in hash order, which takes about 2,000 seeks for the segments of 20 TB.
const listingChecks = 90

// bulkRead is the size from which a direct read shows that the disk is in use, as by a scrub. Smaller ones may be checks, and the
// page cache may serve all other reads.
const bulkRead = 64 << 10

// openStore opens the store of a disk. It returns an error if the disk hangs and the others can go on without
// it, because they wait for this one. A slow disk does not hang: Open may take minutes to replay a long log.
func (n *Node) openStore(d *disk, dc DiskConfig, cache *store.Cache) (*store.Store, error) {
	var beforeListing atomic.Int64 // the number of calls that had ended when the last listing began
	beforeListing.Store(-1)
	dc.FS = &vfs.Hook{FS: d.files, Calls: &d.calls, Before: func(op vfs.Op) error {
		if op.Kind&vfs.OpMutating != 0 || op.Direct && op.N >= bulkRead {
			n.cfg.Idle.Use()
		}
		if op.Kind == vfs.OpList {
			ended, _ := d.calls.Ended()
			beforeListing.Store(ended)
		}
		return nil
	}}
	type result struct {
		st  *store.Store
		err error
	}
	opened, abandoned := make(chan result), make(chan struct{})
	n.opening.Go(func() {
		sc := n.cfg.storeConfig(dc, cache, func(err error) { n.diskFailed(d, err) })
		sc.OnDamage = func(k store.Key, err error) { n.reportRowDamage(d, k, err) }
		sc.Idle = n.cfg.Idle
		sc.IsNeeded = func(k store.Key) bool { return n.isNeeded(d, k) }
		st, err := store.Open(sc)
		select {
		case opened <- result{st, err}:
		case <-abandoned:
			n.discard(dc.ID, st)
		}
	})
	t := time.NewTicker(time.Second)
	defer t.Stop()
	defer d.stalledFor.Store(0)
	var s stall
	for {
		select {
		case r := <-opened:
			return r.st, r.err
		case <-t.C:
			checks := s.checkOpen(&d.calls)
			if s.finished == beforeListing.Load() && checks < listingChecks {
				checks = 0
			}
			d.stalledFor.Store(int64(checks))
			if checks%logHangsEvery == hangChecks {
				n.cfg.Logger.Warn("disk hangs, so the start waits for it", "store", d.id.String(), "dir", d.dir)
			}
			if n.hangs.isGivenUp(d, checks) {
				close(abandoned)
				store.MarkMissing(n.cfg.Registerer, dc.ID)
				return nil, hangError(checks)
			}
		}
	}
}

// checkOpen is like check, for the calls of store.Open. Waiting for file descriptors does not count as a
// stall.
func (s *stall) checkOpen(calls *vfs.Calls) int {
	if _, filesShort := vfs.DescriptorWaits(); filesShort > 0 {
		*s = stall{}
		return 0
	}
	return s.check(calls.Ended())
}

// discard closes a store that was opened after its disk had counted as failed. It was never used. st is nil
// if it did not open.
func (n *Node) discard(id chain.StoreID, st *store.Store) {
	if st == nil {
		return
	}
	_ = st.Close()
	store.MarkMissing(n.cfg.Registerer, id) // Close has removed this metric
}
