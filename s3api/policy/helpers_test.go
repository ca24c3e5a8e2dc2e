package policy

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	ownerID   = "100000000001"
	partnerID = "200000000002"
)

var (
	anonymous   = Principal{}
	ownerRoot   = Principal{Account: ownerID, ARN: "arn:aws:iam::" + ownerID + ":root", Root: true}
	alice       = Principal{Account: ownerID, ARN: "arn:aws:iam::" + ownerID + ":user/alice"}
	bob         = Principal{Account: ownerID, ARN: "arn:aws:iam::" + ownerID + ":user/bob"}
	partnerUser = Principal{Account: partnerID, ARN: "arn:aws:iam::" + partnerID + ":user/alice"}
	partnerRoot = Principal{Account: partnerID, Canonical: strings.Repeat("b", 64), ARN: "arn:aws:iam::" + partnerID + ":root", Root: true}
	job         = Principal{Account: ownerID, ARN: "arn:aws:sts::" + ownerID + ":assumed-role/etl/job", RoleARN: "arn:aws:iam::" + ownerID + ":role/etl"}
	webIdentity = Principal{Federated: "arn:aws:iam::" + ownerID + ":oidc-provider/id.example.com"}
)

// rule holds the JSON members of a statement.
type rule string

// allow and deny take S3 actions and resources without their prefixes, separated by spaces.
func allow(actions, resources string) rule { return newRule("Allow", actions, resources) }
func deny(actions, resources string) rule  { return newRule("Deny", actions, resources) }

func newRule(effect, actions, resources string) rule {
	return rule(fmt.Sprintf(`"Effect":%q,"Action":%s,"Resource":%s`, effect, jsonList("s3:", actions), jsonList(bucketARNPrefix, resources)))
}

func jsonList(prefix, names string) string {
	list := strings.Fields(names)
	for i := range list {
		list[i] = prefix + list[i]
	}
	text, _ := json.Marshal(list)
	return string(text)
}

func (r rule) to(names ...string) rule { return r.toType("AWS", names...) }

func (r rule) toType(typ string, names ...string) rule {
	return r + rule(fmt.Sprintf(`,"Principal":{%q:%s}`, typ, jsonList("", strings.Join(names, " "))))
}

func (r rule) when(conditions string) rule { return r + rule(`,"Condition":{`+conditions+`}`) }

// not turns an element such as Action into NotAction.
func (r rule) not(element string) rule {
	return rule(strings.Replace(string(r), `"`+element+`"`, `"Not`+element+`"`, 1))
}

func document(rules ...rule) string {
	var statements []string
	for _, r := range rules {
		statements = append(statements, "{"+string(r)+"}")
	}
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
}

func mustParse(t testing.TB, kind Kind, rules ...rule) *Policy {
	t.Helper()
	p, err := Parse(document(rules...), kind)
	require.NoError(t, err)
	return p
}

func identityPolicies(t testing.TB, rules ...rule) []Named {
	t.Helper()
	return []Named{{"identity", mustParse(t, IdentityPolicy, rules...)}}
}

// request builds a request for a resource of the owner. Each key has the form name=value.
func request(p Principal, action, resource string, keys ...string) *Request {
	context := Keys{}
	for _, key := range keys {
		name, value, _ := strings.Cut(key, "=")
		context[name] = append(context[name], value)
	}
	return &Request{Principal: p, Action: "s3:" + action, Resource: bucketARNPrefix + resource, ResourceAccount: ownerID, Context: context}
}
