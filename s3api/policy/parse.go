package policy

import (
	"errors"
	"fmt"
	"strings"
)

// Kind is what a policy is attached to. It determines which elements a statement needs.
type Kind uint8

const (
	// IdentityPolicy belongs to a user, group, role or session. It has no Principal.
	IdentityPolicy Kind = iota
	// BucketPolicy belongs to a bucket. It has both Principal and Resource.
	BucketPolicy
	// TrustPolicy determines who may assume a role. It has no Resource.
	TrustPolicy
)

const (
	currentVersion = "2012-10-17"
	legacyVersion  = "2008-10-17" // the default; it has no variables

	// maxSize is the largest document that the IAM API takes. Callers enforce the smaller quotas.
	maxSize = 128 << 10
)

// Policy is a parsed policy. It is immutable and safe for concurrent use.
type Policy struct {
	kind       Kind
	statements []statement
	public     bool

	// These arrays back the packed lists and the statements of a small policy, so that one allocation has all that is hot.
	smallLists      [256]byte
	smallStatements [3]statement
}

type statement struct {
	sid        string
	deny       bool
	principals *principals // nil in an identity policy
	actions    patternList
	resources  patternList
	conditions []condition
}

// patternList is an Action, NotAction, Resource or NotResource element.
type patternList struct {
	patterns []pattern
	negated  bool
	packed   string // an equivalent of patterns, or empty
}

// parser holds the properties of a document that affect how its statements are read.
type parser struct {
	kind      Kind
	variables bool
}

// Parse validates and compiles a stored policy. Use Accept for a new one. The text of an error is meant for the policy's author.
func Parse(text string, kind Kind) (*Policy, error) {
	doc, err := decodeDocument(text)
	if err != nil {
		return nil, err
	}
	p, err := compile(doc, kind)
	if err != nil {
		return nil, withLine(text, err)
	}
	return p, nil
}

func compile(doc object, kind Kind) (*Policy, error) {
	if err := checkHeader(doc); err != nil {
		return nil, err
	}
	p := parser{kind: kind, variables: doc["Version"] == currentVersion}
	statements, err := p.statements(asList(doc["Statement"]))
	if err != nil {
		return nil, err
	}
	return newPolicy(kind, statements), nil
}

func checkHeader(doc object) error {
	if err := doc.checkNames("Version", "Id", "Statement"); err != nil {
		return err
	}
	if v, ok := doc["Version"]; ok && v != currentVersion && v != legacyVersion {
		return at(fmt.Errorf("element Version must be %q or %q", currentVersion, legacyVersion), "Version")
	}
	if !doc.has("Statement") {
		return errors.New("missing element Statement")
	}
	_, err := doc.optionalString("Id")
	return err
}

func (p parser) statements(list []any) ([]statement, error) {
	if len(list) == 0 {
		return nil, at(errors.New("element Statement is empty: to allow nothing, delete the policy"), "Statement")
	}
	var statements []statement
	sids := map[string]bool{}
	for i, v := range list {
		st, err := p.statement(v)
		if err != nil {
			return nil, inStatement(i, err)
		}
		if st.sid != "" && sids[st.sid] && p.kind != BucketPolicy {
			return nil, inStatement(i, at(fmt.Errorf("duplicate Sid %.100q", st.sid), "Sid"))
		}
		sids[st.sid] = true
		statements = append(statements, st)
	}
	return statements, nil
}

var statementElements = []string{
	"Sid", "Effect", "Principal", "NotPrincipal", "Action", "NotAction", "Resource", "NotResource", "Condition",
}

func (p parser) statement(v any) (st statement, err error) {
	o, ok := v.(object)
	if !ok {
		return st, errors.New("not a JSON object")
	}
	if err = o.checkNames(statementElements...); err != nil {
		return st, err
	}
	if st.sid, err = o.optionalString("Sid"); err != nil {
		return st, err
	}
	if st.deny = o["Effect"] == "Deny"; !st.deny && o["Effect"] != "Allow" {
		return st, at(errors.New(`element Effect must be "Allow" or "Deny"`), "Effect")
	}
	if st.principals, err = p.principals(o, st.deny); err != nil {
		return st, at(err, spelled("Principal", o.has("NotPrincipal")))
	}
	if st.actions, err = parseList(o, "Action", p.action); err != nil {
		return st, err
	}
	if st.resources, err = p.resources(o); err != nil {
		return st, err
	}
	st.conditions, err = p.conditions(o)
	return st, err
}

func parseList(o object, name string, parse func(string) (pattern, error)) (patternList, error) {
	v, negated, err := o.negatable(name)
	if err != nil {
		return patternList{}, err
	}
	texts, err := asStrings(name, v)
	if err != nil {
		return patternList{}, at(err, spelled(name, negated))
	}
	patterns := make([]pattern, len(texts))
	for i, text := range texts {
		if patterns[i], err = parse(text); err != nil {
			return patternList{}, at(fmt.Errorf("invalid %s %.100q: %w", strings.ToLower(name), text, err), spelled(name, negated), item(text))
		}
	}
	return patternList{patterns: patterns, negated: negated}, nil
}

func (p parser) action(text string) (pattern, error) {
	pat := pattern{text: text}
	pat.appendText(strings.ToLower(text), true)
	service, name, _ := strings.Cut(strings.ToLower(text), ":")
	switch {
	case text == "*":
	case !isASCII(text) || !consistsOf(service, letters+digits+"-") || !consistsOf(name, letters+digits+"-_*?"):
		return pat, errors.New("must have the form service:name")
	case p.kind == BucketPolicy && !pat.matchesAnyAction(objectActions) && !pat.matchesAnyAction(bucketActions):
		return pat, errors.New("not an S3 action on a bucket or an object")
	case p.kind == TrustPolicy && service != "sts":
		return pat, errors.New("a trust policy takes only sts: actions")
	}
	return pat, nil
}

func (p parser) resources(o object) (patternList, error) {
	if p.kind != TrustPolicy {
		return parseList(o, "Resource", p.resource)
	}
	if o.has("Resource") || o.has("NotResource") {
		return patternList{}, at(errors.New("a trust policy takes no Resource or NotResource"), spelled("Resource", o.has("NotResource")))
	}
	return patternList{negated: true}, nil // excludes nothing
}

func (p parser) resource(text string) (pattern, error) {
	complete := resourceOffset(text) > 0 || strings.HasSuffix(text, "*")
	if text != "*" && (!strings.HasPrefix(text, "arn:") || !complete) {
		return pattern{}, errors.New(`must be an ARN such as arn:aws:s3:::BUCKET/*, or "*"`)
	}
	return p.pattern(text, true)
}
