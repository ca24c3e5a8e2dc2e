package server

import "catena/cmd/internal/events/live"

// newLive returns the gateway's live stream. It follows startEvents.
func (g *gateway) newLive() (*live.Service, error) {
	srv := g.srv
	return live.New(live.Config{Hub: &srv.Live, Peers: srv.LivePeers(), Backend: srv.Backend, Targets: srv.Events, Registerer: srv.Metrics})
}
