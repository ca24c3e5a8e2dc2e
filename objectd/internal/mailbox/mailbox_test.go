package mailbox

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMailboxKeepsOrderPerSenderAndLosesNothing(t *testing.T) {
	m := New()
	const senders, each = 8, 1000
	var wg sync.WaitGroup
	for s := range senders {
		wg.Go(func() {
			for i := range each {
				m.Post([2]int{s, i})
			}
		})
	}
	go func() { wg.Wait(); m.Close() }()
	next := [senders]int{}
	var buf []any
	for items := m.Take(nil); items != nil; items = m.Take(buf) {
		for _, it := range items {
			v := it.([2]int)
			require.Equal(t, next[v[0]], v[1])
			next[v[0]]++
		}
		clear(items)
		buf = items
	}
	for _, n := range next {
		require.Equal(t, each, n)
	}
	require.False(t, m.Post(1), "a closed mailbox refuses items")
}

func TestMailboxLimitsOnlyItemsFromTheNetwork(t *testing.T) {
	m := New()
	require.True(t, m.PostReceived(1, maxReceived))
	require.False(t, m.PostReceived(2, 1))
	require.True(t, m.Post(3))
	require.Equal(t, []any{1, 3}, m.Take(nil))
	require.True(t, m.PostReceived(4, maxReceived))
}

func TestMailboxReleasesItsMemoryAfterABurst(t *testing.T) {
	m := New()
	for range 10 * keptItems {
		m.Post(1)
	}
	handled := 0
	done := make(chan struct{})
	go func() { m.Loop(func(any) { handled++ }, func(_, _ any) bool { return false }); close(done) }()
	for handledAll := false; !handledAll; {
		m.mu.Lock()
		handledAll = len(m.items) == 0
		m.mu.Unlock()
	}
	m.Post(1)
	m.Close()
	<-done
	require.Equal(t, 10*keptItems+1, handled)
	require.LessOrEqual(t, cap(m.items), 10*keptItems)
}
