package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
	"catena/cmd/internal/admin/eventadmin"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/provision"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/replicate"
)

const (
	// provisionHold is how long the first connections wait for provisioning, because many clients do not ask for readiness.
	provisionHold = 2 * time.Second
	// provisionPatience is how long an unavailable cluster keeps the gateway from being ready, and the longest pause between attempts.
	provisionPatience = 20 * time.Second
)

// readProvision returns what the settings "provision" and "buckets" declare.
func readProvision(c config.Config) (f provision.File, err error) {
	if c.Provision != "" && c.Roles.HasAny(chain.RoleGateway) {
		if f, err = provision.Read(c.Provision, os.Environ()); err != nil {
			return f, fmt.Errorf("provision: %w", err)
		}
		if err := errors.Join(f.CheckTargets(eventadmin.CheckSpec), f.CheckReplications(replicate.CheckRequest)); err != nil {
			return f, fmt.Errorf("provision: %w", err)
		}
	}
	err = f.AddBuckets(c.Buckets)
	return f, err
}

// startProvisioning applies the declarations in the background, and waits for that up to provisionHold.
func (g *gateway) startProvisioning() (stop func()) {
	log, client := g.srv.Log, g.srv.Admin.Direct(adminapi.Caller{})
	applier := provision.Applier{
		Call: func(ctx context.Context, request func(context.Context, adminapi.Client) error) error {
			return request(ctx, client)
		},
		Changed: func(c provision.Change) { log.Info("provisioned", "kind", c.Kind, "name", c.Name, "action", c.Action) },
		Warn:    func(message string) { log.Warn("provisioning needs attention", "reason", message) },
	}
	var isApplied atomic.Bool
	g.srv.Metrics.MustRegister(flagGauge("catena_s3_provision_incomplete",
		"1 until this gateway has applied all of the settings provision and buckets. The log has the reason.", func() bool { return !isApplied.Load() }))
	ctx, cancel := context.WithCancel(context.Background())
	isReady, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		folders := g.srv.bucketFolders(g.srv.Identity.Folders())
		apply := func() error {
			err := applier.Apply(ctx, g.srv.Provision) // first, so that a declared bucket never exists without its settings
			if errors.Is(err, provision.ErrStopped) {
				return err
			}
			var errFolders error
			folders, errFolders = g.srv.applyFolders(ctx, applier, folders)
			return errors.Join(err, errFolders)
		}
		isAccepted := keepApplying(ctx, log, apply, func() { g.srv.gatewayStarting.Store(false) })
		isApplied.Store(isAccepted && !g.srv.Provision.HasReplications())
		go g.srv.watchFolders(ctx, applier) // a stop must not wait for it, because it may wait for a disk
		close(isReady)
		// No client waits for the counts of filters, or for the targets of replication, which may be away for days.
		applier.CheckFilters(ctx, g.srv.Provision)
		isReplicated := keepApplying(ctx, log, func() error { return applier.Replicate(ctx, g.srv.Provision) }, func() {})
		isApplied.Store(isAccepted && isReplicated)
	}()
	select {
	case <-isReady:
	case <-time.After(provisionHold):
	}
	return func() { cancel(); <-done }
}

// keepApplying calls apply until the cluster and the targets have answered for every entry, and reports whether all were accepted.
// A refusal is only logged, because a tenant who takes a name must not be able to prevent the start.
func keepApplying(ctx context.Context, log *slog.Logger, apply func() error, ready func()) bool {
	defer ready()
	begin := time.Now()
	var pause time.Duration
	for {
		err := apply()
		switch {
		case err == nil || ctx.Err() != nil:
			return err == nil
		case !errors.Is(err, provision.ErrStopped) && !errors.Is(err, provision.ErrProbeFailed):
			log.Error("provisioning is incomplete", "err", err)
			return false
		case time.Since(begin) >= provisionPatience:
			ready()
		}
		log.Warn("provisioning will be retried", "err", err)
		pause = retry.Backoff(pause, 100*time.Millisecond, provisionPatience)
		if !retry.Pause(ctx, pause) {
			return false
		}
	}
}
