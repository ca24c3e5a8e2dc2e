package mc

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"catena/cmd/internal/minio/sealed"
	"catena/s3api/access"
	"catena/s3api/audit"
	"catena/s3api/edge"
	"catena/s3api/edge/head"
	"catena/s3api/iam"
	"catena/s3api/iam/query"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/usage"
)

const (
	pathPrefix = "/minio/admin/"
	kmsPrefix  = "/minio/kms/v1/"
	maxBody    = 64 << 10
)

// Config has the parts of a gateway that the adapter calls. All are required, and so is the Health of the edge.
type Config struct {
	Directory  *iam.Directory
	Query      *query.Service
	Authorizer *access.Authorizer
	Cluster    Cluster
	Targets    Targets
	Remotes    Remotes
	Buckets    usage.Store
	LDAP       LDAP
	// PublicMetrics lets anybody scrape.
	PublicMetrics bool
}

type adapter struct {
	Config
	audit   *audit.Log
	logger  *slog.Logger
	health  *edge.Health
	started time.Time
	// decryptions run one at a time, because each takes 64 MiB. turns limits reads and their encoding.
	decryptions, turns *edge.Semaphore
	// counts limits the requests that count buckets. scrapes admits one at a time, and so guards facts.
	counts, scrapes *edge.Semaphore
	facts           *facts
}

// Attach adds the admin routes to the configuration of a server that already has the S3 API.
func Attach(cfg Config, s3 edge.Config) edge.Config {
	a := &adapter{
		Config: cfg, audit: s3.Audit, logger: s3.WithDefaults().Logger, health: s3.Health, started: time.Now(),
		decryptions: edge.NewSemaphore(1, 1), turns: edge.NewSemaphore(2, 1), counts: edge.NewSemaphore(4, 2), scrapes: edge.NewSemaphore(1, 1),
	}
	both := s3
	both.IsExtension = func(h *head.Head) bool { return isAdminRequest(h) || isScrape(h) }
	both.Authorize = func(ctx context.Context, req *edge.Request) (edge.Permit, error) {
		if req.Op != route.Extension {
			return s3.Authorize(ctx, req)
		}
		if isMetricsPath(req.RawPath) {
			return a.admitScrape(ctx, req)
		}
		return a.admit(ctx, req)
	}
	both.Handler = func(ctx context.Context, req *edge.Request) (*edge.Response, error) {
		if req.Op == route.PutBucketReplication {
			ctx = a.withRightToRemotes(ctx, req)
		}
		if req.Op != route.Extension {
			return s3.Handler(ctx, req)
		}
		if isMetricsPath(req.RawPath) {
			return a.serveScrape(ctx, req)
		}
		return a.serve(ctx, req)
	}
	return both
}

// isAdminRequest tells admin requests from those for a bucket named minio. Only admin clients sign for an empty region.
func isAdminRequest(h *head.Head) bool {
	if path, rawQuery, _ := strings.Cut(h.Target, "?"); bucketRoute(h.Method, path, rawQuery) != "" {
		return true
	}
	isBelowAPI := strings.HasPrefix(h.Target, pathPrefix+"v") || strings.HasPrefix(h.Target, kmsPrefix)
	return isBelowAPI && strings.Contains(h.Fields.Get("authorization"), "//s3/aws4_request")
}

// permit collects the decisions on a request for the audit log.
type permit struct {
	log       *audit.Log
	principal string
	endpoint  endpoint
	results   []query.Result
}

// IsAllowed implements edge.Permit.
func (p *permit) IsAllowed() bool { return false }

// Describe implements edge.Permit. Each result gets a line, with the id and the outcome of the whole request.
func (p *permit) Describe(e *audit.Entry) {
	e.Operation, e.Principal = "MinIOAdmin", p.principal
	for i, r := range p.results {
		if i > 0 {
			earlier := *e
			earlier.Received, earlier.Sent = 0, 0
			p.log.Add(&earlier)
		}
		r.Describe(e)
	}
}

// admit finds the endpoint of an authenticated request. Its actions are authorized when they run.
func (a *adapter) admit(ctx context.Context, req *edge.Request) (edge.Permit, error) {
	caller, err := a.Directory.Identify(ctx, req.Principal)
	if err != nil {
		return nil, err
	}
	version, name, _ := strings.Cut(strings.TrimPrefix(req.Path, pathPrefix), "/")
	if onBucket := bucketRoute(req.Method, req.RawPath, req.RawQuery); onBucket != "" {
		version, name = "v3", onBucket
	}
	if ofKMS, ok := strings.CutPrefix(req.Path, kmsPrefix); ok {
		version, name = "v3", "kms/"+ofKMS
	}
	p := &permit{log: a.audit, principal: caller.Principal.ARN, endpoint: endpoints[req.Method+" "+name]}
	switch {
	case req.Principal.Anonymous:
		return p, s3err.New(s3err.AccessDenied)
	case version != "v3": // this status makes newer clients fall back
		return p, failure(http.StatusUpgradeRequired, "XMinioAdminVersionMismatch", "Catena supports only version 3 of MinIO's admin API.")
	case p.endpoint.serve == nil:
		return p, refuse(req, name)
	}
	return p, p.endpoint.checkParams(req, name)
}

func (a *adapter) serve(ctx context.Context, req *edge.Request) (res *edge.Response, err error) {
	p := req.Permit.(*permit)
	credential, err := a.Directory.Lookup(req.Principal.AccessKey, req.Principal.Token)
	if err != nil {
		return nil, err
	}
	c := &call{adapter: a, permit: p, ctx: ctx, req: req, principal: req.Principal, actions: strings.Fields(p.endpoint.actions)}
	if c.body, err = c.readBody(credential.SecretKey); err != nil {
		return nil, err
	}
	run := func(b *query.Batch) error {
		c.Batch = b
		out, err := p.endpoint.serve(c)
		if err == nil {
			res, err = p.endpoint.response(out, credential.SecretKey)
		}
		return err
	}
	batch := query.Call{Principal: req.Principal, Context: c, Turn: a.turns.Turn}
	switch {
	case p.endpoint.has(onCluster):
		err = run(nil)
	case req.Method == http.MethodGet:
		p.results, err = a.Query.View(ctx, batch, run)
	default:
		p.results, err = a.Query.Update(ctx, batch, run)
	}
	if c.question != nil {
		if c.answer, err = c.question(); err != nil {
			return nil, err
		}
		p.results, err = a.Query.Update(ctx, batch, run)
	}
	if err != nil {
		return nil, err
	}
	return res, nil
}

// readBody returns the verified plaintext.
func (c *call) readBody(secret string) ([]byte, error) {
	if c.req.Method == http.MethodGet {
		return nil, nil
	}
	body, err := io.ReadAll(io.LimitReader(c.req.Body, maxBody+1))
	if err != nil {
		return nil, err
	}
	if len(body) > maxBody {
		return nil, invalid("The request is larger than %d bytes.", maxBody)
	}
	if _, err := c.req.Body.Finish(); err != nil || !c.permit.endpoint.has(sealedRequest) {
		return body, err
	}
	release, err := c.decryptions.Turn(c.ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	if body, err = sealed.Open(secret, body); err != nil {
		return nil, invalid("Cannot decrypt the request: %v.", err)
	}
	return body, nil
}

func (e endpoint) response(out any, secret string) (*edge.Response, error) {
	switch {
	case e.has(noContent):
		return edge.NoContent(http.StatusNoContent), nil
	case e.has(appliesConfig): // otherwise mc asks for a restart
		return edge.NoContent(http.StatusOK).Set("x-minio-config-applied", "true"), nil
	case out == nil:
		return edge.NoContent(http.StatusOK), nil
	}
	body, err := encode(out)
	if err == nil && e.has(sealedResponse) {
		body, err = sealed.Seal(secret, body)
	}
	return (&edge.Response{Body: body}).Set("Content-Type", "application/json"), err
}

// plainText is a response that is not JSON.
type plainText string

func encode(out any) ([]byte, error) {
	if text, ok := out.(plainText); ok {
		return []byte(text), nil
	}
	return json.Marshal(out)
}

func failure(status int, code s3err.Code, format string, args ...any) error {
	return &s3err.Error{Code: code, Status: status, Message: fmt.Sprintf(format, args...)}
}

func invalid(format string, args ...any) error {
	return failure(http.StatusBadRequest, "XMinioAdminInvalidArgument", format, args...)
}
