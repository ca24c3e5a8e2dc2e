package remote

import (
	"fmt"

	"catena/chain"
	"catena/chain/transport"
	"catena/chain/wire"
	"catena/objectd/internal/frames"
	"catena/objectd/internal/sched"
)

// sendEnvelope sends an envelope to the node of its receiver. It may drop it: the machines resend.
func (r *Router) sendEnvelope(env chain.Envelope) {
	rt := r.routes.Load()
	node, known := rt.nodes[env.To.Store]
	if !known || node == r.self {
		return
	}
	head, payload, err := wire.EncodeEnvelope(env)
	if err != nil {
		r.warn(node, err)
		return
	}
	// A payload is part of a chunk, and every replica verifies a chunk's checksums before it seals it.
	// A resent frame may still be queued when its writer reuses the bytes. The receiver ignores that duplicate.
	msg := transport.Message{Head: head, Payload: payload, Checked: true, Windowed: frames.Of(&env) != nil}
	lane := transport.LaneIndex
	if wire.IsBulk(env) {
		lane = transport.LaneData
		// All bulk messages to a joiner are one flow, because a link takes a message that was overtaken for lost.
		if c, _ := rt.config(env.Chain); c.IsSyncing(env.To) {
			msg.Background = rt.background(env.Chain, sched.UrgencyOf(&c))
		}
	}
	r.cfg.Endpoint.Send(transport.Request{To: node, Lane: lane, Service: serviceEnvelope, Message: msg})
}

// receiveEnvelope delivers an envelope unless the map has its sender on another node. A store that the map
// lacks is accepted, because the peer's map may be newer.
func (r *Router) receiveEnvelope(from transport.Peer, msg transport.Message) {
	if r.closed.Load() {
		return
	}
	env, kind, err := wire.DecodeEnvelope(msg.Head, msg.Payload)
	if err != nil {
		r.warn(from.Node, err)
		return
	}
	if node, known := r.routes.Load().nodes[env.From.Store]; known && node != from.Node {
		r.warn(from.Node, fmt.Errorf("envelope of chain %d: its sender %s is on node %s", env.Chain, env.From, node))
		return
	}
	r.cfg.Switch.Deliver(env, kind, len(msg.Head)+len(msg.Payload))
}
