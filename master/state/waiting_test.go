package state

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestMembersThatWaitForSpaceKeepATabletReadable(t *testing.T) {
	const now = chain.Instant(100 * chain.Second)
	var (
		up      = Health{Alive: true}
		failed  = Health{Broken: true, Since: 1}
		waits   = Health{WaitsForSpace: true, Since: 1}
		runsOut = Health{Alive: true, LogRunsOut: true}
	)
	for name, tc := range map[string]struct {
		stores  [3]Health
		removed []int
	}{
		"one waits":              {stores: [3]Health{waits, up, up}, removed: []int{0}},
		"another will wait soon": {stores: [3]Health{waits, runsOut, up}},
		"all wait":               {stores: [3]Health{waits, waits, waits}},
		"one fails, two wait":    {stores: [3]Health{waits, failed, waits}, removed: []int{1}},
		"one fails, one waits":   {stores: [3]Health{waits, up, failed}, removed: []int{2}},
		"two fail":               {stores: [3]Health{waits, failed, failed}},
	} {
		t.Run(name, func(t *testing.T) {
			c := &Chain{Config: chain.Config{Chain: 1, Kind: chain.KindIndex, Factor: 3, MinAck: 2}}
			st, obs := &State{Chains: []*Chain{c}}, Observed{Now: now, Stores: map[chain.StoreID]Health{}, Limits: DefaultLimits()}
			for i, h := range tc.stores {
				s := &Store{}
				s.ID, s.State = chain.StoreID{byte(i + 1)}, chain.StoreLive
				st.Stores, obs.Stores[s.ID] = append(st.Stores, s), h
				c.Config.Serving = append(c.Config.Serving, chain.ReplicaID{Store: s.ID, Incarnation: 1})
			}
			c.Config.Settled, c.Config.Recoverable = c.Config.Serving, c.Config.Serving
			var removed []int
			if ch := newPlanner(st, obs).repairer.removeDown(c); ch != nil {
				require.Equal(t, ChangeRemove, ch.Kind)
				for _, r := range ch.Replicas {
					removed = append(removed, c.Config.Position(r))
				}
			}
			require.Equal(t, tc.removed, removed)
		})
	}
}
