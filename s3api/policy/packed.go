package policy

import (
	"math"
	"strings"
)

// With thousands of policies, an evaluation mostly waits for memory: a pattern takes three pointers to reach. So the common
// patterns are also packed into one string for each policy. An entry has a kind, a length, and that many bytes of text.
const (
	packedLiteral = iota
	packedPrefix  // the text is followed by a star

	packedHeader = 2
)

// packLists sets the packed form of all actions and resources that have one.
func packLists(statements []statement) {
	var lists []*patternList
	var parts []string
	for i := range statements {
		st := &statements[i]
		lists = append(lists, &st.actions, &st.resources)
		parts = append(parts, pack(st.actions.patterns), pack(st.resources.patterns))
	}
	all := strings.Join(parts, "")
	for i, l := range lists {
		l.packed, all = all[:len(parts[i])], all[len(parts[i]):]
	}
}

// pack returns the entries for the patterns, or "" unless each is a short literal or prefix.
func pack(patterns []pattern) string {
	var entries []byte
	for _, p := range patterns {
		kind := byte(packedLiteral)
		if last := len(p.tokens) - 1; last >= 0 && p.tokens[last].kind == starToken {
			kind, p.tokens = packedPrefix, p.tokens[:last]
		}
		text, complete := p.fixedPrefix()
		if !complete || len(text) > math.MaxUint8 {
			return ""
		}
		entries = append(append(entries, kind, byte(len(text))), text...)
	}
	return string(entries)
}

// matchPacked reports whether one of the entries matches.
func (m *matcher) matchPacked(entries string, s subject) bool {
	for entries != "" && !m.exhausted() {
		kind, end := entries[0], packedHeader+int(entries[1])
		n, ok := m.consume(&token{text: entries[packedHeader:end]}, s, 0)
		if ok && (kind == packedPrefix || n == len(s.text)) {
			return true
		}
		entries = entries[end:]
	}
	return false
}
