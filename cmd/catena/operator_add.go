package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/transport"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/identity"
	"catena/cmd/internal/network"
	"catena/master/state"
)

// This file routes a request for a new store to the node that has the directory.

const (
	// addService takes an admin.AddStoreRequest and returns an addReply.
	addService = "store.add"
	// maxAddRequest limits an encoded request to addService, in bytes.
	maxAddRequest = 64 << 10
	// recordWait is how long a request waits for the masters to record the new store.
	recordWait = 10 * time.Second
)

// addReply is a node's reply to a request for a new store. Refused, if set, explains why no store was created.
type addReply struct {
	admin.AddStoreResponse
	Refused string `json:"refused,omitempty"`
}

// serveAdd lets the nodes with the root keys add stores to this one.
func (srv *server) serveAdd() {
	transport.HandleJSON(srv.network.Endpoint, addService, chain.RoleMaster|chain.RoleGateway, maxAddRequest,
		func(ctx context.Context, _ transport.Peer, in admin.AddStoreRequest) (addReply, error) {
			return srv.addHere(ctx, in), nil
		})
}

// AddStore implements admin.Cluster.
func (o *operator) AddStore(ctx context.Context, in admin.AddStoreRequest) (admin.AddStoreResponse, error) {
	srv := o.server.Load()
	if srv == nil || srv.Map() == nil {
		return admin.AddStoreResponse{}, admin.ErrUnavailable
	}
	reply, err := srv.sendAdd(ctx, in)
	if err == nil && reply.Refused != "" {
		err = &admin.Refusal{Reason: printable(reply.Refused, "\n")}
	}
	if err != nil {
		return admin.AddStoreResponse{}, err
	}
	out := reply.AddStoreResponse
	if !srv.awaitStore(ctx, out.Store) {
		out.Notes = append(out.Notes, "The masters have not recorded the store yet. They use it once they have a leader; see `catena status`.")
	}
	if !in.Replaces.IsZero() && out.Replaced.IsZero() {
		srv.removeOld(ctx, in.Replaces, &out)
	}
	return out, nil
}

// sendAdd passes a request to its node, which may be this one.
func (srv *server) sendAdd(ctx context.Context, in admin.AddStoreRequest) (addReply, error) {
	m, self := srv.Map(), srv.Identity.Record().Node
	node := cmp.Or(in.Node, m.NodeOf(in.Replaces), self)
	if node == self {
		return srv.addHere(ctx, in), nil
	}
	n := m.Node(node)
	if n == nil || srv.network == nil {
		return addReply{Refused: fmt.Sprintf("no node %s; see `catena node list`", node)}, nil
	}
	reply, err := transport.CallJSON[addReply](ctx, srv.network.Endpoint, node, chain.AllRoles, addService, in)
	switch {
	case errors.Is(err, transport.ErrNotSent):
		reply.Refused = fmt.Sprintf("node %.8s on host %s cannot be reached, is starting, or runs an older release (%v); "+
			"if its host is lost, add a directory to another node, and run `catena node remove`", node, n.Host, err)
	case err != nil:
		return reply, fmt.Errorf("node %s on host %s has not replied, so it may have added the directory; see `catena store list`: %w", node, n.Host, err)
	}
	return reply, nil
}

// addHere adds a store to this node. It replaces the store named in the request only if that store is down.
func (srv *server) addHere(ctx context.Context, in admin.AddStoreRequest) addReply {
	out := admin.AddStoreResponse{Host: network.HostName(srv.Config), Dir: filepath.Clean(in.Dir)}
	err := in.Validate()
	if err == nil {
		out.Replaced, err = srv.storeToReplace(ctx, out.Dir, in.Replaces)
	}
	if err == nil {
		out.Store, err = srv.addDir(ctx, identity.Addition{Path: out.Dir, Replaces: out.Replaced, Class: in.Class, IgnoreMounts: in.IgnoreMounts})
	}
	switch {
	case errors.Is(err, identity.ErrMount):
		return addReply{Refused: fmt.Sprintf("on host %s, %v; mount the disk, or use the directory as it is with --ignore-mounts", out.Host, err)}
	case err != nil:
		return addReply{Refused: fmt.Sprintf("on host %s, %v", out.Host, err)}
	}
	if others := srv.dirsOnDiskOf(out.Store, in.Replaces); len(others) > 0 {
		out.Notes = append(out.Notes, fmt.Sprintf("It shares its disk with %s: if that disk fails, all of them fail. "+
			"`catena status` says what depends on it.", shortList(others)))
	}
	return addReply{AddStoreResponse: out}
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
		return id, fmt.Errorf("store %.8s is not in use: it belongs to another node, or was replaced or removed", named)
	case !ok:
		return id, nil
	case isRemoved(m, old.ID):
		return id, fmt.Errorf("store %.8s was removed, and is being deleted: try `catena store add` in a moment", old.ID)
	case !srv.isDown(old.ID) && !named.IsZero() && m != nil && m.Feature < chain.FeatureGrowth:
		return id, fmt.Errorf("store %.8s works, and the cluster cannot drain stores yet: run `catena upgrade` first", old.ID)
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

// awaitStore waits until the map has a store. It returns false after recordWait.
func (srv *server) awaitStore(ctx context.Context, id chain.StoreID) bool {
	ctx, cancel := context.WithTimeout(ctx, recordWait)
	defer cancel()
	has := func(m *chain.Map) bool {
		return slices.ContainsFunc(m.Stores, func(s chain.Store) bool { return s.ID == id })
	}
	defer srv.Subscribe(func(m *chain.Map) {
		if has(m) {
			cancel()
		}
	})()
	<-ctx.Done()
	return has(srv.Map())
}

// removeOld asks the masters to remove a working store that now has a successor. They copy its replicas first.
func (srv *server) removeOld(ctx context.Context, id chain.StoreID, out *admin.AddStoreResponse) {
	_, err := srv.Operator.Propose(ctx, state.Proposal{Intent: &state.SetIntent{Stores: []chain.StoreID{id}, Intent: chain.IntentRemove}}, false)
	if err != nil {
		out.Notes = append(out.Notes, fmt.Sprintf("The old store stays in use: %s. To finish, run `catena store remove %.8s`.", firstLine(operatorError(err)), id))
		return
	}
	out.Removing = id
}
