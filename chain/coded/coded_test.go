package coded

import (
	"slices"
	"testing"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"

	"github.com/stretchr/testify/require"
)

// first is the id of the group. Its first position is the one that compares.
const first chain.ChainID = 10

// group is a Siblings with pages of two shards. Positions and chunks are numbers.
type group struct {
	m *chain.Map
	// shards has the chunks of each position that is fenced.
	shards map[int][]uint32
	// damaged has the positions that cannot list their shards.
	damaged []int
	// afterList is called between a list and its reply.
	afterList func()
}

func newGroup(code chain.Code, shards map[int][]uint32, pending ...int) *group {
	g := &group{m: &chain.Map{Chains: map[chain.ChainID]chain.Config{}, Pending: map[chain.ChainID]bool{}}, shards: shards, afterList: func() {}}
	for i := range code.Width() {
		id := first + chain.ChainID(i)
		g.m.Chains[id] = chain.Config{
			Chain: id, Kind: chain.KindCoded, Epoch: chain.Epoch{N: 2}, Serving: []chain.ReplicaID{{Store: chain.StoreID{byte(id)}, Incarnation: 1}},
			Shard: chain.Shard{Code: code, Number: uint8(i), Generation: 1},
		}
	}
	for _, i := range pending {
		g.m.Pending[first+chain.ChainID(i)] = true
	}
	return g
}

func (g *group) IsFenced(c *chain.Config) bool { return g.shards[int(c.Shard.Number)] != nil }

func (g *group) List(c *chain.Config, after chain.ChunkID) (page []data.Header, more bool, err error) {
	defer g.afterList()
	if slices.Contains(g.damaged, int(c.Shard.Number)) {
		return nil, false, &chain.Refusal{Kind: chain.RefusedFailed}
	}
	for _, n := range g.shards[int(c.Shard.Number)] {
		if n > after.Ordinal {
			page = append(page, data.Header{ID: chain.ChunkID{Ordinal: n}})
		}
	}
	return page[:min(2, len(page))], len(page) > 2, nil
}

// needed returns the chunks that the first position must restore.
func (g *group) needed(referenced ...uint32) (ids []uint32, err error) {
	c, err := Compare(g.m, first, g)
	for err == nil && !c.Done() {
		var page []Chunk
		page, err = c.Next()
		for _, k := range page {
			if c.Needs(k, func(h data.Header) bool { return slices.Contains(referenced, h.ID.Ordinal) }) {
				ids = append(ids, k.Header.ID.Ordinal)
			}
		}
	}
	return ids, err
}

func TestWhichShardsAMemberNeeds(t *testing.T) {
	type lists = map[int][]uint32
	for name, c := range map[string]struct {
		code       chain.Code
		shards     lists
		pending    []int
		referenced []uint32
		want       []uint32
		err        error
	}{
		"what K siblings have, across pages": {code: chain.Code{K: 2, M: 2}, shards: lists{1: {1, 2, 3, 4, 9}, 2: {4, 5, 9}, 3: {2}}, want: []uint32{2, 4, 9}},
		"what a row refers to":               {code: chain.Code{K: 2, M: 1}, shards: lists{1: {1, 2}, 2: {}}, referenced: []uint32{2}, want: []uint32{2}},
		"what an absent sibling may have":    {code: chain.Code{K: 2, M: 1}, shards: lists{1: {1}}, pending: []int{0}, want: []uint32{1}},
		"but not after the rebuild":          {code: chain.Code{K: 2, M: 1}, shards: lists{1: {1}}},
		"what only old members can complete": {code: chain.Code{K: 2, M: 1}, shards: lists{1: {1}, 2: {}}, pending: []int{0, 2}, want: []uint32{1}},
		"not a failed write beside an absent sibling": {
			code: chain.Code{K: 4, M: 2}, shards: lists{1: {1}, 2: {1}, 3: {1}, 4: {}}, pending: []int{0},
		},
		"nothing in a new group":    {code: chain.Code{K: 2, M: 1}, shards: lists{1: {}, 2: {}}, pending: []int{0, 1, 2}},
		"M lists":                   {code: chain.Code{K: 2, M: 2}, shards: lists{1: {}}, err: ErrTooFewSiblings},
		"M lists that are complete": {code: chain.Code{K: 2, M: 2}, shards: lists{1: {}, 2: {}}, pending: []int{2}, err: ErrTooFewSiblings},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := newGroup(c.code, c.shards, c.pending...).needed(c.referenced...)
			require.Equal(t, c.err, err)
			require.Equal(t, c.want, got)
		})
	}
}

// A sibling moved during a long pass. Its store deleted the shards of the old member, whose empty list ended the pass.
func TestTheListOfAMemberThatHasLeftDoesNotCount(t *testing.T) {
	g := newGroup(chain.Code{K: 2, M: 1}, map[int][]uint32{1: {}}, 0)
	g.afterList = func() { delete(g.shards, 1) }
	_, err := g.needed()
	require.ErrorContains(t, err, "list position 11: epoch 0.2 is no longer in force")
}

func TestAPassContinuesWithoutDamagedSiblings(t *testing.T) {
	g := newGroup(chain.Code{K: 2, M: 2}, map[int][]uint32{1: {1, 2, 3}, 2: {1, 2, 3}, 3: {1, 2, 3}}, 0)
	g.damaged = []int{1}
	got, err := g.needed()
	require.NoError(t, err)
	require.Equal(t, []uint32{1, 2, 3}, got)

	g.damaged = []int{1, 3}
	got, err = g.needed()
	require.ErrorIs(t, err, ErrTooFewSiblings)
	require.Equal(t, []uint32{1, 2, 3}, got, "a pass that cannot succeed still restores what it finds")
}

func TestWhoWitnessesARemoval(t *testing.T) {
	code := chain.Code{K: 2, M: 1}
	m := newGroup(code, nil, 1).m
	e := tablet.Extent{Chain: first, Code: code, Generation: 1}
	isWitness := func(m *chain.Map, e tablet.Extent, number int) bool {
		return IsWitness(m, e, number, &chain.Refusal{Kind: chain.RefusedGone, Newest: m.Chains[first+chain.ChainID(number)]})
	}
	require.True(t, isWitness(m, e, 0))
	require.False(t, isWitness(m, e, 1), "pending")
	require.False(t, IsWitness(m, e, 0, &chain.Refusal{Kind: chain.RefusedFailed, Newest: m.Chains[first]}))
	require.False(t, IsGone(code, 1))
	require.True(t, IsGone(code, 2))

	next, other := m.Chains[first], []chain.ReplicaID{{Store: chain.StoreID{99}, Incarnation: 2}}
	next.Epoch.N++
	t.Run("not a member that knows a newer epoch", func(t *testing.T) {
		require.False(t, IsWitness(m, e, 0, &chain.Refusal{Kind: chain.RefusedGone, Newest: next}))
	})
	t.Run("not an old member behind a partition", func(t *testing.T) {
		later := e
		later.Generation++
		require.False(t, isWitness(m, later, 0))
	})
	t.Run("not a member that a move may have replaced", func(t *testing.T) {
		moving := next
		moving.Syncing = other
		require.False(t, isWitness(m.WithConfig(moving), e, 0))
	})
	t.Run("not an empty member that a refusal has named", func(t *testing.T) {
		fenced := next
		fenced.Shard.Generation++
		require.True(t, isWitness(m.WithConfig(fenced), e, 0))
		fenced.Serving = other
		require.False(t, isWitness(m.WithConfig(fenced), e, 0))
		require.False(t, isWitness(m.WithConfig(fenced), e, 1))
		require.True(t, isWitness(m, e, 0), "the first map is unchanged")
	})
}
