package scrub

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/store"
)

const (
	stepBytes = 64 << 20
	passSteps = 100
)

type fakeTarget struct {
	steps, damage      atomic.Uint64
	busy, broken, full atomic.Bool
	saved              []byte
	// calls counts the calls that may touch the disk.
	calls atomic.Int64
}

func (f *fakeTarget) Verify(c store.Cursor) (store.Step, error) {
	f.calls.Add(1)
	if f.broken.Load() {
		return store.Step{}, errors.New("denied")
	}
	f.steps.Add(1)
	c.Next++
	return store.Step{Cursor: c, Done: c.Next == passSteps, Bytes: stepBytes}, nil
}

func (f *fakeTarget) EstimatePassBytes() int64 { f.calls.Add(1); return passSteps * stepBytes }
func (f *fakeTarget) ScrubState() []byte       { return f.saved }
func (f *fakeTarget) CountDamagedFile()        { f.damage.Add(1) }
func (f *fakeTarget) Faults() Faults           { return Faults{DamagedReads: f.damage.Load()} }
func (f *fakeTarget) Unrepaired() []string     { return nil }
func (f *fakeTarget) IsBusy() bool             { return f.busy.Load() }

func (f *fakeTarget) SaveScrubState(b []byte) error {
	f.calls.Add(1)
	if f.full.Load() {
		return errors.New("full")
	}
	f.saved = b
	return nil
}

// runCase runs a subtest in virtual time.
func runCase(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

func start(t *testing.T, cfg Config, f *fakeTarget) (s *Scrubber, stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	s = New(cfg, chain.StoreID{1}, f, slog.New(slog.DiscardHandler))
	go s.Run(ctx)
	return s, func() { cancel(); synctest.Wait() }
}

func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestPassIsPacedForClientsAndEndsInTime(t *testing.T) {
	for busy, stepsAtHalfTime := range map[bool]int{false: passSteps, true: 56} {
		runCase(t, fmt.Sprint("busy=", busy), func(t *testing.T) {
			f := &fakeTarget{}
			f.busy.Store(busy)
			s, _ := start(t, Config{Interval: time.Hour}, f)
			advance(59 * time.Minute)
			require.Zero(t, f.steps.Load(), "the store is new")
			advance(31 * time.Minute)
			require.InDelta(t, stepsAtHalfTime, f.steps.Load(), 3)
			advance(29 * time.Minute)
			require.EqualValues(t, passSteps*stepBytes, s.Status().LastBytes)
			require.Equal(t, time.Minute, time.Until(s.Status().Next))
		})
	}
}

func TestPassRunsInOneBurstOnceClientsLeaveAndThenTouchesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeTarget{}
		f.busy.Store(true)
		s, _ := start(t, Config{Interval: 30 * time.Hour}, f)
		advance(firstDelay + time.Minute)
		require.EqualValues(t, 1, f.steps.Load())
		f.busy.Store(false)
		advance(pollEvery)
		require.False(t, s.Status().LastEnded.IsZero())
		calls := f.calls.Load()
		advance(29 * time.Hour)
		require.Equal(t, calls, f.calls.Load())
		advance(time.Hour)
		require.EqualValues(t, 2*passSteps, f.steps.Load())
	})
}

func TestANewStoreIsTouchedOnlyAtItsStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeTarget{}
		start(t, Config{Interval: 30 * time.Hour}, f)
		advance(0)
		calls := f.calls.Load()
		advance(firstDelay - time.Minute)
		require.Equal(t, calls, f.calls.Load())
		require.NotEmpty(t, f.saved)
	})
}

func TestStoresWithOneIntervalFallIntoStep(t *testing.T) {
	const interval = 10 * time.Hour
	for _, offset := range []time.Duration{time.Hour, 5 * time.Hour, 9 * time.Hour} {
		runCase(t, offset.String(), func(t *testing.T) {
			var all atomic.Pointer[[]*Scrubber]
			all.Store(new([]*Scrubber))
			add := func(interval time.Duration) (*Scrubber, *fakeTarget) {
				f := &fakeTarget{}
				s, _ := start(t, Config{Interval: interval, Neighbours: func() []*Scrubber { return *all.Load() }}, f)
				all.Store(new(append(slices.Clone(*all.Load()), s)))
				return s, f
			}
			add(interval * 6 / 10) // an SSD
			first, f := add(interval)
			advance(offset)
			second, _ := add(interval)
			advance(3*interval + 30*time.Minute)
			require.WithinDuration(t, first.Status().LastBegan, second.Status().LastBegan, planEvery)
			f.steps.Store(0)
			advance(3 * interval)
			require.WithinDuration(t, first.Status().LastBegan, second.Status().LastBegan, planEvery)
			require.EqualValues(t, 3*passSteps, f.steps.Load())
		})
	}
}

func TestPassContinuesAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeTarget{}
		f.busy.Store(true)
		for range 17 {
			_, stop := start(t, Config{Interval: time.Hour}, f)
			advance(7 * time.Minute)
			stop()
		}
		s, _ := start(t, Config{Interval: time.Hour}, f)
		require.EqualValues(t, passSteps, f.steps.Load())
		require.Equal(t, 59*time.Minute, time.Since(s.Status().LastBegan))
	})
}

func TestDamageCausesOneEarlyPass(t *testing.T) {
	for interval, want := range map[time.Duration]int{336 * time.Hour: passSteps, 0: 0} {
		runCase(t, interval.String(), func(t *testing.T) {
			f := &fakeTarget{}
			start(t, Config{Interval: interval}, f)
			f.damage.Add(1)
			advance(8 * time.Hour)
			require.EqualValues(t, want, f.steps.Load())
		})
	}
}

func TestRequestStartsFullPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeTarget{}
		f.busy.Store(true)
		s, _ := start(t, Config{Interval: time.Hour}, f)
		advance(70 * time.Minute)
		f.steps.Store(0)
		for range 2 {
			s.Request("a")
			synctest.Wait()
			require.EqualValues(t, passSteps, f.steps.Load())
			require.False(t, s.Status().Requested)
		}
	})
}

func TestErrorsAreReportedAndRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var healed atomic.Bool
		f, cfg := &fakeTarget{}, Config{Checks: []Check{{Name: "files", Run: func(context.Context, chain.StoreID, Pace) (Result, error) {
			if healed.Load() {
				return Result{}, nil
			}
			return Result{Damaged: []string{"keys"}}, errors.New("timeout")
		}}}}
		f.broken.Store(true)
		s, stop := start(t, cfg, f)
		s.Request("a")
		advance(time.Minute)
		require.Equal(t, "denied", s.Status().Error)
		require.True(t, s.Status().Requested)
		f.broken.Store(false)
		advance(time.Minute)
		stop()
		s, _ = start(t, cfg, f)
		require.Equal(t, []string{"files: keys", "files: not verified: timeout"}, s.Status().Problems)
		require.EqualValues(t, 1, s.Status().LastFound)
		healed.Store(true)
		advance(time.Minute)
		require.Empty(t, s.Status().Problems)
	})
}

func TestFailedSaveIsRetried(t *testing.T) {
	f := &fakeTarget{}
	s := New(Config{}, chain.StoreID{1}, f, slog.New(slog.DiscardHandler))
	f.full.Store(true)
	s.save()
	f.full.Store(false)
	s.save()
	require.NotEmpty(t, f.saved)
}

func TestStopEndsFullSpeed(t *testing.T) {
	for interval, want := range map[time.Duration]int{time.Hour: passSteps, 0: 0} {
		runCase(t, interval.String(), func(t *testing.T) {
			f := &fakeTarget{}
			f.busy.Store(true)
			f.broken.Store(true) // keeps the pass at its first step
			s, _ := start(t, Config{Interval: interval}, f)
			s.Request("a")
			synctest.Wait()
			s.Stop()
			synctest.Wait()
			f.broken.Store(false)
			advance(time.Minute)
			require.Less(t, int(f.steps.Load()), 10)
			require.True(t, s.Status().Stopped)
			advance(58 * time.Minute)
			require.EqualValues(t, want, f.steps.Load())
			s.Request("b")
			synctest.Wait()
			require.False(t, s.Status().Stopped)
		})
	}
}

func TestOnlyLocalRepairsCountAgainstTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		repair := func(context.Context, chain.StoreID, Pace) (Result, error) {
			return Result{Repaired: []string{"x"}}, nil
		}
		s, _ := start(t, Config{Checks: []Check{{Name: "files", Run: repair, IsLocal: true}, {Name: "replicas", Run: repair}}}, &fakeTarget{})
		s.Request("a")
		synctest.Wait()
		require.EqualValues(t, 1, s.Status().LastDamagedReads)
		require.EqualValues(t, 2, s.Status().LastFound)
	})
}

func TestRetriesBetweenPassesAreSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := New(Config{}, chain.StoreID{1}, &fakeTarget{}, slog.New(slog.DiscardHandler)), time.Now()
		require.NoError(t, s.pace(t.Context(), minRate, 0))
		require.Equal(t, time.Second, time.Since(began))
	})
}

func TestLatePassKeepsToTheMaximumRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const interval = 20 * time.Second // a pass would need 320 MiB/s
		f := &fakeTarget{}
		f.busy.Store(true)
		start(t, Config{Interval: interval}, f)
		for f.steps.Load() == 0 {
			advance(time.Second)
		}
		advance(2 * interval)
		require.InEpsilon(t, 64<<20, float64(f.steps.Load()*stepBytes)/(2*interval).Seconds(), 0.1)
	})
}
