package server

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/node/datadir"
	"catena/master/raftlog"
	"catena/objectd/scrub"
)

// hardDiskScrubInterval is longer than that of SSDs, because hard disks are rated for a few hundred TB a year.
const hardDiskScrubInterval = 25 * 24 * time.Hour

// verifyFilesEvery is the time between two runs of fileChecks on a node without stores, which has no scrub.
const verifyFilesEvery = time.Hour

// fileChecks returns the checks of the files beside a store. These are small, so the checks need no pacing.
func (srv *server) fileChecks() []scrub.Check {
	checks := []scrub.Check{srv.fileCheck("identity files", "", srv.Identity.VerifyFiles)}
	if !srv.has(chain.RoleMaster) {
		return checks
	}
	return append(checks, srv.fileCheck("master's files", datadir.RaftFolder, func(u datadir.Use) ([]string, error) { return srv.Masters.VerifyFiles(u.Store) }))
}

// fileCheck returns a check that calls verify, which returns the files that it has repaired in a folder of a data directory.
func (srv *server) fileCheck(name, folder string, verify func(datadir.Use) ([]string, error)) scrub.Check {
	return scrub.Check{Name: name, IsLocal: true, Run: func(ctx context.Context, id chain.StoreID, _ scrub.Pace) (res scrub.Result, _ error) {
		dirs := srv.Identity.Plan().Use
		i := slices.IndexFunc(dirs, func(u datadir.Use) bool { return u.Store == id })
		if i < 0 {
			return res, fmt.Errorf("store %s has no directory", id)
		}
		repaired, err := verifyDetached(ctx, dirs[i], verify)
		for _, file := range repaired {
			res.Repaired = append(res.Repaired, filepath.Join(dirs[i].Path, folder, file))
		}
		if errors.Is(err, raftlog.ErrDamaged) || errors.Is(err, dirfile.ErrDamaged) {
			res.Damaged, err = []string{err.Error()}, nil
		}
		return res, err
	}}
}

// verifyDetached calls verify in another goroutine, because the disk may hang. Writers wait for verify, so it must also not
// have the low I/O priority of the scrub's thread.
func verifyDetached(ctx context.Context, u datadir.Use, verify func(datadir.Use) ([]string, error)) ([]string, error) {
	var repaired []string
	done := make(chan error, 1)
	go func() {
		var err error
		repaired, err = verify(u)
		done <- err
	}()
	select {
	case err := <-done:
		return repaired, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// verifyFilesPeriodically runs fileChecks for a directory until ctx ends.
func (srv *server) verifyFilesPeriodically(ctx context.Context, u datadir.Use) {
	for retry.Pause(ctx, verifyFilesEvery) {
		for _, check := range srv.fileChecks() {
			res, err := check.Run(ctx, u.Store, nil)
			for _, path := range res.Repaired {
				srv.Log.Warn("repaired damaged file; check its disk", "file", path)
			}
			if ctx.Err() == nil && (err != nil || len(res.Damaged) > 0) {
				srv.Log.Error("cannot verify or repair files", "dir", u.Path, "check", check.Name, "damaged", res.Damaged, "err", err)
			}
		}
	}
}

// countRepairedFiles counts a repair of the identity or the master's log that no scrub made as damage of the store's disk.
func (w *storeWatch) countRepairedFiles() {
	srv := w.srv
	wasRepaired := slices.Contains(srv.Identity.Plan().Repaired, w.id) || srv.has(chain.RoleMaster) && srv.Masters.WasReset(w.id)
	if wasRepaired && !w.countedFiles {
		w.countedFiles = srv.Node.CountDamagedFile(w.id)
	}
}
