package dialect

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"catena/s3api/policy"
)

// ActionKey is the condition key that has MinIO's names for a request to its admin API, such as admin:CreateUser. One such request
// needs several IAM actions. The key lets a policy allow them for that request alone.
const ActionKey = "minio:action"

const (
	// maxSize is MinIO's limit, here without white space.
	maxSize = 20 << 10
	// sourcePrefix begins the Id of a translation. The original document follows it.
	sourcePrefix = "Translated from MinIO: "
	bucketPrefix = "arn:aws:s3:::"
)

type document struct {
	Version   string
	ID        string `json:"Id,omitempty"`
	Statement list[statement]
}

type statement struct {
	Sid                                      string `json:",omitempty"`
	Effect                                   string
	Principal                                any          `json:",omitempty"`
	Action, NotAction, Resource, NotResource list[string] `json:",omitempty"`
	Condition                                conditions   `json:",omitempty"`
}

func (s statement) denies() bool { return s.Effect == "Deny" }

// list is an array, or a single item in its place. An empty one is nil.
type list[T any] []T

// UnmarshalJSON implements json.Unmarshaler.
func (l *list[T]) UnmarshalJSON(text []byte) error {
	if text[0] != '[' && string(text) != "null" {
		text = fmt.Appendf(nil, "[%s]", text)
	}
	var items []T
	err := decodeStrictly(text, &items)
	*l = append(list[T](nil), items...)
	return err
}

// decodeStrictly refuses unknown elements, because a misspelled Condition would allow more.
func decodeStrictly(text []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	return d.Decode(v)
}

// Translate returns the identity policy that stands for one of MinIO. The text of an error is meant for its author.
func Translate(text string) (string, error) {
	var source bytes.Buffer
	if err := json.Compact(&source, []byte(strings.TrimPrefix(text, "\ufeff"))); err != nil {
		return "", fmt.Errorf("invalid JSON: %w", err)
	}
	if source.Len() > maxSize {
		return "", fmt.Errorf("the policy has more than %d bytes", maxSize)
	}
	var in document
	if err := decodeStrictly(source.Bytes(), &in); err != nil {
		return "", err
	}
	out := document{Version: "2012-10-17", ID: sourcePrefix + source.String()} // MinIO has variables in any version
	for i, s := range in.Statement {
		parts, err := s.translate()
		if err != nil {
			return "", fmt.Errorf("statement %d: %w", i+1, err)
		}
		out.Statement = append(out.Statement, parts...)
	}
	if out.Statement == nil {
		out.Statement = []statement{{Effect: "Allow", Action: []string{"minio:Nothing"}, Resource: []string{"*"}}}
	}
	encoded, err := json.Marshal(out)
	if err != nil {
		return "", err
	}
	stored, _, err := policy.Accept(string(encoded), policy.IdentityPolicy, "")
	return stored, err
}

// Source returns the document from which a stored policy was translated. If there is none, or the policy has been edited since, it
// returns the policy itself.
func Source(stored string) string {
	var d struct{ ID string }
	if json.Unmarshal([]byte(stored), &d) != nil || !strings.HasPrefix(d.ID, sourcePrefix) {
		return stored
	}
	source := strings.TrimPrefix(d.ID, sourcePrefix)
	if again, err := Translate(source); err != nil || again != stored {
		return stored
	}
	return source
}

// TranslateForKey is like Translate, but returns "" for a document without any elements. Such a key has all rights of its owner.
func TranslateForKey(text string) (string, error) {
	var d document
	if text == "" || decodeStrictly([]byte(text), &d) == nil && d.Version == "" && d.Statement == nil {
		return "", nil
	}
	return Translate(text)
}

func (s statement) check() error {
	switch {
	case s.Effect != "Allow" && !s.denies():
		return errors.New(`element Effect must be "Allow" or "Deny"`)
	case s.Action == nil && s.NotAction == nil:
		return errors.New("missing element Action")
	}
	for _, pattern := range slices.Concat(s.Action, s.NotAction) {
		if err := checkAction(pattern); err != nil {
			return err
		}
	}
	return s.checkKeys()
}

// translate returns a statement for each service that s affects.
func (s statement) translate() (parts []statement, err error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	part := func(actions []string, c conditions) statement {
		return statement{Sid: s.Sid, Effect: s.Effect, Action: actions, Resource: []string{"*"}, Condition: c}
	}
	if parts, err = s.translateS3(); err != nil {
		return nil, err
	}
	if patterns := s.patternsFor("admin"); len(patterns) > 0 {
		parts = append(parts, part([]string{"iam:*", "catena:*"}, s.adminCondition(patterns)))
	}
	// MinIO's sts:AssumeRole needs no Allow, and here one would open roles.
	if patterns := slices.Concat(s.patternsFor("sts"), s.patternsFor("kms")); len(patterns) > 0 && s.denies() {
		parts = append(parts, part(patterns, s.Condition))
	}
	return parts, nil
}

// translateS3 returns the statements for the S3 actions of s.
func (s statement) translateS3() ([]statement, error) {
	p := statement{Sid: s.Sid, Effect: s.Effect, Action: s.s3Actions(), Condition: s.Condition}
	if len(p.Action) == 0 {
		return nil, nil
	}
	var err, notErr error
	p.Resource, err = translateResources(s.Resource, !s.denies())
	p.NotResource, notErr = translateResources(s.NotResource, s.denies())
	if err := cmp.Or(err, notErr); err != nil {
		return nil, err
	}
	return p.tieACLsToBuckets(), nil
}

// patternsFor returns the actions of a service that has no resources. An Allow must name the service, and have no exceptions.
func (s statement) patternsFor(service string) []string {
	isOnlyForBuckets := s.Resource != nil && !slices.Contains(s.Resource, "*") && !slices.Contains(s.Resource, bucketPrefix+"*")
	switch {
	case s.denies() && s.matches(service+":*") && !isOnlyForBuckets:
		return []string{service + ":*"}
	case !s.denies() && s.NotAction != nil:
		return nil
	}
	return s.actionsOf(service)
}

// adminCondition ties a statement to the requests that have one of the actions. Other APIs could achieve the same, so an Allow
// applies there only if it has all actions, and a Deny always does.
func (s statement) adminCondition(patterns []string) conditions {
	if slices.Contains(patterns, "admin:*") {
		return s.Condition
	}
	operator := "StringLike"
	if s.denies() {
		operator += "IfExists"
	}
	return s.Condition.with(operator, ActionKey, patterns...)
}

// translateResources accounts for MinIO's name of a bucket, which ends in a slash. So BUCKET/* also matches the bucket itself.
// grants is set if a match allows more.
func translateResources(patterns []string, grants bool) ([]string, error) {
	out := slices.Clone(patterns)
	for _, pattern := range patterns {
		name, ok := strings.CutPrefix(pattern, bucketPrefix)
		if !ok && pattern != "*" {
			return nil, fmt.Errorf("resource %.100q must start with %s", pattern, bucketPrefix)
		}
		bucket, key, hasKey := strings.Cut(name, "/")
		// On its own, such a pattern for buckets would match more objects.
		isInexact := strings.ContainsAny(bucket, "*?") && !(strings.HasSuffix(bucket, "*") && strings.HasSuffix(name, "*"))
		switch {
		case isInexact && grants && !hasKey && !slices.Contains(patterns, pattern+"/*"):
			return nil, fmt.Errorf("resource %.100q matches no bucket at MinIO, but would here: add the same with /*", pattern)
		case isInexact && grants:
		case hasKey && strings.Trim(key, "*") == "" && !slices.Contains(out, bucketPrefix+bucket):
			out = append(out, bucketPrefix+bucket)
		}
	}
	return out, nil
}
