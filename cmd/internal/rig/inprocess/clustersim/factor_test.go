package clustersim

import (
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"

	"github.com/stretchr/testify/require"
)

func TestOneDiskGrowsToThreeCopiesUnderLoad(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		first := f.add(chain.AllRoles, 1)
		p := first.Process()
		f.prepare(p)
		stop := f.load(p)
		second := f.add(chain.AllRoles, 1)
		require.EqualValues(f.t, 1, f.settle().Factor)
		require.NoError(f.t, second.Kill())
		time.Sleep(5 * time.Second)
		s := f.statusVia(p)
		require.True(f.t, s.HasAllCopies(), "the second host is not needed")
		require.NoError(f.t, second.Boot())

		last := f.add(chain.AllRoles, 1).Process()
		time.Sleep(10 * time.Second)
		stop()
		require.EqualValues(f.t, 3, f.settle().Factor)
		f.voterHosts(3)
		require.NoError(f.t, first.Kill())
		require.NoError(f.t, f.l.Check(f.within(time.Minute), last))
		require.NoError(f.t, first.Boot())
		f.check(last)
	})
}
