package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/sync/errgroup"
)

// load is a bucket with its objects.
type load struct {
	client                           minio.Core
	endpoint, bucket                 string
	first, objects, samples, clients int
	liveMiB, turnovers               int
	isLocked                         bool
	pause                            time.Duration
}

// result is what a mode prints.
type result struct {
	objects       int
	took, slowest time.Duration
}

func main() {
	var l load
	flag.StringVar(&l.endpoint, "endpoint", "", "address of the server")
	flag.StringVar(&l.bucket, "bucket", "", "name of the bucket")
	flag.IntVar(&l.first, "first", 0, "number of the first object")
	flag.IntVar(&l.objects, "objects", 1, "number of objects in the bucket")
	flag.IntVar(&l.samples, "samples", 1000, "number of objects to use")
	flag.IntVar(&l.clients, "clients", 16, "number of requests at a time")
	flag.BoolVar(&l.isLocked, "locked", false, "create the bucket with object lock")
	flag.IntVar(&l.liveMiB, "live", 0, "MiB that the backups take on all disks together")
	flag.IntVar(&l.turnovers, "turnovers", 0, "how often to replace the backups")
	flag.DurationVar(&l.pause, "pause", 0, "time between two requests of a client")
	flag.Parse()
	r, err := l.run(flag.Arg(0))
	fmt.Printf("%d %.3f %.3f\n", r.objects, r.took.Seconds(), r.slowest.Seconds())
	if err != nil {
		fmt.Fprintln(os.Stderr, "backupload:", err)
		os.Exit(1)
	}
}

func (l *load) run(mode string) (r result, err error) {
	modes := map[string]func(context.Context) (result, error){
		"put": l.put, "head": l.head, "get": l.get, "list": l.list, "retain": l.retain, "delete": l.delete, "expire": l.expire,
		"watch": l.watch, "age": l.age, "read": l.read, "write": l.write,
	}
	if modes[mode] == nil {
		return r, fmt.Errorf("unknown mode %q", mode)
	}
	if min(l.objects-l.first, l.samples, l.clients) < 1 {
		return r, errors.New("-samples and -clients must be positive, and -objects must exceed -first")
	}
	transport := &http.Transport{MaxIdleConnsPerHost: l.clients}
	l.client.Client, err = minio.New(l.endpoint, &minio.Options{Creds: credentials.NewEnvAWS(), Region: "us-east-1", Transport: transport})
	if err != nil {
		return r, err
	}
	ctx, release := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer release()
	return modes[mode](ctx)
}

// each makes the requests 0 to count-1 in order, from all clients. If ctx ends, it finishes those that have begun.
func (l *load) each(ctx context.Context, count int, request func(ctx context.Context, i int) error) (result, error) {
	clients, stopped := errgroup.WithContext(ctx)
	slowest := make([]time.Duration, l.clients)
	var taken atomic.Int64
	began := time.Now()
	for c := range l.clients {
		clients.Go(func() error {
			for stopped.Err() == nil {
				i := int(taken.Add(1) - 1)
				if i >= count {
					break
				}
				start := time.Now()
				if err := request(context.WithoutCancel(ctx), i); err != nil {
					return err
				}
				slowest[c] = max(slowest[c], time.Since(start))
				time.Sleep(l.pause)
			}
			return nil
		})
	}
	err := clients.Wait()
	return result{min(int(taken.Load()), count), time.Since(began), slices.Max(slowest)}, err
}
