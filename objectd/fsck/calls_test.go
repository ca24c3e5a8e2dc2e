package fsck

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOutageIsAwaitedOnlyOnce(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.before = func(Request) error { return errors.New("down") }
		began := time.Now()
		r := f.check(1, twoDays).Run(f.t.Context())
		require.Greater(f.t, len(r.Unchecked), 2)
		require.Less(f.t, time.Since(began), 30*time.Second)
	})
}

// slowNode takes some time for each request.
type slowNode struct {
	Cluster
	takes  time.Duration
	isBusy bool
}

func (n slowNode) Examine(context.Context, Request) (Reply, error) {
	time.Sleep(n.takes)
	return Reply{Busy: n.isBusy}, nil
}

func TestCheckYieldsOnlyToBusyNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rest := func(yield bool, n slowNode) time.Duration {
			c, began := &Checker{cfg: Config{Cluster: n, Yield: yield}}, time.Now()
			_, err := c.call(t.Context(), Request{})
			require.NoError(t, err)
			return time.Since(began) - n.takes
		}
		require.Equal(t, 3*time.Millisecond, rest(true, slowNode{takes: time.Millisecond, isBusy: true}))
		require.Equal(t, maxRest, rest(true, slowNode{takes: time.Minute, isBusy: true}))
		require.Zero(t, rest(true, slowNode{takes: time.Millisecond}))
		require.Zero(t, rest(false, slowNode{takes: time.Millisecond, isBusy: true}))
	})
}
