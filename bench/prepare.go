package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// prepareSide prepares a target for an operation: it writes objects to read, delete or list, and
// warms up the server.
func (r *runner) prepareSide(ctx context.Context, s *side, op string, size int64) error {
	set := r.cfg.Settings
	switch op {
	case OpGet, OpHead, OpMixed:
		if err := r.stock(ctx, s, size, r.wanted(size)); err != nil {
			return err
		}
	case OpDelete:
		// A phase with a number of deletes needs as many objects. With a duration, it ends early if
		// there are no more objects.
		if err := r.stock(ctx, s, size, max(set.Objects, r.wanted(size))); err != nil {
			return err
		}
		return nil // a warm-up would delete the objects
	case OpList:
		if err := r.stockList(ctx, s); err != nil {
			return err
		}
	}
	if set.Objects > 0 || set.Warmup == 0 {
		return nil
	}
	_, _, err := r.load(ctx, s, op, size, "warming up", limit{until: time.Now().Add(set.Warmup), pacer: newPacer(set.Rate)})
	return err
}

// wanted returns the number of objects of a size to write before reads.
func (r *runner) wanted(size int64) int {
	set := r.cfg.Settings
	return max(min(set.Prepare, int(PrepareBytes/max(size, 1))), set.Concurrency)
}

// stock writes objects until the workers' pools have n in total, evenly distributed.
func (r *runner) stock(ctx context.Context, s *side, size int64, n int) error {
	return r.each(s, func(i int, w *worker) error {
		share := (n + len(s.workers) - 1 - i) / len(s.workers)
		for len(w.pool[size]) < share {
			o := w.newObject(size)
			if err := timed(ctx, r.cfg.Settings, func(ctx context.Context) error { return w.store.Put(ctx, o) }); err != nil {
				return err
			}
			w.pool[size] = append(w.pool[size], o)
		}
		return nil
	})
}

// stockList writes the objects for listings, unless they exist.
func (r *runner) stockList(ctx context.Context, s *side) error {
	if s.listed {
		return nil
	}
	err := r.each(s, func(i int, w *worker) error {
		for k := i; k < r.cfg.Settings.ListKeys; k += len(s.workers) {
			o := Object{Key: listKey(s.prefix, k), Seed: mix(uint64(k)), Size: 16}
			if err := timed(ctx, r.cfg.Settings, func(ctx context.Context) error { return w.store.Put(ctx, o) }); err != nil {
				return err
			}
		}
		return nil
	})
	s.listed = err == nil
	return err
}

// each runs a task concurrently for every worker.
func (r *runner) each(s *side, task func(int, *worker) error) error {
	errs := make([]error, len(s.workers))
	var wg sync.WaitGroup
	for i, w := range s.workers {
		wg.Go(func() { errs[i] = task(i, w) })
	}
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			return err // the others are probably similar
		}
	}
	return nil
}

func timed(ctx context.Context, set Settings, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, set.Timeout)
	defer cancel()
	return do(ctx)
}

// clean deletes the objects of the run, and the bucket if the run has created it. It also runs if
// ctx is canceled, but has a timeout.
func (r *runner) clean(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Minute)
	defer cancel()
	var errs []error
	for _, s := range r.sides {
		if r.cfg.Progress != nil {
			r.cfg.Progress(Progress{Target: s.target.Name, Stage: "cleaning up"})
		}
		err := keysOf(ctx, s.store, s.prefix, func(keys []string) error { return s.store.DeleteMany(ctx, keys) })
		if err == nil && s.createdBucket {
			err = s.store.RemoveBucket(ctx)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("endpoint %s: cleaning up: %w", s.target.Name, err))
		}
	}
	return errors.Join(errs...)
}
