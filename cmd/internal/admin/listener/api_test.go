package listener

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/edge/head"
	"catena/s3api/sigv4"
)

// fakeCluster has a factor, which only a request that names it can change.
type fakeCluster struct {
	factor int
	err    error
}

func (f *fakeCluster) status(context.Context, adminapi.NoBody) (adminapi.Status, error) {
	return adminapi.Status{Factor: f.factor}, f.err
}

func (f *fakeCluster) setFactor(_ context.Context, in adminapi.FactorRequest) (adminapi.FactorChange, error) {
	if in.From != f.factor {
		return adminapi.FactorChange{}, &adminapi.Refusal{Reason: fmt.Sprintf("the factor is now %d, not %d", f.factor, in.From)}
	}
	f.factor = in.To
	return adminapi.FactorChange{Changed: true}, f.err
}

// accept returns a handler for which every valid request succeeds.
func accept[In, Out any](op adminapi.Operation[In, Out]) Handler {
	return Bind(op, func(context.Context, In) (out Out, err error) { return out, nil })
}

func (f *fakeCluster) handlers() []Handler {
	return []Handler{
		Bind(adminapi.OpStatus, f.status), Bind(adminapi.OpFactor, f.setFactor), accept(adminapi.OpForce), accept(adminapi.OpIAM), accept(adminapi.OpObject), accept(adminapi.OpFsck),
		accept(adminapi.OpQuarantine), accept(adminapi.OpDrop), accept(adminapi.OpScrub), accept(adminapi.OpTrust), accept(adminapi.OpToken), accept(adminapi.OpUpgrade), accept(adminapi.OpPlan),
	}
}

type oneKey struct{}

func (oneKey) Lookup(key, token string) (sigv4.Credential, error) {
	return sigv4.Static{"OPERATOR": {SecretKey: "hush-hush-77"}}.Lookup(key, token)
}

var noon = time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)

func newTestAPI(t *testing.T, c *fakeCluster, log io.Writer) *API {
	return serveHandlers(t, log, c.handlers()...)
}

func serveHandlers(t *testing.T, log io.Writer, handlers ...Handler) *API {
	t.Helper()
	a, err := NewAPI(APIConfig{Handlers: handlers, Credentials: oneKey{}, Now: func() time.Time { return noon }, Log: slog.New(slog.NewTextHandler(log, nil))})
	require.NoError(t, err)
	return a
}

func operatorKey() sigv4.Signer {
	return sigv4.Signer{AccessKey: "OPERATOR", SecretKey: "hush-hush-77", Service: adminapi.Service, Time: noon}
}

func sum(body string) string {
	s := sha256.Sum256([]byte(body))
	return hex.EncodeToString(s[:])
}

// signed returns a request with a signature by s over the arguments.
func signed(s sigv4.Signer, method, target, payload, body string) *http.Request {
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	fields, _ := s.Header(sigv4.Unsigned{Method: method, Target: target, Host: r.Host}, payload)
	for _, f := range fields {
		r.Header.Set(f.Name, f.Value)
	}
	return r
}

func ask(h http.Handler, r *http.Request) (int, adminapi.Problem, string) {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	var p adminapi.Problem
	_ = json.Unmarshal(w.Body.Bytes(), &p)
	return w.Code, p, w.Body.String()
}

// Every path below /v1/ requires a signature over method, path and body. It must be recent, in
// the header, for this service, and made with the cluster's keys.
func TestEveryRequestNeedsASignature(t *testing.T) {
	c := &fakeCluster{factor: 3}
	h := newMux(func() Config { x := config(alwaysReady); x.API = newTestAPI(t, c, io.Discard); return x }(), false)
	body := `{"from":3,"to":2}`
	good := operatorKey()
	other := func(change func(*sigv4.Signer)) sigv4.Signer { s := good; change(&s); return s }
	presigned := good.Presign(sigv4.Unsigned{Method: "POST", Target: adminapi.OpFactor.Path, Host: "example.com", Fields: head.Fields{}}, time.Minute)
	tampered := signed(good, "POST", adminapi.OpFactor.Path, sum(body), body)
	tampered.Body = io.NopCloser(strings.NewReader(`{"from":3,"to":1,"accept_data_loss":true}`))
	moved := signed(good, "POST", adminapi.OpForce.Path, sum(body), body)
	moved.URL.Path, moved.RequestURI = adminapi.OpFactor.Path, adminapi.OpFactor.Path
	elsewhere := signed(good, "POST", adminapi.OpFactor.Path, sum(body), body)
	elsewhere.Host = "evil.example:80"
	for name, r := range map[string]*http.Request{
		"no signature":      httptest.NewRequest("POST", adminapi.OpFactor.Path, strings.NewReader(body)),
		"no signature, GET": httptest.NewRequest("GET", adminapi.OpStatus.Path, nil),
		"no signature, 404": httptest.NewRequest("GET", "/v1/nothing", nil),
		"made for S3":       signed(other(func(s *sigv4.Signer) { s.Service = "s3" }), "POST", adminapi.OpFactor.Path, sum(body), body),
		"unknown key":       signed(other(func(s *sigv4.Signer) { s.AccessKey = "STRANGER" }), "POST", adminapi.OpFactor.Path, sum(body), body),
		"wrong secret":      signed(other(func(s *sigv4.Signer) { s.SecretKey = "hush-hush-78" }), "POST", adminapi.OpFactor.Path, sum(body), body),
		"old":               signed(other(func(s *sigv4.Signer) { s.Time = noon.Add(-16 * time.Minute) }), "POST", adminapi.OpFactor.Path, sum(body), body),
		"from the future":   signed(other(func(s *sigv4.Signer) { s.Time = noon.Add(24 * time.Hour) }), "POST", adminapi.OpFactor.Path, sum(body), body),
		"body not signed":   signed(good, "POST", adminapi.OpFactor.Path, "UNSIGNED-PAYLOAD", body),
		"body streamed":     signed(good, "POST", adminapi.OpFactor.Path, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", body),
		"another body":      tampered,
		"another path":      moved,
		"another host":      elsewhere,
		"in the URL":        httptest.NewRequest("POST", presigned, strings.NewReader(body)),
		"a query beside it": signed(good, "POST", adminapi.OpFactor.Path+"?a=b", sum(body), body),
		"basic": func() *http.Request {
			r := httptest.NewRequest("GET", adminapi.OpStatus.Path, nil)
			r.SetBasicAuth("OPERATOR", "hush-hush-77")
			return r
		}(),
		"signature version2": httptest.NewRequest("GET", adminapi.OpStatus.Path+"?AWSAccessKeyId=OPERATOR&Expires=9999999999&Signature=x", nil),
	} {
		code, p, text := ask(h, r)
		require.Equal(t, http.StatusUnauthorized, code, name)
		require.Equal(t, "unauthorized", p.Code, name)
		require.NotEmpty(t, p.Message, name)
		require.NotContains(t, text, "hush", name)
		require.Equal(t, 3, c.factor, name)
	}
	code, _, text := ask(h, signed(good, "POST", adminapi.OpFactor.Path, sum(body), body))
	require.Equal(t, 200, code, text)
	require.Equal(t, 2, c.factor)
	late := other(func(s *sigv4.Signer) { s.Time = noon.Add(time.Second) })
	code, p, _ := ask(h, signed(late, "POST", adminapi.OpFactor.Path, sum(body), body))
	require.Equal(t, 409, code, "signed again, it is refused because the factor has changed")
	require.Contains(t, p.Message, "the factor is now 2, not 3")
}

// The API read 64 KiB of each body before it looked at the signature.
func TestNoBodyIsReadWithoutASignature(t *testing.T) {
	r := signed(operatorKey(), "POST", adminapi.OpFactor.Path, sum(""), "")
	r.Header.Set("Authorization", strings.Replace(r.Header.Get("Authorization"), "OPERATOR", "STRANGER", 1))
	r.Body = io.NopCloser(iotest.ErrReader(errors.New("read")))
	code, _, text := ask(newTestAPI(t, &fakeCluster{factor: 3}, io.Discard), r)
	require.Equal(t, 401, code, text)
}

// An attacker cannot repeat a change that it has recorded, even if the factor is again the one
// that the change names. Requests are identified by signed values only, so that another
// spelling of the signature does not help.
func TestRecordedChangeCannotBeRepeated(t *testing.T) {
	now := noon
	c := &fakeCluster{factor: 3}
	a, err := NewAPI(APIConfig{Handlers: c.handlers(), Credentials: oneKey{}, Now: func() time.Time { return now }, Log: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	body := `{"from":3,"to":2}`
	code, _, text := ask(a, signed(operatorKey(), "PUT", adminapi.OpFactor.Path, sum(body), body))
	require.Equal(t, 200, code, text)
	c.factor = 3
	for _, spell := range []func(string) string{
		func(s string) string { return s },
		nil, // another nonce, which the signature does not cover
		func(s string) string { return strings.ReplaceAll(s, ", ", ",  ") },
		func(s string) string {
			i := strings.Index(s, "Signature=") + len("Signature=")
			return s[:i] + strings.ToUpper(s[i:])
		},
	} {
		r := signed(operatorKey(), "PUT", adminapi.OpFactor.Path, sum(body), body)
		if spell == nil {
			r.Header.Set(adminapi.NonceHeader, "1")
			code, _, _ := ask(a, r)
			require.Equal(t, 401, code)
			continue
		}
		r.Header.Set("Authorization", spell(r.Header.Get("Authorization")))
		code, p, _ := ask(a, r)
		require.Equal(t, 409, code)
		require.Contains(t, p.Message, "was already made")
		require.Equal(t, 3, c.factor)
	}
	code, _, _ = ask(a, signed(operatorKey(), "GET", adminapi.OpStatus.Path, sum(""), ""))
	require.Equal(t, 200, code)
	code, _, _ = ask(a, signed(operatorKey(), "GET", adminapi.OpStatus.Path, sum(""), ""))
	require.Equal(t, 200, code, "a read may be repeated")
	now = noon.Add(time.Hour)
	require.NoError(t, a.seen[adminapi.ReplayChanges].add([32]byte{}, now))
	require.Len(t, a.seen[adminapi.ReplayChanges].at, 1, "expired changes are forgotten")
}

func TestNoPathsBelowV1WithoutAnAPI(t *testing.T) {
	code, _ := get(newMux(config(nil), false), "GET", adminapi.OpStatus.Path)
	require.Equal(t, 404, code)
}

func TestBadRequests(t *testing.T) {
	replica := `"replica":"0102030405060708090a0b0c0d0e0f10/1"`
	for _, tt := range []struct {
		method, path, body string
		status             int
		want               string
	}{
		{"GET", "/v1/nothing", "", 404, "unknown path"},
		{"GET", adminapi.OpFactor.Path, "", 405, "does not support GET"},
		{"DELETE", adminapi.OpStatus.Path, "", 405, "does not support DELETE"},
		{"GET", adminapi.OpStatus.Path, "{}", 400, "accepts no body"},
		{"POST", adminapi.OpFactor.Path, "", 400, "invalid JSON body: EOF"},
		{"POST", adminapi.OpFactor.Path, `{"from":3,"to":2,"force":true}`, 400, `unknown field "force"`},
		{"POST", adminapi.OpFactor.Path, `{"from":3,"to":2}{}`, 400, "data after"},
		{"POST", adminapi.OpFactor.Path, `{"from":3,"to":"2"}`, 400, "cannot unmarshal string"},
		{"POST", adminapi.OpFactor.Path, `{"from":3,"to":2.5}`, 400, "cannot unmarshal"},
		{"POST", adminapi.OpFactor.Path, `{"to":2}`, 400, "from and to are required"},
		{"POST", adminapi.OpFactor.Path, `{"from":3,"to":-1}`, 400, "from and to are required"},
		{"POST", adminapi.OpFactor.Path, strings.Repeat(" ", adminapi.DefaultMaxBody+1), 413, "more than 65536 bytes"},
		{"PUT", adminapi.OpForce.Path, "{}", 405, "does not support PUT"},
		{"POST", adminapi.OpForce.Path, "{}", 400, "chain, epoch and replica are required"},
		{"POST", adminapi.OpForce.Path, `{"chain":1,"epoch":{"n":4},"replica":"x"}`, 400, "replica must be STORE/INCARNATION"},
		{"POST", adminapi.OpForce.Path, `{"chain":1,"epoch":{"n":4},` + replica + `,"reason":"gone"}`, 409, "--i-accept-data-loss"},
		{"POST", adminapi.OpForce.Path, `{"chain":1,"epoch":{"n":4},` + replica + `,"accept_data_loss":true}`, 400, "the reason is missing"},
		{"POST", adminapi.OpForce.Path, `{"chain":1,"epoch":{"n":4},` + replica + `,"accept_data_loss":true,"reason":"a\nb"}`, 400, "unprintable"},
		{"POST", adminapi.OpForce.Path, `{"chain":1,"epoch":{"n":4},` + replica + `,"accept_data_loss":true,"reason":"` + strings.Repeat("x", 501) + `"}`, 400, "at most 500"},
		{"POST", adminapi.OpQuarantine.Path, `{"max":10001}`, 400, "max must be between 0 and 10000"},
		{"POST", adminapi.OpQuarantine.Path, `{"store":"d1"}`, 400, "store must be 32 hex digits"},
		{"POST", adminapi.OpQuarantine.Path, `{"chunk":"12"}`, 400, "chunk must be BLOB:ORDINAL"},
		{"POST", adminapi.OpDrop.Path, `{}`, 400, "want either all"},
		{"POST", adminapi.OpDrop.Path, `{"all":true,"chain":7}`, 400, "want either all"},
		{"POST", adminapi.OpPlan.Path, `{"action":"empty"}`, 400, "unknown action"},
		{"POST", adminapi.OpScrub.Path, `{}`, 400, "id must be"},
		{"POST", adminapi.OpScrub.Path, `{"id":"a\n"}`, 400, "id must be"},
		{"POST", adminapi.OpToken.Path, `{"roles":["master"]}`, 400, "lifetime"},
		{"POST", adminapi.OpToken.Path, `{"ttl_seconds":4611686018427387904,"roles":["master"]}`, 400, "between 1s and"},
		{"POST", adminapi.OpToken.Path, `{"ttl_seconds":1}`, 400, "needs a role"},
		{"POST", adminapi.OpToken.Path, `{"ttl_seconds":1,"roles":["server"]}`, 400, "unknown role"},
		{"POST", adminapi.OpUpgrade.Path, `{"without":["x"]}`, 400, "not the id of a node"},
		{"POST", adminapi.OpUpgrade.Path, "", 200, ""},
		{"POST", adminapi.OpScrub.Path, `{"id":"a1"}`, 200, ""},
		{"POST", adminapi.OpIAM.Path, strings.Repeat(" ", adminapi.DefaultMaxBody) + `{"action":"ListUsers"}`, 200, ""},
	} {
		c := &fakeCluster{factor: 3}
		code, p, text := ask(newTestAPI(t, c, io.Discard), signed(operatorKey(), tt.method, tt.path, sum(tt.body), tt.body))
		require.Equal(t, tt.status, code, "%s %s %.60s: %s", tt.method, tt.path, tt.body, text)
		require.Contains(t, p.Message, tt.want)
		require.Equal(t, 3, c.factor)
	}
}

func TestHTTPStatusOfClusterErrors(t *testing.T) {
	for err, want := range map[error]int{adminapi.ErrUnavailable: 503, context.DeadlineExceeded: 503, errors.New("odd"): 500, &adminapi.Refusal{Reason: "no"}: 409} {
		code, _, _ := ask(newTestAPI(t, &fakeCluster{err: err}, io.Discard), signed(operatorKey(), "GET", adminapi.OpStatus.Path, sum(""), ""))
		require.Equal(t, want, code, err)
	}
}

func TestTheClientBlamesTheMastersOnlyIfTheServerDoes(t *testing.T) {
	for cause, want := range map[error]string{
		adminapi.ErrUnavailable:                     "the masters have no leader",
		context.DeadlineExceeded:                    "the request was not confirmed.*may still take effect",
		adminapi.Temporary(errors.New("it starts")): "it starts",
	} {
		srv := httptest.NewServer(newTestAPI(t, &fakeCluster{err: cause}, io.Discard))
		t.Cleanup(srv.Close)
		client := adminapi.Client{Addr: strings.TrimPrefix(srv.URL, "http://"), Access: "OPERATOR", Secret: "hush-hush-77", Now: func() time.Time { return noon }}
		_, err := adminapi.OpStatus.Call(t.Context(), client, nil)
		require.ErrorIs(t, err, adminapi.ErrUnavailable)
		require.Regexp(t, "^"+want, err.Error())
	}
}

// The server accepts the client's signature over a real connection.
func TestClient(t *testing.T) {
	c := &fakeCluster{factor: 3}
	srv := httptest.NewServer(newTestAPI(t, c, io.Discard))
	defer srv.Close()
	client := adminapi.Client{Addr: strings.TrimPrefix(srv.URL, "http://"), Access: "OPERATOR", Secret: "hush-hush-77", Now: func() time.Time { return noon }}
	st, err := adminapi.OpStatus.Call(t.Context(), client, nil)
	require.NoError(t, err)
	require.Equal(t, 3, st.Factor)
	look, err := adminapi.OpFactor.Call(t.Context(), client, adminapi.FactorRequest{From: 3, To: 2})
	require.NoError(t, err)
	require.True(t, look.Changed)
	require.Equal(t, 2, c.factor)
	var no *adminapi.Refusal
	_, err = adminapi.OpFactor.Call(t.Context(), client, adminapi.FactorRequest{From: 3, To: 7})
	require.ErrorAs(t, err, &no)
	c.err = adminapi.ErrUnavailable
	_, err = adminapi.OpStatus.Call(t.Context(), client, nil)
	require.ErrorIs(t, err, adminapi.ErrUnavailable)
	client.Secret = "hush-hush-78"
	_, err = adminapi.OpStatus.Call(t.Context(), client, nil)
	require.ErrorContains(t, err, "does not accept the keys: SignatureDoesNotMatch")
	require.NotContains(t, err.Error(), "hush")
}
