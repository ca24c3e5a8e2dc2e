package clustersim

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/s3api/objects"

	"github.com/stretchr/testify/assert"
)

// Regression: a move removed the previous tail of a tablet at once, and the tablet then waited up to a second for its lease.
// A new epoch also stopped reads until the next tick, and delayed the retry of a chunk.
// Disks take no simulated time, so a slow request has waited for a timer.
func TestMovesStopNoTablet(t *testing.T) {
	longtest.Skip(t)
	for host := range 4 {
		t.Run(fmt.Sprint("host", host+1), func(t *testing.T) {
			inFleet(t, Config{}, func(f *fleetTest) {
				f.form(4)
				gateway := f.add(chain.RoleGateway, 0).Process()
				f.Net.SetDelay(200 * time.Microsecond)
				ctx, cancel := context.WithCancel(context.Background())
				var clients sync.WaitGroup
				defer clients.Wait()
				defer cancel()
				for _, size := range []int{100, 20 << 10} {
					key := fmt.Sprint("key", size)
					put := func(ctx context.Context) error {
						_, err := gateway.Put(ctx, f.w.Bucket(), key, Content(1, size), objects.Condition{})
						return err
					}
					get := func(ctx context.Context) error {
						_, _, err := gateway.Get(ctx, f.w.Bucket(), key)
						return err
					}
					assert.NoError(f.t, put(ctx))
					clients.Go(func() { f.repeatWithin(ctx, "PUT "+key, 15*time.Millisecond, put) })
					clients.Go(func() { f.repeatWithin(ctx, "GET "+key, 15*time.Millisecond, get) })
				}
				time.Sleep(300 * time.Millisecond)
				f.removeNode(gateway, f.Machines[host])
			})
		})
	}
}

// repeatWithin repeats a request until ctx ends. Each must succeed within the limit.
func (f *fleetTest) repeatWithin(ctx context.Context, name string, limit time.Duration, request func(context.Context) error) {
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		began := time.Now()
		assert.NoError(f.t, request(f.within(time.Minute)), name)
		assert.Less(f.t, time.Since(began), limit, "%s at %s", name, began.Format("04:05.000"))
	}
}
