package inputtest

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"catena/chain/longtest"
)

// AllocatedMiB returns how much f allocates, including garbage. No other test may run meanwhile.
// It skips the test under the race detector, which drops items of pools and so multiplies the garbage.
func AllocatedMiB(t *testing.T, f func()) int {
	longtest.SkipRace(t)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int((after.TotalAlloc - before.TotalAlloc) >> 20)
}

// Numbered repeats a format with the numbers from 0 to n-1.
func Numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}
