package server

import (
	"context"
	"sync"

	"catena/chain"
	"catena/s3api/iam"
)

// newDirectory returns the directory of users. It needs runDirectory.
func (g *gateway) newDirectory() (*iam.Directory, error) {
	k := g.srv.Keys.Current()
	return iam.New(iam.Config{
		Records: g.srv.Backend, MasterKey: k.ClusterSecret, Root: NewRootCredential(k)[k.Access],
		Grace: g.srv.Config.AccessGrace, Logger: g.srv.Log, Registerer: g.srv.Metrics,
		KeyOptionsAllowed: func() bool { return g.srv.Map().Feature >= chain.FeatureKeys },
		PeopleAllowed:     func() bool { return g.srv.Map().Feature >= chain.FeaturePeople },
	})
}

// runDirectory keeps the directory and the console up to date until the gateway stops.
func (g *gateway) runDirectory(d *iam.Directory) {
	stopKeys := g.followKeys(d) // first, because the records may need earlier secrets
	ctx, cancel := context.WithCancel(context.Background())
	g.stopDirectory = func() { cancel(); stopKeys() }
	go d.Run(ctx)
}

// runBesideDirectory runs a service until the directory stops.
func (g *gateway) runBesideDirectory(run func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { run(ctx) })
	stopDirectory := g.stopDirectory
	g.stopDirectory = func() {
		cancel()
		running.Wait()
		stopDirectory()
	}
}
