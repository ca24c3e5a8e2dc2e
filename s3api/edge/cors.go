package edge

import (
	"context"
	"errors"
	"time"

	"catena/s3api/cors"
	"catena/s3api/edge/head"
	"catena/s3api/route"
	"catena/s3api/s3err"
	"catena/s3api/stage"
)

// Anybody can send an Origin with any bucket name, and even a refusal needs the rules of that bucket. So reads of rules are
// limited. Only a few run at once, client networks take turns, and a request that waits for one loses its slot when another
// request needs it. A request without a slot gets only cached rules.
const (
	maxCORSReads = 16
	// corsTimeout limits the wait for a turn and the read together.
	corsTimeout = 3 * time.Second
	// cheapCORS is the number of comparisons that need no turn. The costliest rules take a millisecond.
	cheapCORS = 2000
)

var errNoSlot = errors.New("edge: request has no slot")

// CORSSource provides the CORS rules of buckets. Its methods must be safe for concurrent use.
type CORSSource interface {
	// Cached returns the rules of a bucket if they are available without waiting.
	Cached(bucket string) (rules cors.Rules, ok bool)
	// Get returns the rules of a bucket. A missing bucket has none.
	Get(ctx context.Context, bucket string) (cors.Rules, error)
}

// preflight answers an OPTIONS request. Browsers send it without credentials, so it is neither authenticated nor
// authorized. All refusals are the same, so that they do not reveal whether the bucket exists.
func (ex *exchange) preflight() (*Response, error) {
	req, err := cors.ParseRequest(ex.h.Method, ex.h.Fields)
	if err != nil {
		return nil, err
	}
	headers, err := ex.matchCORS(req)
	if err != nil {
		return nil, s3err.New(s3err.ServiceUnavailable).WithCause(err)
	}
	resp := &Response{}
	for _, h := range headers {
		resp.Set(h.Name, h.Value)
	}
	if resp.Header == nil {
		return nil, s3err.New(s3err.AccessForbidden).With("Method", req.Method)
	}
	return resp, nil
}

// corsHeaders returns the headers that allow a page to read the response, including an error.
func (ex *exchange) corsHeaders() []head.Field {
	if ex.h.Method == "OPTIONS" || !ex.h.Fields.Has("origin") {
		return nil
	}
	req, err := cors.ParseRequest(ex.h.Method, ex.h.Fields)
	if err != nil {
		return nil
	}
	headers, err := ex.matchCORS(req)
	if err != nil { // a cache would keep blocking the page after the rules are available again
		return []head.Field{{Name: "Cache-Control", Value: "no-store"}}
	}
	return headers
}

// matchCORS returns the headers that the rules of the request's bucket give it, or nil.
func (ex *exchange) matchCORS(req cors.Request) (headers []head.Field, err error) {
	rules, err := ex.corsRules()
	if len(rules) == 0 {
		rules = cors.AllowOrigins(ex.srv.cfg.CORSOrigins)
	}
	switch {
	case err != nil:
		return nil, err
	case rules.Cost(req) <= cheapCORS:
		return rules.Match(req), nil
	case !ex.srv.slots.has(ex):
		return nil, errNoSlot
	}
	ctx, cancel := ex.corsContext()
	defer cancel()
	err = ex.srv.cfg.CORSTurn.Do(ctx, func() error {
		headers = rules.Match(req)
		return nil
	})
	return headers, err
}

// corsContext returns the context for a wait that concerns the rules. That is not recorded as a stage of the request. Only existing
// buckets have rules, so Server-Timing would reveal them.
func (ex *exchange) corsContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(stage.With(ex.ctx, new(stage.Times)), corsTimeout)
}

// vary returns the Vary header, or "". A response that can be cached needs one even if its request had no Origin. Otherwise
// a browser that has shown an image would use that response for a fetch of the same URL, and block it.
func (ex *exchange) vary() string {
	switch {
	case ex.h.Fields.Has("origin"):
		return cors.Vary
	case ex.h.Method == "GET" || ex.h.Method == "HEAD":
		return "Origin"
	}
	return ""
}

// corsRules returns the rules of the request's bucket.
func (ex *exchange) corsRules() (cors.Rules, error) {
	source, bucket := ex.srv.cfg.CORS, ex.bucket()
	if source == nil || bucket == "" {
		return nil, nil
	}
	if rules, ok := source.Cached(bucket); ok {
		return rules, nil
	}
	if !ex.srv.slots.has(ex) {
		return nil, errNoSlot
	}
	ctx, cancel := ex.corsContext()
	defer cancel()
	waiter := requestOf(ctx)
	release, err := ex.srv.corsReads.Acquire(ctx, waiter)
	if err != nil {
		return nil, err
	}
	defer release()
	waiter.beginQueue()
	defer waiter.endQueue()
	return source.Get(ctx, bucket)
}

// bucket returns the bucket of the request, or "". The request may have been refused before it had a route.
func (ex *exchange) bucket() string {
	if ex.host != "" && ex.route != nil {
		return ex.route.Bucket
	}
	return route.BucketOf(route.Input{Target: ex.h.Target, Host: ex.hosts()[0], Domains: ex.srv.cfg.Domains})
}
