package keyring

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"catena/cmd/internal/secrets/keys"
)

// directory serializes the writes to a data directory, so that older keys never overwrite newer ones.
type directory struct {
	writing *semaphore.Weighted
	// stored is what the last complete write has left there.
	stored atomic.Pointer[held]
}

func (r *Ring) directory(path string) *directory {
	d, _ := r.dirs.LoadOrStore(path, &directory{writing: semaphore.NewWeighted(1)})
	return d.(*directory)
}

// CopyTo writes the keys to a directory that is new, or has lost them. They may be locked.
func (r *Ring) CopyTo(path string) error {
	d := r.directory(path)
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	if d.writing.Acquire(ctx, 1) != nil {
		return fmt.Errorf("an earlier write of the keys to directory %s hangs", path)
	}
	defer d.writing.Release(1)
	h := r.held.Load()
	return keys.Store(r.cfg.FS, path, h.current, h.next)
}

// store writes the held keys to the directories that lack them. It does not wait long for a disk that hangs.
func (r *Ring) store(ctx context.Context) error {
	paths, errs := r.lacking(), []error{}
	results := make(chan error, len(paths))
	for _, path := range paths {
		go func() { results <- r.storeIn(ctx, path) }()
	}
	limited, cancel := context.WithTimeout(ctx, stepTimeout/2)
	defer cancel()
	for range paths {
		select {
		case err := <-results:
			errs = append(errs, err)
		case <-limited.Done():
			return fmt.Errorf("cannot store the keys in %v in time", r.lacking())
		}
	}
	return errors.Join(errs...)
}

func (r *Ring) lacking() (paths []string) {
	for _, path := range r.cfg.Dirs() {
		if r.directory(path).stored.Load() != r.held.Load() {
			paths = append(paths, path)
		}
	}
	return paths
}

func (r *Ring) storeIn(ctx context.Context, path string) error {
	d := r.directory(path)
	if !d.writing.TryAcquire(1) {
		return fmt.Errorf("an earlier write of the keys to directory %s has not ended", path)
	}
	defer d.writing.Release(1)
	h := r.held.Load()
	if err := errors.Join(keys.Store(r.cfg.FS, path, h.current, h.next), keys.SealOld(ctx, r.sealer(), r.cfg.FS, path)); err != nil {
		return fmt.Errorf("cannot store the keys in directory %s: %w", path, err)
	}
	d.stored.Store(h)
	return nil
}
