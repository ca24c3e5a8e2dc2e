package clustersim

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/lifecycle"
	"catena/chain/longtest"
	"catena/cmd/internal/replicate/rule"
	"catena/objectd"
	"catena/objectd/idle"
	"catena/objectd/vfs"
	"catena/s3api/objects"
)

const (
	sleepAfter, spinUp = 2 * time.Minute, 30 * time.Second
	// lastWriteWithin leaves 10 s of the two minutes for the last generation, and 90 s for the file system's own writes.
	lastWriteWithin = 20 * time.Second
)

// spindle is a disk that spins down. The page cache has every file that is open, but no segment if isCold is set.
type spindle struct {
	mu sync.Mutex
	// calls has all that may reach the disk, and writtenAt is the time of the last change.
	calls     []string
	writtenAt time.Time
	// readyAt is when the last call could begin.
	readyAt        time.Time
	wakes          int
	sleeps, isCold bool
}

func (s *spindle) access(op vfs.Op) {
	s.mu.Lock()
	isCached := op.Kind == vfs.OpRead && !op.Direct && !(s.isCold && strings.Contains(op.Name, "/seg/"))
	if isCached || op.Kind == vfs.OpUsage {
		s.mu.Unlock()
		return
	}
	now := time.Now()
	s.calls = append(s.calls, fmt.Sprint(now.Format(time.TimeOnly), " ", op))
	if op.Kind&vfs.OpMutating != 0 {
		s.writtenAt = now
	}
	var wait time.Duration
	if op.Kind&(vfs.OpSyncs|vfs.OpRead) != 0 {
		if s.sleeps && now.Sub(s.readyAt) > sleepAfter {
			s.readyAt, s.wakes = now.Add(spinUp), s.wakes+1
		}
		if wait = s.readyAt.Sub(now); wait < 0 {
			s.readyAt = now
		}
	}
	s.mu.Unlock()
	time.Sleep(wait)
}

func (s *spindle) with(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// warnings keeps the messages that would alarm an operator.
type warnings struct {
	mu   sync.Mutex
	text strings.Builder
}

func (w *warnings) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(b)
}

func (w *warnings) take() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer w.text.Reset()
	return w.text.String()
}

// sleepTest is a single server with four disks, the default code, a witness and a lifecycle rule.
type sleepTest struct {
	*codedTest
	spindles []*spindle
	log      warnings
	epochs   map[chain.ChainID]chain.Epoch
}

func withSleepingDisks(t *testing.T, site bool, f func(*sleepTest)) {
	bubble(t, func(t *testing.T) {
		x := &sleepTest{}
		log := slog.New(slog.NewTextHandler(&x.log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		cfg := Config{Disks: 4, Code: chain.Code{K: 2, M: 2}, Tablets: 1, DataChains: 1, ChunkSize: 600 << 10, Witness: true, Rests: true, Logger: log}
		cfg.CommandTimeout, cfg.WriteTimeout, cfg.ReleaseGrace = 30*time.Second, 30*time.Second, 4*time.Minute
		if site {
			var err error
			cfg.Site, err = StartSite()
			require.NoError(t, err)
			defer cfg.Site.Close()
		}
		c := build(t, cfg)
		x.codedTest = &codedTest{T: t, ctx: t.Context(), c: c, p: c.Process, contents: map[string][]byte{}}
		for _, d := range c.Disks() {
			s := &spindle{}
			x.spindles = append(x.spindles, s)
			d.spindle.Store(new(s.access))
		}
		require.NoError(t, c.Start(x.ctx))
		defer func() { require.NoError(t, errors.Join(c.Kill(), c.Close())) }()
		defer func() { // A stop would wait for a spin-up on a mutex, which stops the clock. It must not cause one either.
			for _, d := range c.Disks() {
				d.spindle.Store(nil)
			}
			time.Sleep(spinUp)
		}()
		x.prepare()
		awaitListed(t, c)
		rules := lifecycle.Encode(&lifecycle.Config{Rules: []lifecycle.Rule{{ID: "old", Enabled: true, Days: 300}}})
		require.NoError(t, x.p().Backend.PutSetting(x.ctx, objects.PutSetting{Bucket: codedBucket, Name: lifecycle.SettingName, Value: rules}))
		if site {
			require.NoError(t, x.p().replicateToSite(x.ctx, rule.Replication{Bucket: codedBucket, Rules: rule.Rules{{}}}))
		}
		f(x)
	})
}

// fallAsleep lets the disks with these indexes spin down.
func (x *sleepTest) fallAsleep(disks ...int) {
	time.Sleep(sleepAfter + time.Minute)
	require.False(x, x.p().Idle.IsAwake())
	for _, i := range disks {
		x.spindles[i].with(func() { x.spindles[i].sleeps = true })
	}
	x.takeCalls()
	x.log.take()
	x.epochs = x.currentEpochs()
}

func (x *sleepTest) currentEpochs() map[chain.ChainID]chain.Epoch {
	epochs := map[chain.ChainID]chain.Epoch{}
	for id, c := range x.p().Map().Chains {
		epochs[id] = c.Epoch
	}
	return epochs
}

func (x *sleepTest) takeCalls() (calls []string) {
	for _, s := range x.spindles {
		s.with(func() { calls, s.calls = append(calls, s.calls...), nil })
	}
	return calls
}

// ask does what status, metrics and health checks do, for some time.
func (x *sleepTest) ask(d, every time.Duration) {
	p := x.p()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(every) {
		require.NoError(x, p.Ready(x.ctx))
		require.NoError(x, p.Available(x.ctx, true))
		require.Len(x, p.Node.Stats(x.ctx), len(x.spindles))
		require.Empty(x, p.Node.Hanging())
		require.Empty(x, p.Node.Slow())
		require.Zero(x, p.Masters.Status().BelowFactor)
		_, err := p.Removal.PendingRelease(x.ctx)
		require.NoError(x, err)
	}
}

// requireUnharmed fails if the server has reacted to a disk since fallAsleep.
func (x *sleepTest) requireUnharmed() {
	x.ask(20*time.Second, time.Second)
	require.True(x, maps.Equal(x.epochs, x.currentEpochs()), "a chain has a new epoch")
	require.Empty(x, x.log.take())
}

func (x *sleepTest) requireWakes(want int) {
	for _, s := range x.spindles {
		s.with(func() {
			if s.sleeps {
				require.Equal(x, want, s.wakes)
			}
		})
	}
}

func TestAnIdleServerLeavesItsDisksAlone(t *testing.T) {
	withSleepingDisks(t, true, func(x *sleepTest) {
		time.Sleep(2 * time.Minute) // for the first pass of expiry, and the first comparisons
		for range 600 {             // enough op rows for an idle tablet to delete them
			require.NoError(x, putSmall(x.ctx, x.p(), codedBucket, "small"))
		}
		x.put("last")
		worked := time.Now()
		x.ask(2*time.Minute, 5*time.Second)
		x.takeCalls()
		x.ask(4*time.Minute, 5*time.Second)
		require.Empty(x, x.takeCalls())
		for _, s := range x.spindles {
			s.with(func() { require.Less(x, s.writtenAt.Sub(worked), lastWriteWithin) })
		}
	})
}

func TestAnIdleServerWakesOnceADay(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	withSleepingDisks(t, true, func(x *sleepTest) {
		x.fallAsleep(0, 1, 2, 3)
		x.ask(25*time.Hour, 10*time.Minute)
		for _, call := range x.takeCalls() {
			require.Less(x, call, "00:04", "after the daily check")
		}
		x.requireWakes(1)
		x.requireUnharmed()
	})
}

func TestTheDailyCheckAndLifecycleRulesShareAWake(t *testing.T) {
	withSleepingDisks(t, false, func(x *sleepTest) {
		x.fallAsleep(0, 1, 2, 3)
		time.Sleep(untilMultiple(time.Minute) + 59*time.Second) // so that expiry polls during the spin-up
		x.c.SetClock(untilMultiple(24 * time.Hour))
		time.Sleep(3 * time.Minute)
		x.requireWakes(1)
		x.requireUnharmed()
	})
}

func TestTheDailyCheckFindsADiskThatDiedInItsSleep(t *testing.T) {
	withSleepingDisks(t, false, func(x *sleepTest) {
		x.fallAsleep(0, 1, 2)
		dead := x.c.Disks()[3]
		dead.FailAfter(0)
		time.Sleep(time.Minute)
		require.NoError(x, x.p().Node.Failure(dead.ID))

		x.c.SetClock(untilMultiple(24 * time.Hour))
		time.Sleep(time.Minute)
		for _, d := range x.c.Disks() {
			require.Equal(x, d == dead, x.p().Node.Failure(d.ID) != nil, d.Name)
		}
		x.requireWakes(1)
		x.verify()
	})
}

func TestACommandWakesAllDisksAtOnce(t *testing.T) {
	for name, disks := range map[string][]int{"one": {1}, "all": {0, 1, 2, 3}} {
		t.Run(name, func(t *testing.T) {
			withSleepingDisks(t, false, func(x *sleepTest) {
				x.fallAsleep(disks...)
				began := time.Now()
				var woken sync.WaitGroup
				woken.Go(func() { _ = x.p().Idle.Await(x.ctx) }) // as the gateway does for a request
				x.ask(spinUp-time.Second, time.Second)
				woken.Wait()
				x.put("after")
				x.verify()
				require.Less(x, time.Since(began), idle.SpinUp)
				x.requireWakes(1)
				x.requireUnharmed()
			})
		})
	}
}

func TestWorkThatIsDueWakesTheDisks(t *testing.T) {
	withSleepingDisks(t, false, func(x *sleepTest) {
		_, err := x.p().Put(x.ctx, codedBucket, "first0", nil, objects.Condition{})
		require.NoError(x, err)
		x.fallAsleep(0, 1, 2, 3)
		time.Sleep(3 * time.Minute)
		pending, err := x.p().Removal.PendingRelease(x.ctx)
		require.NoError(x, err)
		require.Empty(x, pending.Bytes)
		x.requireWakes(1)
		x.requireUnharmed()
	})
}

func TestAReadThatMissesTheCachesWakesAllDisks(t *testing.T) {
	withSleepingDisks(t, false, func(x *sleepTest) {
		_, err := x.p().Put(x.ctx, codedBucket, "small", Content(1, 8<<10), objects.Condition{})
		require.NoError(x, err)
		x.fallAsleep(0, 1, 2, 3)
		for _, s := range x.spindles {
			s.with(func() { s.isCold = true })
		}
		began := time.Now()
		_, _, _ = x.p().Get(x.ctx, codedBucket, "small") // it may time out, because no gateway has waited for the disks
		require.NoError(x, x.p().Idle.Await(x.ctx))
		require.Less(x, time.Since(began), idle.SpinUp)
		x.requireWakes(1)
		x.requireUnharmed()
	})
}

func TestADiskThatNeverWakesIsGivenUp(t *testing.T) {
	withSleepingDisks(t, false, func(x *sleepTest) {
		x.fallAsleep(0, 1, 2)
		hung := x.c.Disks()[3]
		defer hung.Freeze()()
		began := time.Now()
		require.NoError(x, x.p().Idle.Await(x.ctx))
		require.NoError(x, putSmall(x.ctx, x.p(), codedBucket, "small"))
		time.Sleep(time.Until(began.Add(55 * time.Second)))
		require.Less(x, time.Since(began), time.Minute, "clients give up")
		require.ErrorIs(x, x.p().Node.Failure(hung.ID), objectd.ErrHung)
	})
}

func TestADiskThatHangsAfterAWakeIsGivenUpAsSoonAsEver(t *testing.T) {
	withSleepingDisks(t, false, func(x *sleepTest) {
		x.fallAsleep(0, 1, 2, 3)
		require.NoError(x, x.p().Idle.Await(x.ctx))
		hung := x.c.Disk(x.p().Map().Chains[x.p().Map().Tablets[1].Chain].Serving[0].Store)
		defer hung.Freeze()()
		began := time.Now()
		require.NoError(x, putSmall(x.ctx, x.p(), codedBucket, "small"))
		require.Less(x, time.Since(began), 20*time.Second)
		require.ErrorIs(x, x.p().Node.Failure(hung.ID), objectd.ErrHung)
	})
}

func TestFilesThatVanishDuringARestAreMissedBeforeTheNextWrite(t *testing.T) {
	withSleepingDisks(t, false, func(x *sleepTest) {
		x.fallAsleep()
		robbed, voter := x.c.Disks()[3], x.c.Disks()[0]
		removeFiles := func(d *Disk, dir string) {
			names, err := d.mem.List(dir)
			require.NoError(x, err)
			for _, name := range names {
				require.NoError(x, d.mem.RemoveAll(vfs.Join(dir, name)))
			}
		}
		removeFiles(robbed, robbed.Name+"/store/seg")
		removeFiles(voter, voter.Name+"/raft")
		time.Sleep(time.Minute)
		require.Empty(x, x.takeCalls())

		require.NoError(x, x.p().Idle.Await(x.ctx))
		require.NotContains(x, x.p().Node.ScrubStatus(), robbed.ID, "it still works")
		require.Contains(x, x.log.take(), "restored missing files of a master")
	})
}
