package policy

import (
	"math"
	"unsafe"
)

// With thousands of policies, an evaluation mostly waits for memory: a pattern takes three pointers to reach. So the common
// patterns are also packed into one string for each list. An entry has a kind, a length, and that many bytes of text.
const (
	packedLiteral = iota
	packedPrefix  // the text is followed by a star

	packedHeader = 2
)

// newPolicy returns a policy whose actions and resources are packed where possible.
func newPolicy(kind Kind, statements []statement) *Policy {
	p := &Policy{kind: kind, public: anyPublic(statements)}
	p.statements = append(p.smallStatements[:0], statements...)
	free := p.smallLists[:]
	for i := range p.statements {
		for _, l := range []*patternList{&p.statements[i].actions, &p.statements[i].resources} {
			l.packed = pack(l.patterns)
			if len(l.packed) < len(free) {
				n := copy(free, l.packed)
				l.packed, free = unsafe.String(&free[0], n), free[n:] // these bytes never change again
			}
		}
	}
	return p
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
