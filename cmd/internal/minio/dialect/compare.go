package dialect

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Sorted returns a policy without white space, and with its names and lists of values in order. MinIO returns those in another order
// each time. Invalid JSON is returned unchanged.
func Sorted(text string) string {
	var v any
	d := json.NewDecoder(strings.NewReader(text))
	if d.UseNumber(); !json.Valid([]byte(text)) || d.Decode(&v) != nil {
		return text
	}
	sortLists(v)
	sorted, _ := json.Marshal(v) // a decoded value can be encoded
	return string(sorted)
}

func sortLists(v any) {
	switch v := v.(type) {
	case map[string]any:
		for _, item := range v {
			sortLists(item)
		}
	case []any:
		for _, item := range v {
			sortLists(item)
		}
		slices.SortStableFunc(v, func(a, b any) int { return strings.Compare(scalarText(a), scalarText(b)) })
	}
}

// scalarText returns "" for an object or a list, so statements keep their numbers.
func scalarText(v any) string {
	switch v.(type) {
	case map[string]any, []any:
		return ""
	}
	return fmt.Sprint(v)
}

// SameStatements reports whether two policies differ at most in their Id and in what Sorted changes.
func SameStatements(a, b string) bool {
	var x, y struct{ Version, Statement json.RawMessage }
	return a == b || json.Unmarshal([]byte(Sorted(a)), &x) == nil && json.Unmarshal([]byte(Sorted(b)), &y) == nil && reflect.DeepEqual(x, y)
}

// OnlyAllows reports whether a policy certainly has no Deny. Omitting it then gives nobody more rights.
func OnlyAllows(text string) bool {
	var d document
	return decodeStrictly([]byte(text), &d) == nil && !slices.ContainsFunc(d.Statement, func(s statement) bool { return s.Effect != "Allow" })
}
