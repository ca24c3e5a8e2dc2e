package load

import (
	"crypto/md5"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing/iotest"
)

// fakeStore is a correct store in memory, except for its flaw.
type fakeStore struct {
	flaw string

	mu       sync.Mutex
	requests int
	// quiet is set once the clients have stopped.
	quiet bool
	// previous has the version before the current one, and parts the only part of each upload.
	objects, previous, parts map[string]fakeObject
}

func newFakeStore(flaw string) *fakeStore {
	return &fakeStore{flaw: flaw, objects: map[string]fakeObject{}, previous: map[string]fakeObject{}, parts: map[string]fakeObject{}}
}

type fakeObject struct {
	body []byte
	etag string
}

// strikes reports whether the store has the flaw and it affects the current request. A flaw that ends with "at the end" affects all requests of Check.
func (s *fakeStore) strikes(flaw string) bool {
	if s.quiet {
		return s.flaw == flaw+" at the end"
	}
	return s.flaw == flaw && s.requests%7 == 0
}

func (s *fakeStore) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.quiet && s.strikes("hangs") {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests++
	w := httptest.NewRecorder()
	switch path, q := r.URL.Path[1:], r.URL.Query(); {
	case s.strikes("is unreachable"):
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	case s.strikes("breaks off"):
		return nil, io.ErrUnexpectedEOF
	case s.strikes("is unavailable"):
		refuse(w, 503, "ServiceUnavailable")
	case s.strikes("slows down"):
		refuse(w, 503, "SlowDown")
	case s.strikes("is full"):
		refuse(w, 507, "StorageFull")
	case s.strikes("denies access"):
		refuse(w, 403, "AccessDenied")
	case s.strikes("loses the bucket"):
		refuse(w, 404, "NoSuchBucket")
	case s.strikes("fails before writing"):
		refuse(w, 500, "InternalError")
	case q.Has("list-type"):
		s.list(w, r)
	case r.Method == http.MethodGet:
		s.get(w, path)
	case q.Has("uploads"):
		fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
	case q.Has("uploadId") && r.Method != http.MethodPost:
		body := bodyOf(r)
		sum := md5.Sum(body)
		s.parts[path] = fakeObject{body, ETag(sum[:]) + "-1"}
	default:
		s.write(w, r, path)
	}
	resp := w.Result()
	resp.Request = r
	if w.Header().Get("Last-Modified") != "" && (s.strikes("cuts a body") || s.strikes("cuts a wrong body")) {
		resp.Body = io.NopCloser(io.MultiReader(io.LimitReader(resp.Body, 4), iotest.ErrReader(io.ErrUnexpectedEOF)))
	}
	return resp, nil
}

func bodyOf(r *http.Request) (body []byte) {
	if strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING") {
		body, _ = io.ReadAll(httputil.NewChunkedReader(r.Body))
	} else if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
	}
	return body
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
	var next fakeObject
	status, result := 200, "<CopyObjectResult/>"
	switch source := r.Header.Get("X-Amz-Copy-Source"); {
	case r.Method == http.MethodDelete:
		status, result = 204, ""
	case r.Method == http.MethodPost:
		next, result = s.parts[path], "<CompleteMultipartUploadResult><Bucket>b</Bucket></CompleteMultipartUploadResult>"
	case source != "":
		next = s.objects[source]
	default:
		next.body = bodyOf(r)
		next.etag = ETag(next.body)
	}
	dropped := map[string]string{http.MethodPut: "drops a put", http.MethodDelete: "drops a delete", http.MethodPost: "drops an upload"}
	if !s.strikes(dropped[r.Method]) {
		if s.previous[path], s.objects[path] = old, next; next.body == nil {
			delete(s.objects, path)
		}
	}
	switch {
	case s.strikes("fails after writing"):
		refuse(w, 500, "InternalError")
	case s.strikes("refuses a register after writing") && !inLedger(path), s.strikes("refuses an object after writing") && inLedger(path):
		refuse(w, 503, "ServiceUnavailable")
	default:
		w.WriteHeader(status)
		fmt.Fprint(w, result)
	}
}

func inLedger(path string) bool { return !strings.Contains(path, "group") }

func (s *fakeStore) get(w http.ResponseWriter, path string) {
	o := s.objects[path]
	switch {
	case s.strikes("reads old registers") && !inLedger(path), s.strikes("reads old objects") && inLedger(path):
		o = s.previous[path]
	case s.strikes("misses objects") && inLedger(path):
		o = fakeObject{}
	case s.strikes("reads another key"):
		o = s.objects[slices.Min(append(slices.Collect(maps.Keys(s.objects)), "~"))]
	case s.strikes("cannot read"):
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
	case s.strikes("cuts a wrong body"):
		body[0] ^= 1
	case s.strikes("truncates"):
		body = body[:len(body)-1]
	}
	w.Header().Set("ETag", o.etag)
	w.Header().Set("Last-Modified", "Wed, 25 Nov 2026 12:00:00 GMT")
	_, _ = w.Write(body)
}

func (s *fakeStore) list(w http.ResponseWriter, r *http.Request) {
	q, bucket := r.URL.Query(), strings.Trim(r.URL.Path, "/")+"/"
	paths := slices.DeleteFunc(slices.Sorted(maps.Keys(s.objects)), func(p string) bool {
		token := q.Get("continuation-token")
		return !strings.HasPrefix(p, bucket+q.Get("prefix")) || p < token || p == token && s.flaw != "repeats a key"
	})
	if ledger := inLedger(q.Get("prefix")); len(paths) > 0 && (ledger && s.strikes("omits an object") || !ledger && s.strikes("omits a register")) {
		paths = paths[1:]
	}
	if s.strikes("invents a key") {
		paths = append(paths, bucket+q.Get("prefix")+"~")
	}
	fmt.Fprint(w, "<ListBucketResult>")
	if limit, _ := strconv.Atoi(q.Get("max-keys")); len(paths) > limit {
		paths = paths[:limit]
		fmt.Fprintf(w, "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken>", paths[limit-1])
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
