package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"catena/chain/transport/retry"
)

// errDrained is returned if a worker has no objects left.
var errDrained = errors.New("bench: no objects left")

// errorPause waits after an error, to avoid a busy loop while a server is down.
func errorPause(ctx context.Context) { retry.Pause(ctx, 50*time.Millisecond) }

// worker performs operations one after the other, on its own keys.
type worker struct {
	store  Store
	set    Settings
	prefix string // ends in "/"
	id     int
	rnd    *rand.Rand
	buf    []byte
	next   uint64
	// pool has the worker's objects by size.
	pool map[int64][]Object
	// token, seen and last are the state of the current listing: the token of the next page, the
	// number of keys so far, and the last key.
	token string
	seen  int
	last  string
	// pause is called after an error.
	pause func(context.Context)
}

func newWorker(s Store, cfg Config, prefix string, id int) *worker {
	set := cfg.Settings
	return &worker{
		store: s, set: set, prefix: prefix, id: id, rnd: rand.New(rand.NewPCG(set.Seed, uint64(id))),
		buf: make([]byte, 512<<10), pool: map[int64][]Object{}, pause: cfg.pause,
	}
}

// newObject returns an object with a new key. Keys are hashes, so that they are not written in
// order.
func (w *worker) newObject(size int64) Object {
	w.next++
	n := mix(w.set.Seed*gamma + uint64(w.id)<<40 + w.next)
	return Object{Key: fmt.Sprintf("%sobjects/%d/%016x", w.prefix, size, n), Seed: mix(n), Size: size}
}

// listKey returns the i-th key for listings.
func listKey(prefix string, i int) string { return fmt.Sprintf("%skey-%08d", listPrefix(prefix), i) }

func listPrefix(prefix string) string { return prefix + "list/" }

// step performs an operation and records it. errDrained ends the worker's slice.
func (w *worker) step(ctx context.Context, op string, size int64, into tallies) error {
	kind := op
	if op == OpMixed {
		kind = w.chooseKind(size)
	}
	run, bytes, err := w.prepare(kind, size)
	if err != nil {
		return err
	}
	if op == OpMixed {
		kind = OpMixed + "." + kind
	}
	opCtx, cancel := context.WithTimeout(ctx, w.set.Timeout)
	defer cancel()
	begin := time.Now()
	items, err := run(opCtx)
	took := time.Since(begin)
	switch {
	case err == nil:
		into.of(kind).addSuccess(took, bytes, items)
	case ctx.Err() != nil:
		return ctx.Err() // the run was canceled, so do not count the operation
	default:
		into.of(kind).addError(err)
		if errorCode(err) == "SlowDown" {
			into.of(kind).addRefusal(took)
		}
		w.pause(ctx)
	}
	return nil
}

// chooseKind returns a random operation for a mixed load, with the shares of MinIO's warp: 45% get,
// 30% head, 15% put and 10% delete. If there are no objects, it returns put.
func (w *worker) chooseKind(size int64) string {
	n := w.rnd.IntN(100)
	switch {
	case n >= 85 || len(w.pool[size]) == 0:
		return OpPut
	case n < 45:
		return OpGet
	case n < 75:
		return OpHead
	}
	return OpDelete
}

// prepare chooses an object and returns a function that performs the operation.
func (w *worker) prepare(kind string, size int64) (run func(context.Context) (int64, error), bytes int64, err error) {
	pool := w.pool[size]
	switch kind {
	case OpPut:
		o := w.newObject(size)
		return w.put(o, func(ctx context.Context) error { return w.store.Put(ctx, o) }), size, nil
	case OpMultipart:
		o := w.newObject(w.set.MultipartSize)
		return w.put(o, func(ctx context.Context) error { return w.store.Multipart(ctx, o, w.set.PartSize) }), o.Size, nil
	case OpList:
		return w.list, 0, nil
	}
	if len(pool) == 0 {
		return nil, 0, errDrained
	}
	switch kind {
	case OpGet:
		o := pool[w.rnd.IntN(len(pool))]
		return func(ctx context.Context) (int64, error) { return 1, w.store.Get(ctx, o, w.buf) }, size, nil
	case OpHead:
		o := pool[w.rnd.IntN(len(pool))]
		return func(ctx context.Context) (int64, error) { return 1, w.store.Head(ctx, o) }, 0, nil
	case OpDelete:
		o := pool[len(pool)-1]
		// Remove it from the pool even if the delete fails, because it may have taken effect.
		w.pool[size] = pool[:len(pool)-1]
		return func(ctx context.Context) (int64, error) { return 1, w.store.Delete(ctx, o.Key) }, 0, nil
	}
	return nil, 0, fmt.Errorf("bench: unknown operation %q", kind)
}

func (w *worker) put(o Object, do func(context.Context) error) func(context.Context) (int64, error) {
	return func(ctx context.Context) (int64, error) {
		err := do(ctx)
		if err == nil {
			w.pool[o.Size] = append(w.pool[o.Size], o)
		}
		return 1, err
	}
}

// list reads the next page and checks it. Keys must be in order, and a complete listing must have
// all of them.
func (w *worker) list(ctx context.Context) (int64, error) {
	p, err := w.store.List(ctx, listPrefix(w.prefix), w.token)
	if err != nil {
		w.token, w.seen, w.last = "", 0, ""
		return 0, err
	}
	for _, k := range p.Keys {
		if k <= w.last {
			err = fmt.Errorf("%w: the listing has %q after %q", ErrCorrupt, k, w.last)
		}
		w.last = k
	}
	w.seen += len(p.Keys)
	if w.token = p.Next; w.token == "" {
		if w.seen != w.set.ListKeys && err == nil {
			err = fmt.Errorf("%w: the listing has %d keys, want %d", ErrCorrupt, w.seen, w.set.ListKeys)
		}
		w.seen, w.last = 0, ""
	}
	return int64(len(p.Keys)), err
}
