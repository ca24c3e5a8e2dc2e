package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/transport"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"
)

// This file routes a request for a new store to the node that has the directory.

func init() { bind(adminapi.OpAddStore, (*Operator).AddStore) }

const (
	// addService takes an adminapi.AddStoreRequest and returns an AddReply.
	addService = "store.add"
	// maxAddRequest limits an encoded request to addService, in bytes.
	maxAddRequest = 64 << 10
	// recordWait is how long a request waits for the masters to record the new store.
	recordWait = 10 * time.Second
)

// AddReply is a node's reply to a request for a new store. Refused, if set, explains why no store was created.
type AddReply struct {
	adminapi.AddStoreResponse
	Refused string `json:"refused,omitempty"`
}

// serveAdd lets the nodes with the root keys add stores to this one.
func (srv *Server) serveAdd() {
	transport.HandleJSON(srv.Network.Endpoint, addService, chain.RoleMaster|chain.RoleGateway, maxAddRequest,
		func(ctx context.Context, _ transport.Peer, in adminapi.AddStoreRequest) (AddReply, error) {
			return srv.Local.AddStore(ctx, in), nil
		})
}

// AddStore handles adminapi.OpAddStore.
func (o *Operator) AddStore(ctx context.Context, in adminapi.AddStoreRequest) (adminapi.AddStoreResponse, error) {
	listener.CallOf(ctx).Info("new store requested", "dir", in.Dir)
	srv := o.server.Load()
	if srv == nil || srv.Map() == nil {
		return adminapi.AddStoreResponse{}, adminapi.ErrUnavailable
	}
	reply, err := srv.sendAdd(ctx, in)
	if err == nil && reply.Refused != "" {
		err = &adminapi.Refusal{Reason: phrase.Printable(reply.Refused, "\n")}
	}
	if err != nil {
		return adminapi.AddStoreResponse{}, err
	}
	out := reply.AddStoreResponse
	if !srv.awaitStore(ctx, out.Store) {
		out.Notes = append(out.Notes, "The masters have not recorded the disk yet. They use it once they have a leader; see `catena status`.")
	}
	if !in.Replaces.IsZero() && out.Replaced.IsZero() {
		srv.removeOld(ctx, in.Replaces, &out)
	}
	return out, nil
}

// sendAdd passes a request to its node, which may be this one.
func (srv *Server) sendAdd(ctx context.Context, in adminapi.AddStoreRequest) (AddReply, error) {
	m, self := srv.Map(), srv.Identity.Record().Node
	node := cmp.Or(in.Node, m.NodeOf(in.Replaces), self)
	if node == self {
		return srv.Local.AddStore(ctx, in), nil
	}
	n := m.Node(node)
	if n == nil || srv.Network == nil {
		return AddReply{Refused: fmt.Sprintf("no node %s; see `catena node list`", node)}, nil
	}
	reply, err := transport.CallJSON[AddReply](ctx, srv.Network.Endpoint, node, chain.AllRoles, addService, in)
	switch {
	case errors.Is(err, transport.ErrNotSent):
		reply.Refused = fmt.Sprintf("node %.8s on host %s cannot be reached, is starting, or runs an older release (%v); "+
			"if its host is lost, add a directory to another node, and run `catena node remove`", node, n.Host, err)
	case err != nil:
		return reply, fmt.Errorf("node %s on host %s has not replied, so it may have added the directory; see `catena store list`: %w", node, n.Host, err)
	}
	return reply, nil
}

// awaitStore waits until the map has a store. It returns false after recordWait.
func (srv *Server) awaitStore(ctx context.Context, id chain.StoreID) bool {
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
func (srv *Server) removeOld(ctx context.Context, id chain.StoreID, out *adminapi.AddStoreResponse) {
	_, err := srv.Operator.Propose(ctx, state.Proposal{Intent: &state.SetIntent{Stores: []chain.StoreID{id}, Intent: chain.IntentRemove}}, false)
	if err != nil {
		out.Notes = append(out.Notes, fmt.Sprintf("The old disk stays in use: %s. To finish, run `catena store remove %.8s`.", phrase.FirstLine(operatorError(err)), id))
		return
	}
	out.Removing = id
}
