package clock

import (
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

func TestOnlyAForwardJumpIsAPause(t *testing.T) {
	mono, lead, preempted := chain.Second, 1000*chain.Second, 0
	d := &pauseDetector{mono: func() int64 { return mono }, wall: func() int64 {
		if preempted > 0 {
			preempted--
			mono += chain.Second
		}
		return mono + lead
	}}
	after := func(jump int64) chain.Now {
		mono, lead = mono+chain.Second, lead+jump
		now := d.now()
		require.EqualValues(t, mono, now.Mono, "the monotonic clock never jumps")
		require.Equal(t, (mono+lead)/chain.Millisecond, now.WallMs)
		return now
	}
	require.Zero(t, after(0).ResumedAt)
	preempted = 2
	require.Zero(t, after(0).ResumedAt)
	require.Zero(t, after(-10*chain.Second).ResumedAt)
	first := after(5 * chain.Second)
	require.Equal(t, first.Mono, first.ResumedAt)
	require.Equal(t, first.Mono, after(-chain.Second).ResumedAt)
	require.Equal(t, first.Mono, after(maxJump).ResumedAt)
	second := after(maxJump)
	require.Equal(t, second.Mono, second.ResumedAt, "small jumps add up")
}
