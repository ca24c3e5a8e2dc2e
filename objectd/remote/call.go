package remote

import (
	"context"
	"errors"
	"fmt"
	"time"

	"catena/chain"
	"catena/chain/transport"
	"catena/chain/wire"
)

func isHead(c *chain.Config, id chain.ReplicaID) bool { return c.Head() == id }
func isTail(c *chain.Config, id chain.ReplicaID) bool { return c.Tail() == id }

// callKind describes how calls of one kind travel and fail.
type callKind struct {
	lane transport.Lane
	// canServe reports whether a replica has the role in its chain that the call needs.
	canServe func(*chain.Config, chain.ReplicaID) bool
	// mutates is set if a call without a reply may have had an effect.
	mutates bool
	// isRelayed is set for a call on behalf of another node. It takes no further detour.
	isRelayed bool
}

var (
	indexWrite = callKind{lane: transport.LaneIndex, canServe: isHead, mutates: true}
	indexRead  = callKind{lane: transport.LaneIndex, canServe: isTail}
	indexProbe = callKind{lane: transport.LaneIndex, canServe: isHead}
	dataWrite  = callKind{lane: transport.LaneData, canServe: isHead, mutates: true}
	dataProbe  = callKind{lane: transport.LaneData, canServe: isHead}
	dataRead   = callKind{lane: transport.LaneData, canServe: (*chain.Config).Member}
)

// pendingCall is a call to another node that waits for its reply.
type pendingCall struct {
	wire.Request
	kind   callKind
	cancel context.CancelCauseFunc
}

// hasRole reports whether the replica can serve the call, as far as the routes show.
func (p *pendingCall) hasRole(rt *routes) bool {
	c, ok := rt.config(p.Chain)
	return !ok || p.kind.canServe(&c, p.Replica)
}

// call sends a request to the node of its replica, once, and waits for the reply. The reply's bytes are
// read into the given buffer if they fit. The error is a *chain.Refusal.
func (r *Router) call(ctx context.Context, kind callKind, req wire.Request, into []byte) (wire.Reply, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	p := &pendingCall{req, kind, cancel}
	node, err := r.begin(p)
	if err != nil {
		return wire.Reply{}, err
	}
	defer r.end(p)
	reply, err := r.deliver(ctx, node, p, into)
	switch {
	case err != nil:
		r.discover(p, err)
		return wire.Reply{}, r.unanswered(p, fmt.Errorf("node %s: %w", node, err))
	case reply.Refusal != nil:
		return wire.Reply{}, r.learn(reply.Refusal)
	}
	return reply, nil
}

// begin adds a pending call and returns the node to send it to, or refuses it. It checks the role under
// the same lock as install, because the caller may have chosen the replica from an older map.
func (r *Router) begin(p *pendingCall) (chain.NodeID, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	rt := r.routes.Load()
	node, known := rt.nodes[p.Replica.Store]
	switch {
	case r.closed.Load():
		return node, r.refusal(chain.RefusedNotReady, p.Chain, errClosed)
	case !p.hasRole(rt):
		return node, r.refusal(chain.RefusedNotHead, p.Chain, errRoleLost)
	case !known:
		return node, r.refusal(chain.RefusedNotReady, p.Chain, fmt.Errorf("the map has no node for store %s", p.Replica.Store))
	}
	r.pending[p] = struct{}{}
	return node, nil
}

func (r *Router) end(p *pendingCall) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.pending, p)
}

// exchange returns an error if no valid reply arrives in time.
func (r *Router) exchange(ctx context.Context, node chain.NodeID, service string, p *pendingCall, into []byte) (wire.Reply, error) {
	timeout := r.cfg.CallTimeout
	if call, ok := p.Call.(wire.Query); ok {
		timeout = r.cfg.QueryTimeout + time.Duration(call.Query.WaitMs())*time.Millisecond
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	out := transport.Request{To: node, Lane: p.kind.lane, Service: service, Into: into}
	out.Head, out.Payload = wire.EncodeRequest(p.Request)
	switch p.Call.(type) {
	case wire.WriteChunk, wire.PutChunk:
		out.Checked = true // the seal verifies the bytes
	}
	in, err := r.cfg.Endpoint.Call(ctx, out)
	if err != nil {
		if errors.Is(context.Cause(ctx), errRoleLost) {
			err = fmt.Errorf("%w: %w", errRoleLost, err)
		}
		return wire.Reply{}, err
	}
	reply, err := wire.DecodeReply(in.Head, in.Payload)
	if err == nil && reply.Refusal == nil && !isComplete(p.Call, &reply) {
		err = fmt.Errorf("incomplete reply to %T", p.Call)
	}
	return reply, err
}

// isComplete reports whether the reply to a successful call has what the call asked for.
func isComplete(call wire.Call, reply *wire.Reply) bool {
	switch c := call.(type) {
	case wire.Propose:
		return reply.Answer != nil
	case wire.Query:
		return reply.Result != nil
	case wire.MemberRequest:
		return reply.Member != nil
	case wire.OrderRequest:
		return reply.Order != nil
	case wire.CopyRequest:
		return reply.Chunk != nil
	case wire.ReadChunk:
		return len(reply.Bytes) == int(c.Length)
	}
	return true
}

// unanswered returns the refusal for a call without a valid reply. It is never RefusedFailed, which
// clients take for a store that cannot read its data.
func (r *Router) unanswered(p *pendingCall, cause error) *chain.Refusal {
	if p.kind.mutates && !errors.Is(cause, transport.ErrNotSent) {
		return r.refusal(chain.RefusedUnknown, p.Chain, cause)
	}
	return r.refusal(chain.RefusedNotReady, p.Chain, cause)
}

func (r *Router) refusal(kind chain.RefusalKind, id chain.ChainID, cause error) *chain.Refusal {
	newest, _ := r.routes.Load().config(id)
	return &chain.Refusal{Kind: kind, Chain: id, Newest: newest, Detail: cause.Error()}
}
