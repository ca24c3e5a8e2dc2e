package client

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestLocalHeadsArePreferredAsFarAsBalanceAllows(t *testing.T) {
	const chunks = 30_000
	for hosts, wantLocal := range map[int]float64{3: 1, 6: 0.45, 12: 0.22} {
		m := &chain.Map{Chains: map[chain.ChainID]chain.Config{}}
		for i := range hosts * hosts * hosts {
			if a, b, c := i%hosts, i/hosts%hosts, i/hosts/hosts; a != b && b != c && a != c {
				cfg := config(chain.ChainID(i), chain.KindData, 3)
				copy(cfg.Serving, []chain.ReplicaID{replica(byte(a + 1)), replica(byte(b + 1)), replica(byte(c + 1))})
				m.Chains[cfg.Chain] = cfg
			}
		}
		c, err := New(Config{Node: &fakeNode{m: m, local: store(1)}})
		require.NoError(t, err)
		t.Cleanup(c.Close)
		local, stored := 0, map[chain.StoreID]int{}
		for range chunks {
			cfg, err := c.pick(nil, nil)
			require.NoError(t, err)
			if cfg.Head().Store == store(1) {
				local++
			}
			for _, r := range cfg.Serving {
				stored[r.Store]++
			}
		}
		require.GreaterOrEqual(t, float64(local)/chunks, wantLocal, "%d hosts", hosts)
		for _, n := range stored {
			require.InEpsilon(t, 3*chunks/hosts, n, 0.08, "%d hosts", hosts)
		}
	}
}
