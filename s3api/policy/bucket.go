package policy

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

const bucketARNPrefix = "arn:aws:s3:::"

// CheckBucket returns an error if the policy is unfit for the named bucket. Every resource must cover
// the bucket or objects in it. A Deny statement must have an action that applies to its resources.
func (p *Policy) CheckBucket(name string) error {
	for i := range p.statements {
		if err := p.statements[i].checkBucket(name); err != nil {
			return inStatement(i, err)
		}
	}
	return nil
}

func (st *statement) checkBucket(name string) error {
	var coversBucket, coversObjects bool
	for _, resource := range st.resources.patterns {
		bucket, objects := resource.covers(name)
		if !bucket && !objects {
			return st.atResource(resource, fmt.Errorf("invalid resource %.100q: must be %s or start with %[2]s/", resource.text, bucketARNPrefix+name))
		}
		if err := checkResource(resource); err != nil && st.deny != st.resources.negated { // the statement would allow too much
			return st.atResource(resource, err)
		}
		coversBucket, coversObjects = coversBucket || bucket, coversObjects || objects
	}
	if !st.deny || st.actions.negated || st.resources.negated {
		return nil
	}
	if !slices.ContainsFunc(st.actions.patterns, func(action pattern) bool {
		return coversBucket && action.matchesAnyAction(bucketActions) || coversObjects && action.matchesAnyAction(objectActions)
	}) {
		return errors.New("no action applies to any resource: object actions need BUCKET/KEY, bucket actions need BUCKET")
	}
	return st.checkKeys()
}

func (st *statement) atResource(resource pattern, err error) error {
	return at(err, spelled("Resource", st.resources.negated), item(resource.text))
}

var listActions = qualify("s3:", "ListBucket ListBucketVersions ListBucketMultipartUploads")

// actionsWithKey lists the only actions that have a condition key. It covers the keys that are often used with other actions.
var actionsWithKey = map[string][]string{
	"s3:prefix": listActions, "s3:delimiter": listActions, "s3:max-keys": listActions,
	"s3:buckettag": nil, "aws:resourcetag": nil,
	"s3:existingobjecttag": qualify("s3:", `GetObject GetObjectVersion GetObjectAttributes GetObjectVersionAttributes
		GetObjectAcl GetObjectVersionAcl PutObjectAcl PutObjectVersionAcl GetObjectTagging GetObjectVersionTagging
		PutObjectTagging PutObjectVersionTagging DeleteObjectTagging DeleteObjectVersionTagging`),
}

// checkKeys returns an error if a condition needs a key that one of the statement's actions never has.
func (st *statement) checkKeys() error {
	for _, c := range st.conditions {
		name, _, _ := strings.Cut(c.key, "/")
		actions, isLimited := actionsWithKey[name]
		if c.holdsWithoutKeys() {
			continue
		}
		if err := checkSessionKey(c.key); err != nil {
			return c.at(err)
		}
		for _, action := range st.actions.patterns {
			if isLimited && !action.matchesAnyAction(actions) {
				return c.at(fmt.Errorf("action %.100q never has the condition key %.100q, so it would not be denied", action.text, c.key))
			}
		}
	}
	return nil
}

// DeniedARNs returns the users, roles and sessions in the Principal elements of Deny statements.
func (p *Policy) DeniedARNs() (arns []string) {
	for _, st := range p.statements {
		if st.deny && st.principals != nil && !st.principals.negated {
			arns = append(arns, st.principals.arns...)
		}
	}
	return arns
}

// CanAllowAnonymous reports whether a statement allows an action without a signature, for some resource and under some conditions.
func (p *Policy) CanAllowAnonymous(action string) bool {
	var m matcher
	return slices.ContainsFunc(p.statements, func(st statement) bool {
		return !st.deny && st.reach(&Principal{}) != reachNone && m.matchList(&st.actions, foldedSubject(action))
	})
}

// covers reports whether a resource names the bucket itself, and whether it names objects in it.
func (p *pattern) covers(name string) (bucket, objects bool) {
	text, _, hasKey := strings.Cut(p.text, "/")
	var head pattern
	head.appendText(text, true)
	var m matcher
	if !m.match(&head, arnSubject(bucketARNPrefix+name)) {
		return false, false
	}
	return !hasKey, hasKey || strings.HasSuffix(text, "*")
}
