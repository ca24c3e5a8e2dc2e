package clustersim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
)

// Regression: the chains were created as soon as two hosts had joined, so each had two copies on one host and had to move.
func TestFirstChainsWaitForHostsThatStartTogether(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		master := f.add(chain.RoleMaster, 1)
		for range 3 {
			f.add(chain.RoleStore, 2)
			time.Sleep(time.Second)
			require.Empty(f.t, master.Process().Map().Chains)
		}
		require.NotZero(f.t, f.settle().Chains)
	})
}
