package clustersim

import (
	"context"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/versions"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

// miscounting is a store whose usage has one marker too many.
type miscounting struct{ versionStore }

func (s miscounting) Usage(ctx context.Context, bucket string) (objects.Usage, error) {
	u, err := s.versionStore.Usage(ctx, bucket)
	u.Markers++
	return u, err
}

// The servers have a day of a second. The check passes only if it knows that, so versions really expire under this load.
func TestVersionsCheckNoticesEarlyExpiryAndWrongUsage(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx, c := testContext(t), build(t, Config{Disks: 1, Tablets: 1, DataChains: 1, LifecycleDay: time.Second})
		require.NoError(t, c.Start(ctx))
		defer func() { require.NoError(t, c.Stop()) }()
		store := versionStore{c.Process()}
		l := versions.New(versions.Config{Sizes: []int{16}, Pause: 20 * time.Millisecond, Timeout: time.Second, Day: time.Hour})
		require.NoError(t, l.Prepare(ctx, store))
		running, cancel := context.WithTimeout(ctx, 4*time.Second)
		defer cancel()
		l.Run(running, store)
		time.Sleep(3 * time.Second)

		require.ErrorContains(t, l.Check(ctx, store), "removed early")
		l.AllowClockError(1, (time.Hour-time.Second)/2)
		require.NoError(t, l.Check(ctx, store))
		err := l.Check(ctx, miscounting{store})
		require.ErrorIs(t, err, versions.ErrViolation)
		require.ErrorContains(t, err, "usage of")
	})
}
