package operator

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
)

// codedPiece returns a chunk of the code 2+1 with a shard in each state. The store of shard 1 is absent, and position 2 is pending.
func codedPiece(states ...string) adminapi.Piece {
	p := adminapi.Piece{Kind: "chunk", Size: 100, Chain: 10, Code: chain.Code{K: 2, M: 1}, Factor: 3}
	m := &chain.Map{Chains: map[chain.ChainID]chain.Config{}, Pending: map[chain.ChainID]bool{12: true}}
	for number, state := range states {
		id, store := p.Chain+chain.ChainID(number), chain.StoreID{byte(number)}
		m.Chains[id] = chain.Config{Serving: []chain.ReplicaID{{Store: store}}, Shard: chain.Shard{Code: p.Code, Number: uint8(number)}}
		if number != 1 {
			m.Stores = append(m.Stores, chain.Store{ID: store, State: chain.StoreLive})
		}
		p.Copies = append(p.Copies, asShards(m, id, []adminapi.PieceCopy{{Store: store.String(), Host: "h", State: state}})...)
	}
	return p
}

func TestACodedPieceNeedsKShards(t *testing.T) {
	const present, damaged, unknown = adminapi.CopyPresent, adminapi.CopyDamaged, adminapi.CopyUnknown
	require.Equal(t, present, pieceState(codedPiece(damaged, present, present)))
	require.Equal(t, unknown, pieceState(codedPiece(unknown, damaged, present)))
	require.Equal(t, damaged, pieceState(codedPiece(damaged, unknown, present)), "the unknown shard is on an absent store")
	moving := codedPiece(present, damaged, damaged)
	moving.Copies = append(moving.Copies, moving.Copies[0])
	require.Equal(t, damaged, pieceState(moving), "two copies of one shard count once")
}

func TestMissingShardsHaveAReason(t *testing.T) {
	copies := codedPiece(adminapi.CopyDamaged, adminapi.CopyUnknown, adminapi.CopyMissing).Copies
	for i, want := range []string{"damaged: ", "missing: its store is absent", "missing: its position is being rebuilt"} {
		require.Equal(t, want, copies[i].State+": "+copies[i].Error)
		require.Equal(t, i, *copies[i].Shard)
	}
}
