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
	"catena/chain/transport/retry"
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
	// measureService takes the same request and returns a NewDisk.
	measureService = "store.measure"
	// maxAddRequest limits an encoded request to addService, in bytes.
	maxAddRequest = 64 << 10
	// recordWait is how long a request waits for the masters to record the new store, and adviceWait how long for them to know its space.
	recordWait, adviceWait = 10 * time.Second, 5 * time.Second
)

// AddReply is a node's reply to a request for a new store. Refused, if set, explains why no store was created.
type AddReply struct {
	adminapi.AddStoreResponse
	Refused string `json:"refused,omitempty"`
}

// NewDisk describes the store that a request would create. It is zero if the directory cannot be measured.
type NewDisk struct {
	state.ProposedStore
	// Size is that of the file system.
	Size int64 `json:"size"`
}

// serveAdd lets the nodes with the root keys add stores to this one.
func (srv *Server) serveAdd() {
	transport.HandleJSON(srv.Network.Endpoint, addService, chain.RoleMaster|chain.RoleGateway, maxAddRequest,
		func(ctx context.Context, _ transport.Peer, in adminapi.AddStoreRequest) (AddReply, error) {
			return srv.Local.AddStore(ctx, in), nil
		})
	transport.HandleJSON(srv.Network.Endpoint, measureService, chain.RoleMaster|chain.RoleGateway, maxAddRequest,
		func(ctx context.Context, _ transport.Peer, in adminapi.AddStoreRequest) (NewDisk, error) {
			return srv.Local.MeasureDir(ctx, in), nil
		})
}

// AddStore handles adminapi.OpAddStore.
func (o *Operator) AddStore(ctx context.Context, in adminapi.AddStoreRequest) (adminapi.AddStoreResponse, error) {
	listener.CallOf(ctx).Info("new store requested", "dir", in.Dir)
	srv := o.server.Load()
	if srv == nil || srv.Map() == nil {
		return adminapi.AddStoreResponse{}, adminapi.ErrUnavailable
	}
	if err := o.checkReplacement(ctx, srv, in); err != nil {
		return adminapi.AddStoreResponse{}, err
	}
	reply, err := srv.sendAdd(ctx, in)
	if err == nil && reply.Refused != "" {
		err = &adminapi.Refusal{Reason: phrase.Printable(reply.Refused, "\n")}
	}
	if err != nil {
		return adminapi.AddStoreResponse{}, err
	}
	out := reply.AddStoreResponse
	isRecorded := srv.awaitStore(ctx, out.Store)
	if !isRecorded {
		out.Notes = append(out.Notes, "The masters have not recorded the disk yet. They use it once they have a leader; see `catena status`.")
	}
	if !in.Replaces.IsZero() && out.Replaced.IsZero() {
		srv.removeOld(ctx, in.Replaces, &out)
	}
	if isRecorded {
		out.Layout = o.adviceWith(ctx, out.Store)
	}
	return out, nil
}

// nodeFor returns the node that has the directory of a request, and whether that is this one.
func (srv *Server) nodeFor(in adminapi.AddStoreRequest) (node chain.NodeID, isSelf bool) {
	self := srv.Identity.Record().Node
	node = cmp.Or(in.Node, srv.Map().NodeOf(in.Replaces), self)
	return node, node == self
}

// checkReplacement refuses a disk that cannot take the place of another. It refuses nothing that it cannot forecast, since
// a new disk is the way out of most trouble.
func (o *Operator) checkReplacement(ctx context.Context, srv *Server, in adminapi.AddStoreRequest) error {
	var disk NewDisk
	if node, isSelf := srv.nodeFor(in); isSelf {
		disk = srv.Local.MeasureDir(ctx, in)
	} else if srv.Network != nil {
		disk, _ = transport.CallJSON[NewDisk](ctx, srv.Network.Endpoint, node, chain.AllRoles, measureService, in) // sendAdd reports the error
	}
	if disk.Replaces.IsZero() {
		return nil
	}
	f, err := srv.Operator.Propose(ctx, state.Proposal{Add: []state.ProposedStore{disk.ProposedStore}}, true)
	if err != nil || f.After == nil || f.After.Obstacle == nil {
		return nil
	}
	added := adminapi.Store{ID: state.ProposedID(0).String(), Host: disk.Domain[2], Path: in.Dir, Space: &adminapi.Space{Total: disk.Size}}
	if f.After.Obstacle.Store == state.ProposedID(0) {
		return cannotEnd(*o.describe(ctx, f.After, added).Obstacle)
	}
	if oldWorks := slices.ContainsFunc(f.Stores, func(s state.StoreForecast) bool { return s.ID == disk.Replaces && s.Capacity > 0 }); !oldWorks {
		return nil
	}
	_, err = o.judge(ctx, f.After, added)
	return err
}

// adviceWith compares the layouts once the masters know the space of a new store. It returns nil after adviceWait.
func (o *Operator) adviceWith(ctx context.Context, id chain.StoreID) *adminapi.LayoutAdvice {
	ctx, cancel := context.WithTimeout(ctx, adviceWait)
	defer cancel()
	isMeasured := func(s adminapi.Store) bool { return s.ID == id.String() && s.Serves() && (s.Capacity > 0 || s.Full) }
	for {
		if st, err := o.Status(ctx); err == nil && st.Layout != nil && slices.ContainsFunc(st.Stores, isMeasured) {
			return st.Layout
		}
		if !retry.Pause(ctx, adminapi.PollEvery) {
			return nil
		}
	}
}

// sendAdd passes a request to its node, which may be this one.
func (srv *Server) sendAdd(ctx context.Context, in adminapi.AddStoreRequest) (AddReply, error) {
	node, isSelf := srv.nodeFor(in)
	if isSelf {
		return srv.Local.AddStore(ctx, in), nil
	}
	n := srv.Map().Node(node)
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
