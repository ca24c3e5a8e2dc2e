package clustersim

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"catena/chain"
	"catena/s3api/objects"

	"github.com/stretchr/testify/assert"
)

// Regression: a move removed the previous tail of a tablet at once, and the tablet then waited up to a second for its lease.
// Disks take no simulated time, so a slow request has waited for a timer.
func TestMovesStopNoTablet(t *testing.T) {
	for host := range 4 {
		t.Run(fmt.Sprint("host", host+1), func(t *testing.T) {
			inFleet(t, Config{}, func(f *fleetTest) {
				f.form(4)
				gateway := f.add(chain.RoleGateway, 0).Process()
				f.Net.SetDelay(2 * time.Millisecond)
				ctx, cancel := context.WithCancel(context.Background())
				var clients sync.WaitGroup
				defer clients.Wait()
				defer cancel()
				for _, size := range []int{100, 20 << 10} {
					clients.Go(func() { f.putWithin(ctx, gateway, size, 250*time.Millisecond) })
				}
				time.Sleep(300 * time.Millisecond)
				f.removeNode(gateway, f.Machines[host])
			})
		})
	}
}

// putWithin writes objects of a size until ctx ends. Each write must succeed within the limit.
func (f *fleetTest) putWithin(ctx context.Context, gateway *Process, size int, limit time.Duration) {
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		began := time.Now()
		_, err := gateway.Put(f.within(time.Minute), f.w.Bucket(), fmt.Sprint("key", size), Content(1, size), objects.Condition{})
		assert.NoError(f.t, err)
		assert.Less(f.t, time.Since(began), limit, "PUT of %d bytes at %s", size, began.Format("04:05.000"))
	}
}
