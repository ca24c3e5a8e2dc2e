package observer

import (
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// The tail reported a joiner in sync. The joiner then started again with an empty directory, and was promoted.
func TestAJoinerThatStartedEmptyAgainIsNotPromoted(t *testing.T) {
	forBothKinds(t, "abc", func(t *testing.T, b *testbed) {
		b.Crash(1)
		b.pass(4)
		b.loses = chain.ReportInSync
		b.Restart(1)
		b.pass(10)
		require.Len(t, b.config().Syncing, 1)

		b.cut(3, 1) // the tail does not learn of the new start, and repeats its report
		b.RestartEmpty(1)
		b.pass(1)
		b.loses = 0
		b.pass(2)
		require.Equal(t, []int{2, 3}, b.serving())

		b.Net.Heal()
		b.pass(10)
		b.requireWholeWithoutCopy()
	})
}
