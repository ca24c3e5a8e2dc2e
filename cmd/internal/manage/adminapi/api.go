package adminapi

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"catena/s3api/sigv4"
)

// maxReason limits the reason for a forced start, in bytes.
const maxReason = 500

// Cluster is what the API shows and controls. Its methods may be called from any
// goroutine. They return a *Refusal, ErrUnavailable, ErrRemoved, or an unexpected error.
type Cluster interface {
	Status(context.Context) (Status, error)
	// PreviewFactor returns what a new factor would change. It leaves Effects empty.
	PreviewFactor(ctx context.Context, to int) (FactorChange, error)
	// SetFactor changes the factor.
	SetFactor(ctx context.Context, to int) error
	// Force starts a chain from a replica that may lack acknowledged writes.
	Force(context.Context, ForceRequest) error
	Quarantined
	Scrubber
	Membership
	Coder
	Planner
	Repairer
	Disks
	Backups
	Keyring
	Buckets
	BucketSetup
	Access
	Tracer
}

// ErrUnavailable is returned if the masters have no leader. A retry may succeed.
var ErrUnavailable = errors.New("the masters have no leader: try again in a moment, or see `catena status`")

// ErrRemoved is returned instead of the status by a node that has left the cluster.
var ErrRemoved = errors.New("this node was removed from the cluster: ask another one")

// Refusal is the error for a valid request that the cluster refuses.
type Refusal struct{ Reason string }

// Error implements error.
func (r *Refusal) Error() string { return r.Reason }

// APIConfig configures an API. All fields but AwaitKeys and OnRejection are required.
type APIConfig struct {
	Cluster     Cluster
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
	seen  map[Replay]*seenChanges
	paths []endpoint
	// process is the value of processHeader.
	process    string
	rejections rejectionLog
}

// NewAPI returns an API. It fails if the configuration is incomplete.
func NewAPI(cfg APIConfig) (*API, error) {
	if cfg.Cluster == nil || cfg.Log == nil {
		return nil, errors.New("admin: the API has no cluster or no log")
	}
	sigs, err := newSignatures(cfg.Credentials, cfg.Now)
	if err != nil {
		return nil, err
	}
	a := &API{cfg: cfg, sigs: sigs, seen: newSeen()}
	a.paths, a.process = a.endpoints(), rand.Text()
	return a, nil
}

// problem is an error with an HTTP status.
type problem struct {
	status int
	Problem
}

func (p *problem) Error() string { return p.Message }

func fail(status int, code, format string, args ...any) error {
	return &problem{status, Problem{code, fmt.Sprintf(format, args...)}}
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
	w.Header().Set(processHeader, a.process)
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_, _ = w.Write(append(b, '\n')) // it fails only if the client is gone
}

// authenticate returns the access key and the body of a request that is correctly signed and not a replay.
func (a *API) authenticate(r *http.Request) (access string, body []byte, err error) {
	res, err := a.sigs.check(r)
	if err != nil {
		return "", nil, fail(http.StatusUnauthorized, "unauthorized", "%v", err)
	}
	protectConn(r, true)
	body, err = readBody(r, a.routeOf(r.URL.Path).MaxBody, res.Payload.SHA256)
	if err != nil {
		return "", nil, err
	}
	return res.Principal.AccessKey, body, a.checkReplay(r, res.Signature)
}

func (a *API) serve(ctx context.Context, r *http.Request) (any, error) {
	if a.cfg.AwaitKeys != nil {
		if err := a.cfg.AwaitKeys(ctx); errors.Is(err, ErrUnavailable) {
			return nil, err
		} else if err != nil {
			return nil, fail(http.StatusServiceUnavailable, "keys_unavailable", "this server cannot use its keys: %v", err)
		}
	}
	access, body, err := a.authenticate(r)
	if err != nil {
		a.reportRejection(r, a.problemOf(err))
		return nil, err
	}
	return a.dispatch(ctx, Caller{AccessKey: access, Addr: r.RemoteAddr}, r.Method, r.URL.Path, body)
}

// dispatch handles an authorized request.
func (a *API) dispatch(ctx context.Context, by Caller, method, path string, body []byte) (any, error) {
	e, err := a.find(method, path)
	if err != nil {
		return nil, err
	}
	return e.run(context.WithValue(ctx, callerKey{}, by), by.AccessKey, body)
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
	var refusal *Refusal
	switch {
	case errors.As(err, &p):
		return p
	case errors.As(err, &refusal):
		return &problem{http.StatusConflict, Problem{"refused", refusal.Reason}}
	case errors.Is(err, ErrRemoved):
		return &problem{http.StatusGone, Problem{"removed", err.Error()}}
	case errors.Is(err, ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return &problem{http.StatusServiceUnavailable, Problem{"unavailable", err.Error()}}
	}
	a.cfg.Log.Error("admin request failed", "err", err)
	return &problem{http.StatusInternalServerError, Problem{"internal", err.Error()}}
}

// decodeStrict decodes a body that must be a single JSON object without unknown fields.
func decodeStrict(body []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return fail(http.StatusBadRequest, "bad_request", "invalid JSON body: %s",
			strings.TrimPrefix(err.Error(), "json: "))
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return fail(http.StatusBadRequest, "bad_request", "the body has data after the JSON object")
	}
	return nil
}

func (a *API) status(ctx context.Context, _ string, body []byte) (any, error) {
	if len(body) > 0 {
		return nil, fail(http.StatusBadRequest, "bad_request", "%s accepts no body", OpStatus.Path)
	}
	return a.cfg.Cluster.Status(ctx)
}

func (a *API) factor(ctx context.Context, access string, body []byte) (any, error) {
	var in FactorRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	if in.From < 1 || in.To < 1 {
		return nil, fail(http.StatusBadRequest, "bad_request", "from and to are required and must be at least 1")
	}
	c, err := a.cfg.Cluster.PreviewFactor(ctx, in.To)
	if err != nil {
		return nil, err
	}
	if hasGrown := in.From < c.From && c.From == c.To; c.From != in.From && !hasGrown { // the factor can rise by itself
		return nil, &Refusal{fmt.Sprintf("the factor is now %d, not %d: check the effects again", c.From, in.From)}
	}
	c.Effects = effects(c)
	if c.EndsGrowth && c.To < 3 {
		c.Effects = append(c.Effects, "With this choice, the factor no longer rises to 3 by itself when the cluster has three hosts.")
	}
	var refused error
	if !in.AcceptDataLoss {
		refused = a.checkLowerFactor(ctx, c)
	}
	if r := (*Refusal)(nil); in.DryRun && errors.As(refused, &r) {
		c.Effects = append(c.Effects, "the change needs a confirmation: "+r.Reason)
	}
	if in.DryRun || c.From == c.To && !c.EndsGrowth {
		return c, nil
	}
	if refused != nil {
		return nil, refused
	}
	a.cfg.Log.Warn("changing replication factor", "from", c.From, "to", c.To, "access_key", access)
	if err := a.cfg.Cluster.SetFactor(ctx, in.To); err != nil {
		return nil, err
	}
	c.Changed = c.From != c.To
	return c, nil
}

// checkLowerFactor refuses a lower factor that may lose data. If a disk has returned damaged data, the copies that
// would be removed may be the only intact ones.
func (a *API) checkLowerFactor(ctx context.Context, c FactorChange) error {
	if c.To >= c.From {
		return nil
	}
	var risks []string
	if c.To == 1 {
		risks = append(risks, "with a factor of 1, a lost disk loses its data permanently")
	}
	st, err := a.cfg.Cluster.Status(ctx)
	if err != nil {
		return err
	}
	hadDamage := func(s Store) bool { return s.Space != nil && (s.Space.DamagedReads > 0 || s.Space.Damaged > 0) }
	advice := ": confirm with --i-accept-data-loss"
	if i := slices.IndexFunc(st.Stores, hadDamage); i >= 0 {
		risks = append(risks, fmt.Sprintf("store %s has returned damaged data, and the copies to remove may be the only intact ones", st.Stores[i].ID))
		advice = ": replace its disk first, as `catena status` says, or confirm with --i-accept-data-loss"
	}
	if len(risks) == 0 {
		return nil
	}
	return &Refusal{strings.Join(risks, "; ") + advice}
}

// effects describes what a change of the factor will do.
func effects(c FactorChange) []string {
	if c.From == c.To {
		return []string{fmt.Sprintf("The factor is already %d.", c.To)}
	}
	var out []string
	if c.Grow > 0 {
		out = append(out, fmt.Sprintf("%d chains get new members, one at a time. A new member copies the data from the last one and "+
			"then serves. Reads and writes continue. Each copy takes disk space.", c.Grow))
	}
	if c.Shrink > 0 {
		out = append(out, fmt.Sprintf("%d chains lose members, one at a time, until they have %d. Reads and writes continue. "+
			"The extra copies are removed after --quarantine-grace (by default a day), or at once if the store is full.", c.Shrink, c.To))
	}
	switch c.To {
	case 1:
		out = append(out, "Every object then has a single copy: a lost disk loses its data permanently.")
	case 2:
		out = append(out, "Every object then has two copies. If a disk is lost, some objects can be neither read nor written until another disk "+
			"has copies of them. With fewer than three disks, the loss of one can stop the cluster for good, because it needs most of its masters.")
	default:
		out = append(out, fmt.Sprintf("Every object then has %d copies. A write is acknowledged when all serving members have "+
			"synced it; a chain with fewer than %d accepts no writes.", c.To, c.MinAck))
	}
	return out
}

func (a *API) force(ctx context.Context, access string, body []byte) (any, error) {
	var in ForceRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	switch {
	case in.Chain == 0 || in.Epoch.IsZero() || in.Replica == Replica{}:
		return nil, fail(http.StatusBadRequest, "bad_request", "chain, epoch and replica are required")
	case !in.AcceptDataLoss:
		return nil, &Refusal{"a forced start may lose acknowledged writes: confirm with --i-accept-data-loss"}
	}
	if err := checkReason(in.Reason); err != nil {
		return nil, err
	}
	in.Reason = fmt.Sprintf("%s (by %s, %s)", strings.TrimSpace(in.Reason), access, a.cfg.Now().UTC().Format(time.RFC3339))
	log := a.cfg.Log.With("chain", in.Chain, "epoch", in.Epoch.String(), "replica", in.Replica.String(),
		"reason", in.Reason, "access_key", access)
	log.Warn("forcing start of a chain; acknowledged writes may be lost")
	if err := a.cfg.Cluster.Force(ctx, in); err != nil {
		log.Warn("forced start failed", "err", err)
		return nil, err
	}
	log.Warn("forced start recorded")
	return ForceResponse{Recorded: in.Reason}, nil
}

// checkReason checks that a reason is short printable text.
func checkReason(s string) error {
	bad := func(why string) error { return fail(http.StatusBadRequest, "bad_request", "the reason %s", why) }
	switch {
	case strings.TrimSpace(s) == "":
		return bad("is missing; it is kept permanently")
	case len(s) > maxReason:
		return bad(fmt.Sprintf("has %d bytes, at most %d", len(s), maxReason))
	case !utf8.ValidString(s) || strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }):
		return bad("has unprintable characters")
	}
	return nil
}
