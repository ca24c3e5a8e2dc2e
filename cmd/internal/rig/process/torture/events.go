package torture

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"catena/cmd/internal/rig/deliveries"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
)

// startEvents returns a load whose webhook listens at ip until ctx ends, and creates its targets and buckets.
func startEvents(ctx context.Context, seed uint64, pause time.Duration, ip string, g load.Gateway) (*deliveries.Load, error) {
	listener, err := net.Listen("tcp", net.JoinHostPort(ip, "0"))
	if err != nil {
		return nil, err
	}
	l := deliveries.New(deliveries.Config{Seed: seed, Pause: pause, Timeout: 2 * time.Second})
	webhook := &http.Server{Handler: l.Receiver}
	go func() { _ = webhook.Serve(listener) }() // the check notices if it ends early
	context.AfterFunc(ctx, func() { _ = webhook.Close() })
	return l, harness.Poll(ctx, "the buckets send events", time.Minute, func(ctx context.Context) error {
		if err := g.AddTargets(ctx, "http://"+listener.Addr().String()); err != nil {
			return err
		}
		return l.Prepare(ctx, g.Deliveries())
	})
}

// checkEvents waits for the backlog, compares the events with the writes, and adds the figures to all. The servers must be healthy.
func checkEvents(ctx context.Context, l *deliveries.Load, g load.Gateway, all *[]deliveries.Counts) error {
	counts, err := l.Check(ctx, g.Deliveries())
	*all = append(*all, counts)
	if errors.Is(err, deliveries.ErrViolation) {
		return fmt.Errorf("%w: %w", load.ErrContradiction, err)
	}
	return err
}
