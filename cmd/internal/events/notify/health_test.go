package notify

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// refuse lets the target refuse each pending message once, and returns those that are not set aside.
func refuse(h *health, pending []string) (left []string) {
	for _, id := range pending {
		if next, _ := h.fail(attempt{id: id, successes: h.successes.Load()}, refusal, "", time.Time{}); next != setAside {
			left = append(left, id)
		}
	}
	return left
}

func TestRefusalsCountOnceTheTargetAcceptsAnotherMessage(t *testing.T) {
	const messages = 100
	var h health
	var pending []string
	for i := range messages {
		pending = append(pending, strconv.Itoa(i))
	}
	h.succeed("earlier")
	for range refusalsNeeded - 1 {
		pending = refuse(&h, pending)
	}
	require.Len(t, pending, messages)
	for range 1000 {
		pending = refuse(&h, pending)
	}
	require.Len(t, pending, messages-maxAsideInARow)
	require.True(t, h.isFailing)

	inFlight := attempt{id: pending[0], successes: h.successes.Load()}
	h.succeed("later")
	next, _ := h.fail(inFlight, refusal, "", time.Time{})
	require.Equal(t, retryKey, next, "this refusal may be from before a repair")
	require.Empty(t, refuse(&h, pending))
	require.False(t, h.isFailing)
	require.Empty(t, h.refused)
}
