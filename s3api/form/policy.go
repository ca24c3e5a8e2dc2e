package form

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"catena/s3api/s3err"
)

// policy is a parsed POST policy.
type policy struct {
	expires    time.Time
	conditions []condition
	size       Range
}

// condition restricts the value of a field.
type condition struct {
	operator     string // "eq" or "starts-with"
	field, value string
}

func invalidPolicy(problem string) error {
	return s3err.NewMessage(s3err.InvalidPolicyDocument, "Invalid Policy: "+problem)
}

// parsePolicy parses the policy field. It refuses everything that it does not understand, because the signer may have
// meant it as a restriction.
func parsePolicy(encoded string) (*policy, error) {
	text, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return nil, invalidPolicy("Invalid base64 encoding.")
	}
	if text = standardJSON(text); !utf8.Valid(text) || !json.Valid(text) {
		return nil, invalidPolicy("Invalid JSON.")
	}
	var expiration string
	var conditions []json.RawMessage
	top := members(text)
	if len(top) != 2 || json.Unmarshal(top["expiration"], &expiration) != nil || json.Unmarshal(top["conditions"], &conditions) != nil {
		return nil, invalidPolicy("A policy must consist of the string 'expiration' and the list 'conditions'.")
	}
	p := &policy{size: Range{Max: math.MaxInt64}}
	if p.expires, err = time.Parse(time.RFC3339, expiration); err != nil {
		return nil, invalidPolicy("Invalid 'expiration' value: '" + shown(expiration) + "'")
	}
	for _, c := range conditions {
		if err := p.add(operands(c)); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// add adds a condition in the form of a list.
func (p *policy) add(c []string) error {
	if len(c) != 3 {
		return invalidPolicy("A condition must be an object with one value, or a list of three values.")
	}
	switch operator := strings.ToLower(c[0]); operator {
	case "eq", "starts-with":
		field, ok := strings.CutPrefix(strings.ToLower(c[1]), "$")
		if !ok {
			return invalidPolicy("The field in a condition must start with '$'.")
		}
		p.conditions = append(p.conditions, condition{operator, field, c[2]})
	case "content-length-range":
		low, lowErr := strconv.ParseUint(c[1], 10, 63)
		high, highErr := strconv.ParseUint(c[2], 10, 63)
		if lowErr != nil || highErr != nil || low > high {
			return invalidPolicy("content-length-range needs a minimum and a maximum number of bytes.")
		}
		p.size = Range{Min: max(p.size.Min, int64(low)), Max: min(p.size.Max, int64(high))}
	default:
		return invalidPolicy("Unknown operator '" + shown(operator) + "'.")
	}
	return nil
}

// operands returns a condition as a list, or nil if it is malformed. {"acl": "private"} becomes eq, $acl, private.
func operands(raw json.RawMessage) (list []string) {
	var values []json.RawMessage
	if object := members(raw); len(object) == 1 {
		for name, value := range object {
			list, values = []string{"eq", "$" + name}, []json.RawMessage{value}
		}
	} else if json.Unmarshal(raw, &values) != nil {
		return nil
	}
	for _, v := range values {
		text := string(v)
		isNumber := v[0] == '-' || '0' <= v[0] && v[0] <= '9'
		if !isNumber && (v[0] != '"' || json.Unmarshal(v, &text) != nil) {
			return nil
		}
		list = append(list, text)
	}
	return list
}

// members returns the members of a JSON object. It returns nil for another value, and if a name is repeated.
func members(text []byte) map[string]json.RawMessage {
	d := json.NewDecoder(bytes.NewReader(text))
	if start, _ := d.Token(); start != json.Delim('{') {
		return nil
	}
	m := map[string]json.RawMessage{}
	for d.More() {
		token, _ := d.Token()
		name, ok := token.(string)
		var value json.RawMessage
		if !ok || m[name] != nil || d.Decode(&value) != nil {
			return nil
		}
		m[name] = value
	}
	return m
}

// standardJSON removes what Amazon's documentation adds to JSON: the escapes \$ and \v, and a comma after the last element.
func standardJSON(text []byte) []byte {
	out, inString := make([]byte, 0, len(text)), false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case inString && c == '\\' && i+1 < len(text):
			i++
			out = appendEscape(out, text[i])
			continue
		case c == '"':
			inString = !inString
		case !inString && (c == ']' || c == '}'):
			out = bytes.TrimSuffix(bytes.TrimRight(out, " \t\r\n"), []byte(","))
		}
		out = append(out, text[i])
	}
	return out
}

func appendEscape(dst []byte, c byte) []byte {
	switch c {
	case '$':
		return append(dst, c)
	case 'v':
		return append(dst, `\u000b`...)
	}
	return append(dst, '\\', c)
}
