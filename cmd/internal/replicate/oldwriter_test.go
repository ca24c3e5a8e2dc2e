package replicate_test

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/rule"
)

// stallUploads keeps each upload open until its sender gives it up, and counts both.
func (w *world) stallUploads() (begun, ended *atomic.Int64) {
	begun, ended = new(atomic.Int64), new(atomic.Int64)
	w.inject(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
		if !isPut(r) {
			next.ServeHTTP(out, r)
			return
		}
		io.Copy(io.Discard, r.Body)
		begun.Add(1)
		select {
		case <-r.Context().Done():
			ended.Add(1)
		case <-w.t.Context().Done():
		}
	})
	return begun, ended
}

// The uploads must end well before their timeout, which is why the test waits less than others do.
func TestASiteThatMayNoLongerWriteEndsItsUploads(t *testing.T) {
	t.Parallel()
	for _, cause := range []string{"read-only", "another site"} {
		t.Run(cause, func(t *testing.T) {
			w := newWorld(t, plain)
			var isReadOnly atomic.Bool
			w.restart(func(c *replicate.Config) {
				c.ForeignSchedule = replicate.Schedule{}
				c.IsReadOnly = func(context.Context) (bool, error) { return isReadOnly.Load(), nil }
			})
			w.copied("old", rule.Rule{Prefix: "a"}, rule.Rule{Prefix: "k"})
			w.awaitQuiet(10 * checkEvery)
			begun, ended := w.stallUploads()
			w.from.do("PUT k", "slow")
			w.await(func(status) bool { return begun.Load() > 0 })
			if cause == "read-only" {
				isReadOnly.Store(true)
			} else {
				w.to().do("PUT k"+recordName, "x", "X-Amz-Meta-Catena-Writer", otherWriter)
			}
			require.Eventually(t, func() bool { return ended.Load() > 0 }, 25*time.Second, 10*time.Millisecond)
			s := w.status()
			require.Contains(t, s.Reason+s.HeldBecause, cause)

			w.heal()
			isReadOnly.Store(false)
			require.NoError(t, w.ResumeAndOverwrite(t.Context(), bucket, ""))
			w.requireEqual()
		})
	}
}

func TestALateUploadOfTheEarlierWriterIsReplaced(t *testing.T) {
	w := newWorld(t, plain)
	w.restart(func(c *replicate.Config) { c.ForeignSchedule, c.CheckEvery = replicate.Schedule{}, time.Second })
	w.from.do("PUT a-sample", "s")
	w.from.do("PUT k", "v2")
	w.add(rule.Rule{})
	w.await(func(s status) bool { return s.Compared != nil && w.to().read("k") == "v2" })
	w.to().do("PUT k", "v1")
	if time.Since(w.mustFind().Created) > 5*time.Second {
		t.Skip("the machine was too slow for the upload to arrive in time")
	}
	w.awaitEqual()
}
