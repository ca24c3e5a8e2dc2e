package scrub

import (
	"context"
	"errors"
	"log/slog"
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
	steps, damage atomic.Uint64
	busy, broken  atomic.Bool
	saved         []byte
}

func (f *fakeTarget) Verify(c store.Cursor) (store.Step, error) {
	if f.broken.Load() {
		return store.Step{}, errors.New("denied")
	}
	f.steps.Add(1)
	c.Next++
	return store.Step{Cursor: c, Done: c.Next == passSteps, Bytes: stepBytes}, nil
}

func (f *fakeTarget) EstimatePassBytes() int64      { return passSteps * stepBytes }
func (f *fakeTarget) ScrubState() []byte            { return f.saved }
func (f *fakeTarget) SaveScrubState(b []byte) error { f.saved = b; return nil }
func (f *fakeTarget) Faults() Faults                { return Faults{DamagedReads: f.damage.Load()} }
func (f *fakeTarget) Unrepaired() []string          { return nil }
func (f *fakeTarget) IsBusy() bool                  { return f.busy.Load() }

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

func TestPassIsPacedAndEndsInTime(t *testing.T) {
	for busy, stepsAtHalfTime := range map[bool]int{false: 77, true: 56} {
		synctest.Test(t, func(t *testing.T) {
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

func TestPassContinuesAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeTarget{}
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
		synctest.Test(t, func(t *testing.T) {
			f := &fakeTarget{}
			start(t, Config{Interval: interval}, f)
			f.damage.Add(1)
			advance(8 * time.Hour)
			require.EqualValues(t, want, f.steps.Load())
		})
	}
}

func TestRequestedPassIsWholeAndImmediate(t *testing.T) {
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
		var heals atomic.Bool
		f, cfg := &fakeTarget{}, Config{Checks: []Check{{"files", func(context.Context, chain.StoreID, Pace) (Result, error) {
			if heals.Load() {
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
		heals.Store(true)
		advance(time.Minute)
		require.Empty(t, s.Status().Problems)
	})
}
