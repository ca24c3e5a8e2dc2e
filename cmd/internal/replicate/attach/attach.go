package attach

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"catena/chain"
	"catena/cmd/internal/events/pump"
	"catena/cmd/internal/node/wiring"
	"catena/cmd/internal/replicate"
)

// Start runs replication on a gateway until stop is called. It follows StartEvents, which finds the gateways that are alive.
// The configuration needs none of the fields that connect it to the cluster.
func Start(sys *wiring.System, c replicate.Config) (_ *replicate.Service, stop func(), _ error) {
	c.Backend, c.Registry, c.Allowed, c.Tablets = sys.Backend, sys.Registry, sys.ChangesAllowed, sys.ChangeTablets
	c.Disks = sys.Idle
	c.Feature = func() uint32 { return cmp.Or(sys.Map(), &chain.Map{}).Feature }
	c.RecoveryID = func() string {
		var mark pump.RollbackMark
		if m := sys.Map(); m != nil {
			mark = pump.RollbackMarkOf(m)
		}
		return fmt.Sprintf("%d.%d", mark.Recovery, mark.Forced)
	}
	service, err := replicate.New(c)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { service.Run(ctx) })
	return service, func() { cancel(); running.Wait() }, nil
}
