package policy

import (
	"slices"
	"strings"
)

// EvaluateExplicit is like Evaluate, but an Allow counts only through an Action that names the service of the request.
// So "*" and NotAction allow nothing, and policies that predate a service never grant it. Deny statements apply as usual.
func EvaluateExplicit(r *Request, s Set) Decision {
	service, _, _ := strings.Cut(r.Action, ":")
	return evaluateWithout(r, s, func(action pattern) bool {
		named, _, _ := strings.Cut(action.text, ":")
		return !strings.EqualFold(named, service)
	})
}

// EvaluateLiteral is like EvaluateExplicit, but an Allow must name the action without a wildcard.
func EvaluateLiteral(r *Request, s Set) Decision {
	return evaluateWithout(r, s, func(action pattern) bool { return !strings.EqualFold(action.text, r.Action) })
}

func evaluateWithout(r *Request, s Set, isForeign func(pattern) bool) Decision {
	s.Identity, s.Session, s.Key = withoutActions(isForeign, s.Identity), withoutActions(isForeign, s.Session), withoutActions(isForeign, s.Key)
	return Evaluate(r, &s)
}

// withoutActions returns copies of the policies whose Allow statements have neither foreign actions nor NotAction.
// Statements keep their numbers.
func withoutActions(isForeign func(pattern) bool, policies []Named) []Named {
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
