package policy

import (
	"net/netip"
	"strings"
)

// Request is one action of one caller on one resource.
type Request struct {
	Principal Principal
	// Action is a name such as s3:GetObject, and Resource is an ARN.
	Action, Resource string
	// ResourceAccount is the id of the resource's owner. For an action without an existing
	// resource, such as s3:CreateBucket, it must be the caller's account.
	ResourceAccount string
	// Context supplies all condition keys, including those about the principal. It may be nil.
	Context Context
	// SourceIP is optional. If it is valid, it must be the value of aws:SourceIp, which then need not be formatted and parsed.
	SourceIP netip.Addr
	// Steps may point to a counter. Evaluate adds its work to it, in units of roughly ten nanoseconds.
	Steps *int
}

// Context supplies the condition keys of a request.
type Context interface {
	// Values returns the values of a key, or nil if it is absent. The key is in lower case up to its
	// first slash, and as written in the policy after that.
	//
	// Some keys cost a read, so Values is called only for statements whose principal and action
	// match. The resource must match too, unless the key is a variable in it. Values may be called
	// more than once for a key.
	Values(key string) []string
}

// Contexts takes each key from the first context that has it.
type Contexts []Context

// Values implements Context.
func (all Contexts) Values(key string) []string {
	for _, c := range all {
		if values := c.Values(key); values != nil {
			return values
		}
	}
	return nil
}

// Keys is a Context that ignores the case of keys. No two keys may differ only in case.
type Keys map[string][]string

// Values implements Context.
func (k Keys) Values(key string) []string {
	if values, ok := k[key]; ok {
		return values
	}
	for name, values := range k {
		if strings.EqualFold(name, key) {
			return values
		}
	}
	return nil
}

// Named is a policy with the name that a Decision reports. A nil Policy has no statements.
type Named struct {
	Name   string
	Policy *Policy
}

// Set holds everything that can allow or deny a request.
type Set struct {
	// Identity holds the policies of the user and its groups, or of the role.
	Identity []Named
	// Session limits the caller to what one of its policies allows. If empty, it limits nothing.
	Session []Named
	// SessionLimitsAll makes Session also limit what Resource grants to everyone.
	SessionLimitsAll bool
	// Key holds the policies of the access key. Each must allow the request, whatever grants it.
	Key []Named
	// Resource is the bucket policy or the trust policy.
	Resource Named
	// ACL is what the resource's ACL grants for this action.
	ACL Grant
	// ResourceOnlyDenies ignores the Allow statements of Resource.
	ResourceOnlyDenies bool
}

// Grant is the contribution of an ACL to a decision.
type Grant uint8

const (
	// NoGrant allows nothing.
	NoGrant Grant = iota
	// GrantToAccount acts like an Allow statement for the caller's account.
	GrantToAccount
	// GrantToAll acts like an Allow statement for "*".
	GrantToAll
)

// Effect is the outcome of an evaluation.
type Effect uint8

const (
	// ImplicitDeny means that a required Allow is missing.
	ImplicitDeny Effect = iota
	// Allow means that the request may proceed.
	Allow
	// ExplicitDeny means that a Deny statement applies, or that ruling one out was too costly.
	ExplicitDeny
)

// String returns "implicit-deny", "allow" or "explicit-deny".
func (e Effect) String() string {
	switch e {
	case Allow:
		return "allow"
	case ExplicitDeny:
		return "explicit-deny"
	}
	return "implicit-deny"
}

// Decision is an Effect with its explanation. The zero value denies.
type Decision struct {
	Effect Effect
	// Policy, Statement and Sid identify the deciding statement. Statement counts from 1, and is 0
	// if no statement decided.
	Policy    string
	Statement int
	Sid       string
	// Reason is a constant sentence, such as "no session policy allows it".
	Reason string
	// LacksIdentityAllow is set if the request is denied because no identity policy allows it.
	LacksIdentityAllow bool
}
