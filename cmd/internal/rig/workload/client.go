package workload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/minio/minio-go/v7"
)

// Client turns the writers into clients of a service that keeps running. They also read, list and
// upload in parts, verify every response, retry as minio-go does by default, and pause between
// operations.
type Client struct {
	// Interval is the average time between the starts of two operations of a client.
	Interval time.Duration
	// Timeout bounds an operation, including its retries.
	Timeout time.Duration
	// Observe receives every finished operation. Clients call it concurrently.
	Observe func(Operation)
}

// Operation is a finished operation of a client, including its retries.
type Operation struct {
	// Name is one of Operations.
	Name  string
	Start time.Time
	Took  time.Duration
	// Err is set if every attempt failed. It wraps ErrContradiction if a response was wrong.
	Err error
}

// Operations has the names of all operations of a client. "put" has a body of at most 16 KiB, and
// "put-large" a longer one.
var Operations = []string{"put", "put-large", "multipart", "copy", "get", "list", "delete"}

const smallPut = 16 << 10

// clientStep performs one operation and waits until the next one is due. It completes the operation
// even if ctx ends.
func (l *Load) clientStep(ctx context.Context, w *writer) {
	start := time.Now()
	octx, cancel := context.WithTimeout(context.WithoutCancel(ctx), l.cfg.Client.Timeout)
	name, err := l.operate(octx, w)
	cancel()
	l.cfg.Client.Observe(Operation{Name: name, Start: start, Took: time.Since(start), Err: err})
	interval := l.cfg.Client.Interval
	wait := interval/2 + time.Duration(w.rng.Int64N(int64(interval)+1)) - time.Since(start)
	select {
	case <-ctx.Done():
	case <-time.After(wait):
	}
}

// operate chooses and performs an operation. It only reads keys whose state is uncertain, because
// an earlier write may still take effect and replace a new one.
func (l *Load) operate(ctx context.Context, w *writer) (name string, err error) {
	key := fmt.Sprintf("%sk%04d", w.prefix, w.rng.IntN(l.cfg.KeysPerWriter))
	n := w.rng.IntN(100)
	switch {
	case n < 8:
		return "list", l.checkListing(ctx, w)
	case n < 45 || len(w.keys[key]) > 1:
		return "get", l.checkKey(ctx, w, key)
	case n < 53:
		err := l.client.RemoveObject(ctx, l.cfg.Bucket, key, minio.RemoveObjectOptions{})
		w.note(key, Version{}, err)
		return "delete", err
	case n < 59:
		if copied, err := l.copy(ctx, w, key); copied {
			return "copy", err
		}
	}
	v := w.version(&l.cfg)
	if n >= 94 {
		err = l.stream(ctx, key, v)
		name = "multipart"
	} else {
		err = l.put(ctx, key, v)
		name = "put"
		if v.Size > smallPut {
			name = "put-large"
		}
	}
	w.note(key, v, err)
	return name, err
}

// stream uploads a body of unknown length, which requires a multipart upload.
func (l *Load) stream(ctx context.Context, key string, v Version) error {
	_, err := l.client.PutObject(ctx, l.cfg.Bucket, key, bytes.NewReader(v.Bytes()), -1, minio.PutObjectOptions{PartSize: 5 << 20})
	return err
}

// checkKey reads a key and compares it with the states that it may have.
func (l *Load) checkKey(ctx context.Context, w *writer, key string) error {
	states := w.keys[key]
	if states == nil {
		states = []Version{{}}
	}
	got, err := l.get(ctx, key)
	absent := isAbsent(err)
	if err != nil && !absent {
		return err
	}
	_, err = judgeBody(key, states, got, absent)
	return err
}

// checkListing lists the writer's own keys and compares those whose state is certain.
func (l *Load) checkListing(ctx context.Context, w *writer) error {
	listed, err := l.list(ctx, w.prefix)
	if err != nil {
		return err
	}
	var errs []error
	for key, states := range w.keys {
		size, isListed := listed[key]
		if len(states) == 1 && (isListed == states[0].Absent() || size != states[0].Size) {
			errs = append(errs, fmt.Errorf("%w: %s is %v: listed %v with %d", ErrContradiction, key, states[0], isListed, size))
		}
	}
	return errors.Join(errs...)
}
