package policy

import "unsafe"

// Size estimates the memory that the policy occupies. That can be fifty times the length of its text.
func (p *Policy) Size() int {
	if p == nil {
		return 0
	}
	size := int(unsafe.Sizeof(*p))
	if len(p.statements) > len(p.smallStatements) {
		size += sliceSize(p.statements)
	}
	for _, st := range p.statements {
		size += len(st.sid) + patternsSize(st.actions.patterns) + patternsSize(st.resources.patterns) + sliceSize(st.conditions)
		size += len(st.actions.packed) + len(st.resources.packed)
		for _, c := range st.conditions {
			size += len(c.key) + len(c.operatorName) + patternsSize(c.patterns) + sliceSize(c.scalars)
		}
		if ps := st.principals; ps != nil {
			size += int(unsafe.Sizeof(*ps)) + stringsSize(ps.accounts) + stringsSize(ps.canonicals) + stringsSize(ps.arns) + stringsSize(ps.providers)
		}
	}
	return size
}

func patternsSize(patterns []pattern) int {
	size := sliceSize(patterns)
	for _, p := range patterns {
		size += len(p.text) + sliceSize(p.tokens)
		if p.hasVariables {
			size += len(p.tokens) * int(unsafe.Sizeof(variable{}))
		}
	}
	return size
}

func stringsSize(list []string) int {
	size := sliceSize(list)
	for _, s := range list {
		size += len(s)
	}
	return size
}

func sliceSize[T any](s []T) int { return cap(s) * int(unsafe.Sizeof(s[0])) }
