package remote

import (
	"context"

	"catena/chain"
	"catena/chain/transport"
	"catena/chain/wire"
	"catena/objectd"
)

// The methods in this file implement objectd.Peers. The local node calls them only for stores of other nodes.

// anyReplica is canServe for a call that goes to a node, not to a replica.
func anyReplica(*chain.Config, chain.ReplicaID) bool { return true }

var (
	// Callers give a nodeQuery a short timeout, so it must not wait behind chunk data.
	nodeQuery = callKind{lane: transport.LaneIndex, canServe: anyReplica}
	nodeRead  = callKind{lane: transport.LaneData, canServe: anyReplica}
)

// AskMember asks a member what it has. The member may be local.
func (r *Router) AskMember(ctx context.Context, c chain.ChainID, id chain.ReplicaID, q wire.MemberRequest) (wire.MemberReply, error) {
	if r.IsLocal(id.Store) {
		return r.cfg.Local.AskMember(ctx, c, id, q)
	}
	reply, err := r.call(ctx, dataRead, request(c, id, q), nil)
	if err != nil {
		return wire.MemberReply{}, err
	}
	return *reply.Member, nil
}

// ReadCopy asks the node of a store for any copy of a chunk or a payload.
func (r *Router) ReadCopy(ctx context.Context, at chain.StoreID, c chain.ChainID, q wire.CopyRequest) (objectd.Copy, error) {
	kind := nodeRead
	if q.NoBytes {
		kind = nodeQuery
	}
	reply, err := r.call(ctx, kind, request(c, chain.ReplicaID{Store: at}, q), nil)
	if err != nil {
		return objectd.Copy{}, err
	}
	return objectd.Copy{Chunk: *reply.Chunk, Bytes: reply.Bytes}, nil
}

// AskOrder implements objectd.OrderAsker.
func (r *Router) AskOrder(ctx context.Context, at chain.StoreID, q wire.OrderRequest) (wire.OrderReply, []byte, error) {
	reply, err := r.call(ctx, nodeRead, request(0, chain.ReplicaID{Store: at}, q), nil)
	if err != nil {
		return wire.OrderReply{}, nil, err
	}
	return *reply.Order, reply.Bytes, nil
}

// CheckDisks asks the node of a store which of its disks work.
func (r *Router) CheckDisks(ctx context.Context, at chain.StoreID) ([]wire.DiskState, error) {
	reply, err := r.call(ctx, nodeQuery, request(0, chain.ReplicaID{Store: at}, wire.CheckDisks{}), nil)
	return reply.Disks, err
}
