package state

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestAMoveIsDroppedOnlyIfWhatItDependsOnHasChanged(t *testing.T) {
	// Chains 1 to 3 are a group on stores 1 to 3. Chain 4 is on store 1, and chain 5 on store 4. The move takes chain 1 to store 5,
	// which shares its disk with store 6.
	on := func(store int) []chain.ReplicaID { return []chain.ReplicaID{{Store: sid(store), Incarnation: 1}} }
	moves := Moves{st: &State{}, health: map[chain.StoreID]Health{}, cmds: []Command{{Change: &ChangeChain{Chain: 1, Kind: ChangeJoin, Replicas: on(5)}}}}
	for i, disk := range "abcdeef" {
		moves.st.Stores = append(moves.st.Stores, &Store{Store: chain.Store{ID: sid(i + 1), Domain: [4]string{3: string(disk)}}})
		moves.health[sid(i+1)] = Health{Alive: true, Free: 1000}
	}
	for i, store := range []int{1, 2, 3, 1, 4} {
		cfg := chain.Config{Chain: chain.ChainID(i + 1), Kind: chain.KindData, Serving: on(store)}
		if i < 3 {
			cfg.Kind, cfg.Shard = chain.KindCoded, chain.Shard{Code: chain.Code{K: 2, M: 1}, Number: uint8(i)}
		}
		moves.st.Chains = append(moves.st.Chains, &Chain{Config: cfg})
	}
	var now *State
	var health map[chain.StoreID]Health
	edit := func(id int) *Chain { now.Chains[id-1] = now.Chains[id-1].clone(); return now.Chains[id-1] }
	store := func(id int) *Store { now.Stores[id-1] = new(*now.Stores[id-1]); return now.Stores[id-1] }
	check := func(want int, changes map[string]func()) {
		for name, change := range changes {
			now, health = moves.st.Clone(), maps.Clone(moves.health)
			now.Version++
			change()
			require.Len(t, moves.StillValid(now, health), want, name)
		}
	}
	check(1, map[string]func(){
		"a copy elsewhere":      func() { edit(5).Config.Syncing = on(7) },
		"another chain's epoch": func() { edit(4).Config.Epoch.N++ },
		"another store fails":   func() { store(4).State, health[sid(4)] = chain.StoreFailed, Health{} },
		"writes to the target":  func() { health[sid(5)] = Health{Alive: true, Free: 990} },
	})
	check(0, map[string]func(){
		"pause":                     func() { now.Paused = true },
		"factor":                    func() { now.Factor++ },
		"epoch":                     func() { edit(1).Config.Epoch.N++ },
		"split":                     func() { edit(1).Child = &chain.Tablet{} },
		"a sibling's epoch":         func() { edit(2).Config.Epoch.N++ },
		"a sibling's host":          func() { store(3).Domain[2] = "other" },
		"the source's intent":       func() { store(1).Intent = chain.IntentDrain },
		"a copy from the source":    func() { edit(4).Config.Syncing = on(7) },
		"the target is drained":     func() { store(5).Intent = chain.IntentDrain },
		"the target is lost":        func() { health[sid(5)] = Health{Free: 1000} },
		"the target was lost":       func() { health[sid(5)] = Health{Alive: true, Free: 1000, Since: 1} },
		"the target has filled":     func() { health[sid(5)] = Health{Alive: true, Free: 500} },
		"a rebuild onto the target": func() { edit(5).Config.Serving = on(5) },
		"a copy onto its disk":      func() { edit(5).Config.Syncing = on(6) },
	})
}
