package raftlog

import (
	"hash/crc32"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// Each byte of the input delivers a piece of one of two snapshots, as two leaders or a retry could.
func FuzzPiecesInAnyOrder(f *testing.F) {
	for _, order := range [][]byte{{0, 1, 2}, {0, 4, 2}, {0, 2, 1}, {0, 1, 1, 2}, {0, 1, 3, 2, 4, 5}, {2}} {
		f.Add(order)
	}
	f.Fuzz(func(t *testing.T, order []byte) {
		var a assembly
		var got []byte
		for _, n := range append(order[:len(order):len(order)], 0, 1, 2) {
			whole, i := []byte([]string{"abc", "xyz"}[n/3%2]), int(n%3)
			got, _ = a.add(&piece{Of: &raft.InstallSnapshotRequest{Size: 3}, Sum: crc32.ChecksumIEEE(whole), Offset: i}, whole[i:i+1])
			if got != nil {
				require.Equal(t, whole, got)
			}
		}
		require.NotNil(t, got, "a new attempt must succeed")
	})
}
