package observer

import (
	"testing"

	"catena/chain"
	"catena/master/state"

	"github.com/stretchr/testify/require"
)

// Both hosts were removed. The survivor was below min_ack until a complete copy had been made.
func TestTwoHostsThatAreSilentForSecondsNeedNoCopy(t *testing.T) {
	forBothKinds(t, "abcde", func(t *testing.T, b *testbed) {
		b.Isolate(1)
		b.Isolate(2)
		b.pass(5)
		b.Net.Heal()
		b.pass(10)
		b.requireWholeWithoutCopy()
	})
}

// The first host to return found the others absent for a long time, and continued alone.
func TestAStaggeredRestartNeedsNoCopy(t *testing.T) {
	forBothKinds(t, "abcde", func(t *testing.T, b *testbed) {
		for node := 1; node <= 5; node++ {
			b.Crash(node)
			b.pass(4)
		}
		b.pass(60)
		for _, node := range []int{5, 4, 3, 1, 2} {
			b.Restart(node)
			b.pass(8)
		}
		b.pass(10)
		b.requireWholeWithoutCopy()
	})
}

func TestAChainWaitsForAbsentHostsAsLongAsACopyWouldTake(t *testing.T) {
	forBothKinds(t, "abcde", func(t *testing.T, b *testbed) {
		b.size = 20 * state.DefaultLimits().CopyRate
		b.Crash(1)
		b.Crash(2)
		b.pass(48)
		require.False(t, b.wentBelowMinAck())
		require.Contains(t, b.waitReason(), "before starting a copy")
		b.pass(12)
		require.ElementsMatch(t, []int{3, 4}, b.serving()[:2])
		require.NotZero(t, b.pass(2))
	})
}

func TestAChainWaitsOnlyForStoresThatMayReturn(t *testing.T) {
	for name, tt := range map[string]struct {
		hosts  string
		broken []byte
		waits  bool
	}{
		"both broken":     {"abcd", []byte{1, 2}, false},
		"one broken":      {"abcd", []byte{1}, true},
		"their host runs": {"aaaa", nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			b := newTestbed(t, chain.KindIndex, tt.hosts)
			b.Crash(1)
			b.Crash(2)
			for _, node := range tt.broken {
				b.obs.Lose(chain.StoreID{node}, true, "I/O error")
			}
			b.pass(5)
			require.Equal(t, tt.waits, !b.wentBelowMinAck())
		})
	}
}
