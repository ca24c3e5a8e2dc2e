package census

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

//go:noinline
func waitFor(done <-chan struct{}) { <-done }

func TestGoroutinesAreCountedByWhereTheyWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		done := make(chan struct{})
		defer close(done)
		for range 100 {
			go waitFor(done)
		}
		synctest.Wait()
		all, found := ReadGoroutines(), 0
		for functions, count := range all {
			if strings.HasPrefix(functions, "census.waitFor") {
				found += count
			}
		}
		require.Equal(t, 100, found)
		require.Greater(t, all.Total(), found)
	})
}
