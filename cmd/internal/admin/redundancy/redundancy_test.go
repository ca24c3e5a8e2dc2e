package redundancy

import (
	"cmp"
	"slices"
	"testing"

	"catena/chain"
	"catena/master"
	"catena/master/state"
	"catena/objectd"

	"github.com/stretchr/testify/require"
)

func replica(store byte) chain.ReplicaID {
	return chain.ReplicaID{Store: chain.StoreID{store}, Incarnation: 1}
}

// scene is one chain with factor 3 in a cluster of the stores 1 to 5.
type scene struct {
	kind             chain.Kind
	serving, syncing []byte
	// down are absent for the masters, and silent have not reported.
	down, silent, uncertain []byte
	// chunks has the number of chunks of each replica. Each has 1000 bytes.
	chunks map[byte]int64
	rates  map[byte]objectd.CopyRate
}

func (s scene) cluster() *Cluster {
	cfg := chain.Config{Chain: 7, Kind: cmp.Or(s.kind, chain.KindData), Factor: 3}
	st, report := &master.Status{Factor: 3}, objectd.CopyReport{Rates: map[chain.StoreID]objectd.CopyRate{}}
	for _, n := range s.serving {
		cfg.Serving = append(cfg.Serving, replica(n))
	}
	for _, n := range s.syncing {
		cfg.Syncing = append(cfg.Syncing, replica(n))
	}
	for n := byte(1); n <= 5; n++ {
		store := master.StoreStatus{Alive: !slices.Contains(s.down, n)}
		store.ID = replica(n).Store
		st.Stores = append(st.Stores, store)
		if !store.Alive || slices.Contains(s.silent, n) {
			continue
		}
		report.Rates[store.ID] = s.rates[n]
		if chunks, ok := s.chunks[n]; ok {
			report.Replicas = append(report.Replicas, objectd.Contents{
				Chain: 7, Replica: replica(n), Chunks: chunks, Bytes: 1000 * chunks, Size: 1000 * chunks, Uncertain: slices.Contains(s.uncertain, n),
			})
		}
	}
	return New(st, &chain.Map{Chains: map[chain.ChainID]chain.Config{7: cfg}}, []objectd.CopyReport{report})
}

func TestBelowFactor(t *testing.T) {
	type stores = []byte
	chunks := map[byte]int64{1: 11, 2: 10, 3: 10, 4: 4}
	for name, c := range map[string]struct {
		scene
		chunks    int64
		uncounted int
	}{
		"complete":                       {scene{serving: stores{1, 2, 3}}, 0, 0},
		"move":                           {scene{serving: stores{1, 2, 3}, syncing: stores{4}}, 0, 0},
		"member is down":                 {scene{serving: stores{1, 2, 3}, down: stores{3}}, 10, 0},
		"joiner has some":                {scene{serving: stores{1, 2}, syncing: stores{4}}, 6, 0},
		"joiner has not started":         {scene{serving: stores{1, 2}, syncing: stores{5}}, 10, 0},
		"joiner is down":                 {scene{serving: stores{1, 2}, syncing: stores{4}, down: stores{4}}, 10, 0},
		"joiner is only the second copy": {scene{serving: stores{2}, syncing: stores{4}}, 10, 0},
		"joiner has old chunks":          {scene{serving: stores{1, 2}, syncing: stores{4}, uncertain: stores{4}}, 6, 1},
		"joiner is silent":               {scene{serving: stores{1, 2}, syncing: stores{4}, silent: stores{4}}, 0, 1},
		"member is silent":               {scene{serving: stores{1, 2, 3}, silent: stores{3}}, 0, 1},
		"member may lack chunks":         {scene{serving: stores{1, 2, 3}, uncertain: stores{1}}, 0, 1},
		"surplus member may lack chunks": {scene{serving: stores{1, 2, 3, 4}, uncertain: stores{4}}, 0, 0},
		"all members are down":           {scene{serving: stores{1, 2}, down: stores{1, 2}}, 0, 1},
	} {
		c.scene.chunks = chunks
		require.Equal(t, Below{Chunks: c.chunks, Bytes: 1000 * c.chunks, Uncounted: c.uncounted}, c.cluster().BelowFactor(), name)
	}
	tablet := scene{kind: chain.KindIndex, serving: stores{1, 2}, syncing: stores{4}, chunks: chunks}
	require.Equal(t, Below{Tablets: 1, TabletBytes: 10_000}, tablet.cluster().BelowFactor())
}

func TestEstimate(t *testing.T) {
	type rates = map[byte]objectd.CopyRate
	tentative := func(bytes int64) objectd.CopyRate {
		return objectd.CopyRate{Bytes: bytes, Current: true, Tentative: true, Yields: true}
	}
	moves := []state.Move{
		{Chain: 7, To: replica(4).Store, Bytes: 5, Running: true}, // the size is outdated
		{Chain: 8, To: replica(5).Store, Bytes: 20_000},
	}
	for name, c := range map[string]struct {
		rates   rates
		seconds int64
		basis   Basis
	}{
		"the slowest store ends last":  {rates{4: {Bytes: 100, Current: true, Yields: true}, 5: {Bytes: 10, Current: true, Yields: true}}, 2000, Measured},
		"a store has not begun":        {rates{4: {Bytes: 100, Current: true, Yields: true}, 5: {Bytes: 1}}, 600, Measured},
		"the stores may share a limit": {rates{4: {Bytes: 100, Current: true}, 5: {Bytes: 100, Current: true}}, 490, Measured},
		"another store has copied":     {rates{1: {Bytes: 100, Current: true, Yields: true}}, 600, Earlier},
		"a store has just begun":       {rates{4: {Bytes: 100, Current: true, Yields: true}, 5: tentative(10)}, 600, Measured},
		"a store follows another":      {rates{1: {Bytes: 100, Yields: true}, 4: tentative(20)}, 1000, Earlier},
		"all stores have just begun":   {rates{4: tentative(50), 5: tentative(150)}, 800, Measuring},
		"an earlier copy was short":    {rates{4: {Bytes: 1, Tentative: true}}, 1, Assumed},
		"nothing was copied":           {nil, 1, Assumed},
		"blocked":                      {rates{4: {Bytes: 100, Stalled: true}}, 0, Stalled},
	} {
		s := scene{serving: []byte{1, 2}, syncing: []byte{4}, chunks: map[byte]int64{2: 100, 4: 40}, rates: c.rates}
		e := s.cluster().Estimate(moves)
		require.Equal(t, []any{int64(80_000), c.seconds, c.basis}, []any{e.Bytes, e.Seconds, e.Basis}, name)
		require.Zero(t, s.cluster().Estimate(nil))
	}
}

// A hard disk copies its tablets at a quarter or half of the rate of its shards. They go first, or get half of its time.
func TestEstimateOfSmallAndLargeObjects(t *testing.T) {
	const tablets, shards, shardRate = 1000e6, 10_000e6, 120e6
	moves := []state.Move{
		{Chain: 8, Kind: chain.KindIndex, To: replica(4).Store, Bytes: tablets},
		{Chain: 9, Kind: chain.KindCoded, To: replica(4).Store, Bytes: shards},
	}
	for _, tabletRate := range []float64{shardRate / 4, shardRate / 2} {
		for _, part := range []float64{1, 0.5, 0} {
			rate := objectd.CopyRate{Bytes: int64(part*tabletRate + (1-part)*shardRate), TabletBytes: int64(part * tabletRate), Current: true}
			e := scene{rates: map[byte]objectd.CopyRate{4: rate}}.cluster().Estimate(moves)
			require.InEpsilon(t, tablets/tabletRate+shards/shardRate, e.Seconds, 0.3, "%+v", rate)
			require.EqualValues(t, tablets+shards, e.Bytes)
		}
	}
}

// Regression: the estimate assumed that a new disk is filled while the others repair.
func TestMovesWaitForRepairs(t *testing.T) {
	rate := objectd.CopyRate{Bytes: 100, Current: true, Yields: true}
	c := scene{rates: map[byte]objectd.CopyRate{4: rate, 5: rate}}.cluster()
	repair := state.Move{Chain: 8, To: replica(4).Store, Bytes: 10_000}
	move := state.Move{Chain: 9, From: replica(1).Store, To: replica(5).Store, Bytes: 20_000}
	require.EqualValues(t, 300, c.Estimate([]state.Move{repair, move}).Seconds)
	move.Running = true
	require.EqualValues(t, 200, c.Estimate([]state.Move{repair, move}).Seconds)
}

// Regression: a tablet counted as complete if its stores worked, although all had lost its replicas.
func TestATabletThatIsDownIsBelowTheFactor(t *testing.T) {
	cfg := chain.Config{Chain: 7, Kind: chain.KindIndex, Factor: 1, Serving: []chain.ReplicaID{replica(1)}}
	st := &master.Status{Factor: 1, Below: []master.ChainStatus{{Chain: state.Chain{Config: cfg}, Down: true}}}
	require.Equal(t, 1, New(st, &chain.Map{Chains: map[chain.ChainID]chain.Config{7: cfg}}, nil).BelowFactor().Tablets)
}

// Regression: the repair of a store that had to stay up for another minute was estimated at a second.
func TestEstimateIncludesTheHoldOfAStore(t *testing.T) {
	c := New(&master.Status{}, nil, nil)
	require.EqualValues(t, 62, c.Estimate([]state.Move{{To: chain.StoreID{1}, Bytes: 2 * assumedRate, WaitSeconds: 60}}).Seconds)
}

// Regression: the last estimates of a change were too short by more than half a second on average.
func TestEstimateIsRoundedUp(t *testing.T) {
	c := New(&master.Status{}, nil, nil)
	require.EqualValues(t, 5, c.Estimate([]state.Move{{To: chain.StoreID{1}, Bytes: 4*assumedRate + 1<<20}}).Seconds)
}
