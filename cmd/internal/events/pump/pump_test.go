package pump

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
	"catena/chain/transport/retry"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/objects"
)

var errRefused = errors.New("refused")

func inWorld(t *testing.T, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) { test(t, newWorld(t)) })
}

func TestABacklogIsDeliveredOnceAndThenCostsNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		addMarkers(t, w.Cluster, "k", 2*maxWorkerRows)
		var s target
		w.start(map[string]Route{"hook": {Handle: s.handle, BatchSize: 100, Parallel: 4}})
		w.put("a")
		w.awaitRows("hook", 0)
		require.Equal(t, 2*maxWorkerRows+1, s.count())
		require.Equal(t, time.Now(), w.backlog("hook").CompleteUntil)
		require.Less(t, w.mem.Arrived("EditChanges"), 40)

		reads := w.reads.Load()
		time.Sleep(2 * idleFor)
		require.Equal(t, reads, w.reads.Load())
		w.put("a")
		w.awaitRows("hook", 0)
		require.Len(t, s.versions["a"], 2)
	})
}

func TestRandomWritesArriveInOrderThroughFaults(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { inWorld(t, func(t *testing.T, w *world) { runRandom(t, w, seed) }) })
	}
}

func runRandom(t *testing.T, w *world, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	var calls, commands atomic.Uint64
	w.mem.Fate = func(tablet.Command) clustertest.Fate {
		return map[uint64]clustertest.Fate{1: clustertest.AnswerLost, 5: clustertest.RequestLost}[commands.Add(1)%11]
	}
	s := &target{fail: func(ctx context.Context, _ *tablet.Change) error {
		n := calls.Add(1)
		retry.Pause(ctx, time.Duration(n%7)*time.Millisecond)
		return map[uint64]error{3: errRefused, 4: errRefused, 20: Unavailable(errRefused)}[n%53]
	}}
	routes := map[string]Route{"hook": {Handle: s.handle, BatchSize: 1 + int(seed%3), Parallel: 3, WholeKeys: seed%2 == 0}}
	stop := w.start(routes)
	if seed%3 == 0 {
		w.start(routes) // a second gateway that believes it owns the tablets
	}
	want := map[string][]string{}
	for i := range 1000 {
		key := fmt.Sprint("k", max(rng.IntN(20), 10)) // one key has more rows than fit into memory
		want[key] = append(want[key], w.put(key))
		switch {
		case i%300 == 299:
			w.split(fmt.Sprint("k", 11+i/100))
		case rng.IntN(400) == 0:
			stop()
			stop = w.start(routes)
		case rng.IntN(50) == 0:
			time.Sleep(time.Duration(rng.IntN(100)) * time.Millisecond)
			requireHandledBefore(t, w)
		}
	}
	w.awaitRows("hook", 0)
	s.mu.Lock()
	defer s.mu.Unlock()
	require.Equal(t, want, s.versions)
}

// requireHandledBefore checks that no row is older than the time up to which the feed claims to be complete.
func requireHandledBefore(t *testing.T, w *world) {
	b := w.backlog("hook")
	rows, _, err := w.ListChanges(t.Context(), b.ID(), false, tablet.ChangeID{}, 10_000)
	require.NoError(t, err)
	for _, c := range rows {
		require.GreaterOrEqual(t, c.Sequencer.Time(), b.CompleteUntil.UnixMilli())
	}
}

func TestFailingKeysBlockNoOthers(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var isMended atomic.Bool
		s := &target{fail: func(_ context.Context, c *tablet.Change) error {
			if strings.HasPrefix(c.Key, "bad") && !isMended.Load() {
				return errRefused
			}
			return nil
		}}
		w.put("good")
		time.Sleep(time.Second)
		firstBad := time.Now()
		for range 20 {
			addMarkers(t, w.Cluster, "bad", maxKeyRows)
		}
		w.start(map[string]Route{"hook": {Handle: s.handle}})
		w.awaitRows("hook", 20*maxKeyRows)
		time.Sleep(time.Minute)
		w.put("good")
		time.Sleep(time.Second)
		require.Equal(t, 2, s.count())
		require.True(t, firstBad.Equal(w.backlog("hook").CompleteUntil))
		isMended.Store(true)
		w.awaitRows("hook", 0)
		require.Equal(t, 20*maxKeyRows+2, s.count())
	})
}

func TestSlowKeysWithManyRowsBlockNoOthers(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const slowKeys = maxWorkerRows/maxKeyRows + 4
		for range maxKeyRows {
			addMarkers(t, w.Cluster, "a", slowKeys)
		}
		w.put("quick")
		s := &target{fail: func(ctx context.Context, c *tablet.Change) error {
			if c.Key != "quick" {
				<-ctx.Done()
			}
			return ctx.Err()
		}}
		w.start(map[string]Route{"hook": {Handle: s.handle, Parallel: 64}})
		w.awaitRows("hook", slowKeys*maxKeyRows)
	})
}

func TestADeadTargetCostsLittleAndDelaysNoOther(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		subscribe(t, w.Cluster, "live")
		subscribe(t, w.Cluster, "unknown")
		var isBack atomic.Bool
		var live target
		dead := &target{fail: func(context.Context, *tablet.Change) error {
			if isBack.Load() {
				return nil
			}
			return Unavailable(errRefused)
		}}
		addMarkers(t, w.Cluster, "k", 2000)
		w.start(map[string]Route{"hook": {Handle: dead.handle, Parallel: 8}, "live": {Handle: live.handle}})
		time.Sleep(time.Second)
		require.Equal(t, 2000, live.count())
		reads := w.reads.Load()
		time.Sleep(time.Minute)
		require.Less(t, dead.calls.Load(), int64(30))
		require.Equal(t, reads, w.reads.Load())
		isBack.Store(true)
		time.Sleep(maxOutagePause + time.Second)
		require.Equal(t, 2000, dead.count())
		require.EqualValues(t, 2000, w.backlog("unknown").Rows)
	})
}

func TestRefusedChangesAreSetAside(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		first, second := w.put("k"), w.put("k")
		w.put("z")
		w.split("m")
		var isMended atomic.Bool
		s := &target{fail: func(_ context.Context, c *tablet.Change) error {
			if c.VersionID != second && !isMended.Load() {
				return SetAside(errRefused)
			}
			return nil
		}}
		w.start(map[string]Route{"hook": {Handle: s.handle}})
		w.awaitRows("hook", 0)
		b := w.backlog("hook")
		require.EqualValues(t, 2, b.Aside)
		require.True(t, b.CompleteUntil.Before(time.Now()))
		aside, _, err := w.ListChanges(t.Context(), b.ID(), true, tablet.ChangeID{}, 10)
		require.NoError(t, err)
		require.Equal(t, []string{"k", "refused", "z"}, []string{aside[0].Key, aside[0].Reason, aside[1].Key})

		isMended.Store(true)
		require.NoError(t, w.EditChanges(t.Context(), b.ID(), []tablet.Edit{{ChangeID: aside[1].ChangeID, Verb: tablet.EditDiscard}}))
		n, err := w.EditAllChanges(t.Context(), b.ID(), tablet.EditResend)
		require.NoError(t, err)
		require.Equal(t, 1, n)
		w.awaitRows("hook", 0)
		require.Equal(t, map[string][]string{"k": {second, first}}, s.versions)
		require.Zero(t, w.backlog("hook").Backlog)
	})
}

func TestTheChangesOfADeletedBucketAreDelivered(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		_, err := w.Delete(t.Context(), objects.Delete{Bucket: "b", Key: "k", Version: w.put("k")})
		require.NoError(t, err)
		require.NoError(t, w.DeleteBucket(t.Context(), "b"))
		b := w.backlog("hook")
		require.True(t, b.IsDeleted)
		require.Equal(t, "b", b.BucketName)
		var s target
		w.start(map[string]Route{"hook": {Handle: s.handle}})
		w.awaitRows("hook", 0)
		require.Equal(t, 2, s.count())
		require.Empty(t, w.backlog("hook").BucketName)
	})
}

func TestTheRowsOfARemovedSubscriberAreDiscarded(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const firstSlot = 0x80
		addMarkers(t, w.Cluster, "k", 1500)
		var next target
		stuck := &target{fail: func(ctx context.Context, _ *tablet.Change) error { <-ctx.Done(); return ctx.Err() }}
		w.start(map[string]Route{"hook": {Handle: stuck.handle}, "next": {Handle: next.handle}})
		time.Sleep(time.Second)
		require.NoError(t, w.ChangeSubscribers(t.Context(), "b", func([]tablet.Subscriber) ([]tablet.Subscriber, error) { return nil, nil }))
		subscribe(t, w.Cluster, "next")
		w.put("new")
		time.Sleep(time.Second)
		require.Zero(t, w.backlog("next").Subscriber.Slot)
		require.Equal(t, 1, next.count())
		require.Zero(t, w.mem.Rows(firstSlot))
	})
}

// Events and replication each have a pump, which has no route for the subscribers of the other.
func TestASlotIsServedOnceItPassesFromAnotherPump(t *testing.T) {
	for _, pause := range []time.Duration{0, time.Second, 2 * idleFor} {
		inWorld(t, func(t *testing.T, w *world) {
			var first, next target
			w.start(map[string]Route{"hook": {Handle: first.handle}})
			w.start(map[string]Route{"next": {Handle: next.handle}})
			w.put("old")
			w.awaitRows("hook", 0)
			require.NoError(t, w.ChangeSubscribers(t.Context(), "b", func([]tablet.Subscriber) ([]tablet.Subscriber, error) { return nil, nil }))
			subscribe(t, w.Cluster, "next")
			time.Sleep(pause)
			w.put("new")
			w.awaitRows("next", 0)
			require.Zero(t, w.backlog("next").Subscriber.Slot)
			require.Equal(t, []int{1, 1}, []int{first.count(), next.count()})
		})
	}
}

func TestARowThatIsSentAgainBeforeItsEditIsConfirmedNeedsAScan(t *testing.T) {
	s, page := newSchedule(), &tablet.ChangesResult{Changes: []tablet.Change{{ChangeID: tablet.ChangeID{Key: "k", Sequencer: tablet.NewSequencer(1, 1, 0)}}}}
	s.addPage(page)
	b := s.take(Route{BatchSize: 1}, time.Time{})
	b.results = []error{SetAside(errRefused)}
	s.finish(b, time.Time{})
	s.addPage(page)
	require.True(t, s.editsCommitted(1))
	require.True(t, s.isEmpty())
}
