package wiring

import (
	"slices"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// mapWithout returns a map in which some stores have failed. Each chain has stores of its own:
// a tablet on 1 to 3, data chains on 4 to 6 and 7 to 9, and a group of 2+1 on 10 to 12. A chain's id is that of its first store.
func mapWithout(failed ...byte) *chain.Map {
	m := &chain.Map{Chains: map[chain.ChainID]chain.Config{}, Pending: map[chain.ChainID]bool{}}
	add := func(c chain.Config, stores ...byte) {
		for _, n := range stores {
			s := chain.Store{ID: chain.StoreID{n}, State: chain.StoreLive}
			if slices.Contains(failed, n) {
				s.State = chain.StoreFailed
			}
			m.Stores, c.Serving = append(m.Stores, s), append(c.Serving, chain.ReplicaID{Store: s.ID})
		}
		c.Chain, c.Settled, c.MinAck = chain.ChainID(stores[0]), c.Serving, uint8(min(len(stores), 2))
		m.Chains[c.Chain] = c
	}
	add(chain.Config{Kind: chain.KindIndex}, 1, 2, 3)
	add(chain.Config{Kind: chain.KindData}, 4, 5, 6)
	add(chain.Config{Kind: chain.KindData}, 7, 8, 9)
	for i := range byte(3) {
		add(chain.Config{Kind: chain.KindCoded, Shard: chain.Shard{Code: chain.Code{K: 2, M: 1}, Number: i, Generation: 1}}, 10+i)
	}
	return m
}

func TestAvailabilityByTheMap(t *testing.T) {
	for name, c := range map[string]struct {
		failed      []byte
		pending     chain.ChainID
		read, write bool
	}{
		"healthy":                       {nil, 0, true, true},
		"one store of each":             {[]byte{1, 4, 7, 10}, 0, true, true},
		"tablet below min_ack":          {[]byte{1, 2}, 0, false, false},
		"one data chain below min_ack":  {[]byte{4, 5}, 0, true, true},
		"all data chains below min_ack": {[]byte{4, 5, 7, 8}, 0, true, false},
		"data chain down":               {[]byte{4, 5, 6}, 0, false, false},
		"new data chain down":           {[]byte{4, 5, 6}, 4, true, true},
		"only a new data chain left":    {[]byte{4, 5}, 7, true, false},
		"two positions down":            {[]byte{10, 12}, 0, false, false},
		"one down, one rebuilding":      {[]byte{10}, 11, false, false},
	} {
		m := mapWithout(c.failed...)
		m.Pending[c.pending] = true
		require.Equal(t, c.read, checkChains(m, false) == nil, "read: %s", name)
		require.Equal(t, c.write, checkChains(m, true) == nil, "write: %s", name)
	}
}
