package traffic

import (
	"context"
	"crypto/md5"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/workload"
)

// fakeStore is a correct store in memory, except for its flaw.
type fakeStore struct {
	flaw string

	mu       sync.Mutex
	requests int
	// quiet is set once the clients have stopped.
	quiet bool
	// previous has the version before the current one.
	objects, previous map[string]fakeObject
}

type fakeObject struct {
	body []byte
	etag string
}

// strikes reports whether the store has the flaw and it affects the current request.
func (s *fakeStore) strikes(flaw string) bool { return s.flaw == flaw && !s.quiet && s.requests%7 == 0 }

func (s *fakeStore) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests++
	w := httptest.NewRecorder()
	switch path := r.URL.Path[1:]; {
	case s.strikes("unavailable"):
		refuse(w, 503, "ServiceUnavailable")
	case s.strikes("denies access"):
		refuse(w, 403, "AccessDenied")
	case s.strikes("fails before writing"):
		refuse(w, 500, "InternalError")
	case r.URL.RawQuery != "":
		s.list(w, r)
	case r.Method == http.MethodGet:
		s.get(w, path)
	default:
		s.write(w, r, path)
	}
	return w.Result(), nil
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

func (s *fakeStore) write(w http.ResponseWriter, r *http.Request, path string) {
	old, exists := s.objects[path]
	match := strings.Trim(r.Header.Get("If-Match"), `"`)
	switch {
	case s.strikes("ignores conditions"):
	case match != "" && !exists:
		refuse(w, 404, "NoSuchKey")
		return
	case match != "" && match != old.etag, r.Header.Get("If-None-Match") != "" && exists:
		refuse(w, 412, "PreconditionFailed")
		return
	}
	s.previous[path] = old
	delete(s.objects, path)
	if r.Method == http.MethodPut {
		body, _ := io.ReadAll(r.Body)
		s.objects[path] = fakeObject{body, fmt.Sprintf("%x", md5.Sum(body))}
	}
	switch {
	case s.strikes("fails after writing"):
		refuse(w, 500, "InternalError")
	case s.strikes("refuses a register after writing") && !inLedger(path), s.strikes("refuses an object after writing") && inLedger(path):
		refuse(w, 503, "ServiceUnavailable")
	}
}

func inLedger(path string) bool { return strings.Contains(path, "ledger") }

func (s *fakeStore) get(w http.ResponseWriter, path string) {
	o := s.objects[path]
	switch {
	case s.strikes("reads old registers") && !inLedger(path):
		o = s.previous[path]
	case s.flaw == "misses objects" && !s.quiet && inLedger(path), s.flaw == "loses objects" && s.quiet && inLedger(path):
		o = fakeObject{}
	case s.flaw == "cannot read" && s.quiet:
		refuse(w, 503, "ServiceUnavailable")
		return
	}
	if o.body == nil {
		refuse(w, 404, "NoSuchKey")
		return
	}
	body := slices.Clone(o.body)
	switch {
	case s.strikes("flips a bit"):
		body[len(body)-1] ^= 1
	case s.strikes("truncates"):
		body = body[:len(body)-1]
	}
	w.Header().Set("ETag", o.etag)
	_, _ = w.Write(body)
}

func (s *fakeStore) list(w http.ResponseWriter, r *http.Request) {
	q, bucket := r.URL.Query(), r.URL.Path[1:]+"/"
	paths := slices.DeleteFunc(slices.Sorted(maps.Keys(s.objects)), func(p string) bool {
		token := q.Get("continuation-token")
		return !strings.HasPrefix(p, bucket+q.Get("prefix")) || p < token || p == token && s.flaw != "repeats a key"
	})
	if ledger := inLedger(q.Get("prefix")); len(paths) > 0 && (ledger && s.strikes("omits an object") || !ledger && s.strikes("omits a register")) {
		paths = paths[1:]
	}
	fmt.Fprint(w, "<ListBucketResult>")
	if limit, _ := strconv.Atoi(q.Get("max-keys")); len(paths) > limit {
		paths = paths[:limit]
		fmt.Fprintf(w, "<NextContinuationToken>%s</NextContinuationToken>", paths[limit-1])
	}
	for _, p := range paths {
		o := s.objects[p]
		if s.strikes("lists a wrong size") {
			o.body = nil
		}
		fmt.Fprintf(w, "<Contents><Key>%s</Key><ETag>%s</ETag><Size>%d</Size></Contents>", p[len(bucket):], o.etag, len(o.body))
	}
	fmt.Fprint(w, "</ListBucketResult>")
}

func judge(t *testing.T, flaw string) (v Verdict) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeStore{flaw: flaw, objects: map[string]fakeObject{}, previous: map[string]fakeObject{}}
		gateways := []Gateway{{Address: "a", Transport: s}, {Address: "b", Transport: s}}
		l := New(Config{Buckets: []string{"bucket"}, Prefix: "p", Seed: 1, Pause: time.Second, Timeout: time.Second, ReadTimeout: time.Second})
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Second)
		defer cancel()
		l.Run(ctx, gateways...)
		s.quiet = true
		l.Check(t.Context(), gateways...)
		v = l.Verdict()
	})
	return v
}

func TestAllowedFailuresPass(t *testing.T) {
	for _, flaw := range []string{"none", "unavailable", "fails before writing", "fails after writing"} {
		t.Run(flaw, func(t *testing.T) {
			v := judge(t, flaw)
			require.NoError(t, v.Err())
			require.Equal(t, flaw != "none", v.Failed > 0)
			for _, n := range []int{v.Acked, v.Reads, v.Lists, v.Groups, v.ReadBack} {
				require.Positive(t, n)
			}
		})
	}
}

func TestEachFlawGetsItsVerdict(t *testing.T) {
	if testing.Short() {
		t.Skip("takes a minute with the race detector")
	}
	for flaw, want := range map[string]string{
		"loses objects": "lost", "cannot read": "lost",
		"reads old registers": "stale", "misses objects": "stale", "ignores conditions": "stale",
		"omits an object": "stale", "omits a register": "stale",
		"refuses a register after writing": "stale", "refuses an object after writing": "stale",
		"flips a bit": "wrong", "truncates": "wrong", "repeats a key": "wrong", "lists a wrong size": "wrong",
		"denies access": "rejected",
	} {
		t.Run(flaw, func(t *testing.T) {
			v := judge(t, flaw)
			for kind, n := range map[string]int{"lost": v.Lost, "stale": v.Stale, "wrong": v.WrongBytes, "rejected": v.Rejected} {
				require.Equal(t, kind == want, n > 0, "%s: %s", kind, v)
			}
			require.Error(t, v.Err())
			if want != "rejected" {
				require.ErrorIs(t, v.Err(), workload.ErrContradiction)
			}
		})
	}
}
