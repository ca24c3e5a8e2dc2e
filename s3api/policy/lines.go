package policy

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// LineError is a mistake in a line of a document. Lines count from 1.
type LineError struct {
	Line int
	Err  error
}

func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }
func (e *LineError) Unwrap() error { return e.Err }

// fault is an error at a place in a document. Its path has the names of elements, the index of a statement,
// and at its end perhaps an item.
type fault struct {
	error
	path []any
}

// item is a string in a list.
type item string

// at prepends steps to the path of err. It returns nil if err is nil.
func at(err error, steps ...any) error {
	if err == nil {
		return nil
	}
	if inner, ok := errors.AsType[fault](err); ok {
		steps = append(steps, inner.path...)
	}
	return fault{err, steps}
}

// inStatement adds a statement's number and path to err.
func inStatement(index int, err error) error {
	return at(fmt.Errorf("statement %d: %w", index+1, err), "Statement", index)
}

// withLine adds the line of err's path in text, which must be valid JSON.
func withLine(text string, err error) error {
	f, _ := errors.AsType[fault](err)
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	opening, _ := d.Token()
	offset := d.InputOffset()
	for _, step := range f.path {
		if _, isIndex := step.(int); isIndex && opening == json.Delim('{') {
			continue // a list of one without brackets
		}
		if !seek(d, opening, step) {
			break
		}
		if _, isItem := step.(item); !isItem {
			opening, _ = d.Token()
		}
		offset = d.InputOffset()
	}
	return &LineError{lineAt(text, offset), err}
}

// seek advances d to a value in the object or list that it has just opened, or past an item. It reports whether there is one.
func seek(d *json.Decoder, opening json.Token, step any) bool {
	name, _ := step.(string)
	for i := 0; (opening == json.Delim('{') || opening == json.Delim('[')) && d.More(); i++ {
		if opening == json.Delim('{') {
			key, _ := d.Token()
			if text, _ := key.(string); strings.EqualFold(text, name) {
				return true
			}
		} else if step == i {
			return true
		}
		var value any
		if d.Decode(&value) != nil {
			break
		}
		if text, ok := value.(string); ok && step == item(text) {
			return true
		}
	}
	return false
}

func lineAt(text string, offset int64) int { return 1 + strings.Count(text[:offset], "\n") }

// syntaxError describes the first syntax error in text. It names the mistakes that editors and
// word processors cause.
func syntaxError(text string) error {
	syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), new(json.RawMessage)))
	if !ok || syntax.Offset == 0 {
		return errors.New("invalid JSON")
	}
	offset, cause := syntax.Offset-1, syntax.Error()
	before := strings.TrimRight(text[:offset], " \t\r\n")
	switch c, _ := utf8.DecodeRuneInString(text[offset:]); {
	case (c == '}' || c == ']') && strings.HasSuffix(before, ","):
		offset, cause = int64(len(before)), fmt.Sprintf("remove the comma before %q", c)
	case c == '/' || c == '#':
		cause = "a policy cannot have comments"
	case c >= utf8.RuneSelf:
		cause = fmt.Sprintf("unexpected character %#U: use plain spaces and straight quotes", c)
	}
	return &LineError{lineAt(text, offset), errors.New("invalid JSON: " + cause)}
}
