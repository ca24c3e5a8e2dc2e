package s3api

import (
	"cmp"
	"context"
	"time"

	"catena/s3api/access"
	"catena/s3api/audit"
	"catena/s3api/edge"
	"catena/s3api/iam/query"
	"catena/s3api/route"
)

// Authorizer returns the Authorizer for the API's requests.
func (a *API) Authorizer() *access.Authorizer { return a.authorizer }

// Query returns the IAM and STS APIs.
func (a *API) Query() *query.Service { return a.query }

// authorize is edge.Config.Authorize.
func (a *API) authorize(ctx context.Context, req *edge.Request) (edge.Permit, error) {
	if req.Op == route.QueryAPI { // a call is authorized in the transaction that executes it
		return &queryPermit{}, nil
	}
	p, err := a.authorizer.Authorize(ctx, req)
	return p, visibleToMC(req, p, backendError(req, err))
}

// permitOf returns the Permit of a request for an S3 operation.
func permitOf(req *edge.Request) *access.Permit { return req.Permit.(*access.Permit) }

// warnOfLapse tells a person's programs that their keys will soon stop working.
func (a *API) warnOfLapse(permit *access.Permit, res *edge.Response) {
	if p := permit.Person(); p != nil && !p.Lapses.IsZero() && p.LapsesSoon(a.cfg.Clock()) {
		res.Set("x-catena-warning", "This key lapses at "+p.Lapses.UTC().Format(time.RFC3339)+", unless its owner signs in at the console.")
	}
}

// queryPermit holds the decision for an IAM or STS call, once the call has run.
type queryPermit struct{ query.Result }

// Describe implements edge.Permit.
func (p *queryPermit) Describe(e *audit.Entry) {
	e.Principal = cmp.Or(p.Principal, e.Principal)
	p.Result.Describe(e)
}

// IsAllowed implements edge.Permit. Calls use a snapshot in memory, so their stages reveal nothing.
func (p *queryPermit) IsAllowed() bool { return true }

func (a *API) callQuery(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	res, err := a.query.Do(ctx, query.Call{
		Principal: req.Principal, Service: req.Service, Params: req.Params, Context: a.authorizer.RequestKeys(req), RequestID: req.RequestID,
		Turn: a.docs.turns.Turn,
	})
	req.Permit.(*queryPermit).Result = res
	if err != nil {
		return nil, err
	}
	return (&edge.Response{Body: res.Body}).Set("Content-Type", "text/xml").Set("x-amzn-RequestId", req.RequestID), nil
}
