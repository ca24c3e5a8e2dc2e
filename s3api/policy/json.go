package policy

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// maxDepth is the nesting of the grammar: policy, statements, statement, Condition, operator, values.
const maxDepth = 6

var errTooLarge = fmt.Errorf("policy is larger than %d bytes", maxSize)

// object is a JSON object. Its values are object, []any, string, json.Number, bool or nil.
type object map[string]any

// decodeDocument decodes one JSON object. Unlike json.Unmarshal it refuses duplicate keys, which
// let a policy mean one thing to its reviewer and another to the server.
func decodeDocument(text string) (object, error) {
	switch {
	case len(text) > maxSize:
		return nil, errTooLarge
	case strings.Contains(text, "\x00"):
		return nil, errors.New("policy seems to be UTF-16: save it as UTF-8")
	case !utf8.ValidString(text):
		line := slices.IndexFunc(strings.Split(text, "\n"), func(s string) bool { return !utf8.ValidString(s) })
		return nil, &LineError{line + 1, errors.New("policy is not valid UTF-8")}
	}
	d := decoder{json.NewDecoder(strings.NewReader(text))}
	d.UseNumber()
	v, err := d.value(0)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if _, ok := errors.AsType[*json.SyntaxError](err); ok {
		return nil, syntaxError(text)
	}
	if err != nil {
		return nil, &LineError{lineAt(text, d.InputOffset()), fmt.Errorf("invalid JSON: %w", err)}
	}
	doc, ok := v.(object)
	if _, err := d.Token(); !ok || !errors.Is(err, io.EOF) {
		return nil, &LineError{lineAt(text, d.InputOffset()), errors.New("policy must be a single JSON object")}
	}
	return doc, nil
}

type decoder struct{ *json.Decoder }

func (d decoder) value(depth int) (any, error) {
	t, err := d.Token()
	delim, nested := t.(json.Delim)
	switch {
	case err != nil || !nested:
		return t, err
	case depth == maxDepth:
		return nil, errors.New("nested too deeply")
	case delim == '{':
		return d.object(depth + 1)
	}
	return d.array(depth + 1)
}

func (d decoder) object(depth int) (object, error) {
	o := object{}
	for d.More() {
		t, err := d.Token()
		if err != nil {
			return nil, err
		}
		name, _ := t.(string) // Token fails on any other key.
		if o.has(name) {
			return nil, fmt.Errorf("duplicate key %.100q", name)
		}
		if o[name], err = d.value(depth); err != nil {
			return nil, err
		}
	}
	_, err := d.Token()
	return o, err
}

func (d decoder) array(depth int) ([]any, error) {
	list := []any{}
	for d.More() {
		v, err := d.value(depth)
		if err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	_, err := d.Token()
	return list, err
}

func (o object) has(name string) bool {
	_, ok := o[name]
	return ok
}

// names returns the sorted keys, so that errors and the order of evaluation are deterministic.
func (o object) names() []string { return slices.Sorted(maps.Keys(o)) }

func (o object) checkNames(known ...string) error {
	for _, name := range o.names() {
		if !slices.Contains(known, name) {
			return at(fmt.Errorf("unknown element %.100q: expected one each of %s", name, strings.Join(known, ", ")), name)
		}
	}
	return nil
}

func (o object) optionalString(name string) (string, error) {
	s, ok := o[name].(string)
	if !ok && o.has(name) {
		return "", at(fmt.Errorf("element %s must be a string", name), name)
	}
	return s, nil
}

// negatable returns the element called name or "Not"+name. Exactly one must be present.
func (o object) negatable(name string) (v any, negated bool, err error) {
	v, negated = o["Not"+name]
	switch {
	case negated && o.has(name):
		return nil, false, at(fmt.Errorf("elements %s and Not%[1]s exclude each other", name), "Not"+name)
	case negated:
		return v, true, nil
	case !o.has(name):
		return nil, false, at(fmt.Errorf("missing element %s, or it is empty", name), name)
	}
	return o[name], false, nil
}

// spelled returns the name under which negatable has found an element.
func spelled(name string, negated bool) string {
	if negated {
		return "Not" + name
	}
	return name
}

// asList returns the elements of v. The language lets a list of one omit its brackets.
func asList(v any) []any {
	if list, ok := v.([]any); ok {
		return list
	}
	return []any{v}
}

// asStrings returns the strings of the element called name.
func asStrings(name string, v any) ([]string, error) {
	var texts []string
	for _, item := range asList(v) {
		s, ok := item.(string)
		if !ok {
			return nil, fmt.Errorf("element %s must be a string or a list of strings", name)
		}
		texts = append(texts, s)
	}
	if len(texts) == 0 {
		return nil, fmt.Errorf("element %s is empty", name)
	}
	return texts, nil
}

// asScalar returns the text of a condition value, where numbers and booleans need no quotes.
func asScalar(v any) (string, bool) {
	switch v := v.(type) {
	case string:
		return v, true
	case json.Number:
		return v.String(), true
	case bool:
		return strconv.FormatBool(v), true
	}
	return "", false
}
