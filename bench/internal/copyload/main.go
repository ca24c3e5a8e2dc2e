package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"time"
)

// patience only ends a run that hangs.
const patience = 30 * time.Minute

type settings struct {
	source, target bucket
	objects        int
	listen         string
	delay          time.Duration
	mbit           int
}

func main() {
	var set settings
	flag.Func("source", "URL of the bucket that is copied", set.source.connect)
	flag.Func("target", "URL of the copy", set.target.connect)
	flag.IntVar(&set.objects, "objects", 100, "number of objects")
	flag.StringVar(&set.listen, "listen", "", "address of the link")
	flag.DurationVar(&set.delay, "delay", 50*time.Millisecond, "delay of the link in each direction")
	flag.IntVar(&set.mbit, "mbit", 100, "rate of the link in each direction, in Mbit/s")
	flag.Parse()
	if err := run(flag.Arg(0), set); err != nil {
		fmt.Fprintln(os.Stderr, "copyload:", err)
		os.Exit(1)
	}
}

func run(mode string, set settings) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	switch {
	case set.target.client == nil || min(set.objects, set.mbit) < 1:
		return errors.New("-target is required, and -objects and -mbit must be positive")
	case mode == "await" && set.source.client != nil:
		return awaitCopy(ctx, set)
	case mode == "lag" && set.source.client != nil:
		return measureLag(ctx, set)
	case mode == "link" && set.listen != "":
		return serveLink(set)
	}
	return errors.New("usage: copyload -target URL [flags] (-source URL await|lag | -listen ADDRESS link)")
}
