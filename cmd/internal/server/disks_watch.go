package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/transport/ticks"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/node/datadir"
	"catena/master"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// This file watches each of the node's stores. It releases the directory of a failed store, and replaces the store
// when an empty directory appears at its path. It brings back a disk that hung, and deletes a store that the masters have removed. Each store has
// its own goroutine, because a disk may hang.

const (
	// checkStoreEvery is the interval between checks of a store's state.
	checkStoreEvery = time.Second
	// lookEvery is the interval between probes of a lost store's path. Each probe starts a process: see ProbeDisk.
	lookEvery = 5 * time.Second
	// retryEvery is the interval between attempts to delete the files of a removed store.
	retryEvery = time.Minute
)

// storeWatch is the state of the goroutine of one store.
type storeWatch struct {
	srv *server
	id  chain.StoreID
	// released is set once the directory is unlocked. closed is set once the store is permanently closed.
	released, closed bool
	// keptEmpty is set if the store was deleted, but the node still needs its directory.
	keptEmpty bool
	// next is the earliest time for the next probe or deletion attempt.
	next time.Time
	// lastProblem is the last error that was logged.
	lastProblem string
	backoff     healBackoff
	// countedFiles is set once countRepairedFiles has counted damage.
	countedFiles bool
	// nextReturn is the earliest time at which the disk returns from a hang. refusal is why it never does.
	nextReturn time.Time
	refusal    error
}

// watchStore runs until ctx ends, or until nothing is left of the store.
func (srv *server) watchStore(ctx context.Context, id chain.StoreID) {
	w := &storeWatch{srv: srv, id: id}
	for !w.check(ctx) {
		select {
		case <-ctx.Done():
			return
		case <-ticks.After(checkStoreEvery):
		}
	}
}

// check repairs, releases, replaces or deletes the store, depending on its state. It reports whether the node has given up the directory.
func (w *storeWatch) check(ctx context.Context) (isDeleted bool) {
	rec := w.srv.Identity.Record()
	s, _ := rec.Find(w.id)
	switch {
	case s.Removed || isRemoved(w.srv.Map(), w.id):
		return w.delete(ctx, s.Path)
	case w.srv.IsRemovalWithheld():
		w.close() // its replicas have left their chains, and would report their silent peers
	case s.Replaced():
	case !w.srv.isDown(w.id):
		w.backoff.pause /= 2
		w.countRepairedFiles()
		w.bringBackVoter(s.Path)
	case w.canHeal():
		w.report("cannot repair damaged store", s.Path, w.heal(ctx, s.Path))
	default:
		w.released = w.released || w.srv.releaseFailed(w.id)
		if w.hasHung() {
			w.bringBack(ctx, s.Path)
		} else {
			w.srv.dirs.hung.Delete(w.id) // only its voter hung, and the store has failed since
		}
		if w.released && time.Now().After(w.next) {
			err := w.replace(ctx, *s)
			w.srv.dirs.replacements.set(w.id, err)
			w.report("empty directory cannot replace its store yet", s.Path, err)
			w.next = time.Now().Add(lookEvery - checkStoreEvery)
		}
	}
	return false
}

// isRemoved reports whether the masters have removed a store. m may be nil.
func isRemoved(m *chain.Map, id chain.StoreID) bool {
	return m != nil && slices.ContainsFunc(m.Stores, func(s chain.Store) bool { return s.ID == id && s.Removed })
}

// report logs an error unless it repeats the previous one.
func (w *storeWatch) report(message, dir string, err error) {
	text := phrase.FirstLine(err)
	if text != "" && text != w.lastProblem {
		w.srv.Log.Warn(message, "store", w.id.String(), "dir", dir, "err", err)
	}
	w.lastProblem = text
}

// releaseFailed unlocks the directory of a store that is down, and closes its files, so that its disk can be unmounted. It returns
// false while the directory is still needed, for its voter or its identity.
func (srv *server) releaseFailed(id chain.StoreID) bool {
	if srv.runsVoter(id) || srv.Identity.IsLive(id) && !datadir.IsMoved(srv.Identity.Intact(id)) {
		return false
	}
	// A deleted file can be recovered from /proc while it is open, and it may be the only copy.
	if err := srv.Node.Failure(id); !store.IsRemoved(err) && !errors.Is(err, vfs.ErrMoved) && !datadir.IsMoved(err) {
		srv.closeFiles(id)
	}
	srv.Identity.Release(id)
	srv.followDirs()
	return true
}

// replace creates a new store in place of a lost one. It does so only if the path leads to an empty directory that
// the next start would also use.
func (w *storeWatch) replace(ctx context.Context, s datadir.Store) error {
	srv := w.srv
	if !srv.Identity.LooksAt(s.ID) || !srv.Identity.IsEmpty(s.Path) {
		return nil
	}
	st, err := srv.checkReplaceable(ctx, s.ID)
	if err != nil {
		return err
	}
	if err := checkOtherCopies(&st, s.ID, s.Path); err != nil {
		return err
	}
	_, err = srv.addDir(ctx, datadir.Addition{Path: s.Path, Replaces: s.ID})
	return err
}

// checkOtherCopies returns an error if the other stores cannot fill a replacement for a store. dir is the directory of that store.
func checkOtherCopies(st *master.Status, id chain.StoreID, dir string) error {
	st = status.WithoutGivenUpShards(st)
	i := slices.IndexFunc(st.Stores, func(s master.StoreStatus) bool { return s.ID == id })
	if i < 0 || st.Stores[i].OnlyCopy == 0 {
		return nil
	}
	if len(st.Nodes) > 1 {
		dir += fmt.Sprintf(" --node %.8s", st.Stores[i].Node)
	}
	return fmt.Errorf("some files cannot be read without the old disk, so the others cannot fill a new one; bring it back if you can; "+
		"if it is lost for good, run `catena store add %s`", dir)
}

// checkReplaceable returns the masters' status, and an error if they need the voter of a store that is down.
func (srv *server) checkReplaceable(ctx context.Context, id chain.StoreID) (master.Status, error) {
	st, ok := srv.leaderStatus(ctx)
	if !ok {
		return st, errors.New("the cluster has no leader, and may need the old directory: bring it back if you can")
	}
	voters := status.ClusterVoters(&st)
	if rec := srv.Identity.Record(); !rec.Shared {
		voters = rec.Voters()
	}
	if why := status.VotersWithout(id, voters, st.Voters); why != "" {
		return st, errors.New("the cluster needs the old directory: " + why)
	}
	return st, nil
}

// close closes the store permanently. Later calls do nothing.
func (w *storeWatch) close() {
	if !w.closed {
		w.srv.closeDir(w.id)
		w.closed, w.next = true, time.Time{}
	}
}

// delete closes a removed store, records its removal, and deletes its files. It reports whether the node has given up the directory.
func (w *storeWatch) delete(ctx context.Context, dir string) (done bool) {
	srv := w.srv
	w.close()
	if time.Now().Before(w.next) {
		return false
	}
	isKept, err := srv.Identity.Remove(w.id)
	if errors.Is(err, datadir.ErrVoter) || err == nil && isKept && w.keptEmpty {
		return false
	}
	found := false
	if err == nil {
		srv.followDirs()
		if err := srv.checkWipe(ctx, dir); err != nil {
			w.report("removed store keeps its files until all chains are complete", dir, err)
			w.next = time.Now().Add(lookEvery)
			return false
		}
		found, err = srv.Identity.Wipe(w.id)
	}
	srv.dirs.deletions.set(w.id, err)
	w.report("cannot delete the files of a removed store; will retry", dir, err)
	switch {
	case err != nil:
		w.next = time.Now().Add(retryEvery)
		return false
	case found && isKept:
		srv.Log.Info("store removed and deleted; its directory is the node's last one, and keeps its identity and secrets", "store", w.id.String(), "dir", dir)
	case found:
		srv.Log.Info("store removed and deleted; its disk can be unmounted", "store", w.id.String(), "dir", dir)
	}
	w.keptEmpty = isKept
	return !isKept
}

// checkWipe returns an error unless the masters confirm that all chains have all their copies. A store that was away during its
// removal still has its replicas, and they may be the last ones by the time it returns. An empty directory has nothing to lose.
func (srv *server) checkWipe(ctx context.Context, dir string) error {
	if srv.Identity.IsEmpty(dir) {
		return nil
	}
	st, ok := srv.leaderStatus(ctx)
	switch {
	case !ok:
		return errors.New("this node has no status from a leader of the masters")
	case !st.HasAllCopies():
		return errors.New("chains lack copies, and their last ones may be among these files")
	}
	return nil
}

// leaderStatus returns the masters' status, and false if no leader responds.
func (srv *server) leaderStatus(ctx context.Context) (master.Status, bool) {
	ctx, cancel := context.WithTimeout(ctx, lookEvery)
	defer cancel()
	st, err := srv.Operator.Status(ctx)
	return st, err == nil && !st.Leader.IsZero()
}
