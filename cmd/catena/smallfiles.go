package main

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"catena/cmd/internal/identity"
	"catena/cmd/internal/keys"
	"catena/cmd/internal/lifecycle"
)

// A running server does not read the identity and the keys in its directories, so only the next start would miss them. It
// has both in memory, and writes them again if they are removed or damaged.

// checkSmallFilesEvery is the time between two checks of a file.
const checkSmallFilesEvery = time.Second

// smallFile is a file of a data directory whose content the server has in memory.
type smallFile struct {
	dir, name string
	isLost    func() bool
	restore   func() error
}

// addSmallFiles adds a part that restores the small files. Each has its own goroutine, because a disk may hang.
func (srv *server) addSmallFiles() {
	ctx, cancel := context.WithCancel(context.Background())
	srv.Group.Add(lifecycle.Part{
		Name: "small files",
		Start: func(context.Context) error {
			for _, u := range srv.Identity.Plan().Use {
				for _, f := range srv.smallFiles(u) {
					go srv.watchSmallFile(ctx, f)
				}
			}
			return nil
		},
		Stop: func(context.Context) error { cancel(); return nil },
	})
}

func (srv *server) smallFiles(u identity.Use) []smallFile {
	set := srv.Identity
	return []smallFile{
		{u.Path, identity.FileName, func() bool { return set.IsLost(u) }, func() error { return set.Restore(u) }},
		{u.Path, keys.FileName, func() bool { return keys.IsLost(set.FS(), u.Path) }, func() error { return keys.Write(set.FS(), u.Path, srv.Keys) }},
	}
}

// watchSmallFile restores a file until ctx ends or its directory fails. It waits for a second check, so that a directory
// that is being emptied gets no new files. Only the first failure in a row is logged.
func (srv *server) watchSmallFile(ctx context.Context, f smallFile) {
	t := time.NewTicker(checkSmallFilesEvery)
	defer t.Stop()
	path := filepath.Join(f.dir, f.name)
	for missed := 0; slices.Contains(srv.Identity.Dirs(), f.dir); {
		if missed++; !f.isLost() {
			missed = 0
		}
		if missed >= 2 {
			if err := f.restore(); err == nil {
				srv.Log.Warn("a file was removed or damaged, and has been written again; a start needs it, so find out what changes the directory", "file", path)
			} else if missed == 2 {
				srv.Log.Error("a file was removed or damaged, and cannot be written again; a start needs it; will retry", "file", path, "err", err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
	}
}
