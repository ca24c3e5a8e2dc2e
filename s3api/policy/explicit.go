package policy

import (
	"slices"
	"strings"
)

// EvaluateExplicit is like Evaluate, but an Allow counts only through an Action that names the service of the request.
// So "*" and NotAction allow nothing, and policies that predate a service never grant it. Deny statements apply as usual.
func EvaluateExplicit(r *Request, s Set) Decision {
	service, _, _ := strings.Cut(r.Action, ":")
	s.Identity, s.Session, s.Key = explicitFor(service, s.Identity), explicitFor(service, s.Session), explicitFor(service, s.Key)
	return Evaluate(r, &s)
}

// explicitFor returns copies of the policies whose Allow statements have only the actions that name a service.
// Statements keep their numbers.
func explicitFor(service string, policies []Named) []Named {
	isForeign := func(action pattern) bool {
		named, _, _ := strings.Cut(action.text, ":")
		return !strings.EqualFold(named, service)
	}
	out := slices.Clone(policies)
	for i, p := range policies {
		if p.Policy == nil {
			continue
		}
		statements := slices.Clone(p.Policy.statements)
		for j := range statements {
			switch st := &statements[j]; {
			case st.deny:
			case st.actions.negated:
				st.actions = patternList{}
			default:
				st.actions = patternList{patterns: slices.DeleteFunc(slices.Clone(st.actions.patterns), isForeign)}
			}
		}
		out[i].Policy = &Policy{kind: p.Policy.kind, statements: statements}
	}
	return out
}
