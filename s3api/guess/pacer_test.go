package guess

import (
	"context"
	"net/netip"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAbandonedAttemptsDelayNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Pacer
		from := func(i int) Source { return SourceOf(netip.MustParseAddr("2001:db8::"+strconv.Itoa(i)), "ann") }
		for i := range freeGuesses {
			require.Nil(t, p.Admit(from(i), true))
		}
		began := time.Now()
		for i := range 100 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			require.Error(t, p.Admit(from(i), i%2 == 0)(ctx))
			cancel()
		}
		require.NoError(t, p.Admit(from(0), false)(t.Context()))
		require.Equal(t, guessInterval, time.Since(began))
		require.Nil(t, p.Admit(from(0), true), "a right attempt uses no turn")
		require.NotNil(t, p.Admit(from(0), true), "and excuses no wrong one")
	})
}

func TestThePacerHasBoundedMemory(t *testing.T) {
	var p Pacer
	for i := range 2 * maxQueues {
		p.Admit(SourceOf(netip.IPv6Loopback(), strconv.Itoa(i)), true)
	}
	require.Len(t, p.queues, maxQueues)
}
