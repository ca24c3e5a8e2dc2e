package server

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/network"
	"catena/cmd/internal/node/wiring"
	"catena/master/state"
	"catena/objectd"
	"catena/objectd/vfs"
)

// This file opens and closes the data directories of a running server.

// dataDir is a data directory that this process has opened.
type dataDir struct {
	device device
	// fs tracks the calls and open files of the directory's store and voter. voterFS is the part of it that the voter uses.
	fs, voterFS *vfs.Revocable
}

// dataDirs holds the data directories by store, including closed ones. The zero value is ready for use.
type dataDirs struct {
	byStore sync.Map
	// deletions has the attempts to delete removed stores.
	deletions attempts
	// replacements has the attempts to replace a lost store by an empty directory at its path.
	replacements attempts
	// hung has an adminapi.Hung for each store that is down, or whose voter is, because its disk hung.
	hung sync.Map
}

// open records the device of a directory, and creates its file system.
func (d *dataDirs) open(u datadir.Use, fs vfs.FS) {
	d.byStore.Store(u.Store, dataDir{device: deviceOf(u.Path), fs: vfs.NewRevocable(fs)})
}

// openVoter returns a new file system for the voter in an open directory.
func (d *dataDirs) openVoter(id chain.StoreID) vfs.FS {
	dir := d.get(id)
	dir.voterFS = vfs.NewRevocable(dir.fs)
	d.byStore.Store(id, dir)
	return dir.voterFS
}

// get returns the directory of a store, or zero if this process has never opened it.
func (d *dataDirs) get(id chain.StoreID) dataDir {
	v, _ := d.byStore.Load(id)
	dir, _ := v.(dataDir)
	return dir
}

// awaitsDeletion reports whether this process has opened a store, and has not tried to delete it since.
func (d *dataDirs) awaitsDeletion(id chain.StoreID) bool {
	_, isOpened := d.byStore.Load(id)
	_, isTried := d.deletions.Load(id)
	return isOpened && !isTried
}

// attempts has the result of the last attempt of some kind for each store.
type attempts struct{ sync.Map }

func (a *attempts) set(id chain.StoreID, err error) { a.Store(id, phrase.FirstLine(err)) }

// get returns why the last attempt failed, or "".
func (a *attempts) get(id chain.StoreID) string {
	v, _ := a.Load(id)
	text, _ := v.(string)
	return text
}

// storeDirs returns the directories of a plan that have a store.
func storeDirs(p datadir.Plan) []datadir.Use {
	return slices.DeleteFunc(slices.Clone(p.Use), func(u datadir.Use) bool {
		s, ok := p.Record.Find(u.Store)
		return !ok || s.Removed
	})
}

// heldBy returns a file system that fails operations by name once the path no longer leads to
// the directory that was locked. Its disk may have been unmounted since.
func (srv *server) heldBy(id chain.StoreID) vfs.FS {
	return vfs.Held{FS: srv.fs, Intact: func() error { return srv.Identity.Intact(id) }}
}

// describeStore returns the configurations of a recorded store for the masters and for objectd.
func (srv *server) describeStore(rec *datadir.Record, u datadir.Use) (state.NewStore, objectd.DiskConfig) {
	s, _ := rec.Find(u.Store)
	incarnation := rec.RunIncarnation(s)
	return state.NewStore{ID: s.ID, Incarnation: incarnation, Domain: srv.domainOf(u), Class: srv.classOf(s)},
		objectd.DiskConfig{ID: s.ID, Incarnation: incarnation, FS: srv.dirs.get(s.ID).fs, Dir: filepath.Join(u.Path, datadir.StoreFolder)}
}

// domainOf returns the failure domain of a directory: zone, rack, host and disk. Device numbers change between boots, so a disk
// is named after the first of its data directories in alphabetical order.
func (srv *server) domainOf(u datadir.Use) [4]string {
	name, disk := u.Path, srv.dirs.get(u.Store).device.disk
	for _, o := range storeDirs(srv.Identity.Plan()) {
		if disk != "" && srv.dirs.get(o.Store).device.disk == disk && srv.Identity.IsLive(o.Store) {
			name = min(name, o.Path)
		}
	}
	return [4]string{srv.Config.Zone, srv.Config.Rack, network.HostName(srv.Config), name}
}

// classOf returns the class of a store. The settings override `catena store add --class`, which overrides what the
// kernel reports.
func (srv *server) classOf(s *datadir.Store) string {
	named := cmp.Or(srv.Config.ClassOf(s.Path), s.Class)
	if named == chain.ClassSSD || named == "" && srv.dirs.get(s.ID).device.isSSD {
		return chain.ClassSSD
	}
	return ""
}

// isDown reports whether a store of this node is missing or has failed.
func (srv *server) isDown(id chain.StoreID) bool {
	return !srv.Node.IsLocal(id) || srv.Node.Failure(id) != nil
}

// runsVoter reports whether a voter runs in the directory of a store.
func (srv *server) runsVoter(id chain.StoreID) bool {
	return srv.Masters != nil && srv.Masters.RunsVoter(id)
}

// addDir creates a store in an empty directory, and offers it to the masters. The store that it replaces must be down.
func (srv *server) addDir(ctx context.Context, a datadir.Addition) (chain.StoreID, error) {
	srv.addingDir.Lock()
	defer srv.addingDir.Unlock()
	if err := ctx.Err(); err != nil {
		return chain.StoreID{}, err
	}
	if _, err := divideFiles(srv.Config, len(srv.Identity.Dirs())+1); err != nil { // the next start would fail
		return chain.StoreID{}, err
	}
	a.Fill = srv.fillDir
	u, err := srv.Identity.Add(a)
	if err != nil {
		return chain.StoreID{}, err
	}
	if !u.Replaces.IsZero() {
		srv.closeDir(u.Replaces)
		srv.Identity.Release(u.Replaces)
	}
	srv.followDirs()
	defer srv.watchDir(u)
	if err := srv.openDir(u); err != nil {
		return chain.StoreID{}, fmt.Errorf("directory %s was recorded as store %s, but that has failed: %w", u.Path, u.Store, err)
	}
	srv.reviewWitness()
	srv.Log.Info("store added", "store", u.Store.String(), "dir", u.Path, "replaces", status.OptionalID(u.Replaces))
	return u.Store, nil
}

// fillDir populates a new directory with the small files that startup writes to every directory.
func (srv *server) fillDir(dir string) error {
	if network.HasKeys(srv.Config.Roles) {
		if err := srv.Keys.CopyTo(dir); err != nil {
			return err
		}
	}
	if srv.Config.TLSSelfSigned {
		if err := srv.SelfSigned.Load().CopyTo(srv.Identity.FS(), dir); err != nil {
			return err
		}
	}
	if srv.network == nil {
		return nil
	}
	return srv.network.FillDir(dir)
}

// openDir opens the store in a new directory.
func (srv *server) openDir(u datadir.Use) error {
	srv.dirs.open(u, srv.heldBy(u.Store))
	rec := srv.Identity.Record()
	disk := wiring.NewDisk{Replaces: u.Replaces}
	disk.Store, disk.Disk = srv.describeStore(&rec, u)
	if srv.has(chain.RoleMaster) {
		var err error
		if disk.Voter, err = MasterDir(u, srv.dirs.openVoter(u.Store)); err != nil {
			srv.Offer(disk.Store, u.Replaces)
			srv.StoreFailed(u.Store, err)
			return err
		}
	}
	srv.offerDirs(&rec)
	return srv.AddDisk(disk)
}

// offerDirs offers the working stores again, because another directory may change the name of their disk: see domainOf.
func (srv *server) offerDirs(rec *datadir.Record) {
	for _, o := range storeDirs(srv.Identity.Plan()) {
		if !srv.isDown(o.Store) {
			n, _ := srv.describeStore(rec, o)
			srv.Offer(n, rec.Predecessor(o.Store))
		}
	}
}

// closeWait is how long closeDir waits for a store. A store on a hung disk never closes.
const closeWait = 5 * time.Second

// closeDir stops the store and the voter of a directory for good, and closes their files.
func (srv *server) closeDir(id chain.StoreID) {
	ctx, cancel := context.WithTimeout(context.Background(), closeWait)
	defer cancel()
	srv.CloseDisk(ctx, id)
	srv.closeFiles(id)
}

// closeFiles closes whatever a store and a voter have left open.
func (srv *server) closeFiles(id chain.StoreID) {
	if fs := srv.dirs.get(id).fs; fs != nil {
		fs.Revoke()
	}
}

// followDirs passes the current directories to the network. Call it whenever the node gains or loses a directory.
func (srv *server) followDirs() {
	if srv.network != nil {
		srv.network.FollowDirs()
	}
}
