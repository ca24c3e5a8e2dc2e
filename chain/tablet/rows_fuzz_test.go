package tablet

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/require"

	"catena/chain"
)

// A listing has its own decoder of object rows, which must agree with that of a read.
func FuzzAListingShowsTheMetadataOfARow(f *testing.F) {
	for _, g := range goldens() {
		if _, err := decObject(g.bytes); err == nil {
			f.Add(g.bytes)
		}
	}
	previous := encObject(new(sampleObject()))
	f.Fuzz(func(t *testing.T, row []byte) {
		d := listDecoder{withMeta: true}
		first, err := d.decode(previous)
		require.NoError(t, err)
		got, errListed := d.decode(row)
		require.Empty(t, cmp.Diff(sampleMeta(), *first.Meta, cmpopts.EquateEmpty()), "a row has changed its neighbour")

		want, err := decObject(row)
		if err != nil {
			return
		}
		require.NoError(t, errListed)
		require.Empty(t, cmp.Diff(want.Meta, *got.Meta, cmpopts.EquateEmpty()))
		require.Equal(t, []any{want.Size, want.ETag, want.StorageClass()}, []any{got.Size, got.ETag, got.StorageClass})
	})
}

func FuzzARangeKeepsItsFences(f *testing.F) {
	fences := []CodeFence{{Code: chain.DefaultCode, LastChain: 9, Time: 1_700_000_000_123}, {Code: chain.Code{K: 2, M: 2}, LastChain: 300}}
	seed := encRange(&Range{Tablet: chain.Tablet{ID: 1, Chain: 1, Generation: 2}, Fences: fences})
	decoded, err := decRange(seed)
	require.NoError(f, err)
	require.Equal(f, fences, decoded.Fences)
	f.Add(seed)
	f.Fuzz(func(t *testing.T, row []byte) {
		r, err := decRange(row)
		if err != nil {
			return
		}
		again, err := decRange(encRange(r))
		require.NoError(t, err)
		require.Empty(t, cmp.Diff(r, again, cmpopts.EquateEmpty()))
	})
}
