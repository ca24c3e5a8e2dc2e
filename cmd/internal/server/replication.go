package server

import (
	"context"
	"fmt"

	"catena/cmd/internal/base/rungroup"
	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/attach"
	"catena/cmd/internal/replicate/standby"
)

// addReplication adds the part that sets srv.Replication. It precedes the gateway, and waits for the keys and the map by itself.
func (srv *server) addReplication() {
	var stop func()
	start := func(context.Context) error {
		service, stopService, err := attach.Start(srv.System, replicate.Config{
			DialPeer: standby.Dialer(srv.Registry), HasGoneBack: srv.Identity.AllowsOlderState(), Logger: srv.Log, Registerer: srv.Metrics,
		})
		if err != nil {
			return fmt.Errorf("replication: %w", err)
		}
		srv.Replication.Store(service)
		stop = stopService
		return nil
	}
	srv.Group.Add(rungroup.Part{Name: "replication", Start: start, Stop: func(context.Context) error { stop(); return nil }})
}
