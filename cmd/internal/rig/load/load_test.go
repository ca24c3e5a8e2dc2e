package load

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// exercise runs a load against a store with a flaw, and checks it. The kind is "rivals", "writers", or "users" for an SDK with retries.
func exercise(t *testing.T, kind, flaw string, cfg Config) (l *Load, err error) {
	synctest.Test(t, func(t *testing.T) {
		s := newFakeStore(flaw)
		g := Gateway{Address: "store", AccessKey: "a", SecretKey: "s", Transport: s}
		stores := []Store{g, g}
		cfg.Buckets, cfg.Clients = []string{"bucket"}, Rivals(time.Second, time.Second, time.Second)[:4]
		if kind != "rivals" {
			sdk, err := NewSDK(g, kind == "users")
			require.NoError(t, err)
			stores, cfg.Idle = []Store{sdk}, func(context.Context) error { return nil }
			cfg.Clients = Users(Writers(1, 20, 20<<10, 0), 200*time.Millisecond, time.Minute)
			cfg.Clients[0].SparesUncertain = kind == "users"
		}
		l = New(cfg)
		length := 50 * time.Second
		if strings.HasSuffix(flaw, "at the end") {
			length = 4 * time.Second
		}
		ctx, cancel := context.WithTimeout(t.Context(), length)
		defer cancel()
		l.Run(ctx, stores...)
		s.quiet = true
		began := time.Now()
		err = l.Check(t.Context(), stores...)
		require.Less(t, time.Since(began), 2*patience, "Check waits only once")
	})
	return l, err
}

func TestAllowedFailuresPass(t *testing.T) {
	for _, kind := range []string{"rivals", "writers"} {
		for _, flaw := range []string{"none", "is unavailable", "is unreachable", "is full", "breaks off", "cuts a body", "fails before writing", "fails after writing"} {
			t.Run(kind+"/"+flaw, func(t *testing.T) {
				l, err := exercise(t, kind, flaw, Config{Prompt: true})
				require.NoError(t, err)
				v := l.Verdict()
				require.Equal(t, flaw != "none", v.Failed > 0)
				require.Positive(t, min(v.Acked, v.Reads, v.Lists, v.ReadBack, len(l.Objects(0))))
				require.Equal(t, kind == "rivals", v.Groups > 0)
			})
		}
	}
}

func TestEachFlawGetsItsVerdict(t *testing.T) {
	both := map[string]string{
		"misses objects at the end": "lost", "omits an object at the end": "lost", "loses the bucket": "lost",
		"misses objects": "stale", "omits an object": "stale", "refuses an object after writing": "stale", "drops a put": "stale",
		"flips a bit": "wrong", "truncates": "wrong", "cuts a wrong body": "wrong", "reads another key": "wrong",
		"lists a wrong size": "wrong", "invents a key at the end": "wrong", "repeats a key": "wrong",
		"denies access": "rejected",
	}
	for kind, own := range map[string]map[string]string{
		"rivals": {
			"reads old registers": "stale", "ignores conditions": "stale", "omits a register": "stale", "drops a delete": "stale",
			"refuses a register after writing": "stale",
		},
		"writers": {"reads old objects": "stale", "drops a delete": "stale", "drops an upload": "stale"},
	} {
		for _, flaws := range []map[string]string{both, own} {
			for flaw, want := range flaws {
				t.Run(kind+"/"+flaw, func(t *testing.T) {
					l, err := exercise(t, kind, flaw, Config{})
					v := l.Verdict()
					require.Positive(t, map[string]int{"lost": v.Lost, "stale": v.Stale, "wrong": v.WrongBytes, "rejected": v.Rejected}[want], "%v", err)
					if kind == "rivals" { // writers copy a stale object, which gives another key wrong bytes
						require.Equal(t, want == "wrong", v.WrongBytes > 0, "%v", err)
					}
					require.Error(t, err)
					require.Equal(t, want != "rejected", errors.Is(err, ErrContradiction))
				})
			}
		}
	}
}

func TestCheckBlamesOnlyAHealthyServerThatDoesNotRespond(t *testing.T) {
	for flaw, isBlamed := range map[string]bool{
		"is unavailable": true, "cannot read": true, "fails before writing": true, "breaks off": true, "cuts a body": true, "hangs": true,
		"is full": false, "slows down": false, "is unreachable": false, "denies access": false,
	} {
		t.Run(flaw, func(t *testing.T) {
			for _, unhealthy := range []error{nil, errors.New("it has ended")} {
				_, err := exercise(t, "writers", flaw+" at the end", Config{Healthy: func(context.Context) error { return unhealthy }})
				require.Error(t, err)
				require.NotErrorIs(t, err, ErrContradiction)
				require.Equal(t, isBlamed && unhealthy == nil, errors.Is(err, ErrUnanswered), "%v", err)
			}
		})
	}
}

func TestALateResponseFailsOnlyAPromptCheckAndACanceledOneBlamesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failing := newFakeStore("is unavailable at the end")
		failing.quiet = true
		stores := []Store{Gateway{Transport: newFakeStore("")}, Gateway{Transport: failing}}
		require.NoError(t, New(Config{Buckets: []string{"b"}}).Check(t.Context(), stores...))
		require.ErrorContains(t, New(Config{Buckets: []string{"b"}, Prompt: true}).Check(t.Context(), stores...), "first attempt")

		ctx, cancel := context.WithTimeout(t.Context(), patience+time.Second/10) // during the second attempt
		defer cancel()
		failing.flaw = "hangs at the end"
		err := New(Config{Buckets: []string{"b"}}).Check(ctx, stores[1])
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, ErrUnanswered)
	})
}

func TestUsersRetryKeepTheirPaceAndFollowTheSeed(t *testing.T) {
	run := func(flaw string, seed uint64) (names []string, objects []Object, slow int) {
		l, err := exercise(t, "users", flaw, Config{Seed: seed, Observe: func(op Operation) {
			require.NoError(t, op.Err)
			if names = append(names, op.Name); op.Took > 0 {
				slow++
			}
		}})
		require.NoError(t, err)
		return names, l.Objects(0), slow
	}
	names, objects, _ := run("none", 1)
	require.InDelta(t, 250, len(names), 25)
	require.ElementsMatch(t, Operations, slices.Compact(slices.Sorted(slices.Values(names))))
	sameNames, sameObjects, _ := run("none", 1)
	require.Equal(t, names, sameNames)
	require.Equal(t, objects, sameObjects)
	otherNames, _, slow := run("fails after writing", 2)
	require.NotEqual(t, names[:20], otherNames[:20])
	require.Positive(t, slow)
}

func TestTheEndOfARunWaitsForTheTimeout(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{0: time.Second, time.Minute: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			s := newFakeStore("hangs at the end")
			s.quiet = true
			c := Client{Mix: Mix{Add: 1}, Size: func(*rand.Rand) int64 { return 1 }, Timeout: timeout}
			l, began := New(Config{Buckets: []string{"b"}, Clients: []Client{c}}), time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			l.Run(ctx, Gateway{Transport: s})
			require.Equal(t, want, time.Since(began))
			require.ErrorIs(t, l.Verdict().LastFailure, context.DeadlineExceeded)
		})
	}
}
