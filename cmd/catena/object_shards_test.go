package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/admin"
)

// codedPiece returns a chunk of the code 2+1 with a shard in each state. The store of shard 1 is absent, and position 2 is pending.
func codedPiece(states ...string) admin.Piece {
	p := admin.Piece{Kind: "chunk", Size: 100, Chain: 10, Code: chain.Code{K: 2, M: 1}, Factor: 3}
	m := &chain.Map{Chains: map[chain.ChainID]chain.Config{}, Pending: map[chain.ChainID]bool{12: true}}
	for number, state := range states {
		id, store := p.Chain+chain.ChainID(number), chain.StoreID{byte(number)}
		m.Chains[id] = chain.Config{Serving: []chain.ReplicaID{{Store: store}}, Shard: chain.Shard{Code: p.Code, Number: uint8(number)}}
		if number != 1 {
			m.Stores = append(m.Stores, chain.Store{ID: store, State: chain.StoreLive})
		}
		p.Copies = append(p.Copies, asShards(m, id, []admin.PieceCopy{{Store: store.String(), Host: "h", State: state}})...)
	}
	return p
}

func TestObjectListsShards(t *testing.T) {
	var b strings.Builder
	piece := codedPiece(admin.CopyDamaged, admin.CopyUnknown, admin.CopyMissing)
	require.NoError(t, printObject(&b, &admin.Object{Pieces: []admin.Piece{piece}}, nil))
	require.Regexp(t, `chunk 0-99, 2\+1 shard 0 \(data\) +10 +00000000 .* damaged\n`+
		`chunk 0-99, 2\+1 shard 1 \(data\) +11 +01000000 .* missing: its store is absent\n`+
		`chunk 0-99, 2\+1 shard 2 \(parity\) +12 +02000000 .* missing: its position is being rebuilt\n$`, b.String())
}

func TestACodedPieceNeedsKShards(t *testing.T) {
	const present, damaged, unknown = admin.CopyPresent, admin.CopyDamaged, admin.CopyUnknown
	require.Equal(t, present, pieceState(codedPiece(damaged, present, present)))
	require.Equal(t, unknown, pieceState(codedPiece(unknown, damaged, present)))
	require.Equal(t, damaged, pieceState(codedPiece(damaged, unknown, present)), "the unknown shard is on an absent store")
	moving := codedPiece(present, damaged, damaged)
	moving.Copies = append(moving.Copies, moving.Copies[0])
	require.Equal(t, damaged, pieceState(moving), "two copies of one shard count once")
}
