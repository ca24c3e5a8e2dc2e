package query

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"time"

	"catena/s3api/iam"
	"catena/s3api/iam/webid"
	"catena/s3api/policy"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
	"catena/s3api/stage"
)

const callTimeout = 20 * time.Second

// Config configures a Service. Only Directory is required.
type Config struct {
	Directory *iam.Directory
	Now       func() time.Time
	Logger    *slog.Logger
	// HTTPClient fetches keys from the first account's identity providers. Other accounts get a
	// client that reaches only public addresses.
	HTTPClient *http.Client
	// IssuerAccess is how one of the first account's providers is reached instead.
	IssuerAccess webid.Access
	// Providers let people sign in.
	Providers Providers
}

// Validate returns an error if a field is missing or invalid.
func (c Config) Validate() error {
	if c.Directory == nil {
		return errors.New("query: no directory")
	}
	return c.IssuerAccess.Validate()
}

// Service executes calls. It is safe for concurrent use.
type Service struct {
	dir       *iam.Directory
	now       func() time.Time
	verifier  *webid.Verifier
	providers Providers
}

// New returns a service.
func New(cfg Config) (*Service, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	log := cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	verifier := webid.NewVerifier(cfg.HTTPClient, cfg.Now, log)
	verifier.SetAccess(cfg.IssuerAccess)
	return &Service{dir: cfg.Directory, now: cfg.Now, verifier: verifier, providers: cfg.Providers}, nil
}

// Call is a request whose signature, if it has one, has been verified.
type Call struct {
	Principal sigv4.Principal
	// AsRoot is the id of an account. The admin API sets it instead of Principal, to act as its root.
	AsRoot string
	// Service is the service in the signature: "iam" or "sts". It is empty without a signature.
	Service string
	Params  url.Values
	// Context supplies the condition keys of the connection, such as aws:SourceIp. It may be nil.
	Context   policy.Context
	RequestID string
	// Turn is optional. A call can take milliseconds, also without a key, so it works in turns. Transactions run one at a time anyway.
	Turn stage.Turn
}

// Result is the response to a call, and what the audit log records about it. After an error, Body
// is nil and the other fields are set as far as they are known.
type Result struct {
	Body                        []byte
	Principal, Action, Resource string
	Decision                    policy.Decision

	params    map[string]string
	issuedKey string
	person    string
}

// Do executes a call. Errors are of type *s3err.Error.
func (s *Service) Do(ctx context.Context, call Call) (Result, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	name := call.Params.Get("Action")
	a, ok := actions[name]
	if !ok || call.Service != "" && call.Service != a.api.name {
		return Result{}, iam.Errorf(iam.InvalidAction, "The action %.64q is not supported by this service.", name)
	}
	r := &request{Service: s, ctx: ctx, call: call, action: a, result: Result{Action: a.api.name + ":" + name}}
	if err := r.serve(); err != nil {
		return r.result, s3err.From(err)
	}
	r.result.Body = response(a, r.out, call.RequestID)
	r.result.issuedKey = r.issued
	return r.result, nil
}

// request is the state of one call.
type request struct {
	*Service
	ctx    context.Context
	call   Call
	action action
	params params
	result Result
	attempt
}

// attempt is the part of a request that is discarded when its transaction conflicts.
type attempt struct {
	snapshot *iam.Snapshot
	tx       *iam.Tx // nil unless the action writes
	caller   *iam.Identity
	// target is a private copy of the entity that the action works on, or nil if there is none.
	// If the entity does not exist, missing is set and target is built from the parameters.
	target  *iam.Entity
	missing bool
	keys    policy.Keys // the condition keys of the action
	// claims has the keys, in lower case, of a web identity's claims that only the trust policy sees.
	claims  map[string][]string
	session iam.Session // the session that an STS action issues
	issued  string      // the id of the key that the action creates
	out     fragment
}

// serve runs the action in a snapshot or a transaction.
func (r *request) serve() error {
	caller, err := r.authenticate()
	if err != nil {
		return err
	}
	isPerson, err := r.selectsPerson()
	if err != nil {
		return err
	}
	if isPerson {
		r.action = personByToken
	}
	if err := r.inTurn(r.readParams); err != nil {
		return err
	}
	if r.action.mode == writes {
		return r.dir.Update(r.ctx, caller, func(tx *iam.Tx) error { return r.run(tx.Snapshot, tx) })
	}
	snapshot, err := r.latest()
	if err != nil {
		return err
	}
	return r.run(snapshot, nil)
}

func (r *request) inTurn(f func() error) error { return r.call.Turn.Do(r.ctx, f) }

func (r *request) readParams() (err error) {
	if r.params, err = parseParams(r.action, r.call.Params); err == nil {
		r.result.params = r.params.audited()
	}
	return err
}

// authenticate refuses invalid callers before they cost a read. It returns nil if the call needs no key.
func (r *request) authenticate() (*iam.Identity, error) {
	switch {
	case r.call.AsRoot != "" || r.action.access.isUnsigned():
		return nil, nil
	case r.call.Principal.Anonymous:
		return nil, r.refuse("the request is not signed")
	}
	caller, err := r.dir.Identify(r.ctx, r.call.Principal)
	if err == nil {
		r.result.Principal = caller.Principal.ARN
	}
	return caller, err
}

func (r *request) latest() (*iam.Snapshot, error) {
	if !r.action.access.isUnsigned() {
		return r.dir.Latest(r.ctx)
	}
	r.dir.Reload(r.ctx) // has a rate limit, unlike Latest
	return r.dir.Current(r.ctx)
}

// run identifies the caller, resolves the target, authorizes the action and calls its handler. Every
// action goes through run, so none can skip a step.
func (r *request) run(snapshot *iam.Snapshot, tx *iam.Tx) error {
	r.attempt = attempt{snapshot: snapshot, tx: tx, keys: policy.Keys{}}
	if err := r.identify(); err != nil {
		return err
	}
	if tx != nil {
		return r.execute()
	}
	return r.inTurn(r.execute)
}

// execute is run for a caller that has been identified.
func (r *request) execute() error {
	if err := r.action.resolve(r); err != nil {
		return err
	}
	if err := r.authorize(); err != nil {
		return err
	}
	if r.missing {
		return notFound(string(r.target.Kind), r.target.Name)
	}
	return r.action.handle(r)
}

func (r *request) identify() (err error) {
	switch {
	case r.action.access == byWebToken:
		return r.identifyByWebToken()
	case r.action.access == byProvider:
		return r.identifyByProvider()
	case r.call.AsRoot != "":
		r.caller, err = r.snapshot.IdentityOf(iam.RootARN(r.call.AsRoot))
	default:
		r.caller, err = r.snapshot.Identify(r.call.Principal)
	}
	if err == nil {
		r.result.Principal = r.caller.Principal.ARN
	}
	return err
}

// account returns the caller's account.
func (r *request) account() string { return r.caller.Principal.Account }

// save stores the changed target.
func (r *request) save() error { return r.tx.Put(r.target) }

func notFound(kind, name string) error {
	return iam.Errorf(iam.NoSuchEntity, "The %s %s cannot be found.", kind, name)
}

func overQuota(name string, limit int) error {
	return iam.Errorf(iam.LimitExceeded, "Cannot exceed quota for %s: %d.", name, limit)
}
