package queue

import (
	"cmp"
	"context"
	"strconv"

	"catena/cmd/internal/events/queue/sqs"
	"catena/s3api/audit"
	"catena/s3api/edge"
	"catena/s3api/policy"
	"catena/s3api/route"
	"catena/s3api/s3err"
)

// Attach adds SQS to the configuration of a server that already has the S3 API.
func (s *Service) Attach(s3 edge.Config) edge.Config {
	both := s3
	both.HasQueues = true
	both.Authorize = func(ctx context.Context, req *edge.Request) (edge.Permit, error) {
		if req.Op != route.QueueAPI {
			return s3.Authorize(ctx, req)
		}
		c := &call{Service: s, http: req}
		err := c.admit(ctx)
		if err != nil {
			c.count(err)
		}
		return c, err
	}
	both.Handler = func(ctx context.Context, req *edge.Request) (*edge.Response, error) {
		if req.Op != route.QueueAPI {
			return s3.Handler(ctx, req)
		}
		c := req.Permit.(*call)
		res, err := c.serve(ctx)
		c.count(err)
		return res, err
	}
	return both
}

// call is one request of a consumer. It is also the request's edge.Permit.
type call struct {
	*Service
	http *edge.Request

	action    sqs.Action   // empty if the action is not served
	in        *sqs.Request // nil if the parameters are invalid
	principal string
	decision  policy.Decision
	// messages is the number of messages that the call has received, deleted or changed.
	messages int
}

// admit parses and authorizes the call. It does not look the queue up, so a refusal cannot reveal whether that exists.
func (c *call) admit(ctx context.Context) (err error) {
	if c.http.Principal.Anonymous {
		return s3err.NewMessage(s3err.AccessDenied, "A call of SQS must be signed.")
	}
	if c.action, err = sqs.ParseAction(cmp.Or(c.http.JSONAction, c.http.Params.Get("Action"))); err != nil {
		return err
	}
	if c.http.JSON != nil {
		c.in, err = sqs.ParseJSON(c.action, c.http.Path, c.http.JSON)
	} else {
		c.in, err = sqs.ParseQuery(c.action, c.http.Path, c.http.Params)
	}
	if err != nil {
		return err
	}
	return c.authorize(ctx)
}

// authorize decides the call with the caller's current rights. A queue has no policy of its own, so callers from other accounts are
// always denied.
func (c *call) authorize(ctx context.Context) error {
	caller, err := c.cfg.Directory.Identify(ctx, c.http.Principal)
	if err != nil {
		return err
	}
	c.principal = caller.Principal.ARN
	c.in.Account = cmp.Or(c.in.Account, caller.Principal.Account)
	keys := policy.Contexts{
		policy.Keys{"aws:resourceaccount": {c.in.Account}},
		c.cfg.Authorizer.RequestKeys(c.http),
		caller,
	}
	c.decision = policy.Evaluate(&policy.Request{
		Principal: caller.Principal, Action: c.action.Permission(), Resource: c.arn(), ResourceAccount: c.in.Account, Context: keys,
	}, new(caller.PolicySet()))
	if !c.IsAllowed() {
		return s3err.NewMessage(s3err.AccessDenied, "User: "+c.principal+" is not authorized to perform: "+c.action.Permission()+" on resource: "+c.arn())
	}
	return nil
}

// arn returns the resource of the call for policies. For ListQueues, that is all queues of the account.
func (c *call) arn() string {
	return "arn:aws:sqs:" + c.cfg.Region + ":" + c.in.Account + ":" + cmp.Or(c.in.Queue, "*")
}

// IsAllowed implements edge.Permit.
func (c *call) IsAllowed() bool { return c.decision.Effect == policy.Allow }

// Describe implements edge.Permit.
func (c *call) Describe(e *audit.Entry) {
	e.Operation = cmp.Or(string(c.action), e.Operation)
	if c.principal == "" {
		return
	}
	e.Principal = c.principal
	e.Verdict = audit.NewVerdict(c.action.Permission(), c.arn(), c.decision)
	if c.action == sqs.ReceiveMessage || c.in.Entries != nil {
		e.Params = map[string]string{"Messages": strconv.Itoa(c.messages)}
	}
}

func (c *call) count(err error) {
	code := ""
	if err != nil {
		code = string(s3err.From(err).Code)
	}
	c.metrics.calls.WithLabelValues(cmp.Or(string(c.action), "other"), code).Inc()
}

func (c *call) serve(ctx context.Context) (*edge.Response, error) {
	result, err := c.execute(ctx)
	if err != nil {
		return nil, err
	}
	res := (&edge.Response{}).Set("x-amzn-RequestId", c.http.RequestID)
	if c.http.JSON != nil {
		res.Body, err = result.JSON()
		return res.Set("Content-Type", edge.QueueJSON), err
	}
	res.Body, err = result.XML(c.action, c.http.RequestID)
	return res.Set("Content-Type", "text/xml"), err
}
