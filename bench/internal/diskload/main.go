package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/sync/errgroup"
)

// load is a bucket with its objects, which are numbered from 0.
type load struct {
	client           minio.Core
	bucket           string
	objects, clients int
	// size is that of an object, and part that of a request.
	size, part int
	// noise has all contents: object i begins at its byte i.
	noise []byte
}

func main() {
	var l load
	endpoint := flag.String("endpoint", "", "address of the server")
	flag.StringVar(&l.bucket, "bucket", "", "name of the bucket")
	flag.IntVar(&l.objects, "objects", 0, "number of objects")
	flag.IntVar(&l.clients, "clients", 16, "number of requests at a time")
	size := flag.Int("size", 0, "size of each object, in KiB")
	part := flag.Int("range", 0, "KiB to read of each object (default: all)")
	flag.Parse()
	l.size, l.part = *size<<10, *size<<10
	if *part > 0 {
		l.part = *part << 10
	}
	if err := l.run(*endpoint, flag.Arg(0)); err != nil {
		fmt.Fprintln(os.Stderr, "diskload:", err)
		os.Exit(1)
	}
}

func (l *load) run(endpoint, mode string) (err error) {
	if min(l.objects, l.clients, l.size) < 1 || l.part > l.size {
		return errors.New("-objects, -clients and -size must be positive, and -range at most -size")
	}
	transport := &http.Transport{MaxIdleConnsPerHost: l.clients}
	l.client.Client, err = minio.New(endpoint, &minio.Options{Creds: credentials.NewEnvAWS(), Region: "us-east-1", Transport: transport})
	if err != nil {
		return err
	}
	l.noise = make([]byte, l.size+l.objects)
	_, _ = rand.NewChaCha8([32]byte{}).Read(l.noise) // it never fails
	switch mode {
	case "put":
		if err := l.client.MakeBucket(context.Background(), l.bucket, minio.MakeBucketOptions{}); err != nil {
			return err
		}
		return l.measure(l.put)
	case "get":
		return l.measure(l.get)
	}
	return fmt.Errorf("the mode is %q, but must be put or get", mode)
}

// measure runs an operation once for each object. The operation gets a buffer that belongs to its client.
func (l *load) measure(operation func(object int, buffer []byte) error) error {
	stopped, release := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer release()
	clients, ctx := errgroup.WithContext(stopped)
	order := rand.Perm(l.objects)
	times := make([]time.Duration, l.objects)
	var taken atomic.Int64
	began := time.Now()
	for range l.clients {
		clients.Go(func() error {
			buffer := make([]byte, l.part)
			for ctx.Err() == nil {
				i := int(taken.Add(1) - 1)
				if i >= l.objects {
					break
				}
				start := time.Now()
				if err := operation(order[i], buffer); err != nil {
					return fmt.Errorf("%s: %w", key(order[i]), err)
				}
				times[i] = time.Since(start)
			}
			return nil
		})
	}
	if err := clients.Wait(); err != nil {
		return err
	}
	done := min(int(taken.Load()), l.objects)
	slices.Sort(times[:done])
	fmt.Printf("%d %d %.3f %.3f\n", done, done*l.part, time.Since(began).Seconds(), times[done*99/100].Seconds())
	return nil
}

func key(object int) string {
	digest := sha256.Sum256([]byte(strconv.Itoa(object)))
	return fmt.Sprintf("%x", digest[:12])
}

func (l *load) put(object int, _ []byte) error {
	body := bytes.NewReader(l.noise[object:][:l.size])
	options := minio.PutObjectOptions{DisableContentSha256: true}
	_, err := l.client.PutObject(context.Background(), l.bucket, key(object), body, int64(l.size), "", "", options)
	return err
}

func (l *load) get(object int, buffer []byte) error {
	var options minio.GetObjectOptions
	from := rand.IntN(l.size/l.part) * l.part
	if l.part < l.size {
		options.Set("Range", fmt.Sprintf("bytes=%d-%d", from, from+l.part-1))
	}
	body, _, _, err := l.client.GetObject(context.Background(), l.bucket, key(object), options)
	if err != nil {
		return err
	}
	defer body.Close()
	if _, err := io.ReadFull(body, buffer); err != nil {
		return err
	}
	if !bytes.Equal(buffer, l.noise[object+from:][:l.part]) {
		return errors.New("the bytes differ from those that were written")
	}
	return nil
}
