package main

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"
)

// tally sums up the turns of a side.
type tally struct {
	puts atomic.Int64
	// delivering is the time from the first event of each turn to the last, but at least that of its writes. So a constant delay does
	// not lower the rate of events.
	writing, delivering time.Duration
	delays              []time.Duration
	cpuAtStart          time.Duration
}

// measureRates prints a row for each side. A turn ends when its events have arrived, so that they do not slow down the next side.
// The CPU time covers the whole run, and so includes the work that a server defers.
func measureRates(ctx context.Context, sides []*side, hook *receiver, set settings) (err error) {
	tallies := make([]tally, len(sides))
	if err := runRound(ctx, sides, make([]tally, len(sides)), hook, set.slice, 0); err != nil { // to warm up
		return err
	}
	for i, s := range sides {
		if tallies[i].cpuAtStart, err = s.cpu(); err != nil {
			return err
		}
	}
	for round := range set.rounds {
		if err := runRound(ctx, sides, tallies, hook, set.slice, round); err != nil {
			return err
		}
	}
	fmt.Printf("%-10s %7s %8s %11s %9s %10s %8s\n", "side", "clients", "PUTs/s", "CPU µs/PUT", "events/s", "median ms", "p99 ms")
	for i, s := range sides {
		cpu, err := s.cpu()
		if err != nil {
			return err
		}
		t := &tallies[i]
		puts := int(t.puts.Load())
		fmt.Printf("%-10s %7d %8.0f %11.0f", s.name, s.clients, perSecond(puts, t.writing), microsEach(cpu-t.cpuAtStart, puts))
		if n := len(t.delays); n > 0 {
			slices.Sort(t.delays)
			fmt.Printf(" %9.0f %10.1f %8.1f", perSecond(n, t.delivering), t.delays[n/2].Seconds()*1000, t.delays[n*99/100].Seconds()*1000)
		}
		fmt.Println()
	}
	return nil
}

// runRound runs one turn of each side. Odd rounds run backward, so that no side always follows the same other one.
func runRound(ctx context.Context, sides []*side, tallies []tally, hook *receiver, slice time.Duration, round int) error {
	order := slices.All(sides)
	if round%2 == 1 {
		order = slices.Backward(sides)
	}
	for i, s := range order {
		if err := tallies[i].runTurn(ctx, s, hook, slice); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return nil
}

func (t *tally) runTurn(ctx context.Context, s *side, hook *receiver, slice time.Duration) error {
	began := time.Now()
	err := s.put(ctx, hook, func() bool {
		if time.Since(began) >= slice {
			return false
		}
		t.puts.Add(1)
		return true
	})
	writing := time.Since(began)
	t.writing += writing
	if err != nil || !s.hasRule() {
		return err
	}
	seen, err := hook.await()
	if err != nil {
		return err
	}
	t.delivering += max(writing, seen.last.Sub(seen.first))
	t.delays = append(t.delays, seen.delays...)
	return nil
}

func perSecond(n int, d time.Duration) float64 { return float64(n) / d.Seconds() }

func microsEach(d time.Duration, n int) float64 { return float64(d.Microseconds()) / float64(n) }
