package workload

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// clientOf runs a load with one client for some time. It returns the load, its store and the
// operations.
func clientOf(t *testing.T, d time.Duration, fault func(int, *http.Request) int) (*Load, *fakeS3, map[string][]Operation) {
	seen := map[string][]Operation{}
	f := &fakeS3{objects: map[string][]byte{}, fault: fault}
	l, err := New(Config{
		// Secure, because bodies are then sent without signatures between their chunks.
		Endpoint: "store", Secure: true, AccessKey: "a", SecretKey: "s", Bucket: "torture", Transport: f,
		Writers: 1, KeysPerWriter: 10, MaxSize: 100 << 10,
		Idle: func(context.Context) error { return nil },
		Client: &Client{Interval: 100 * time.Millisecond, Timeout: 30 * time.Second, Observe: func(op Operation) {
			seen[op.Name] = append(seen[op.Name], op)
		}},
	})
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	l.Run(ctx)
	return l, f, seen
}

func TestClientPerformsAllOperationsAtItsInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _, seen := clientOf(t, time.Minute, func(int, *http.Request) int { return 0 })
		total := 0
		for _, name := range Operations {
			require.NotEmpty(t, seen[name], name)
			total += len(seen[name])
			for _, op := range seen[name] {
				require.NoError(t, op.Err, name)
			}
		}
		require.InDelta(t, 600, total, 60)
		require.NoError(t, l.Verify(t.Context()))
	})
}

// If a retry succeeds, a failed attempt only takes time. If all attempts fail, the operation fails.
func TestClientRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, _, seen := clientOf(t, time.Minute, func(n int, _ *http.Request) int { return map[bool]int{true: 503}[n%2 == 0] })
		slow := 0
		for _, ops := range seen {
			for _, op := range ops {
				require.NoError(t, op.Err)
				if op.Took > 0 {
					slow++
				}
			}
		}
		require.Positive(t, slow)
	})
	synctest.Test(t, func(t *testing.T) {
		_, _, seen := clientOf(t, time.Minute, func(int, *http.Request) int { return 503 })
		for name, ops := range seen {
			for _, op := range ops {
				require.Error(t, op.Err, name)
			}
		}
	})
}

// The end of a run does not interrupt an operation. One that hangs ends with its timeout.
func TestClientFinishesItsOperation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		_, _, seen := clientOf(t, time.Second, func(int, *http.Request) int { return hangs })
		require.Equal(t, 30*time.Second, time.Since(begin))
		require.Len(t, seen, 1)
		for _, ops := range seen {
			require.ErrorIs(t, ops[0].Err, context.DeadlineExceeded)
		}
	})
}

func TestClientDetectsWrongResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, f := loadOf(t, nil)
		w := l.writers[0]
		w.prefix = ""
		check := func(key string) error {
			return errors.Join(l.checkKey(t.Context(), w, key), l.checkListing(t.Context(), w))
		}
		require.NoError(t, check("a"))
		require.NoError(t, check("never written"))
		require.NoError(t, check("c"), "it may be deleted")
		delete(f.objects, "c")
		require.NoError(t, check("c"))
		f.objects["a"] = []byte("wrong")
		require.ErrorIs(t, l.checkKey(t.Context(), w, "a"), ErrContradiction)
		require.ErrorIs(t, l.checkListing(t.Context(), w), ErrContradiction)
		delete(f.objects, "a")
		require.ErrorIs(t, l.checkKey(t.Context(), w, "a"), ErrContradiction)
		require.ErrorIs(t, l.checkListing(t.Context(), w), ErrContradiction)
	})
}
