package web

import (
	"crypto/rand"
	"net/http"
	"time"

	"catena/s3api/access"
	"catena/s3api/audit"
	"catena/s3api/edge"
	"catena/s3api/policy"
)

// Decide evaluates the user's policies for an action on the cluster. Somebody must be signed in.
func (r *Request) Decide(action access.ClusterAction) policy.Decision {
	return r.console.cfg.Authorizer.DecideCluster(r.User.Identity, action, &edge.Request{RemoteIP: r.Client.Addr, TLS: r.Client.TLS})
}

// May reports whether the user is allowed an action on the cluster.
func (r *Request) May(action access.ClusterAction) bool {
	return r.Decide(action).Effect == policy.Allow
}

// isOperator reports whether the user may see the cluster.
func isOperator(r *Request) bool { return r.May(access.ViewCluster) }

// auditedFields are the fields of all forms that Audit records.
var auditedFields = []string{
	"action", "store", "node", "host", "dir", "hours", "accept-host-risk", "accept-outage", "bucket", "key", "user", "status",
	"limit", "class", "at", "prefix", "into", "restart", "job", "account", "target",
}

// Audit records an attempt at an action on the cluster, which does not pass through the gateway.
func (r *Request) Audit(action access.ClusterAction, err error) {
	e := &audit.Entry{
		Time: time.Now().UTC(), RequestID: rand.Text(), Remote: r.Client.Addr.String(), Operation: "Console", Status: http.StatusOK,
		Principal: r.User.Identity.Principal.ARN, Credential: audit.Credential{AccessKey: r.User.Principal.AccessKey},
		Verdict: audit.NewVerdict(string(action), r.URL.Path, r.Decide(action)), Params: map[string]string{},
	}
	if p := r.User.Identity.Person(); p != nil {
		e.Person = p.Name
	}
	for _, name := range auditedFields {
		if value := r.FormValue(name); value != "" {
			e.Params[name] = value[:min(len(value), 1024)]
		}
	}
	switch {
	case IsDenied(err):
		e.Status, e.Error = http.StatusForbidden, "AccessDenied"
	case err != nil:
		e.Status, e.Error = http.StatusConflict, "failed"
	}
	r.console.cfg.Audit.Add(e)
}
