package server

import (
	"fmt"

	"catena/cmd/internal/events/message"
	"catena/cmd/internal/events/notify"
	"catena/cmd/internal/events/target"
	"catena/cmd/internal/node/network"
	"catena/s3api/iam"
)

// startEvents starts the delivery of events, and sets srv.Events.
func (g *gateway) startEvents(directory *iam.Directory) error {
	srv := g.srv
	err := srv.StartEvents(notify.Config{
		Openers: sinkOpeners, Environment: g.environmentTargets(), Host: network.HostName(srv.Config),
		Site: message.Site{Region: srv.Config.Region, DeploymentID: srv.Identity.Record().Cluster.String()}, AmazonRegion: srv.Config.Region,
		FirstAccount: srv.Keys.FirstAccount(), Directory: directory,
	})
	if err != nil {
		return fmt.Errorf("events: %w", err)
	}
	return nil
}

// environmentTargets returns the targets that the settings of this server define.
func (g *gateway) environmentTargets() (list []target.Target) {
	for _, t := range g.srv.Config.EventTargets {
		list = append(list, target.Target{Name: t.Name, Kind: target.Kind(t.Kind), Form: target.MinIO, Options: t.Options})
	}
	return list
}

// clusterSecrets implements registry.Config.Secrets.
func (srv *server) clusterSecrets() [][32]byte {
	if k := srv.Keys.Current(); k.IsZero() || k.IsLocked() {
		return nil
	}
	return srv.Keys.Secrets()
}
