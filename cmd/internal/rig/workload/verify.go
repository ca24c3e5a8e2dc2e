package workload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"sync"

	"github.com/minio/minio-go/v7"
)

// settleKey is a key that Verify writes and deletes. No writer uses it.
const settleKey = "settle"

// Verify reads every key and lists the bucket. It returns an error for everything that contradicts
// an acknowledged operation (ErrContradiction), for requests without a response (ErrUnanswered),
// and for requests that needed a retry. If it returns nil, the state of each key is certain. It
// must not run concurrently with writers.
//
// An operation with an unknown outcome may still take effect until a later one is acknowledged. So
// Verify first writes to the bucket. Before that, it waits until the server has no requests
// (Config.Idle), because one whose client is gone could otherwise take effect after that write.
func (l *Load) Verify(ctx context.Context) error {
	l.gaveUp.Store(false)
	if err := l.cfg.Idle(ctx); err != nil {
		return fmt.Errorf("workload: waiting for requests to end: %w", err)
	}
	late, err := l.ask(ctx, "a write after the fault", l.settle)
	if err != nil {
		return err
	}
	errs, err := l.verifyAll(ctx, late != nil)
	return errors.Join(append(errs, late, err)...)
}

// settle commits an entry after all earlier entries of the bucket's tablet.
func (l *Load) settle(ctx context.Context) error {
	if err := l.put(ctx, settleKey, Version{Seed: 1, Size: 8}); err != nil {
		return err
	}
	return l.client.RemoveObject(ctx, l.cfg.Bucket, settleKey, minio.RemoveObjectOptions{})
}

// verifyAll checks the listing and every key. settling reports that an attempt of settle had no
// response, so that its key may still exist.
func (l *Load) verifyAll(ctx context.Context, settling bool) (errs []error, late error) {
	var listed map[string]int64
	late, err := l.ask(ctx, "list", func(ctx context.Context) (err error) {
		listed, err = l.list(ctx, "")
		return err
	})
	if err != nil {
		return []error{err}, nil
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, w := range l.writers {
		wg.Go(func() {
			for _, key := range slices.Sorted(maps.Keys(w.keys)) {
				if err := l.verifyKey(ctx, w, key, listed); err != nil {
					mu.Lock()
					errs = append(errs, err)
					mu.Unlock()
				}
			}
		})
	}
	wg.Wait()
	return append(errs, l.findInvented(listed, settling)...), late
}

// findInvented returns an error for each listed key that was never written.
func (l *Load) findInvented(listed map[string]int64, settling bool) (errs []error) {
	known := map[string]bool{settleKey: settling}
	for _, w := range l.writers {
		for k := range w.keys {
			known[k] = true
		}
	}
	for k := range listed {
		if !known[k] {
			errs = append(errs, fmt.Errorf("%w: %s is listed but was never written", ErrContradiction, k))
		}
	}
	return errs
}

// Keys returns the number of keys that the writers have used.
func (l *Load) Keys() int {
	n := 0
	for _, w := range l.writers {
		n += len(w.keys)
	}
	return n
}

// Object is an object that is certain to exist.
type Object struct {
	Bucket, Key string
	Version
}

// Objects returns the objects of at least minSize bytes. After a successful Verify, these are all that exist.
func (l *Load) Objects(minSize int64) (all []Object) {
	for _, w := range l.writers {
		for key, states := range w.keys {
			if v := states[0]; len(states) == 1 && !v.Absent() && v.Size >= minSize {
				all = append(all, Object{l.cfg.Bucket, key, v})
			}
		}
	}
	return all
}

func (l *Load) list(ctx context.Context, prefix string) (map[string]int64, error) {
	got := map[string]int64{}
	for o := range l.client.ListObjects(ctx, l.cfg.Bucket, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
		if o.Err != nil {
			return nil, o.Err
		}
		if _, twice := got[o.Key]; twice {
			return nil, fmt.Errorf("%w: %s is listed twice", ErrContradiction, o.Key)
		}
		got[o.Key] = o.Size
	}
	return got, nil
}

func (l *Load) get(ctx context.Context, key string) ([]byte, error) {
	body, _, _, err := l.core.GetObject(ctx, l.cfg.Bucket, key, minio.GetObjectOptions{})
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

// verifyKey reads a key and compares it with its possible states, even if the response was late.
func (l *Load) verifyKey(ctx context.Context, w *writer, key string, listed map[string]int64) error {
	var got []byte
	late, err := l.ask(ctx, "get "+key, func(ctx context.Context) (err error) {
		got, err = l.get(ctx, key)
		return err
	})
	absent := isAbsent(err)
	if err != nil && !absent {
		return err
	}
	size, isListed := listed[key]
	v, err := judge(key, w.keys[key], got, absent, size, isListed)
	if err != nil {
		return err
	}
	w.keys[key] = []Version{v}
	return late
}

// isAbsent reports whether an error means that the object does not exist.
func isAbsent(err error) bool {
	resp, ok := response(err)
	return ok && resp.StatusCode == http.StatusNotFound && resp.Code != minio.NoSuchBucket
}

// judge returns the possible state that matches a response and the listing, or an ErrContradiction.
func judge(key string, states []Version, got []byte, absent bool, size int64, isListed bool) (Version, error) {
	v, err := judgeBody(key, states, got, absent)
	switch {
	case err != nil:
		return v, err
	case absent && isListed:
		return v, fmt.Errorf("%w: %s is listed but absent", ErrContradiction, key)
	case !absent && (!isListed || size != v.Size):
		return v, fmt.Errorf("%w: %s of %d bytes: listed %v with %d", ErrContradiction, key, v.Size, isListed, size)
	}
	return v, nil
}

// judgeBody is like judge, but ignores the listing.
func judgeBody(key string, states []Version, got []byte, absent bool) (Version, error) {
	if absent {
		if !slices.ContainsFunc(states, Version.Absent) {
			return Version{}, fmt.Errorf("%w: LOST %s: acknowledged %v, now absent", ErrContradiction, key, states)
		}
		return Version{}, nil
	}
	v, err := findVersion(got, states)
	if err != nil {
		return v, fmt.Errorf("%w: WRONG %s: %w", ErrContradiction, key, err)
	}
	return v, nil
}
