package listener

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/sigv4"
)

// APIConfig configures an API. All fields but AwaitKeys and OnRejection are required.
type APIConfig struct {
	// Handlers has the operations to serve.
	Handlers    []Handler
	Credentials sigv4.CredentialStore
	Now         func() time.Time
	Log         *slog.Logger
	// AwaitKeys returns why Credentials cannot be used yet.
	AwaitKeys func(context.Context) error
	// OnRejection is called for each request that fails authentication.
	OnRejection func(Rejection)
}

// API serves the paths below /v1/ of the admin listener. Requests must be signed with the
// cluster's keys.
type API struct {
	cfg   APIConfig
	sigs  signatures
	seen  map[adminapi.Replay]*seenChanges
	paths []endpoint
	// process is the value of adminapi.ProcessHeader.
	process    string
	rejections rejectionLog
}

// NewAPI returns an API. It fails if the configuration is incomplete.
func NewAPI(cfg APIConfig) (*API, error) {
	if len(cfg.Handlers) == 0 || cfg.Log == nil {
		return nil, errors.New("admin: the API has no handlers or no log")
	}
	sigs, err := newSignatures(cfg.Credentials, cfg.Now)
	if err != nil {
		return nil, err
	}
	return &API{cfg: cfg, sigs: sigs, seen: newSeen(), paths: newEndpoints(cfg.Handlers), process: rand.Text()}, nil
}

// problem is an error with an HTTP status.
type problem struct {
	status int
	adminapi.Problem
}

func (p *problem) Error() string { return p.Message }

func fail(status int, code, format string, args ...any) error {
	return &problem{status, adminapi.Problem{Code: code, Message: fmt.Sprintf(format, args...)}}
}

// ServeHTTP implements http.Handler. It checks the signature before it looks at the path or
// reads the body.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), apiTimeout)
	defer cancel()
	out, err := a.serve(ctx, r)
	status := http.StatusOK
	if err != nil {
		p := a.problemOf(err)
		status, out = p.status, p.Problem
		if status == http.StatusUnauthorized {
			w.Header().Set("WWW-Authenticate", "AWS4-HMAC-SHA256")
		}
	}
	b, err := json.Marshal(out)
	if err != nil {
		a.cfg.Log.Error("cannot encode admin response", "err", err)
		http.Error(w, "internal error", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set(adminapi.ProcessHeader, a.process)
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_, _ = w.Write(append(b, '\n')) // it fails only if the client is gone
}

// authenticate returns the access key and the body of a request that is correctly signed and not a replay.
func (a *API) authenticate(ctx context.Context, r *http.Request) (access string, body []byte, err error) {
	res, err := a.sigs.check(ctx, r)
	if errors.Is(err, errPaced) {
		return "", nil, err
	}
	if err != nil {
		return "", nil, fail(http.StatusUnauthorized, "unauthorized", "%v", err)
	}
	route := a.routeOf(r.URL.Path)
	if _, isToken := adminapi.TokenID(res.Principal.AccessKey); isToken != route.IsForTokens {
		return "", nil, fail(http.StatusUnauthorized, "unauthorized", "a token signs %s, and the admin credentials sign all other requests", adminapi.OpWithToken.Path)
	}
	if !route.IsForTokens { // the holder of a used token must not keep the operator out
		protectConn(r, true)
	}
	body, err = readBody(r, route.MaxBody, res.Payload.SHA256)
	if err != nil {
		return "", nil, err
	}
	return res.Principal.AccessKey, body, a.checkReplay(r, res.Signature)
}

func (a *API) serve(ctx context.Context, r *http.Request) (any, error) {
	if a.cfg.AwaitKeys != nil {
		if err := a.cfg.AwaitKeys(ctx); errors.Is(err, adminapi.ErrUnavailable) {
			return nil, err
		} else if err != nil {
			return nil, fail(http.StatusServiceUnavailable, "keys_unavailable", "this server cannot use its keys: %v", err)
		}
	}
	access, body, err := a.authenticate(ctx, r)
	if err != nil {
		a.reportRejection(r, a.problemOf(err))
		return nil, err
	}
	return a.dispatch(ctx, adminapi.Caller{AccessKey: access, Addr: r.RemoteAddr}, r.Method, r.URL.Path, body)
}

// dispatch handles an authorized request.
func (a *API) dispatch(ctx context.Context, by adminapi.Caller, method, path string, body []byte) (any, error) {
	e, err := a.find(method, path)
	if err != nil {
		return nil, err
	}
	return e.run(context.WithValue(ctx, callKey{}, Call{Caller: by, Log: a.cfg.Log, Time: a.cfg.Now()}), body)
}

// readBody reads a body with the given SHA-256.
func readBody(r *http.Request, limit int, sum [sha256.Size]byte) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(r.Body, int64(limit)+1))
	switch {
	case err != nil:
		return nil, fail(http.StatusBadRequest, "bad_request", "cannot read the body: %v", err)
	case len(body) > limit:
		return nil, fail(http.StatusRequestEntityTooLarge, "too_large", "the body has more than %d bytes", limit)
	case sha256.Sum256(body) != sum:
		return nil, fail(http.StatusUnauthorized, "unauthorized", "%v", errBody)
	}
	return body, nil
}

func (a *API) problemOf(err error) *problem {
	var p *problem
	var refusal *adminapi.Refusal
	switch {
	case errors.As(err, &p):
		return p
	case errors.As(err, &refusal):
		return &problem{http.StatusConflict, adminapi.Problem{Code: "refused", Message: refusal.Reason, Cause: refusal.Cause}}
	case errors.Is(err, adminapi.ErrRemoved):
		return &problem{http.StatusGone, adminapi.Problem{Code: "removed", Message: err.Error()}}
	case errors.Is(err, adminapi.ErrUnavailable):
		return &problem{http.StatusServiceUnavailable, adminapi.Problem{Code: "unavailable", Message: err.Error()}}
	case errors.Is(err, context.DeadlineExceeded):
		return a.problemOf(adminapi.Unconfirmed(err.Error()))
	}
	a.cfg.Log.Error("admin request failed", "err", err)
	return &problem{http.StatusInternalServerError, adminapi.Problem{Code: "internal", Message: err.Error()}}
}

// WithoutKeys returns the handler of /v1/ for a node that cannot check signatures.
func WithoutKeys() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		respond(w, http.StatusNotFound, "a node with only the role objectd lacks the keys: ask a master or a gateway")
	})
}
