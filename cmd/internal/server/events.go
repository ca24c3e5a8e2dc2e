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
		Site: message.Site{Region: srv.Config.MinIORegion, DeploymentID: srv.Identity.Record().Cluster.String()}, AmazonRegion: srv.Config.Region,
		FirstAccount: srv.Keys.FirstAccount(), Directory: directory,
	})
	if err != nil {
		return fmt.Errorf("events: %w", err)
	}
	if len(srv.Config.EventTargets) > 0 && !srv.ChangesAllowed() {
		srv.Log.Warn("the targets of MINIO_NOTIFY_* get no events yet: run `catena upgrade`, and then add the rules of buckets", "targets", fmt.Sprint(srv.Config.EventTargets))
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
