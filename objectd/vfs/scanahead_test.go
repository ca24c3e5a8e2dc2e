package vfs

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyScansReadAhead(t *testing.T) {
	const block, size = 10_000, 100 << 20
	var s scanAhead
	rng := rand.New(rand.NewPCG(1, 1))
	for range 10_000 {
		_, length := s.next(rng.Int64N(size), block)
		require.Zero(t, length)
	}
	var requests, requested int64
	for off := int64(0); off < size; off += block {
		require.True(t, off < minScan+block || off+block <= requested, "the read at %d waits for the disk", off)
		if from, length := s.next(off, block); length > 0 {
			require.GreaterOrEqual(t, from, requested)
			requests, requested = requests+1, from+length
		}
	}
	require.Less(t, requests, int64(size/maxScanAhead+10))
	require.Less(t, requested, int64(size+2*maxScanAhead))
}
