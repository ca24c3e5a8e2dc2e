package replicate_test

import (
	"bytes"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/rule"
)

// requireIncompleteUntilHealed requires that a change does not count as copied while the target refuses the later deletion of its version.
func (w *world) requireIncompleteUntilHealed(written time.Time) {
	w.t.Helper()
	s := w.await(func(s status) bool { return s.Failed > 0 && s.Pending == 0 })
	require.False(w.t, s.CompleteUpTo.After(written), "the target has the version as it was before the change")
	w.resendFirstFailure()
	s = w.await(func(s status) bool { return s.Failed > 0 && s.Pending == 0 })
	require.False(w.t, s.CompleteUpTo.After(written), "the change was repeated without the deletion")
	w.heal()
	w.requireEqual()
}

// resendFirstFailure makes only the first failed row pending, as a retry of all does if the others are on its next page.
func (w *world) resendFirstFailure() {
	ctx, backend := w.t.Context(), w.from.backend
	backlogs, err := backend.Backlogs(ctx, bucket)
	require.NoError(w.t, err)
	rows, _, err := backend.ListChanges(ctx, backlogs[0].ID(), true, tablet.ChangeID{}, 1)
	require.NoError(w.t, err)
	for _, row := range rows {
		require.NoError(w.t, backend.EditChanges(ctx, backlogs[0].ID(), []tablet.Edit{{ChangeID: row.ChangeID, Verb: tablet.EditResend}}))
	}
}

func TestAWriteThatADeletionOvertakesDoesNotCountAsCopied(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		w.restart(rarely)
		w.from.do("PUT a sample", "s")
		w.add(rule.Rule{Deletes: true})
		w.awaitComplete()
		w.from.do("PUT k", "old")
		w.requireEqual()
		time.Sleep(2 * time.Second) // the report takes younger rows for those of a comparison, and then names no time

		asked, deleted := make(chan struct{}), make(chan struct{})
		noteQuestion := sync.OnceFunc(func() { close(asked) })
		w.inject(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			if isRemoval(r) {
				refuse(out, http.StatusForbidden, "AccessDenied")
				return
			}
			if r.URL.Path == "/data/k" || bytes.Contains(body, []byte(`"key":"k"`)) {
				noteQuestion()
				<-deleted
			}
			next.ServeHTTP(out, r)
		})
		w.from.do("PUT k", noise(remote.SmallBody+1))
		written := time.Now()
		<-asked
		time.Sleep(20 * time.Millisecond) // the deletion gets a later time
		w.from.do("DELETE k", "")
		close(deleted)
		w.requireIncompleteUntilHealed(written)
	})
}

// The key keeps another version, so only the change's row shows that something is missing here.
func TestAChangeOfAVersionThatIsThenDeletedDoesNotCountAsCopied(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*site){
		"tags": func(s *site) { s.do("DELETE k?tagging&versionId=null", "") },
		"data": func(s *site) { s.do("PUT k", "new") },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, catena)
			w.restart(rarely)
			w.from.do("PUT k", "old", "X-Amz-Tagging", "t=old")
			w.from.enableVersions()
			w.from.do("PUT k", "lasting")
			w.from.do("PUT ?versioning", "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>")
			w.add(rule.Rule{Deletes: true})
			w.requireEqual()

			asked, deleted := make(chan struct{}), make(chan struct{})
			noteQuestion := sync.OnceFunc(func() { close(asked) })
			w.inject(func(out http.ResponseWriter, r *http.Request, next http.Handler) {
				noteQuestion()
				<-deleted
				if isRemoval(r) {
					refuse(out, http.StatusForbidden, "AccessDenied")
					return
				}
				next.ServeHTTP(out, r)
			})
			<-asked                             // no earlier check of the target is still running
			time.Sleep(2100 * time.Millisecond) // the last check of the target expires, so the copier waits before it reads the key
			change(w.from)
			written := time.Now()
			time.Sleep(200 * time.Millisecond) // the copier gets the row of the change alone
			w.from.do("DELETE k?versionId=null", "")
			close(deleted)
			w.requireIncompleteUntilHealed(written)
		})
	}
}
