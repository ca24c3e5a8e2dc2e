package server

import (
	"context"
	"errors"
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
			DialPeer: standby.Dialer(srv.Registry), HasRolledBack: srv.Identity.AllowsOlderState(), IsReadOnly: srv.isReadOnlySite,
			SuspectedDamage: srv.API.Suspects, Logger: srv.Log, Registerer: srv.Metrics,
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

// isReadOnlySite reports whether the site is a standby, hands over, or has been replaced.
func (srv *server) isReadOnlySite(ctx context.Context) (bool, error) {
	access := srv.Access.Load()
	if access == nil {
		return false, errors.New("the gateway has not started yet")
	}
	snapshot, err := access.Directory.Latest(ctx)
	return err == nil && snapshot.Site().IsReadOnly, err
}
