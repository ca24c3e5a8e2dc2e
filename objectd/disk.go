package objectd

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"catena/chain"
	"catena/objectd/internal/sched"
	"catena/objectd/scrub"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// disk is a disk of the node with its store.
type disk struct {
	id          chain.StoreID
	incarnation uint64
	dir         string
	fs          vfs.FS
	st          *store.Store
	// files is the file system of st, and calls measures it.
	files *vfs.Revocable
	calls vfs.Calls
	// found holds the replicas on the disk until the first map arrives: they cannot
	// start before it names their tablets.
	found []store.Recovered
	// unfinished holds the children of splits that a crash has interrupted. They have no actor. Node.mapMu guards it.
	unfinished []store.Key
	// blank is set if the disk held no replicas when it was opened. refilled is set if it has
	// lost some: see DiskConfig.Refilled.
	blank, refilled bool
	// markedLevel is a level for which Config.MarkFeature has succeeded.
	markedLevel atomic.Uint32
	// reportDue is set when there is news for the master that should not wait for the
	// next second, such as a newly persisted epoch.
	reportDue atomic.Bool
	// keptForIndex is the result of chain.SSDUse.KeptForIndex.
	keptForIndex atomic.Int64
	// err is why the disk failed. It is set once; then failedCh is closed.
	err      atomic.Pointer[error]
	failedCh chan struct{}
	// isReported is set once Master.StoreFailed has returned.
	isReported atomic.Bool
	// repairing is the damage that ReopenDisk is repairing. It is nil once the store is open.
	repairing atomic.Pointer[error]

	// running waits for the disk's ticker, its actors, and their background work.
	running sync.WaitGroup
	// inUse is read-locked while the store is used outside of an actor, and locked to
	// close the store.
	inUse  sync.RWMutex
	closed bool // guarded by inUse
	// closeDone is closed when the store is, with the result in closeErr. closing starts that.
	closing   sync.Once
	closeDone chan struct{}
	closeErr  error
	// begun and finished count the calls that change or probe the disk: see watch.
	begun, finished atomic.Int64
	// reserves tracks reservations of space; frames tracks calls of WriteFrame. Both usually return without a call
	// to the disk, and would hide that writes hang.
	reserves, frames vfs.Calls
	// queries is the number of queries in progress.
	queries atomic.Int64
	// starvedRounds counts the full rounds since the log last had space. Only the disk's
	// ticker uses it.
	starvedRounds int
	// removal holds one token, which serializes the removal of replicas.
	removal chan struct{}
	// space tracks whether the disk is full. Only the disk's ticker uses it.
	space fullness
	// speed tracks whether the disk is slow.
	speed slowness
	// suspects has the chunks and payloads whose copy on this disk was found damaged.
	suspects suspectSet
	// sched decides when copies use the disk, and copies measures how fast it receives them.
	sched  sched.Disk
	copies copies
	// rebuilds has the positions that wait for shards in disk order.
	rebuilds rebuildQueue
	// lists has the lists in disk order that other stores have asked for.
	lists sync.Map // of uint64 to *sortedList
	// erasing has the requests of Node.Erase.
	erasing eraseTasks
	// scrubber is nil until it has loaded its state.
	scrubber atomic.Pointer[scrub.Scrubber]
	// hungFor is the number of seconds for which calls were in flight and none finished. stalledFor is that, or the
	// number of seconds for which the directory has been inaccessible if that is larger.
	hungFor, stalledFor atomic.Int64
	// hungAlone is the part of stalledFor during which the other disks could go on without this one. Only
	// isGivenUp uses it.
	hungAlone int
}

// failure returns why the disk failed, or nil.
func (d *disk) failure() error {
	if p := d.err.Load(); p != nil {
		return *p
	}
	return nil
}

// hasFailed reports whether the disk has failed. It may return true before failure
// does, because the store knows of a failure before it calls OnFail.
func (d *disk) hasFailed() bool { return d.failure() != nil || d.st.Failed() != nil }

// firstIncarnation is the incarnation of the members of a chain's first configuration.
const firstIncarnation = 1

// mayStartEmpty reports whether a replica that is not on the disk may start empty.
//
// A joiner may, and so may any member of a pending chain. Until the map lists the chain as started, so may a member of its first
// configuration that has never run, because nothing can have been committed without it.
// It counts as one if that configuration is still in force, or if the disk held no replicas.
//
// Any other Serving replica was lost. An empty one in its place would count as up to
// date. On a disk that has lost its files at any time, only joiners may start empty.
func (d *disk) mayStartEmpty(c *chain.Config, id chain.ReplicaID, m *chain.Map) bool {
	if c.IsSyncing(id) || m.Pending[c.Chain] {
		return true
	}
	if t := m.TabletOn(c.Chain); t != nil && t.Generation > 1 { // the child of a split begins with rows
		return false
	}
	return !m.Started[c.Chain] && !d.refilled && (c.Prev.IsZero() || d.blank && id.Incarnation == firstIncarnation)
}

// diskFailed takes a disk's replicas out of service, as if the disk's host had crashed,
// and reports the failure to the master.
func (n *Node) diskFailed(d *disk, err error) {
	if damage := d.repairing.Load(); damage != nil && vfs.IsNoSpace(err) {
		err = *damage // so that the repair is retried
	}
	if !d.err.CompareAndSwap(nil, &err) {
		return
	}
	close(d.failedCh)
	if errors.Is(err, errLeftBehind) || errors.Is(err, errDiskClosed) {
		return
	}
	n.cfg.Logger.Error("store failed", "store", d.id.String(), "err", err)
	for _, r := range n.replicas.on(d) {
		n.replicas.retire(r.base())
	}
	if vfs.IsNoSpace(err) {
		// The data is intact, so the store keeps its incarnation at the next start.
		n.cfg.Master.StoreStarved(d.id, fmt.Sprintf("disk full; the store stays closed until space is freed and the process restarts: %v", err))
		return
	}
	n.cfg.Master.StoreFailed(d.id, err)
	d.isReported.Store(true)
}

// Failure returns why a disk failed. It returns nil if the disk works or does not belong
// to this node.
func (n *Node) Failure(id chain.StoreID) error {
	if d := n.disks()[id]; d != nil {
		return d.failure()
	}
	return nil
}

// Refilled reports whether the store of a working disk was created empty in place of one whose files were missing.
func (n *Node) Refilled(id chain.StoreID) bool {
	d := n.disks()[id]
	return d != nil && !d.hasFailed() && d.st.Refilled()
}

// NearlyFull reports whether a working disk is nearly full. It never waits for a disk.
func (n *Node) NearlyFull() bool {
	for _, d := range n.disks() {
		if d.failure() == nil && d.st.NearlyFull() {
			return true
		}
	}
	return false
}

// IsMakingRoom reports whether a nearly full disk is freeing the space of deleted and overwritten small objects.
func (n *Node) IsMakingRoom() bool {
	for _, d := range n.disks() {
		if d.failure() == nil && d.st.NearlyFull() && d.st.IsCompacting() {
			return true
		}
	}
	return false
}

// Stats returns statistics about the working disks, for display. It leaves out those that do not respond
// before ctx ends.
func (n *Node) Stats(ctx context.Context) map[chain.StoreID]store.Stats {
	type result struct {
		id  chain.StoreID
		st  store.Stats
		err error
	}
	disks := n.disks()
	results := make(chan result, len(disks))
	for _, d := range disks {
		go func() {
			r := result{id: d.id}
			r.err = d.use(func() error { r.st = d.st.Stats(); return nil })
			results <- r
		}()
	}
	out := map[chain.StoreID]store.Stats{}
	for range disks {
		select {
		case r := <-results:
			if r.err == nil {
				out[r.id] = r.st
			}
		case <-ctx.Done():
			return out
		}
	}
	return out
}

// enter must be called before the store is used outside of an actor, and leave after it.
// enter returns false if the node has stopped.
func (d *disk) enter() bool {
	d.inUse.RLock()
	if d.closed {
		d.inUse.RUnlock()
		return false
	}
	return true
}

// tryEnter is like enter, but also returns false if the node is about to stop.
func (d *disk) tryEnter() bool {
	if !d.inUse.TryRLock() {
		return false
	}
	if d.closed {
		d.inUse.RUnlock()
		return false
	}
	return true
}

func (d *disk) leave() { d.inUse.RUnlock() }

// use runs work, which uses the store outside of an actor. It returns an error without
// running it if the disk has failed or is closed.
func (d *disk) use(work func() error) error {
	if !d.enter() {
		return store.ErrClosed
	}
	defer d.leave()
	if err := d.failure(); err != nil {
		return err
	}
	return work()
}

// close closes the store once all its users are done. It returns nil for a failed store, which has logged its failure.
// close does not wait for a disk that fails (see endHang), since calls to that may never return.
// BeginClose makes the store refuse writes that wait for space, so that close does not wait for them either.
func (d *disk) close() error {
	if d.st == nil {
		return nil
	}
	select {
	case <-d.beginClose():
		if d.hasFailed() {
			return nil
		}
		return d.closeErr
	case <-d.failedCh:
		return nil
	}
}

// beginClose closes the store in the background, and returns closeDone.
func (d *disk) beginClose() <-chan struct{} {
	d.closing.Do(func() {
		d.closeDone = make(chan struct{})
		go func() {
			defer close(d.closeDone)
			d.st.BeginClose()
			d.running.Wait()
			d.inUse.Lock()
			d.closed = true
			d.inUse.Unlock()
			d.begin()
			defer d.end()
			d.closeErr = d.st.Close()
		}()
	})
	return d.closeDone
}
