package server

import (
	"context"

	"catena/cmd/internal/base/rungroup"
	"catena/s3api/rewind"
	bucketusage "catena/s3api/usage"
)

// addBucketAdmin adds the gateway part that reports bucket usage and runs restores and clones.
func (srv *server) addBucketAdmin() {
	var runner *rewind.Runner
	var collector *bucketusage.Collector
	srv.Group.Add(rungroup.Part{
		Name: "buckets",
		Start: func(context.Context) (err error) {
			if runner, err = rewind.New(rewind.Config{Store: srv.Backend, Logger: srv.Log}); err != nil {
				return err
			}
			srv.API.SetRewinds(runner)
			collector = bucketusage.NewCollector(srv.Backend)
			return srv.Metrics.Register(collector)
		},
		Stop: func(context.Context) error {
			runner.Close()
			collector.Close()
			return nil
		},
	})
}
