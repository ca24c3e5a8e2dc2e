package policy

import "slices"

// CouldAllow reports whether the caller's own policies might allow an action, for some resource and under some conditions.
// The result is a hint for a form whose resource is not known yet: only Evaluate decides a request.
func (s *Set) CouldAllow(caller Principal, action string) bool {
	var m matcher
	name := foldedSubject(action)
	has := func(policies []Named, test func(*statement) bool) bool {
		return slices.ContainsFunc(policies, func(p Named) bool {
			return p.Policy != nil && slices.ContainsFunc(p.Policy.statements, func(st statement) bool {
				return m.matchList(&st.actions, name) && test(&st)
			})
		})
	}
	allows := func(st *statement) bool { return !st.deny }
	alwaysDenies := func(st *statement) bool {
		return st.deny && len(st.conditions) == 0 && !st.resources.negated && m.matchList(&st.resources, arnSubject("*"))
	}
	if has(slices.Concat(s.Identity, s.Session, s.Key), alwaysDenies) {
		return false
	}
	for i := range s.Key {
		if !has(s.Key[i:i+1], allows) {
			return false
		}
	}
	return (caller.Root || has(s.Identity, allows)) && (len(s.Session) == 0 || has(s.Session, allows))
}
