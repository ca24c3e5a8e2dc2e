package keyring

import (
	"context"
	"sync"
	"sync/atomic"

	"catena/cmd/internal/secrets/keys"
)

// Gateway has the parts of a gateway that depend on the keys.
type Gateway struct {
	// Use gets the results of Current and Secrets after each change. It must not wait.
	Use func(keys.Keys, [][32]byte)
	// Check returns an error if the keys must not replace the current ones.
	Check func(context.Context, keys.Keys) error
	// Reseal seals all records with the current cluster secret.
	Reseal func(context.Context) error
}

type attached struct {
	Gateway
	mu       sync.Mutex // serializes Use
	inUse    atomic.Pointer[held]
	wake     chan struct{}
	resealed atomic.Pointer[resealOutcome]
}

type resealOutcome struct {
	generation uint64
	err        error
}

// Attach calls g.Use now and after each change. It calls g.Reseal in the background until that succeeds, also after
// a restart, which may have interrupted it. The keys must be usable.
func (r *Ring) Attach(g Gateway) (stop func()) {
	a := &attached{Gateway: g, wake: make(chan struct{}, 1)}
	a.resealed.Store(&resealOutcome{})
	r.gateway.Store(a)
	r.informGateway()
	return inBackground(func(ctx context.Context) {
		repeat(ctx, a.wake, func() (err error) {
			k := a.inUse.Load().current
			switch last := a.resealed.Load(); {
			case len(k.Former) == 0, last.generation == k.Generation && last.err == nil:
			case r.IsOutdated(): // it would move records back to a replaced secret; the newer keys wake this loop
				return nil
			default:
				err = g.Reseal(ctx)
			}
			a.resealed.Store(&resealOutcome{k.Generation, err})
			return err
		})
	})
}

func (r *Ring) informGateway() {
	if a := r.gateway.Load(); a != nil {
		a.mu.Lock()
		defer a.mu.Unlock()
		h := r.held.Load()
		a.Use(h.current, h.secrets())
		a.inUse.Store(h)
		notify(a.wake)
	}
}
