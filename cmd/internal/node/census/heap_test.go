package census

import (
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

//go:noinline
func allocate(count, size int) (all [][]byte) {
	for range count {
		all = append(all, make([]byte, size))
	}
	return all
}

func TestTheHeapShowsWhatAFunctionKeeps(t *testing.T) {
	runtime.MemProfileRate = HeapSampling
	kept := allocate(16<<10, 1<<10)
	allocate(16<<10, 1<<10)
	var found int64
	for functions, bytes := range ReadHeap() {
		if strings.HasPrefix(functions, "census.allocate < ") {
			found += bytes
		}
	}
	runtime.KeepAlive(kept)
	require.InEpsilon(t, 16<<20, found, 0.3)
}
