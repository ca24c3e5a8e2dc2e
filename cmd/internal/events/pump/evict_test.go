package pump

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
	"catena/s3api/objects"
)

func TestMoreFailingKeysThanFitBlockNoOthersAndKeepTheirOrder(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const bad = maxWorkerRows + 1000
		var isMended, isFlakyMended atomic.Bool
		var firstTries atomic.Int64
		s := &target{fail: func(_ context.Context, c *tablet.Change) error {
			switch {
			case isMended.Load():
			case strings.HasSuffix(c.Key, "flaky") && !isFlakyMended.Load():
				return errRefused
			case c.IsMarker: // the later versions of these keys would succeed, if they could pass
				firstTries.Add(1)
				return errRefused
			}
			return nil
		}}
		began := time.Now()
		addMarkers(t, w.Cluster, "bad", bad)
		w.put("bad004000flaky")
		w.put("good")
		p := New(Config{Store: w, Tablets: w.mem.Tablets, Route: func(*tablet.Feed) (Route, bool) {
			return Route{Handle: s.handle, BatchSize: 50, Parallel: 2}, true
		}})
		run(t, p)
		time.Sleep(time.Minute)
		require.Equal(t, 1, s.count())
		require.Less(t, p.loaded(), int64(maxWorkerRows/2*rowSize))
		require.Less(t, firstTries.Load(), int64(bad+1000))

		last := map[string]string{}
		for i := 0; i < bad; i += 97 {
			key := fmt.Sprintf("bad%06d", i)
			last[key] = w.put(key)
		}
		w.put("another")
		time.Sleep(10 * time.Second)
		require.Equal(t, 2, s.count())
		require.False(t, w.backlog("hook").CompleteUntil.After(began))

		isFlakyMended.Store(true)
		time.Sleep(30 * time.Minute)
		require.Equal(t, 3, s.count(), "evicted keys are tried again")
		requireHandledBefore(t, w)

		isMended.Store(true)
		w.awaitRows("hook", 0)
		require.Equal(t, bad+len(last)+3, s.count())
		for key, version := range last {
			require.Equal(t, version, s.versions[key][1])
		}
		time.Sleep(time.Second)
		reads := w.reads.Load()
		time.Sleep(2 * idleFor)
		require.Equal(t, reads, w.reads.Load())
	})
}

func TestEachTargetHasItsOwnBoundedMemory(t *testing.T) {
	for name, failure := range map[string]error{"unavailable": Unavailable(errRefused), "failing": errRefused} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				const buckets, events, budget = 20, 100, 100 * rowSize
				for i := range buckets {
					name := fmt.Sprint("bucket", i)
					_, err := w.CreateBucket(t.Context(), objects.Bucket{Name: name, Owner: "me", Versioning: objects.VersioningEnabled})
					require.NoError(t, err)
					require.NoError(t, w.ChangeSubscribers(t.Context(), name, func([]tablet.Subscriber) ([]tablet.Subscriber, error) {
						return []tablet.Subscriber{{Name: "dead", Filters: []tablet.Filter{{Kinds: tablet.AllChanges}}}}, nil
					}))
					var keys []objects.Delete
					for k := range events {
						keys = append(keys, objects.Delete{Key: fmt.Sprint(k)})
					}
					_, err = w.DeleteMany(t.Context(), name, keys)
					require.NoError(t, err)
				}
				var isBack atomic.Bool
				var live target
				dead := &target{fail: func(context.Context, *tablet.Change) error {
					if isBack.Load() {
						return nil
					}
					return failure
				}}
				routes := map[string]Route{"dead": {Handle: dead.handle}, "hook": {Handle: live.handle, BatchSize: 100}}
				p := New(Config{Store: w, Tablets: w.mem.Tablets, Route: func(f *tablet.Feed) (Route, bool) { return routes[f.Subscriber.Name], true }})
				p.memoryLimit = budget
				run(t, p)
				time.Sleep(20 * time.Second)
				require.Less(t, p.loaded(), int64(buckets*events/4*rowSize))

				addMarkers(t, w.Cluster, "k", 100)
				time.Sleep(time.Second)
				require.Equal(t, 100, live.count())
				require.EqualValues(t, 1, live.calls.Load())
				isBack.Store(true)
				time.Sleep(2 * time.Minute)
				require.Equal(t, buckets*events, dead.count())
			})
		})
	}
}

func TestRandomWritesArriveInOrderThroughEvictions(t *testing.T) {
	for seed := range uint64(3) {
		inWorld(t, func(t *testing.T, w *world) {
			rng := rand.New(rand.NewPCG(seed, 0))
			var calls atomic.Uint64
			s := &target{fail: func(context.Context, *tablet.Change) error {
				if rand.New(rand.NewPCG(seed, calls.Add(1))).IntN(5) < 2 {
					return errRefused
				}
				return nil
			}}
			route := Route{Handle: s.handle, BatchSize: 1 + int(seed), Parallel: 3, WholeKeys: seed == 1}
			p := New(Config{Store: w, Tablets: w.mem.Tablets, Route: func(*tablet.Feed) (Route, bool) { return route, true }})
			p.memoryLimit = int64(seed) * 10 * rowSize
			run(t, p)
			want := map[string][]string{}
			for i := range 600 {
				key := fmt.Sprint("k", rng.IntN(80))
				want[key] = append(want[key], w.put(key))
				if i == 300 {
					w.split("k4")
				}
				if rng.IntN(30) == 0 {
					time.Sleep(time.Duration(rng.IntN(500)) * time.Millisecond)
					requireHandledBefore(t, w)
				}
			}
			w.awaitRows("hook", 0)
			s.mu.Lock()
			defer s.mu.Unlock()
			require.Equal(t, want, s.versions)
		})
	}
}
