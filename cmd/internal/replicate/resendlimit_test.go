package replicate_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/rule"
)

func TestACopyThatStillDiffersFailsInsteadOfBeingSentAgain(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.from.do("PUT other", "other")
		w.add(rule.Rule{})
		w.requireEqual()
		var sent atomic.Int64
		w.inject(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
			next.ServeHTTP(out, r)
			if isPut(r) && strings.HasSuffix(r.URL.Path, "/dropped") { // the target confirms it, and forgets it
				sent.Add(1)
				w.lose("dropped")
			}
		})
		w.from.do("PUT dropped", "dropped")
		// The copy may never be reported as complete, because a routine comparison can find the loss first.
		w.await(func(s status) bool { return sent.Load() > 0 && s.Pending == 0 })
		w.verify(false)
		s := w.await(func(s status) bool { return len(s.Failures) > 0 })
		require.Contains(t, s.Failures[0].Reason, "its copy still differs: it is missing at the target")
		time.Sleep(40 * checkEvery) // the failed change is repeated after 3, 6 and 12 checks
		w.awaitComparison()
		require.LessOrEqual(t, sent.Load(), int64(3))

		w.heal()
		w.from.do("PUT dropped", "again")
		w.await(func(s status) bool { return s.Failed == 0 && s.State == adminapi.ReplicationCurrent })
		w.requireEqual()
	})
}
