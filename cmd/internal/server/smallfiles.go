package server

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/transport/ticks"
	"catena/cmd/internal/base/rungroup"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/network"
	"catena/cmd/internal/secrets/keys"
	"catena/objectd/idle"
)

// A running server does not read the identity and the keys in its directories, so only the next start would miss them. It
// has both in memory, and writes them again if they are removed or damaged.

// checkSmallFilesEvery is the time between two checks of a file. A server that stops waits lastCheckWait for one more.
const (
	checkSmallFilesEvery = time.Second
	lastCheckWait        = 2 * time.Second
)

// smallFile is a file of a data directory whose content the server has in memory.
type smallFile struct {
	dir, name string
	isLost    func() bool
	restore   func() error
}

// dirWatchers manages the goroutines that watch the data directories.
type dirWatchers struct {
	// ctx is cancelled by stop when the server stops.
	ctx  context.Context
	stop context.CancelFunc
	// mu prevents new goroutines from joining smallFiles while it is being waited on.
	mu         sync.Mutex
	smallFiles sync.WaitGroup
}

// addDirWatchers adds a part that restores the small files, keeps the identities current, and watches the stores.
func (srv *server) addDirWatchers() {
	w := &srv.watchers
	rec, plan := srv.Identity.Record(), srv.Identity.Plan() // addDir watches the later ones
	srv.Group.Add(rungroup.Part{
		Name: "directories",
		Start: func(context.Context) error {
			for _, u := range plan.Use {
				srv.watchSmallFiles(u)
				if !srv.has(chain.RoleStore) {
					go srv.verifyFilesPeriodically(w.ctx, u)
				}
			}
			for _, s := range rec.Stores {
				if srv.has(chain.RoleStore) {
					go srv.watchStore(w.ctx, s.ID)
				}
			}
			srv.idle.OnWake(srv.checkSmallFilesAtWake)
			w.smallFiles.Go(func() { srv.recordProgress(w.ctx.Done()) })
			return nil
		},
		Stop: func(context.Context) error {
			w.mu.Lock()
			w.stop()
			w.mu.Unlock()
			done := make(chan struct{})
			go func() { w.smallFiles.Wait(); close(done) }()
			select {
			case <-done:
			case <-time.After(lastCheckWait):
			}
			return nil
		},
	})
}

// watchDir starts the goroutines for a directory that was added.
func (srv *server) watchDir(u datadir.Use) {
	srv.watchSmallFiles(u)
	go srv.watchStore(srv.watchers.ctx, u.Store)
}

// watchSmallFiles starts a goroutine for each small file of a directory, because a disk may hang.
func (srv *server) watchSmallFiles(u datadir.Use) {
	w := &srv.watchers
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range srv.smallFiles(u) {
		if w.ctx.Err() == nil {
			w.smallFiles.Go(func() { srv.watchSmallFile(u.Store, f, w.ctx.Done()) })
		}
	}
}

// recordProgressEvery is the time between two new generations. After a crash, a copy from the last such interval looks current.
// These writes also keep each disk of a server in use from spinning down, even one that no request needs.
const recordProgressEvery = time.Minute

// settleTime is how long after the last use the generation rises once more. It is short, because a file system then writes for up to 90 s.
const settleTime = 10 * time.Second

// isProgressDue reports whether to raise the generation, given the time since it was last raised. It rises once more after the
// last use, and then rests: a copy from later on lacks nothing.
func isProgressDue(disks *idle.Tracker, since time.Duration) bool {
	wasUsed := disks.Unused() < since
	return wasUsed && disks.IsAwake() && (since >= recordProgressEvery || disks.Unused() >= settleTime)
}

// recordProgress raises the generation of the identities, for the last time when stop is closed. It logs only the first
// failure of a series.
func (srv *server) recordProgress(stop <-chan struct{}) {
	raisedAt := time.Now()
	for failing, last := false, false; !last; {
		select {
		case <-stop:
			last = true
		case <-ticks.After(time.Second):
			if !isProgressDue(srv.idle, time.Since(raisedAt)) {
				continue
			}
		}
		raisedAt = time.Now()
		err := srv.Identity.RecordProgress()
		if err != nil && !failing {
			srv.Log.Warn("cannot record progress: a later start may not notice that directories were restored from older copies", "err", err)
		}
		failing = err != nil
		if !last {
			srv.reviewWitness()
			srv.flushJournals()
		}
	}
}

// flushJournals follows a generation, which may be the last before a rest. XFS frees the files that were replaced in the background, and would write
// for 30 s longer unless another sync follows that.
func (srv *server) flushJournals() {
	if srv.idle == nil {
		return
	}
	for _, u := range srv.Identity.Plan().Use {
		time.AfterFunc(time.Second, func() {
			if srv.Identity.IsLive(u.Store) && srv.Identity.Intact(u.Store) == nil {
				_ = datadir.Touch(u.Path) // the checks of the store find a disk that fails
			}
		})
	}
}

func (srv *server) smallFiles(u datadir.Use) []smallFile {
	set := srv.Identity
	files := []smallFile{{u.Path, datadir.FileName, func() bool { return set.IsLost(u) }, func() error { return set.Restore(u) }}}
	if !network.HasKeys(srv.Config.Roles) {
		return files
	}
	return append(files, smallFile{u.Path, keys.FileName, func() bool { return keys.IsLost(set.FS(), u.Path) }, func() error { return srv.Keys.CopyTo(u.Path) }})
}

// watchSmallFile restores a file until its directory fails, and for the last time when stop is closed. Before that, it
// waits for a second check, so that a directory that is being emptied gets no new files.
func (srv *server) watchSmallFile(id chain.StoreID, f smallFile, stop <-chan struct{}) {
	for missed, last := 0, false; !last; {
		select {
		case <-stop:
			last = true
		case <-ticks.After(checkSmallFilesEvery):
			if !srv.idle.IsAwake() {
				continue
			}
		}
		if !srv.Identity.IsLive(id) {
			return
		}
		if !f.isLost() {
			missed = 0
		} else if missed++; missed >= 2 || last {
			srv.restoreSmallFile(f, missed > 2)
		}
	}
}

// checkSmallFilesAtWake restores the files that were lost during a rest.
func (srv *server) checkSmallFilesAtWake() {
	var all sync.WaitGroup
	for _, u := range srv.Identity.Plan().Use {
		all.Go(func() {
			for _, f := range srv.smallFiles(u) {
				if srv.Identity.IsLive(u.Store) && f.isLost() {
					srv.restoreSmallFile(f, false)
				}
			}
		})
	}
	all.Wait()
}

// restoreSmallFile restores a file and logs that. It logs a failure only at the first attempt.
func (srv *server) restoreSmallFile(f smallFile, isRetry bool) {
	path := filepath.Join(f.dir, f.name)
	_, statErr := os.Lstat(path)
	switch err := f.restore(); {
	case err == nil && statErr == nil:
		srv.Log.Warn("repaired damaged file; check its disk", "file", path)
	case err == nil:
		srv.Log.Warn("restored missing file; check what changes its directory", "file", path)
	case !isRetry:
		srv.Log.Error("cannot restore missing or damaged file; the next start needs it", "file", path, "err", err)
	}
}
