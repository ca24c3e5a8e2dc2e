package policy

import (
	"errors"
	"strings"
)

// pattern is a string with wildcards and variables. Wildcards are recognized when the policy is
// parsed, so nothing that a variable inserts can become one.
type pattern struct {
	text         string // as written
	tokens       []token
	hasVariables bool
}

type token struct {
	kind tokenKind
	text string    // of a literalToken
	ref  *variable // of a variableToken
}

type tokenKind uint8

const (
	literalToken  tokenKind = iota
	starToken               // any number of characters
	questionToken           // one character
	variableToken
)

// variable is ${key} or ${key, 'default'}.
type variable struct {
	key      string
	defaults []string // at most one
}

var errVariable = errors.New("a variable must have the form ${key} or ${key, 'default'}")

// pattern compiles text. Without wildcards, * and ? are ordinary characters.
func (p parser) pattern(text string, wildcards bool) (pattern, error) {
	pat := pattern{text: text}
	for {
		before, after, found := strings.Cut(text, "${")
		if !found || !p.variables {
			pat.appendText(text, wildcards)
			return pat, nil
		}
		pat.appendText(before, wildcards)
		t, rest, err := p.variable(after)
		if err != nil {
			return pattern{}, err
		}
		pat.tokens = append(pat.tokens, t)
		pat.hasVariables = pat.hasVariables || t.kind == variableToken
		text = rest
	}
}

// variable parses the text after "${", and returns what follows the closing brace.
func (p parser) variable(text string) (t token, rest string, err error) {
	end := strings.IndexAny(text, ",}")
	if end < 0 {
		return t, "", errVariable
	}
	name, rest := strings.TrimSpace(text[:end]), text[end+1:]
	v := &variable{}
	if text[end] == ',' {
		value, after, ok := cutDefault(rest)
		if !ok {
			return t, "", errVariable
		}
		v.defaults, rest = []string{value}, after
	} else if name == "*" || name == "?" || name == "$" {
		return token{text: name}, rest, nil
	}
	v.key, err = p.key(name)
	return token{kind: variableToken, ref: v}, rest, err
}

// cutDefault splits " 'value'}rest".
func cutDefault(text string) (value, rest string, ok bool) {
	text, opened := strings.CutPrefix(strings.TrimLeft(text, " "), "'")
	value, rest, _ = strings.Cut(text, "'")
	rest, closed := strings.CutPrefix(strings.TrimLeft(rest, " "), "}")
	return value, rest, opened && closed
}

func (p *pattern) appendText(text string, wildcards bool) {
	for text != "" {
		var t token
		switch i := strings.IndexAny(text, "*?"); {
		case i < 0 || !wildcards:
			t.text, text = text, ""
		case i > 0:
			t.text, text = text[:i], text[i:]
		case text[0] == '*':
			t.kind, text = starToken, strings.TrimLeft(text, "*")
		default:
			t.kind, text = questionToken, text[1:]
		}
		p.tokens = append(p.tokens, t)
	}
}

// fixedPrefix returns the text before the first wildcard or variable, and whether that is all.
func (p *pattern) fixedPrefix() (prefix string, complete bool) {
	var b strings.Builder
	for _, t := range p.tokens {
		if t.kind != literalToken {
			return b.String(), false
		}
		b.WriteString(t.text)
	}
	return b.String(), true
}
