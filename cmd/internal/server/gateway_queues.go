package server

import (
	"catena/cmd/internal/events/queue"
	"catena/s3api/access"
	"catena/s3api/iam"
)

// startQueues sets g.queues. It follows startEvents.
func (g *gateway) startQueues(directory *iam.Directory, authorizer *access.Authorizer) (err error) {
	srv := g.srv
	cfg := queue.Config{
		Store: srv.Backend, Targets: srv.Events, Directory: directory, Authorizer: authorizer, Region: srv.Config.Region,
		Secret: func() [32]byte { return srv.Keys.Current().ClusterSecret }, Map: srv.Map, Logger: srv.Log, Registerer: srv.Metrics,
	}
	if srv.network != nil {
		cfg.Endpoint = srv.network.Endpoint
	}
	g.queues, err = queue.New(cfg)
	return err
}
