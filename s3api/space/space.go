package space

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
)

// Store is the name of a store.
type Store string

// Any stands for all stores. Each request that holds space holds some on Any. A request is refused by Any if no store
// has space for its data.
const Any Store = "any"

// Usage is the disk space of a request. Its methods are safe for concurrent use.
type Usage struct {
	mu        sync.Mutex
	held      []Store
	refusedBy Store
	writing   atomic.Bool
}

// IsWriting reports whether the request is waiting for data chains.
func (u *Usage) IsWriting() bool { return u.writing.Load() }

// Held returns the stores on which the request holds space. The caller must not change them. A chunk that failed counts
// until the request ends.
func (u *Usage) Held() []Store {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.held // only appended to
}

// RefusedBy returns the store that last refused the request because it was full, or "" if none did.
func (u *Usage) RefusedBy() Store {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.refusedBy
}

type key struct{}

// With returns a context whose request records its disk space in u.
func With(ctx context.Context, u *Usage) context.Context { return context.WithValue(ctx, key{}, u) }

// Hold records that the request of ctx, if any, holds space on these stores.
func Hold(ctx context.Context, stores ...Store) {
	u, ok := ctx.Value(key{}).(*Usage)
	if !ok {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, s := range append(slices.Clip(stores), Any) {
		if !slices.Contains(u.held, s) {
			u.held = append(u.held, s)
		}
	}
}

// BeginWrite records that the request of ctx, if any, waits for data chains until it calls end.
func BeginWrite(ctx context.Context) (end func()) {
	u, ok := ctx.Value(key{}).(*Usage)
	if !ok {
		return func() {}
	}
	u.writing.Store(true)
	return func() { u.writing.Store(false) }
}

// Refused records that the request of ctx, if any, was refused because a store is full.
func Refused(ctx context.Context, by Store) {
	if u, ok := ctx.Value(key{}).(*Usage); ok {
		u.mu.Lock()
		defer u.mu.Unlock()
		u.refusedBy = by
	}
}
