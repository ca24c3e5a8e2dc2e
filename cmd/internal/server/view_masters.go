package server

import (
	"context"
	"slices"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/master"
	"catena/objectd/vfs"
)

// This file collects what only a node itself knows about its masters.

// deadVoters returns the voters of this node that have stopped.
func (srv *server) deadVoters() (dead []master.VoterStatus) {
	if srv.Masters == nil {
		return nil
	}
	for _, d := range srv.Masters.Dirs() {
		if d.Role == master.RoleDead {
			dead = append(dead, d.VoterStatus)
		}
	}
	return dead
}

// isMasterDiskFull reports whether the node has a master but no stores, and a directory with less than minMasterSpace. It
// returns false if the disk does not respond. Concurrent calls share one query, so that a disk that hangs blocks only one thread.
func (srv *server) isMasterDiskFull(ctx context.Context) bool {
	if !srv.has(chain.RoleMaster) || srv.has(chain.RoleStore) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, status.MeasureTimeout)
	defer cancel()
	query := func() (any, error) { return anyDirNearlyFull(srv.fs, srv.Identity.Dirs()), nil }
	select {
	case r := <-srv.masterSpace.DoChan("", query):
		return r.Val.(bool)
	case <-ctx.Done():
		return false
	}
}

// minMasterSpace is the free space below which the log and the snapshots of a master may soon fail.
const minMasterSpace = 16 << 20

func anyDirNearlyFull(files vfs.FS, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool {
		u, err := files.Usage(dir)
		return err == nil && u.Total > 0 && u.Available < minMasterSpace
	})
}
