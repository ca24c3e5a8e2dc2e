package workers

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestBlockedFunctionsDelayNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stop, release := make(chan struct{}), make(chan struct{})
		p := New(stop)
		ended := 0
		for range 3 * maxIdle {
			p.Run(func() { <-release; ended++ })
		}
		done := false
		p.Run(func() { done = true })
		synctest.Wait()
		require.True(t, done)
		require.Zero(t, ended)
		for range 3 * maxIdle {
			release <- struct{}{}
			synctest.Wait()
		}
		require.Equal(t, 3*maxIdle, ended)
		require.Len(t, p.idle, maxIdle, "the others have ended")
		done = false
		p.Run(func() { done = true })
		synctest.Wait()
		require.True(t, done)
		require.Len(t, p.idle, maxIdle, "an idle goroutine was used")
		close(stop) // synctest fails if a goroutine is left
	})
}

// deep needs a larger stack than a new goroutine has.
//
//go:noinline
func deep(n int) int {
	var frame [64]int
	if n > 0 {
		frame[n] = deep(n - 1)
	}
	return frame[n] + 1
}

func BenchmarkRun(b *testing.B) {
	stop, done := make(chan struct{}), make(chan int)
	defer close(stop)
	p := New(stop)
	for name, run := range map[string]func(func()){"pool": p.Run, "go": func(f func()) { go f() }} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				run(func() { done <- deep(30) })
				<-done
			}
		})
	}
}
