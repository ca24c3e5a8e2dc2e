package torture

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/chain/tablet"
	"catena/cmd/internal/rig/load"
)

const (
	inventoryBucket  = "space"
	inventoryClients = 8
)

// item is an object with the content that it must have.
type item struct {
	path string
	load.Content
}

func (o item) isInline() bool { return o.Size <= tablet.MaxInline }

// inventory writes objects of mixed sizes, and knows their exact total. It is safe for concurrent use.
type inventory struct {
	gateway load.Gateway
	// live is the size of all objects. written is the size of all acknowledged PUTs.
	live, written  atomic.Int64
	acked, refused atomic.Int64

	mu  sync.Mutex
	rng *rand.Rand
	// idle has the objects that no request uses. absent has the keys that were deleted or refused since the last verify.
	idle, absent []item
}

// newItem returns an object with a new key. About half of all bytes are inline, and half in chunks.
func (v *inventory) newItem() item {
	v.mu.Lock()
	defer v.mu.Unlock()
	least, most := int64(16<<10), int64(tablet.MaxInline)
	switch n := v.rng.IntN(100); {
	case n < 3:
		least, most = tablet.MaxInline+1, 2<<20
	case n < 25:
		least, most = 100, 4<<10
	}
	seed := v.rng.Uint64() | 1
	return item{fmt.Sprintf("%s/%016x", inventoryBucket, seed), load.Content{Seed: seed, Size: least + v.rng.Int64N(most-least+1)}}
}

// take removes a random object from idle, which must not be empty.
func (v *inventory) take() item {
	v.mu.Lock()
	defer v.mu.Unlock()
	i, last := v.rng.IntN(len(v.idle)), len(v.idle)-1
	o := v.idle[i]
	v.idle[i] = v.idle[last]
	v.idle = v.idle[:last]
	return o
}

// record notes the state of a key after a request.
func (v *inventory) record(o item) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if o.Absent() {
		v.absent = append(v.absent, o)
	} else {
		v.idle = append(v.idle, o)
	}
}

// put writes an object in place of one with oldSize bytes.
func (v *inventory) put(ctx context.Context, o item, oldSize int64) error {
	if err := v.gateway.Put(ctx, o.path, o.Bytes()); err != nil {
		v.refused.Add(1)
		return fmt.Errorf("torture: put %s: %w", o.path, err)
	}
	v.acked.Add(1)
	v.written.Add(o.Size)
	v.live.Add(o.Size - oldSize)
	v.record(o)
	return nil
}

func (v *inventory) overwriteOne(ctx context.Context) error {
	old := v.take()
	return v.put(ctx, item{old.path, v.newItem().Content}, old.Size)
}

func (v *inventory) deleteOne(ctx context.Context) error {
	o := v.take()
	if err := v.gateway.Delete(ctx, o.path); err != nil {
		return fmt.Errorf("torture: delete %s: %w", o.path, err)
	}
	v.acked.Add(1)
	v.live.Add(-o.Size)
	v.record(item{path: o.path})
	return nil
}

// check reads and compares an object. It returns the arrival time of the last byte.
func (v *inventory) check(ctx context.Context, o item) (received time.Time, err error) {
	got, err := v.gateway.Get(ctx, o.path)
	if received = time.Now(); err != nil {
		return received, fmt.Errorf("torture: get %s: %w", o.path, err)
	}
	if !bytes.Equal(got, o.Bytes()) {
		return received, fmt.Errorf("%w: %s has %d bytes that are not %s", load.ErrContradiction, o.path, len(got), o.Content)
	}
	return received, nil
}

// growTo adds objects until they have the given total size.
func (v *inventory) growTo(ctx context.Context, size int64) error {
	return runClients(ctx, func(ctx context.Context) (bool, error) {
		err := v.put(ctx, v.newItem(), 0)
		return v.live.Load() >= size, err
	})
}

// shrinkBy deletes a percentage of the live bytes. No delete is retried.
func (v *inventory) shrinkBy(ctx context.Context, percent int64) error {
	size := v.live.Load() * (100 - percent) / 100
	return runClients(ctx, func(ctx context.Context) (bool, error) {
		err := v.deleteOne(ctx)
		return v.live.Load() <= size, err
	})
}

// fill adds objects until each client has got 507 for an inline one. These still fit when chunks no longer do.
func (v *inventory) fill(ctx context.Context) error {
	return runClients(ctx, func(ctx context.Context) (bool, error) {
		o := v.newItem()
		err := v.put(ctx, o, 0)
		if err == nil {
			return false, nil
		}
		// The server may close the connection while the client still sends a refused body.
		if !load.HadNoEffect(err) && o.isInline() {
			return false, err
		}
		v.record(item{path: o.path})
		return load.IsFull(err) && o.isInline(), nil
	})
}

// verify reads all objects and absent keys. No other request may be in progress.
func (v *inventory) verify(ctx context.Context) error {
	all := slices.Concat(v.idle, v.absent)
	v.absent = nil
	var next atomic.Int64
	return runClients(ctx, func(ctx context.Context) (bool, error) {
		i := int(next.Add(1)) - 1
		if i >= len(all) {
			return true, nil
		}
		_, err := v.check(ctx, all[i])
		return false, err
	})
}

// runClients starts clients that each repeat step until it is done. The first error stops all of them.
func runClients(ctx context.Context, step func(context.Context) (done bool, err error)) error {
	clients, ctx := errgroup.WithContext(ctx)
	for range inventoryClients {
		clients.Go(func() error {
			for ctx.Err() == nil {
				if done, err := step(ctx); done || err != nil {
					return err
				}
			}
			return ctx.Err()
		})
	}
	return clients.Wait()
}
