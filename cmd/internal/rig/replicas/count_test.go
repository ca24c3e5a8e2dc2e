package replicas

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/node/census"
)

func TestCensusCountsTheCopiesOfMembersAndJoiners(t *testing.T) {
	a, b, orphan := chain.ChunkID{Ordinal: 1}, chain.ChunkID{Ordinal: 2}, chain.ChunkID{Ordinal: 3}
	var c Census
	c.addChain(copies{3, []census.Sizes{{a: 1}, {a: 1}, {a: 1}}, nil})
	require.Equal(t, Census{}, c)
	c.addChain(copies{3, []census.Sizes{{a: 1, b: 10, orphan: 100}, {a: 1, b: 10}}, []census.Sizes{{a: 1}}})
	require.Equal(t, Census{Below: Amount{3, 111}, Uncopied: Amount{2, 110}, Partial: Amount{1, 100}}, c)
}
