package main

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/bench"
	"catena/chain"
)

// The benchmark compares every byte and every listing.
func TestServesTheBenchmark(t *testing.T) {
	s, err := newServer(t.TempDir())
	require.NoError(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	go s.serve(ln)

	set := bench.Defaults()
	set.Ops = []string{bench.OpPut, bench.OpGet, bench.OpHead, bench.OpList, bench.OpDelete}
	set.Sizes = []int64{4 << 10, chain.MaxChunk + 300_001}
	set.Concurrency, set.Objects, set.Prepare, set.ListKeys = 2, 4, 2, 1200
	set.UnsignedPayload, set.Keep = true, true
	report, err := bench.Run(t.Context(), bench.Config{
		Settings: set, Run: "test", Targets: []bench.Target{{Name: "floor", Endpoint: ln.Addr().String(), AccessKey: "a", SecretKey: "s"}},
	})
	require.NoError(t, err)
	require.Len(t, report.Results, 9)
	for _, r := range report.Results {
		require.EqualValues(t, 4, r.Ops, "%s of %d bytes: %v", r.Op, r.Size, r.Errors)
	}
}
