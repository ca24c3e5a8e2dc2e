package server

import (
	"cmp"
	"slices"

	"catena/chain"
	"catena/cmd/internal/replicate/standby"
	"catena/s3api/access"
	"catena/s3api/iam"
)

// newStandby returns the service for replicas and pairs of sites. It needs runBesideDirectory.
func (g *gateway) newStandby(directory *iam.Directory, authorizer *access.Authorizer) *standby.Service {
	srv := g.srv
	hasSystemKeys := func(t chain.Tablet) bool { return len(t.Start) == 0 }
	return standby.New(standby.Config{
		Backend: srv.Backend, Directory: directory, Authorizer: authorizer, Keyring: srv.Keyring, Replications: srv.Replication.Load(),
		Secrets: srv.clusterSecrets, Allowed: srv.ChangesAllowed, Health: srv.API.Health, Events: srv.Events, Disks: srv.idle, Logger: srv.Log,
		Site: srv.Identity.Record().Cluster.String(), FirstAccount: srv.Keys.FirstAccount(),
		Feature: func() uint32 { return cmp.Or(srv.Map(), &chain.Map{}).Feature },
		Admin: func() iam.Key {
			k := srv.Keys.Current()
			return iam.Key{ID: k.Access, Secret: k.Secret}
		},
		IsLeader: func() bool { return slices.ContainsFunc(srv.ChangeTablets(), hasSystemKeys) },
	})
}
