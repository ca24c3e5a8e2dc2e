package anonymous

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"catena/s3api/policy"
)

// Level is what clients without a key may do in a bucket.
type Level string

// Download, Upload and Public have the meaning that they have in `mc anonymous`.
const (
	None     Level = "none"
	Read     Level = "read"     // download objects, but not list them
	Download Level = "download" // download and list
	Upload   Level = "upload"   // upload and delete
	Public   Level = "public"   // Download and Upload
	// Custom describes any other public policy. It cannot be set.
	Custom Level = "custom"
)

var levels = []Level{None, Read, Download, Upload, Public}

// Parse returns the level with a name. "private" is another name for None.
func Parse(name string) (Level, error) {
	l := Level(strings.ToLower(name))
	if l == "private" {
		return None, nil
	}
	if !slices.Contains(levels, l) {
		return "", fmt.Errorf("%.30q is not a level of public access: want none, read, download, upload or public", name)
	}
	return l, nil
}

// actions returns what the level allows, sorted.
func (l Level) actions() []string {
	switch l {
	case Read:
		return []string{"s3:GetObject"}
	case Download:
		return []string{"s3:GetBucketLocation", "s3:GetObject", "s3:ListBucket"}
	case Upload:
		return []string{"s3:AbortMultipartUpload", "s3:DeleteObject", "s3:GetBucketLocation", "s3:ListBucketMultipartUploads", "s3:ListMultipartUploadParts", "s3:PutObject"}
	case Public:
		return union(Download.actions(), Upload.actions())
	}
	return nil
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// Of returns the level of a bucket with the policy, which is empty if it has none. It ignores Deny statements, ACLs and
// the public access block.
func Of(text, bucket string) Level {
	rest, allowed, err := split(text, bucket)
	if err != nil {
		return Custom
	}
	if text := rest.String(); text != "" {
		if p, err := policy.Parse(text, policy.BucketPolicy); err != nil || p.IsPublic() {
			return Custom
		}
	}
	return levelOf(allowed)
}

func levelOf(allowed []string) Level {
	for _, l := range levels {
		if slices.Equal(allowed, l.actions()) {
			return l
		}
	}
	return Custom
}

// Set returns the policy with another level: text itself if nothing changes, and "" if no statement is left.
// Statements that publish a prefix, or have a condition, stay. Of then returns Custom for the result.
func Set(text, bucket string, l Level) (string, error) {
	doc, allowed, err := split(text, bucket)
	if err != nil || slices.Equal(allowed, l.actions()) {
		return text, err
	}
	for _, resource := range resources(bucket) {
		actions := slices.DeleteFunc(l.actions(), func(a string) bool { return resourceOf(a, bucket) != resource })
		if len(actions) > 0 {
			doc.Statement = append(doc.Statement, allow(actions, resource).encode())
		}
	}
	return doc.String(), nil
}

const (
	bucketARN      = "arn:aws:s3:::"
	currentVersion = "2012-10-17"
)

func resources(bucket string) []string {
	return []string{bucketARN + bucket, bucketARN + bucket + "/*"}
}

func resourceOf(action, bucket string) string {
	if policy.IsBucketAction(strings.ToLower(action)) {
		return resources(bucket)[0]
	}
	return resources(bucket)[1]
}

type document struct {
	Version   string `json:",omitempty"`
	ID        string `json:"Id,omitempty"`
	Statement list[json.RawMessage]
}

// String returns the JSON of the document, or "" if it has no statement.
func (d document) String() string {
	if len(d.Statement) == 0 {
		return ""
	}
	text, _ := json.Marshal(d) // the statements are valid JSON
	return string(text)
}

type statement struct {
	Sid              string `json:",omitempty"`
	Effect           string
	Principal        json.RawMessage
	Action, Resource list[string]
}

// allow returns a statement for everyone.
func allow(actions []string, resources ...string) statement {
	return statement{Effect: "Allow", Principal: json.RawMessage(`{"AWS":["*"]}`), Action: actions, Resource: resources}
}

func (s statement) encode() json.RawMessage {
	raw, _ := json.Marshal(s) // cannot fail
	return raw
}

// list is a JSON array. A policy may omit the brackets around a single element.
type list[T any] []T

// UnmarshalJSON implements json.Unmarshaler.
func (l *list[T]) UnmarshalJSON(data []byte) error {
	if data[0] != '[' {
		data = slices.Concat([]byte("["), data, []byte("]"))
	}
	return json.Unmarshal(data, (*[]T)(l))
}

func parse(text, bucket string) (doc document, err error) {
	if text == "" {
		return document{Version: currentVersion}, nil
	}
	if err := json.Unmarshal([]byte(text), &doc); err != nil {
		return doc, fmt.Errorf("parse the policy of bucket %s: %w", bucket, err)
	}
	return doc, nil
}

// split removes the statements that make up a level, and returns the actions that they allow.
func split(text, bucket string) (rest document, allowed []string, err error) {
	rest, err = parse(text, bucket)
	if err != nil {
		return rest, nil, err
	}
	rest.Statement = slices.DeleteFunc(rest.Statement, func(raw json.RawMessage) bool {
		actions := levelActions(raw, bucket)
		allowed = union(allowed, actions)
		return len(actions) > 0
	})
	return rest, allowed, nil
}

// levelActions returns what a statement allows if it can be part of a level, and otherwise nil.
func levelActions(raw json.RawMessage, bucket string) []string {
	var s statement
	if !decodeStrict(raw, &s) || s.Effect != "Allow" || !isEveryone(s.Principal) || !within(s.Action, Public.actions()) || !within(s.Resource, resources(bucket)) {
		return nil
	}
	return slices.DeleteFunc(s.Action, func(a string) bool { return !slices.Contains(s.Resource, resourceOf(a, bucket)) })
}

func isEveryone(principal json.RawMessage) bool {
	var p struct{ AWS list[string] }
	return string(principal) == `"*"` || decodeStrict(principal, &p) && slices.Equal(p.AWS, []string{"*"})
}

func within(some, all []string) bool {
	return !slices.ContainsFunc(some, func(s string) bool { return !slices.Contains(all, s) })
}

func decodeStrict(raw json.RawMessage, v any) bool {
	d := json.NewDecoder(bytes.NewReader(raw))
	d.DisallowUnknownFields()
	return d.Decode(v) == nil
}
