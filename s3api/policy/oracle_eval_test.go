package policy_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"catena/s3api/policy"
)

// The oracle is a second evaluator, written from the IAM User Guide without sight of the first. It interprets plain JSON values and
// shares no code with Evaluate. Keep it that way: change it only for a reason in the guide, whose pages the comments name.
// It departs from the guide in two points that doc.go explains: "*" for web identities, and ForAllValues with an empty string.

type jsonObject = map[string]any

// oracleDocument is a policy in both forms.
type oracleDocument struct {
	text  string
	json  jsonObject
	named policy.Named
}

func decodeJSON(text string) (object jsonObject, err error) {
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	err = d.Decode(&object)
	return object, err
}

// jsonList returns the members of an element that is an array, a single value or absent.
func jsonList(element any) []any {
	if list, ok := element.([]any); ok || element == nil {
		return list
	}
	return []any{element}
}

// anyString reports whether f accepts a member of the element. Quotes around numbers and booleans are optional.
func anyString(element any, f func(string) bool) bool {
	return slices.ContainsFunc(jsonList(element), func(member any) bool {
		if s, ok := member.(string); ok {
			return f(s)
		}
		return f(fmt.Sprint(member))
	})
}

// oracleCase is a request with all policies that apply to it.
type oracleCase struct {
	request                     policy.Request
	keys                        map[string][]string // by name in lower case
	identity, session, resource []*oracleDocument   // at most one for the resource
	trust, resourceOnlyDenies   bool
	acl                         policy.Grant
	outcomes                    map[oracleOutcome]int // counts the conditions that the oracle evaluates
	applied                     []oracleStatement     // collects the statements that apply
}

type oracleStatement struct {
	policy string
	number int
	sid    string
	allows bool
}

// decide follows "Policy evaluation logic" and "Cross-account policy evaluation logic".
func (c *oracleCase) decide() policy.Effect {
	switch {
	case c.applicable(slices.Concat(c.identity, c.session, c.resource), "Deny") != nil:
		return policy.ExplicitDeny
	case c.allowed():
		return policy.Allow
	}
	return policy.ImplicitDeny
}

func (c *oracleCase) allowed() bool {
	p := c.request.Principal
	byIdentity := p.Root || c.applicable(c.identity, "Allow") != nil
	bySession := len(c.session) == 0 || c.applicable(c.session, "Allow") != nil
	granted := c.grantees()
	switch {
	case p.Account == "":
		return granted.caller
	case p.Account != c.request.ResourceAccount:
		return byIdentity && bySession && granted.any()
	case granted.caller:
		return true
	case granted.role:
		return bySession
	case c.trust:
		return granted.account && byIdentity && bySession
	}
	return byIdentity && bySession
}

// oracleNames records which names of a caller occur in a Principal element.
type oracleNames struct{ account, role, caller bool }

func (n oracleNames) any() bool { return n.account || n.role || n.caller }

// grantees returns the names under which the resource allows the request.
func (c *oracleCase) grantees() oracleNames {
	all := oracleNames{account: c.acl == policy.GrantToAccount, caller: c.acl == policy.GrantToAll}
	if c.resourceOnlyDenies {
		return all
	}
	for _, s := range c.applicable(c.resource, "Allow") {
		element := s["Principal"]
		if c.request.Principal.Federated != "" {
			// Catena is deliberately stricter than the guide: "*" does not admit a web identity.
			element = jsonObject{"Federated": element.(jsonObject)["Federated"]}
		}
		n := c.namesIn(element)
		all = oracleNames{all.account || n.account, all.role || n.role, all.caller || n.caller}
	}
	return all
}

// namesIn follows "AWS JSON policy elements: Principal".
func (c *oracleCase) namesIn(element any) oracleNames {
	byType, _ := element.(jsonObject)
	has := func(kind, name string) bool { return anyString(byType[kind], func(s string) bool { return s == name }) }
	if element == "*" || has("AWS", "*") {
		return oracleNames{true, true, true}
	}
	p := c.request.Principal
	account := has("AWS", p.Account) || has("AWS", "arn:aws:iam::"+p.Account+":root") || has("CanonicalUser", p.Canonical)
	return oracleNames{
		account: account,
		role:    has("AWS", p.RoleARN),
		caller:  has("AWS", p.ARN) || has("Federated", p.Federated) || p.Root && account,
	}
}

// applicable returns the statements with the effect that apply to the request.
func (c *oracleCase) applicable(documents []*oracleDocument, effect string) (found []jsonObject) {
	for _, d := range documents {
		for i, member := range jsonList(d.json["Statement"]) {
			s := member.(jsonObject)
			if s["Effect"] == effect && c.coversAction(s) && c.coversPrincipal(s) && c.coversResource(d, s) && c.meetsConditions(d, s) {
				found = append(found, s)
				c.applied = append(c.applied, oracleStatement{d.named.Name, i + 1, s["Sid"].(string), effect == "Allow"})
			}
		}
	}
	return found
}

func (c *oracleCase) coversPrincipal(s jsonObject) bool {
	if element, ok := s["NotPrincipal"]; ok {
		// "NotPrincipal With Deny": an exception must name the account, the role and the caller.
		n, p := c.namesIn(element), c.request.Principal
		return !(n.account && n.caller && (n.role || p.RoleARN == ""))
	}
	return s["Principal"] == nil || c.namesIn(s["Principal"]).any()
}

func (c *oracleCase) coversAction(s jsonObject) bool {
	matches := func(action string) bool {
		return oracleLike(markWildcards(strings.ToLower(action)), strings.ToLower(c.request.Action))
	}
	if element, ok := s["NotAction"]; ok {
		return !anyString(element, matches)
	}
	return anyString(s["Action"], matches)
}

func (c *oracleCase) coversResource(d *oracleDocument, s jsonObject) bool {
	matches := func(resource string) bool {
		pattern, ok := c.substitute(d, resource, markWildcards)
		return resource == "*" || ok && oracleARNLike(pattern, c.request.Resource)
	}
	if element, ok := s["NotResource"]; ok {
		return !anyString(element, matches)
	}
	return s["Resource"] == nil || anyString(s["Resource"], matches) // a trust policy names no resource
}

// substitute follows "IAM policy elements: Variables and tags". It applies plain to the text between variables, and reports whether
// every variable has a value.
func (c *oracleCase) substitute(d *oracleDocument, text string, plain func(string) string) (string, bool) {
	before, rest, found := strings.Cut(text, "${")
	if !found || d.json["Version"] != "2012-10-17" {
		return plain(text), true
	}
	variable, after, _ := strings.Cut(rest, "}")
	value, ok := c.variable(variable)
	after, afterOK := c.substitute(d, after, plain)
	return plain(before) + value + after, ok && afterOK
}

func (c *oracleCase) variable(text string) (string, bool) {
	if text == "*" || text == "?" || text == "$" {
		return text, true
	}
	key, fallback, hasFallback := strings.Cut(text, ", ")
	if values := c.keys[strings.ToLower(key)]; len(values) == 1 {
		return values[0], true
	}
	return strings.Trim(fallback, "'"), hasFallback
}
