package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"
)

// cost is what a server has used in a phase. peak is its most anonymous memory, in bytes.
type cost struct {
	elapsed, cpu time.Duration
	peak         uint64
}

// measureBacklogs prints a row for each side. bench/events prints their heading.
func measureBacklogs(ctx context.Context, sides []*side, hook *receiver, set settings) error {
	for _, s := range sides {
		if err := measureBacklog(ctx, s, hook, set); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return nil
}

func measureBacklog(ctx context.Context, s *side, hook *receiver, set settings) error {
	hook.stop()
	kind, write := "markers", func() error { return s.addMarkers(ctx, hook, set.events) }
	if set.usePuts {
		var started atomic.Int64
		kind, write = "PUTs", func() error { return s.put(ctx, hook, func() bool { return started.Add(1) <= int64(set.events) }) }
	}
	written, err := s.observe(write)
	if err != nil {
		return err
	}
	if err := hook.start(); err != nil {
		return err
	}
	var seen arrivals
	drained, err := s.observe(func() (err error) { seen, err = hook.await(); return err })
	if err != nil {
		return err
	}
	drained.elapsed = seen.last.Sub(seen.first) // a server needs some seconds to notice that the webhook is back
	fmt.Printf("%-10s %8d %-8s", s.name, set.events, kind)
	for _, c := range []cost{written, drained} {
		fmt.Printf(" %9.0f %7.0f %5d", perSecond(set.events, c.elapsed), microsEach(c.cpu, set.events), c.peak>>20)
	}
	fmt.Println()
	return nil
}

// observe runs a phase, and returns its cost.
func (s *side) observe(phase func() error) (c cost, _ error) {
	before, err := s.cpu()
	if err != nil {
		return c, err
	}
	began, done := time.Now(), make(chan error, 1)
	go func() { done <- phase() }()
	for {
		status, err := s.process.NewStatus()
		if err != nil {
			return c, err
		}
		c.peak = max(c.peak, status.RssAnon)
		select {
		case <-time.After(100 * time.Millisecond):
		case err := <-done:
			if err != nil {
				return c, err
			}
			after, err := s.cpu()
			c.elapsed, c.cpu = time.Since(began), after-before
			return c, err
		}
	}
}
