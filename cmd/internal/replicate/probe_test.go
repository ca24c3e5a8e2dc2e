package replicate_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/replicate/foreign"
	"catena/cmd/internal/replicate/local"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/s3test"
)

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func refusing(status int, code string) roundTripper {
	return func(*http.Request) (*http.Response, error) {
		out := httptest.NewRecorder()
		refuse(out, status, code)
		return out.Result(), nil
	}
}

var passingErrors = map[string]roundTripper{
	"429": refusing(429, "TooManyRequests"), "500": refusing(500, "InternalError"), "503": refusing(503, "SlowDown"),
	"reset":   func(*http.Request) (*http.Response, error) { return nil, syscall.ECONNRESET },
	"timeout": func(*http.Request) (*http.Response, error) { return nil, os.ErrDeadlineExceeded },
	"broken body": func(*http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: http.StatusBadRequest, Body: io.NopCloser(iotest.ErrReader(syscall.ECONNRESET))}, nil
	},
}

// prober runs the probe against new buckets of a target.
type prober struct {
	*world
	// adapt stands between the probe and the target.
	adapt   func(*http.Request) (*http.Response, error)
	buckets atomic.Int64
}

// run fails the request at a position. With isPermanent, it also fails each repetition of that request.
func (p *prober) run(position int, failure roundTripper, isLasting bool) (_ rule.Features, requests int, _ error) {
	var failed string
	transport := func(r *http.Request) (*http.Response, error) {
		requests++
		kind := fmt.Sprint(r.Method, r.URL, len(r.Header))
		if requests == position || isLasting && kind == failed {
			failed = kind
			return failure(r)
		}
		failed = ""
		return p.adapt(r)
	}
	r := p.replication(rule.Rule{Deletes: true})
	r.Target.Endpoint, r.Target.Bucket = p.to().Endpoint, fmt.Sprint("copy-", p.buckets.Add(1))
	from, err := p.from.backend.Bucket(p.t.Context(), bucket)
	if err != nil {
		return rule.Features{}, 0, err
	}
	access := remote.Access{Replication: r, Secret: s3test.SecretKey, Transport: roundTripper(transport)}
	store, err := foreign.New(access, local.Bucket{Backend: p.from.backend, Name: bucket, ID: from.ID}, remote.NewStreams())
	if err != nil {
		return rule.Features{}, 0, err
	}
	findings, err := store.Probe(p.t.Context(), from)
	return findings.Features, requests, err
}

// A single error at any position must change nothing. One that outlasts the repetitions may also fail the probe.
func TestTheProbeTakesNoPassingErrorForAMissingFeature(t *testing.T) {
	t.Parallel()
	for _, encrypts := range []string{"on request", "silently"} {
		t.Run(encrypts, func(t *testing.T) {
			p := &prober{world: newWorld(t, plain)}
			p.from.enableLock()
			p.adapt = func(r *http.Request) (*http.Response, error) {
				switch {
				case encrypts == "silently" && r.Header.Get("X-Amz-Server-Side-Encryption") != "":
					return refusing(http.StatusNotImplemented, "NotImplemented")(r)
				case encrypts == "silently" && r.URL.Query().Has("encryption"):
					return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(defaultEncryption))}, nil
				}
				return p.to().client.Transport.RoundTrip(r)
			}
			want, requests, err := p.run(0, nil, false)
			require.NoError(t, err)
			require.True(t, want.Encrypts() && want.HasLock && want.HasTags && want.HasVersions && !want.NeedsASCII, "%+v", want)
			var runs sync.WaitGroup
			for position := 1; position <= requests; position++ {
				names := slices.Sorted(maps.Keys(passingErrors))
				if longtest.Short() { // the errors take turns
					names = []string{names[position%len(names)]}
				}
				for _, name := range names {
					failure := passingErrors[name]
					got, _, err := p.run(position, failure, false)
					assert.NoError(t, err, "%s at %d", name, position)
					assert.Equal(t, want, got, "%s at %d", name, position)
					runs.Go(func() {
						if got, _, err := p.run(position, failure, true); err == nil {
							assert.Equal(t, want, got, "lasting %s at %d", name, position)
						}
					})
				}
			}
			runs.Wait()
		})
	}
}

func TestAPassingErrorDoesNotHideACatena(t *testing.T) {
	w := newWorld(t, catena)
	for _, status := range []int{408, 429, 500, 502, 503} {
		var requests atomic.Int64
		w.refuseIf(status, "Passing", func(*http.Request) bool { return requests.Add(1) == 1 })
		out, err := w.put(w.replication(rule.Rule{Prefix: fmt.Sprint(status)}))
		require.True(t, err != nil || out.Replication.Target.IsCatena, status)
	}
}
