package query

import (
	"cmp"

	"catena/s3api/audit"
)

// auditedParams are the parameters that tell what a call changes. They are short and not secret. AccessKeyId is missing
// because a client may send a secret in its place: findKey adds it.
var auditedParams = []string{
	"UserName", "NewUserName", "NewGroupName", "NewPath", "Status", "PolicyName", "PolicyArn", "VersionId", "SetAsDefault",
	"ClientID", "MaxSessionDuration", "RoleSessionName", "SourceIdentity", "DurationSeconds", "Expiration", "KeyName", "DryRun",
	"ProviderGroup",
}

// audited returns the parameters for the audit log.
func (p params) audited() map[string]string {
	found := map[string]string{}
	for _, name := range auditedParams {
		if p.Has(name) {
			found[name] = p.Get(name)
		}
	}
	return found
}

// Describe adds the decision and the change to the call's entry in the audit log.
func (r Result) Describe(e *audit.Entry) {
	e.Verdict, e.Params, e.IssuedKey = audit.NewVerdict(r.Action, r.Resource, r.Decision), r.params, r.issuedKey
	e.Person = cmp.Or(r.person, e.Person)
}
