package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin/operator"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/network"
	"catena/master/state"
	"catena/objectd/store"
)

// AddStore adds a store to this node. It replaces the store named in the request only if that store is down.
func (srv *server) AddStore(ctx context.Context, in adminapi.AddStoreRequest) operator.AddReply {
	out := adminapi.AddStoreResponse{Host: network.HostName(srv.Config), Dir: filepath.Clean(in.Dir)}
	err := in.Validate()
	if err == nil {
		out.Replaced, err = srv.storeToReplace(ctx, out.Dir, in.Replaces)
	}
	if err == nil {
		out.Store, err = srv.addDir(ctx, datadir.Addition{Path: out.Dir, Replaces: out.Replaced, Class: in.Class, IgnoreMounts: in.IgnoreMounts})
	}
	switch {
	case errors.Is(err, datadir.ErrMount):
		return operator.AddReply{Refused: fmt.Sprintf("on host %s, %v; mount the disk, or use the directory as it is with --ignore-mounts", out.Host, err)}
	case err != nil:
		return operator.AddReply{Refused: fmt.Sprintf("on host %s, %v", out.Host, err)}
	}
	if others := srv.dirsOnDiskOf(out.Store, in.Replaces); len(others) > 0 {
		out.Notes = append(out.Notes, fmt.Sprintf("It shares its disk with %s: if that disk fails, all of them fail. "+
			"`catena status` says what depends on it.", phrase.ShortList(others)))
	}
	return operator.AddReply{AddStoreResponse: out}
}

// measureWait is how long MeasureDir waits for a disk, which may hang.
const measureWait = 3 * time.Second

// MeasureDir implements operator.Local. It describes only a directory that would replace a store.
func (srv *server) MeasureDir(ctx context.Context, in adminapi.AddStoreRequest) operator.NewDisk {
	dir := filepath.Clean(in.Dir)
	at, _ := srv.Identity.Record().StoreAt(dir)
	old := cmp.Or(in.Replaces, at.ID)
	if in.Validate() != nil || !srv.has(chain.RoleStore) || old.IsZero() || !at.ID.IsZero() && !srv.isDown(at.ID) {
		return operator.NewDisk{}
	}
	measured := make(chan operator.NewDisk, 1)
	go func() { measured <- srv.describeNewDir(dir, in.Class, old) }()
	select {
	case disk := <-measured:
		return disk
	case <-ctx.Done():
	case <-time.After(measureWait):
	}
	return operator.NewDisk{}
}

// describeNewDir returns the zero value for a directory that AddStore refuses with a better reason.
func (srv *server) describeNewDir(dir, class string, old chain.StoreID) operator.NewDisk {
	existing := dir
	if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) {
		existing = filepath.Dir(dir)
	} else if !srv.Identity.IsEmpty(dir) {
		return operator.NewDisk{}
	}
	usage, err := srv.fs.Usage(existing)
	if err != nil || usage.Total == 0 {
		return operator.NewDisk{}
	}
	dev, neighbour := deviceOf(existing), datadir.Use{Path: dir}
	for _, o := range storeDirs(srv.Identity.Plan()) {
		if dev.disk != "" && srv.dirs.get(o.Store).device.disk == dev.disk && srv.Identity.IsLive(o.Store) {
			neighbour = o
		}
	}
	if class == "" && dev.isSSD {
		class = chain.ClassSSD
	}
	return operator.NewDisk{Size: int64(usage.Total), ProposedStore: state.ProposedStore{
		Domain: srv.domainOf(neighbour), Class: srv.classOf(&datadir.Store{Path: dir, Class: class}),
		Capacity: store.Capacity(int64(usage.Available)), Device: dev.number, Replaces: old,
	}}
}

// dirsOnDiskOf returns the other directories in use on the disk of a store, without that of the store leaving.
func (srv *server) dirsOnDiskOf(id, leaving chain.StoreID) (paths []string) {
	disk := srv.dirs.get(id).device.disk
	for _, o := range storeDirs(srv.Identity.Plan()) {
		if disk != "" && o.Store != id && o.Store != leaving && srv.Identity.IsLive(o.Store) && srv.dirs.get(o.Store).device.disk == disk {
			paths = append(paths, o.Path)
		}
	}
	return paths
}

// storeToReplace returns the store that a new store in dir replaces immediately, or zero. This is the named store or, as at
// startup, the store that was in dir. A working store is drained instead.
func (srv *server) storeToReplace(ctx context.Context, dir string, named chain.StoreID) (id chain.StoreID, err error) {
	if !srv.has(chain.RoleStore) {
		return id, fmt.Errorf("the node has only the roles %s, and so no stores: name another one with --node", srv.Config.Roles)
	}
	rec := srv.Identity.Record()
	at, _ := rec.StoreAt(dir)
	old, ok := rec.Find(cmp.Or(named, at.ID))
	switch m := srv.Map(); {
	case !named.IsZero() && (!ok || !old.InUse()):
		return id, fmt.Errorf("disk %.8s is not in use: it belongs to another host, or was replaced or removed", named)
	case !ok:
		return id, nil
	case isRemoved(m, old.ID):
		return id, fmt.Errorf("disk %s was removed, and its files are being deleted: try `catena store add` in a moment", old.Path)
	case !srv.isDown(old.ID) && !named.IsZero() && m != nil && m.Feature < chain.FeatureGrowth:
		return id, fmt.Errorf("disk %s works, and the cluster cannot drain disks yet: run `catena upgrade` first", old.Path)
	case !srv.isDown(old.ID):
		return id, nil
	}
	srv.releaseFailed(old.ID) // its directory may have been emptied just now
	st, err := srv.checkReplaceable(ctx, old.ID)
	if err == nil && !named.IsZero() { // `store add` is how an operator goes on without the only copies
		err = checkOtherCopies(&st, old.ID, old.Path)
	}
	return old.ID, err
}
