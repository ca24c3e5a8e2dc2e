package access

import (
	"catena/s3api/edge"
	"catena/s3api/iam"
	"catena/s3api/policy"
)

// ClusterAction is an action on the whole cluster. Its resource is "*".
type ClusterAction string

const (
	// ViewCluster shows the status, the plans, the graphs, and where the copies of objects are.
	ViewCluster ClusterAction = "catena:ViewCluster"
	// ManageCluster drains, replaces, maintains and scrubs.
	ManageCluster ClusterAction = "catena:ManageCluster"
	// TraceRequests shows the requests of all accounts, and why they are denied.
	TraceRequests ClusterAction = "catena:TraceRequests"
	// Migrate imports versions with their ids, dates and ETags. No wildcard allows it.
	Migrate ClusterAction = "catena:Migrate"
	// Replicate makes replicas of missing or empty buckets, and writes to them. No wildcard allows it.
	Replicate ClusterAction = "catena:Replicate"
)

// ImportAction returns the action that an import needs.
func ImportAction(isReplication bool) ClusterAction {
	if isReplication {
		return Replicate
	}
	return Migrate
}

// DecideCluster decides an action on the cluster. Only the first account can grant one, with an Allow that names the service
// "catena". Conditions see RemoteIP, TLS and Header of req; its other fields may be zero.
func (a *Authorizer) DecideCluster(id *iam.Identity, action ClusterAction, req *edge.Request) policy.Decision {
	return a.DecideClusterWith(id, action, a.RequestKeys(req))
}

// DecideClusterWith is like DecideCluster, but takes the condition keys of the request.
func (a *Authorizer) DecideClusterWith(id *iam.Identity, action ClusterAction, keys policy.Context) policy.Decision {
	switch {
	case id.Entity == nil || !a.cfg.Directory.IsFirstRoot(&policy.Principal{Account: id.Principal.Account, Root: true}):
		return policy.Decision{Reason: "only the first account has access to the cluster"}
	case id.Session != nil && id.Entity.Kind != iam.KindRole && !id.IsSignIn():
		return policy.Decision{Reason: "temporary credentials have access to the cluster only through a role or a person's sign-in"}
	case action != Replicate && a.cfg.Directory.Site().IsStandby && !a.cfg.Directory.UsesConfiguredKey(id):
		return policy.Decision{Reason: "only its own admin credentials have access to a standby's cluster"}
	}
	evaluate := policy.EvaluateExplicit
	if action == Migrate || action == Replicate {
		evaluate = policy.EvaluateLiteral
	}
	return evaluate(&policy.Request{
		Principal: id.Principal, Action: string(action), Resource: "*", ResourceAccount: id.Principal.Account,
		Context: policy.Contexts{keys, id},
	}, id.PolicySet())
}

// IsImport reports whether the request has an objects.Import. It then needs only Migrate or Replicate, because the bucket's policy was written
// for the clients of its source.
func (p *Permit) IsImport() bool { return p.isImport }

// IsForSingleReplica reports whether the request imports into a replica that is not part of a standby.
func (p *Permit) IsForSingleReplica() bool {
	return p.isImport && p.importAction == Replicate && !p.a.cfg.Directory.Site().IsStandby
}

// writer returns the canonical id of the account for which the request writes. An import writes for the owner of the bucket.
func (p *Permit) writer() string {
	if p.isImport {
		return p.target.bucket.Owner
	}
	return p.req.Principal.ID
}
