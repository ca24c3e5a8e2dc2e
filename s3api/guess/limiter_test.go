package guess

import (
	"net/netip"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAttemptsAreLimitedByNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limiter
		for range 2 {
			allowed := 0
			for i := range 4 * maxTotalAttempts {
				if refund, ok := l.Take(netip.MustParseAddr("2001:db8::"+strconv.Itoa(i)), strconv.Itoa(i)); ok && i%2 == 0 {
					refund()
				} else if ok {
					allowed++
				}
			}
			require.Equal(t, maxTotalAttempts, allowed)
			time.Sleep(attemptWindow)
		}
	})
}
