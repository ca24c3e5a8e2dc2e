package iam

import (
	"time"

	"catena/s3api/policy"
)

// BuiltinAccount is the account in the ARNs of built-in policies. They have no records.
const BuiltinAccount = "aws"

// Records refer to these policies by id, so the ids must not change.
var builtinPolicies = []*Entity{
	builtin("ANPABUILTIN0000000001", "AdministratorAccess", `"*"`),
	builtin("ANPABUILTIN0000000002", "AmazonS3FullAccess", `"s3:*"`),
	builtin("ANPABUILTIN0000000003", "AmazonS3ReadOnlyAccess", `["s3:Get*","s3:List*"]`),
	builtin("ANPABUILTIN0000000004", "IAMFullAccess", `"iam:*"`),
	builtin("ANPABUILTIN0000000005", "IAMReadOnlyAccess", `["iam:Get*","iam:List*"]`),
}

// builtinCreated is the creation time of everything that has no record. It is the date of the policy language.
var builtinCreated = time.Date(2012, 10, 17, 0, 0, 0, 0, time.UTC)

// TrustNobody is the trust policy of a role that cannot be assumed.
const TrustNobody = `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"sts:*","Principal":{"AWS":"*"}}]}`

var (
	denyEverything = must(policy.Parse(singleStatement(`"Effect":"Deny","Action":"*","Resource":"*"`), policy.IdentityPolicy))
	trustNobody    = must(policy.Parse(TrustNobody, policy.TrustPolicy))
)

func builtin(id, name, actions string) *Entity {
	document := singleStatement(`"Effect":"Allow","Action":` + actions + `,"Resource":"*"`)
	e := &Entity{
		Kind: KindPolicy, Account: BuiltinAccount, ID: id, Name: name, Path: "/", Created: builtinCreated,
		Versions: []Version{{Number: 1, Document: document, Created: builtinCreated}}, DefaultVersion: 1,
	}
	e.parsePolicies()
	return e
}

func singleStatement(fields string) string {
	return `{"Version":"2012-10-17","Statement":[{` + fields + `}]}`
}

// denyAll returns the policies that replace those of a damaged or missing entity.
func denyAll(name string) []policy.Named {
	return []policy.Named{{Name: "damaged or missing " + name, Policy: denyEverything}}
}
