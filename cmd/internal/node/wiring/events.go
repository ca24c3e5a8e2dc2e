package wiring

import (
	"context"
	"errors"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/transport"
	"catena/chain/transport/retry"
	"catena/cmd/internal/events/notify"
	"catena/cmd/internal/events/pump"
)

const (
	// eventsService takes an eventsQuestion and returns a notify.State. It fails unless the gateway delivers events.
	eventsService     = "events.state"
	maxEventsQuestion = 1 << 10

	// A gateway that misses maxMissedPings in a row loses its tablets to the others. Both may then send an event, which is safe.
	pingEvery      = time.Second
	pingTimeout    = 2 * time.Second
	maxMissedPings = 2
)

var errEventsStopped = errors.New("this gateway has stopped delivering events")

type eventsQuestion struct {
	// IsPing asks for an empty answer.
	IsPing bool `json:"ping,omitempty"`
}

// ChangesAllowed is like VersionsAllowed for chain.FeatureChanges.
func (s *System) ChangesAllowed() bool { return s.feature() >= chain.FeatureChanges }

// StartEvents sets Events, and delivers events until StopEvents or Stop. It needs the role of a gateway, follows StartStores, and is
// called once. The configuration needs none of the fields that connect it to the cluster.
func (s *System) StartEvents(c notify.Config) error {
	c.Store, c.Registry, c.Allowed, c.Tablets = s.Backend, s.Registry, s.ChangesAllowed, s.ChangeTablets
	c.Logger, c.Registerer = s.cfg.Logger, s.cfg.Registerer
	if n := s.cfg.Network; n != nil {
		c.Host, c.Peers = n.Self.Host, s.eventStates
	}
	events, err := notify.New(c)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var workers sync.WaitGroup
	workers.Go(func() { events.Run(ctx) })
	if n := s.cfg.Network; n != nil {
		workers.Go(func() { s.pingGateways(ctx) })
		transport.HandleJSON(n.Endpoint, eventsService, chain.RoleGateway, maxEventsQuestion,
			func(_ context.Context, _ transport.Peer, q eventsQuestion) (notify.State, error) {
				switch {
				case ctx.Err() != nil:
					return notify.State{}, errEventsStopped
				case q.IsPing:
					return notify.State{}, nil
				}
				return events.State(), nil
			})
	}
	s.Events, s.stopEvents = events, func() { cancel(); workers.Wait() }
	return nil
}

// StopEvents ends the delivery of events, if it has started, and waits for that.
func (s *System) StopEvents() {
	if s.stopEvents != nil {
		s.stopEvents()
	}
}

// ChangeTablets returns the tablets whose changes this gateway delivers. It follows StartEvents, and does not block.
func (s *System) ChangeTablets() []chain.Tablet {
	var self chain.NodeID
	if n := s.cfg.Network; n != nil {
		self = n.Self.ID
	}
	return pump.Share(s.Map(), self, s.IsGatewayAlive)
}

// IsGatewayAlive reports whether a gateway answers this one, or has not been asked yet. It does not block.
func (s *System) IsGatewayAlive(id chain.NodeID) bool {
	missed := s.missedPings.Load()
	return missed == nil || (*missed)[id] < maxMissedPings
}

func (s *System) pingGateways(ctx context.Context) {
	missed := map[chain.NodeID]int{}
	for retry.Pause(ctx, pingEvery) {
		next := map[chain.NodeID]int{}
		nodes, states := s.askGateways(ctx, eventsQuestion{IsPing: true})
		for i, n := range nodes {
			if states[i] == nil {
				next[n.ID] = missed[n.ID] + 1
			}
		}
		missed = next
		s.missedPings.Store(&next)
	}
}

// eventStates implements notify.Config.Peers.
func (s *System) eventStates(ctx context.Context) (peers []notify.Peer) {
	nodes, states := s.askGateways(ctx, eventsQuestion{})
	for i, n := range nodes {
		peers = append(peers, notify.Peer{Host: n.Host, State: states[i]})
	}
	return peers
}

// askGateways returns the other gateways, and the answer of each or nil. It asks none while older releases may run.
func (s *System) askGateways(ctx context.Context, q eventsQuestion) (nodes []chain.Node, states []*notify.State) {
	if !s.ChangesAllowed() {
		return nil, nil
	}
	for _, n := range s.Map().Nodes {
		if n.Roles.HasAny(chain.RoleGateway) && n.ID != s.cfg.Network.Self.ID {
			nodes = append(nodes, n)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	states = make([]*notify.State, len(nodes))
	var calls sync.WaitGroup
	for i, n := range nodes {
		calls.Go(func() {
			if state, err := transport.CallJSON[notify.State](ctx, s.cfg.Network.Endpoint, n.ID, chain.RoleGateway, eventsService, q); err == nil {
				states[i] = &state
			}
		})
	}
	calls.Wait()
	return nodes, states
}
