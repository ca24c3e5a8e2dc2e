package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"time"
)

type settings struct {
	listen  string
	clients int
	rounds  int
	slice   time.Duration
	events  int
	usePuts bool
}

func main() {
	var set settings
	flag.StringVar(&set.listen, "listen", "", "address of the webhook")
	flag.IntVar(&set.clients, "clients", 16, "number of concurrent requests")
	flag.IntVar(&set.rounds, "rounds", 8, "number of measured turns of each side")
	flag.DurationVar(&set.slice, "slice", time.Second, "time for which a side writes in each turn")
	flag.IntVar(&set.events, "events", 100_000, "size of the backlog")
	flag.BoolVar(&set.usePuts, "puts", false, "write the backlog with PUTs, instead of delete markers in bulk")
	flag.Parse()
	if err := run(context.Background(), flag.Arg(0), set); err != nil {
		fmt.Fprintln(os.Stderr, "eventload:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, mode string, set settings) error {
	measure := map[string]func(context.Context, []*side, *receiver, settings) error{"rates": measureRates, "backlog": measureBacklogs}[mode]
	if measure == nil || set.listen == "" {
		return errors.New("usage: eventload -listen ADDRESS [flags] rates|backlog")
	}
	if min(set.clients, set.rounds, set.events) < 1 || set.slice <= 0 {
		return errors.New("-clients, -rounds, -events and -slice must be positive")
	}
	sides, err := readSides(os.Stdin, set.clients)
	if err != nil {
		return err
	}
	hook := newReceiver(set.listen)
	if err := hook.start(); err != nil {
		return err
	}
	defer hook.stop()
	for _, s := range sides {
		if err := s.makeBucket(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return measure(ctx, sides, hook, set)
}
