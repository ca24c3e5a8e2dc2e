package anonymous

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"catena/s3api/policy"
)

// Exposure is all that a policy allows to clients without a key. Like Of, it ignores Deny statements.
type Exposure struct {
	// Level is that of the whole bucket. It is never Custom.
	Level Level
	// Folders has the prefixes whose keys anybody can download, sorted.
	Folders []string
	// Others has the JSON of the remaining public statements.
	Others []string
}

// IsPrivate reports whether the policy allows nothing without a key.
func (e Exposure) IsPrivate() bool { return e.Level == None && len(e.Folders)+len(e.Others) == 0 }

// Inspect returns what MakePrivate would remove.
func Inspect(text, bucket string) (Exposure, error) {
	doc, allowed, err := split(text, bucket)
	e := Exposure{Level: levelOf(allowed)}
	if e.Level == Custom { // its statements count as others
		e.Level = None
		doc, err = parse(text, bucket)
	}
	if err != nil {
		return Exposure{}, err
	}
	for _, raw := range doc.Statement {
		if _, prefixes := doc.folders(raw, bucket); prefixes != nil {
			e.Folders = union(e.Folders, prefixes)
		} else if doc.needsNoKey(raw) {
			e.Others = append(e.Others, string(raw))
		}
	}
	return e, nil
}

// MakePrivate returns the policy without any statement that allows something to strangers, or "" if none is left.
func MakePrivate(text, bucket string) (string, error) {
	doc, err := parse(text, bucket)
	if err != nil {
		return "", err
	}
	doc.Statement = slices.DeleteFunc(doc.Statement, doc.needsNoKey)
	return doc.String(), nil
}

// needsNoKey is like policy.Policy.IsPublic for one statement, but is also true if only a network limits the callers.
// It takes an Allow that it cannot parse for public.
func (d document) needsNoKey(raw json.RawMessage) bool {
	var fields map[string]any
	if json.Unmarshal(raw, &fields) != nil || fields["Effect"] == "Deny" {
		return false
	}
	conditions, _ := fields["Condition"].(map[string]any)
	maps.DeleteFunc(conditions, func(operator string, _ any) bool { return strings.Contains(operator, "IpAddress") })
	if len(conditions) == 0 {
		delete(fields, "Condition")
	}
	raw, _ = json.Marshal(fields) // they came from JSON
	alone := document{Version: d.Version, Statement: []json.RawMessage{raw}}
	p, err := policy.Parse(alone.String(), policy.BucketPolicy)
	return err != nil || p.IsPublic()
}
