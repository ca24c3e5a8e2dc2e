package policy

import "strings"

// Folders returns the buckets and folders that Allow statements spell out, as BUCKET/ or BUCKET/FOLDER/. Variables get their values
// from the context. The result is a hint for navigation: only Evaluate decides what is allowed there.
func (p *Policy) Folders(values Context) (folders []string) {
	for _, st := range p.statements {
		if st.deny || st.resources.negated {
			continue
		}
		for _, resource := range st.resources.patterns {
			text, isComplete := resource.knownPrefix(values)
			path, isS3 := strings.CutPrefix(text, bucketARNPrefix)
			if isComplete && !strings.Contains(path, "/") {
				path += "/"
			}
			if end := strings.LastIndexByte(path, '/'); isS3 && end > 0 {
				folders = append(folders, path[:end+1])
			}
		}
	}
	return folders
}

// SampleBuckets returns a bucket name for each resource of the Allow statements, with a letter in place of each wildcard.
// Like those of Folders, the results are hints.
func (p *Policy) SampleBuckets(values Context) (names []string) {
	for _, st := range p.statements {
		for _, resource := range st.resources.patterns {
			name, isS3 := strings.CutPrefix(resource.sample(values), bucketARNPrefix)
			if isS3 && !st.deny && !strings.Contains(name, "/") {
				names = append(names, name)
			}
		}
	}
	return names
}

func (p *pattern) sample(values Context) (text string) {
	for _, t := range p.tokens {
		switch t.kind {
		case literalToken:
			text += t.text
		case variableToken:
			text += strings.Join(values.Values(t.ref.key), "")
		default:
			text += "x"
		}
	}
	return text
}

// knownPrefix is like fixedPrefix, but continues through variables that have one value.
func (p *pattern) knownPrefix(values Context) (prefix string, complete bool) {
	for _, t := range p.tokens {
		switch {
		case t.kind == literalToken:
			prefix += t.text
		case t.kind == variableToken && len(values.Values(t.ref.key)) == 1:
			prefix += values.Values(t.ref.key)[0]
		default:
			return prefix, false
		}
	}
	return prefix, true
}
