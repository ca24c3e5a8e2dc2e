package torture

import (
	"context"
	"errors"
	"fmt"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/versions"
)

// lifecycleDay is the length of a day in the lifecycle rules of the servers.
const lifecycleDay = 3 * time.Second

// newVersions returns the load on versioned and locked buckets. Without moreSizes, one body in six needs a chunk.
func newVersions(seed uint64, pause time.Duration, moreSizes ...int) *versions.Load {
	return versions.New(versions.Config{
		Seed: seed, Sizes: append([]int{8, 100, 1000, 4000, 20_000, 70_000}, moreSizes...), Pause: pause, Timeout: 2 * time.Second, Day: lifecycleDay,
	})
}

// prepareVersions creates the buckets of the load. It retries, because a new cluster may still be moving replicas.
func prepareVersions(ctx context.Context, l *versions.Load, g load.Gateway) error {
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		if err := l.Prepare(ctx, g.Versions()); err == nil || ctx.Err() != nil || time.Since(began) > 30*time.Second {
			return err
		}
	}
}

// awaitVersions delays a fault until the load has done enough for its check. On a busy machine, a few short rounds may not suffice.
func (r *run) awaitVersions(ctx context.Context) {
	for end := time.Now().Add(10 * time.Second); ctx.Err() == nil && time.Now().Before(end) && !r.versions.Counts().IsEnough(); {
		retry.Pause(ctx, 20*time.Millisecond)
	}
}

// checkVersions reads the versions back and checks their histories. The servers must be healthy.
func checkVersions(ctx context.Context, l *versions.Load, gateways ...load.Gateway) error {
	var stores []versions.Store
	for _, g := range gateways {
		stores = append(stores, g.Versions())
	}
	err := l.Check(ctx, stores...)
	if errors.Is(err, versions.ErrViolation) {
		return fmt.Errorf("%w: %w", load.ErrContradiction, err)
	}
	return err
}

func (r *run) gateway() load.Gateway {
	o := &r.options
	return load.Gateway{Address: o.S3, Admin: o.Admin, AccessKey: o.AccessKey, SecretKey: o.SecretKey, Transport: r.transport}
}

// finish checks the versions and events after the last round, unless the run has already failed with err. A loss in any round
// is still in their histories.
func (r *run) finish(ctx context.Context, err error) (Result, error) {
	if err = errors.Join(err, ctx.Err()); err == nil && r.res.Rounds > 0 {
		err = checkVersions(ctx, r.versions, r.gateway())
	}
	if err == nil && r.res.Rounds > 0 && r.events != nil {
		err = checkEvents(ctx, r.events, r.gateway(), &r.res.Events)
	}
	if err == nil && r.Repairs {
		err = r.endRepair(ctx)
	}
	r.res.Versions = r.versions.Counts()
	return r.res, err
}
