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
			return fmt.Errorf("statement %d: %w", i+1, err)
		}
	}
	return nil
}

func (st *statement) checkBucket(name string) error {
	var coversBucket, coversObjects bool
	for _, resource := range st.resources.patterns {
		bucket, objects := resource.covers(name)
		if !bucket && !objects {
			return fmt.Errorf("invalid resource %.100q: must be %s or start with %[2]s/", resource.text, bucketARNPrefix+name)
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
	return nil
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
