package wiring

import (
	"context"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport"
	"catena/cmd/internal/events/live"
	"catena/objectd/client"
	"catena/objectd/idle"
)

const (
	// liveService takes a live.Poll and returns a live.Batch.
	liveService = "events.live"
	maxLivePoll = 1 << 20
	// writers are the roles whose nodes send commands that have events. Stores apply lifecycle rules.
	writers = chain.RoleGateway | chain.RoleStore
)

// watchedIndex wakes the disks for the commands of a client, and shows the answered ones to listeners.
type watchedIndex struct {
	*client.Client
	hub  *live.Hub
	idle *idle.Tracker
}

// Do implements cluster.Index and expiry.Index.
func (x watchedIndex) Do(ctx context.Context, owner []byte, cmd tablet.Command) (tablet.Answer, error) {
	_ = x.idle.Await(ctx) // the client knows what an ended context means for the command
	defer x.idle.NoteChange(ctx)
	a, err := x.Client.Do(ctx, owner, cmd)
	if err == nil && x.hub.IsWatched() {
		x.hub.PublishWrite(ctx, cmd, a)
	}
	return a, err
}

func (s *System) watchedIndex() watchedIndex { return watchedIndex{s.Client, &s.Live, s.Idle} }

// serveLive lets gateways follow the writes of this node.
func (s *System) serveLive() {
	transport.HandleJSON(s.cfg.Network.Endpoint, liveService, chain.RoleGateway, maxLivePoll,
		func(ctx context.Context, _ transport.Peer, p live.Poll) (live.Batch, error) {
			return s.Live.Serve(ctx, p), nil
		})
}

// LivePeers returns the way to the hubs of the other nodes.
func (s *System) LivePeers() live.Peers { return livePeers{s} }

type livePeers struct{ *System }

// Nodes implements live.Peers.
func (p livePeers) Nodes() (nodes []chain.NodeID) {
	m := p.Map()
	if m == nil || p.cfg.Network == nil {
		return nil
	}
	for _, n := range m.Nodes {
		if n.Roles.HasAny(writers) && n.ID != p.cfg.Network.Self.ID {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes
}

// Poll implements live.Peers.
func (p livePeers) Poll(ctx context.Context, node chain.NodeID, poll live.Poll) (live.Batch, error) {
	return transport.CallJSONOn[live.Batch](ctx, p.cfg.Network.Endpoint, transport.LaneData, node, writers, liveService, poll)
}
