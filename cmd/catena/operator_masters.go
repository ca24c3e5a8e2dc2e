package main

import (
	"context"
	"slices"

	"catena/chain"
	"catena/master"
	"catena/objectd/vfs"
)

// This file collects what only a node itself knows about its masters.

// deadVoters returns nodeView.DeadVoters.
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

// withDeadVoters returns the voters of a status. If there is no leader, it adds those that their own nodes report as dead.
func withDeadVoters(st *master.Status, views *clusterView) []master.VoterStatus {
	voters := slices.Clone(st.Voters)
	for _, n := range st.Nodes {
		if v := views.nodes[n.ID]; v != nil && st.Leader.IsZero() {
			for _, dead := range v.DeadVoters {
				dead.Node = n.ID
				voters = append(slices.DeleteFunc(voters, func(o master.VoterStatus) bool { return o.Store == dead.Store }), dead)
			}
		}
	}
	return voters
}

// isMasterDiskFull returns nodeView.MasterDiskFull.
func (srv *server) isMasterDiskFull(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, measureTimeout)
	defer cancel()
	return srv.has(chain.RoleMaster) && !srv.has(chain.RoleStore) && lacksSpace(ctx, srv.fs, srv.Identity.Dirs())
}

// minMasterSpace is the free space below which the log and the snapshots of a master may soon fail.
const minMasterSpace = 16 << 20

// lacksSpace reports whether a directory has less than minMasterSpace. It returns false if ctx ends first.
func lacksSpace(ctx context.Context, files vfs.FS, dirs []string) bool {
	found := make(chan bool, 1)
	go func() {
		found <- slices.ContainsFunc(dirs, func(dir string) bool {
			u, err := files.Usage(dir)
			return err == nil && u.Total > 0 && u.Available < minMasterSpace
		})
	}()
	select {
	case lacks := <-found:
		return lacks
	case <-ctx.Done():
		return false
	}
}
