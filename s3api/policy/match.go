package policy

import (
	"net/netip"
	"strings"
	"unicode/utf8"
)

// The cost of matching is the product of the sizes of policy and request, so size limits alone do
// not bound it well. A matcher therefore counts steps of roughly ten nanoseconds.
const (
	maxSteps     = 1 << 18
	bytesPerStep = 8

	// These operations are charged as if they scanned this many bytes.
	lookupCost = 64 // one call of Context.Values
	tokenCost  = 64 // copying a token
	foldCost   = 32 // comparing two characters outside ASCII
)

// matcher compares patterns and conditions with one request. Once it is exhausted its results are
// meaningless, and the caller must deny.
type matcher struct {
	context  Context
	sourceIP netip.Addr
	// steps is the work so far. withheld is the part of maxSteps that it must not use.
	steps, withheld int
}

func (m *matcher) exhausted() bool { return m.steps > maxSteps-m.withheld }

// charge accounts for an operation on n bytes, and reports whether work may continue.
func (m *matcher) charge(n int) bool {
	m.steps += 1 + n/bytesPerStep
	return !m.exhausted()
}

func (m *matcher) values(key string) []string {
	if m.context == nil || !m.charge(lookupCost) {
		return nil
	}
	values := m.context.Values(key)
	m.charge(bytesPerStep * len(values))
	return values
}

// subject is a string from the request, with the rules for matching it.
type subject struct {
	text string
	fold bool // ignore case
	// Colons before this offset separate the fields of an ARN, and wildcards do not match them.
	// Otherwise arn:aws:s3:*:*:mine/* would match the key "x:mine/y" in any bucket.
	fieldsEnd int
}

func foldedSubject(text string) subject { return subject{text: text, fold: true} }

func arnSubject(text string) subject { return subject{text: text, fieldsEnd: resourceOffset(text)} }

// resourceOffset returns the offset after the fifth colon of an ARN, or 0 if it has fewer.
func resourceOffset(arn string) int {
	colons := 0
	for i := range len(arn) {
		if arn[i] == ':' {
			if colons++; colons == 5 {
				return i + 1
			}
		}
	}
	return 0
}

// wildcardMatches reports whether a wildcard may match s.text[from:to].
func (s subject) wildcardMatches(from, to int) bool {
	return from >= s.fieldsEnd || !strings.Contains(s.text[from:to], ":")
}

func (m *matcher) matchList(l *patternList, s subject) bool {
	if l.packed != "" {
		return m.matchPacked(l.packed, s) != l.negated
	}
	for i := range l.patterns {
		if m.match(&l.patterns[i], s) {
			return !l.negated
		}
	}
	return l.negated
}

func (m *matcher) match(p *pattern, s subject) bool {
	if !p.hasVariables {
		return m.matchTokens(p.tokens, s)
	}
	tokens := make([]token, 0, 8)
	for _, t := range p.tokens {
		if t.kind == variableToken {
			values := m.values(t.ref.key)
			if len(values) == 0 {
				values = t.ref.defaults
			}
			if len(values) != 1 {
				return false
			}
			t = token{text: values[0]}
		}
		if !m.charge(tokenCost) {
			return false
		}
		tokens = append(tokens, t)
	}
	return m.matchTokens(tokens, s)
}

// matchTokens matches tokens without variables. After a mismatch it extends only the latest star.
// Extending an earlier one cannot help, because the latest can absorb the same text.
func (m *matcher) matchTokens(tokens []token, s subject) bool {
	next, pos := 0, 0
	afterStar, starEnd := 0, 0
	for m.charge(0) {
		ok := false
		switch {
		case next == len(tokens):
			if pos == len(s.text) {
				return true
			}
		case tokens[next].kind != starToken:
			pos, ok = m.consume(&tokens[next], s, pos)
		case next == len(tokens)-1:
			return true
		default:
			afterStar, starEnd, ok = next+1, pos, true
		}
		if ok {
			next++
			continue
		}
		if afterStar == 0 {
			return false
		}
		if starEnd, ok = m.extendStar(tokens[afterStar].text, s, starEnd); !ok {
			return false
		}
		next, pos = afterStar, starEnd
	}
	return false
}

// consume matches a literal or a question mark at pos, and returns the position after it.
func (m *matcher) consume(t *token, s subject, pos int) (int, bool) {
	rest := s.text[pos:]
	switch {
	case t.kind == questionToken:
		_, n := utf8.DecodeRuneInString(rest)
		return pos + n, n > 0 && s.wildcardMatches(pos, pos+n)
	case s.fold:
		n, ok := m.foldedPrefix(rest, t.text)
		return pos + n, ok
	}
	m.charge(min(len(t.text), len(rest)))
	return pos + len(t.text), strings.HasPrefix(rest, t.text)
}

// extendStar moves the end of a star to the next position where the literal after it may match.
func (m *matcher) extendStar(literal string, s subject, end int) (int, bool) {
	_, n := utf8.DecodeRuneInString(s.text[end:])
	if !s.fold {
		i := strings.Index(s.text[end+n:], literal)
		if i < 0 {
			m.charge(len(s.text) - end)
			return 0, false
		}
		m.charge(i)
		n += i
	}
	return end + n, n > 0 && s.wildcardMatches(end, end+n)
}

// foldedPrefix reports whether text starts with prefix, ignoring case, and returns the bytes matched.
// The two cases of a letter can differ in length.
func (m *matcher) foldedPrefix(text, prefix string) (n int, ok bool) {
	if strings.HasPrefix(text, prefix) {
		m.charge(len(prefix))
		return len(prefix), true
	}
	for ok = true; ok && prefix != "" && n < len(text); {
		if a, b := text[n], prefix[0]; a|b < utf8.RuneSelf {
			ok = a == b || lowerASCII(a) == lowerASCII(b)
			n, prefix = n+1, prefix[1:]
			continue
		}
		_, a := utf8.DecodeRuneInString(text[n:])
		_, b := utf8.DecodeRuneInString(prefix)
		ok = m.charge(foldCost) && strings.EqualFold(text[n:n+a], prefix[:b])
		n, prefix = n+a, prefix[b:]
	}
	m.charge(n)
	return n, ok && prefix == ""
}

func lowerASCII(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c - 'A' + 'a'
	}
	return c
}
