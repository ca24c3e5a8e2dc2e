package wiring

import (
	"context"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
)

// This file starts the work that follows from an upgrade, a forced start or a loss. Each step follows from the map and can be repeated.

// losses returns the losses in the newest map. It does not block.
func (s *System) losses() chain.Losses {
	if m := s.Map(); m != nil {
		return m.Losses
	}
	return nil
}

// onChange calls work whenever count returns a new result other than 0 for the newest map, until ctx ends.
func (s *System) onChange(ctx context.Context, count func(*chain.Map) uint64, work func()) {
	changed := make(chan struct{}, 1)
	defer s.Subscribe(func(*chain.Map) {
		select {
		case changed <- struct{}{}:
		default:
		}
	})()
	for last := uint64(0); ; {
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
		if n := count(s.Map()); n != last {
			last = n
			work()
		}
	}
}

// The pauses between attempts to mend the buckets. An attempt fails while any tablet is down.
const firstMendPause, maxMendPause = 100 * time.Millisecond, 5 * time.Second

// mendBuckets mends the records and rows of buckets at the start, after the upgrade, and after each forced start.
func (s *System) mendBuckets(ctx context.Context) {
	count := func(m *chain.Map) uint64 {
		if m.Feature < chain.FeatureRecovery {
			return 0
		}
		n := uint64(1)
		for _, f := range m.Forced {
			n += f.Epoch.N
		}
		return n
	}
	s.onChange(ctx, count, func() {
		isLogged := false
		for pause := firstMendPause; ; pause = retry.Backoff(pause, firstMendPause, maxMendPause) {
			err := s.Backend.MendBuckets(ctx)
			if err == nil || ctx.Err() != nil {
				return
			}
			if pause == maxMendPause && !isLogged && s.cfg.Logger != nil {
				isLogged = true
				s.cfg.Logger.Warn("cannot compare the records of buckets with their tablets; retrying", "err", err)
			}
			if !retry.Pause(ctx, pause) {
				return
			}
		}
	})
}

// rescanDelay lets the tails on other nodes learn of a release, and lets the chains start after a restart.
const rescanDelay = 5 * time.Second

// freeReleased removes the chunks of lost tablets once they are released, instead of waiting hours for the next scan.
func (s *System) freeReleased(ctx context.Context) {
	count := func(m *chain.Map) (n uint64) {
		for _, l := range m.Losses {
			if l.Released && l.MayHaveRows() {
				n++
			}
		}
		return n
	}
	s.onChange(ctx, count, func() {
		if retry.Pause(ctx, rescanDelay) {
			s.Removal.Rescan()
		}
	})
}
