package clustersim

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/objectd/vfs"

	"github.com/stretchr/testify/require"
)

// While a tablet is copied to a second disk, one row cannot be read for a moment, and the power fails. Nobody knew
// then that the copy was damaged. The chain counted as fully replicated, or continued without the intact row.
func TestCopiedDamageIsKnownAfterAPowerCut(t *testing.T) {
	longtest.Skip(t)
	if testing.Short() {
		t.Skip("many simulated starts")
	}
	for writes := 60; writes < 100; writes += 4 { // about a third of them show the defect
		t.Run(fmt.Sprint(writes), func(t *testing.T) {
			bubble(t, func(t *testing.T) { cutPowerOfDamagedCopy(t, writes) })
		})
	}
}

func cutPowerOfDamagedCopy(t *testing.T, writes int) {
	ctx := testContext(t)
	c := build(t, Config{Disks: 1, Factor: 1, Tablets: 1, DataChains: 1, QuarantineGrace: grace})
	_, rows := startWithRows(t, ctx, c, "k")
	require.NoError(t, c.Stop())
	_, err := c.AddDisk()
	require.NoError(t, err)
	require.NoError(t, c.Start(ctx))
	var readable atomic.Bool
	c.Disks()[0].FailOps(vfs.OpRead, func(o vfs.Op) bool {
		return !readable.Load() && strings.Contains(o.Name, "/seg/") && o.N == int64(len(rows[0]))
	}, 0, true)
	require.NoError(t, c.PowerCutAfter(writes, 100, 1))
	short, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_ = c.Process().Masters.SetFactor(short, 2) // the power may fail first
	<-short.Done()
	require.NoError(t, c.Reap())
	readable.Store(true)

	require.NoError(t, c.Start(ctx))
	p := c.Process()
	_ = p.Masters.SetFactor(ctx, 2) // refused if it is 2 already
	require.NoError(t, p.WaitReplicated(ctx))
	require.NoError(t, p.Same(ctx))
	require.NoError(t, c.Stop())
}
