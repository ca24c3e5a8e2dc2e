package web

import (
	"catena/s3api/access"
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
