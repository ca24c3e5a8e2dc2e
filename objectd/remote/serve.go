package remote

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"catena/chain"
	"catena/chain/transport"
	"catena/chain/wire"
	"catena/objectd/internal/sched"

	"golang.org/x/sync/semaphore"
)

// maxListed limits the headers in a reply. A caller that asked for more continues after the last one.
const maxListed = 2048

func pageSize(requested int) int { return min(max(requested, 1), maxListed) }

// server answers the requests of other nodes.
type server func(ctx context.Context, from chain.NodeID, req wire.Request) (wire.Reply, error)

// handler returns the handler of a service for the transport.
func (r *Router) handler(serve server) func(context.Context, transport.Peer, transport.Message) (transport.Message, error) {
	return func(ctx context.Context, from transport.Peer, in transport.Message) (transport.Message, error) {
		return r.handle(ctx, from, in, serve), nil
	}
}

// handle serves a call from another node. All errors travel as refusals in the reply.
func (r *Router) handle(ctx context.Context, from transport.Peer, in transport.Message, serve server) (out transport.Message) {
	var reply wire.Reply
	req, err := wire.DecodeRequest(in.Head, in.Payload)
	switch {
	case err != nil:
		err = r.refusal(chain.RefusedInvalid, req.Chain, err)
	case r.closed.Load():
		err = r.refusal(chain.RefusedNotReady, req.Chain, errClosed)
	default:
		reply, err = serve(ctx, from.Node, req)
	}
	if err != nil {
		refusal, ok := errors.AsType[*chain.Refusal](err)
		if !ok {
			refusal = r.refusal(chain.RefusedUnknown, req.Chain, err)
		}
		reply = wire.Reply{Refusal: refusal}
	}
	out.Head, out.Payload = wire.EncodeReply(reply)
	if _, ok := req.Call.(wire.ReadChunk); ok && len(reply.Bytes) > 0 {
		buffer := reply.Bytes
		out.OnWritten = func() { transport.PutBuffer(buffer) }
	}
	if q, ok := req.Call.(wire.CopyRequest); ok && q.Urgency > 0 {
		out.Background = r.routes.Load().background(req.Chain, sched.Urgency(q.Urgency))
	}
	if q, ok := req.Call.(wire.OrderRequest); ok && len(q.Read) > 0 {
		out.Background = r.routes.Load().background(q.Read[0].Chain, sched.Urgency(q.Urgency))
	}
	return out
}

// serve passes a request to the local node. It never forwards one to a third node.
func (r *Router) serve(ctx context.Context, from chain.NodeID, req wire.Request) (reply wire.Reply, err error) {
	n, c, id := r.cfg.Local, req.Chain, req.Replica
	switch call := req.Call.(type) {
	case wire.Propose:
		answer, err := n.Propose(ctx, c, id, call.Command)
		return wire.Reply{Answer: &answer}, err
	case wire.Query:
		result, err := n.Query(ctx, c, id, &call.Query)
		return wire.Reply{Result: &result}, err
	case wire.OpenChunk:
		err = r.serveOpen(ctx, c, id, call)
	case wire.WriteChunk:
		err = n.WriteOwned(ctx, c, id, call.Chunk, call.Offset, call.Bytes)
	case wire.SealChunk:
		err = n.SealChunk(ctx, c, id, call.Chunk, call.Sums)
	case wire.PutChunk:
		err = r.servePut(ctx, c, id, call)
	case wire.CloneChunk:
		err = n.CloneChunk(ctx, c, id, call.Epoch, call.Header, call.Old, call.Offset)
	case wire.RemoveChunks:
		err = n.RemoveChunks(ctx, c, id, call.Chunks)
	case wire.ProbeChain:
		err = n.ProbeChain(ctx, c, id, call.Epoch)
	case wire.ReadChunk:
		reply.Bytes, err = r.serveLocalRead(ctx, from, c, id, call)
	case wire.ListChunks:
		reply.Headers, reply.More, err = n.ListChunks(ctx, c, id, call.After, pageSize(call.Max))
	case wire.LostChunks:
		reply.Headers, reply.More, err = n.LostChunks(ctx, c, id, call.After, pageSize(call.Max))
	case wire.MemberRequest:
		member, err := n.AskMember(ctx, c, id, call)
		return wire.Reply{Member: &member}, err
	case wire.CopyRequest:
		found, err := n.ReadCopy(c, call)
		return wire.Reply{Chunk: &found.Chunk, Bytes: found.Bytes}, err
	case wire.OrderRequest:
		order, b, err := n.AskOrder(ctx, id.Store, call)
		return wire.Reply{Order: &order, Bytes: b}, err
	case wire.CheckDisks:
		reply.Disks = n.CheckDisks()
	default:
		err = r.refusal(chain.RefusedInvalid, c, fmt.Errorf("unexpected call %T", call))
	}
	return reply, err
}

// serveOpen opens a chunk, and aborts it if the caller has given up. The caller's own abort may
// have overtaken this goroutine, or been lost with the connection.
func (r *Router) serveOpen(ctx context.Context, c chain.ChainID, id chain.ReplicaID, call wire.OpenChunk) error {
	err := r.cfg.Local.OpenChunk(ctx, c, id, call.Epoch, call.Header)
	if ctx.Err() != nil && !chain.NoEffect(err) {
		r.cfg.Local.AbortChunk(ctx, c, id, call.Header.ID)
		return ctx.Err()
	}
	return err
}

// servePut stores a chunk, or aborts it. It seals none whose caller has given up, because the caller's removal may have overtaken the open.
func (r *Router) servePut(ctx context.Context, c chain.ChainID, id chain.ReplicaID, call wire.PutChunk) error {
	if err := r.serveOpen(ctx, c, id, wire.OpenChunk{Epoch: call.Epoch, Header: call.Header}); err != nil {
		return err
	}
	n, chunk := r.cfg.Local, call.Header.ID
	err := n.WriteOwned(ctx, c, id, chunk, 0, call.Bytes)
	if err == nil {
		err = n.SealChunk(ctx, c, id, chunk, call.Sums)
	}
	if err != nil {
		n.AbortChunk(ctx, c, id, chunk)
	}
	return err
}

func (r *Router) receiveAbort(from transport.Peer, in transport.Message) {
	req, err := wire.DecodeRequest(in.Head, in.Payload)
	if err != nil {
		r.warn(from.Node, err)
	} else if call, ok := req.Call.(wire.AbortChunk); ok && !r.closed.Load() {
		r.cfg.Local.AbortChunk(context.Background(), req.Chain, req.Replica, call.Chunk)
	}
}

// serveLocalRead reads a chunk from a store of this node.
func (r *Router) serveLocalRead(ctx context.Context, from chain.NodeID, c chain.ChainID, id chain.ReplicaID, call wire.ReadChunk) ([]byte, error) {
	if !r.cfg.Local.IsLocal(id.Store) {
		return nil, r.refusal(chain.RefusedNotReady, c, fmt.Errorf("store %s is not on this node", id.Store))
	}
	p, release, err := r.readBuffer(ctx, from, c, id.Store, call.Length)
	if err != nil {
		return nil, err
	}
	defer release()
	return p, r.cfg.Local.ReadChunk(ctx, c, id, call.Chunk, p, call.Offset)
}

// readBuffer returns memory for a read, within the budget of its caller and store. The caller calls release after the read.
func (r *Router) readBuffer(ctx context.Context, from chain.NodeID, c chain.ChainID, store chain.StoreID, length uint32) (p []byte, release func(), err error) {
	if length > chain.MaxChunk {
		return nil, nil, r.refusal(chain.RefusedInvalid, c, fmt.Errorf("read of %d bytes, want at most %d", length, chain.MaxChunk))
	}
	memory := r.readMemory.of(from, store)
	if err := memory.Acquire(ctx, int64(length)); err != nil {
		return nil, nil, err
	}
	// The buffer counts until the transport has queued or dropped the reply. Then ctx ends.
	release = func() { context.AfterFunc(ctx, func() { memory.Release(int64(length)) }) }
	return transport.GetBuffer(int(length)), release, nil
}

// maxReadMemory limits the buffers of one node's reads from one store.
const maxReadMemory = 4 * chain.MaxChunk

// readMemory has a budget for each pair of peer and local store. So neither a disk that hangs nor a
// slow peer can delay the reads of others.
type readMemory struct{ budgets sync.Map } // of [2]chain.ID128 to *semaphore.Weighted

func (m *readMemory) of(peer chain.NodeID, store chain.StoreID) *semaphore.Weighted {
	key := [2]chain.ID128{peer, store}
	s, ok := m.budgets.Load(key)
	if !ok {
		s, _ = m.budgets.LoadOrStore(key, semaphore.NewWeighted(maxReadMemory))
	}
	return s.(*semaphore.Weighted)
}
