package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// accountActions apply to neither a bucket nor an object.
var accountActions = qualify("s3:", "ListAllMyBuckets GetAccountPublicAccessBlock PutAccountPublicAccessBlock")

// IsObjectAction reports whether name is an S3 action on an object.
func IsObjectAction(name string) bool { return slices.Contains(objectActions, strings.ToLower(name)) }

// IsBucketAction reports whether name is an S3 action on a bucket.
func IsBucketAction(name string) bool { return slices.Contains(bucketActions, strings.ToLower(name)) }

// CheckKey returns an error if a condition key is malformed, or is an unknown key of s3: or aws:.
func CheckKey(key string) error {
	_, err := parser{kind: BucketPolicy}.key(key)
	return err
}

// Mistake is a likely mistake in a policy. Parse accepts it, because Amazon does.
type Mistake struct {
	// Statement counts from 1. Item is its action, resource, condition key or value.
	Statement int
	Item      string
	Message   string
}

// Warnings returns the message of each mistake.
func (p *Policy) Warnings() (warnings []string) {
	for _, m := range p.Mistakes() {
		warnings = append(warnings, m.Message)
	}
	return warnings
}

// Mistakes returns the likely mistakes in an identity policy, or those in the keys and variables of a bucket policy.
func (p *Policy) Mistakes() (all []Mistake) {
	for i, st := range p.statements {
		add := func(item string, err error) {
			if err != nil {
				all = append(all, Mistake{Statement: i + 1, Item: item, Message: fmt.Sprintf("statement %d: %v", i+1, err)})
			}
		}
		for _, action := range st.actions.patterns {
			if p.kind != BucketPolicy {
				add(action.text, st.checkAction(action))
			}
		}
		for _, resource := range st.resources.patterns {
			err := checkVariables(resource)
			if p.kind != BucketPolicy {
				err = cmp.Or(checkResource(resource), err)
			}
			add(resource.text, err)
		}
		for _, c := range st.conditions {
			add(c.key, CheckKey(c.key))
			add(c.key, checkSessionKey(c.key))
			for _, value := range c.patterns {
				add(value.text, checkVariables(value))
			}
		}
	}
	return all
}

// checkResource returns an error for a resource that is unlikely to match what its author means.
func checkResource(resource pattern) error {
	prefix, _ := resource.fixedPrefix()
	fields := strings.SplitN(resource.text, ":", 6)
	isBucket := len(fields) == 6 && fields[2] == "s3" && !strings.HasPrefix(fields[5], "accesspoint/")
	switch {
	case strings.TrimSpace(resource.text) != resource.text:
		return fmt.Errorf("resource %.100q ends in white space, so it matches only keys that do: remove it, or write ? in its place", resource.text)
	case slices.ContainsFunc(resource.tokens, func(t token) bool { return strings.Contains(t.text, "${") }):
		return fmt.Errorf(`resource %.100q has a variable, which needs "Version": %q`, resource.text, currentVersion)
	case isBucket && !strings.HasPrefix(prefix, bucketARNPrefix) && !strings.HasPrefix(bucketARNPrefix, prefix):
		return fmt.Errorf("resource %.100q matches no bucket: it must start with %s", resource.text, bucketARNPrefix)
	}
	return nil
}

// checkSessionKey returns an error for the key of a claim that S3 requests never have.
func checkSessionKey(key string) error {
	service, _, _ := strings.Cut(key, ":")
	if (service == "jwt" || service == "ldap") && !slices.Contains(personKeys, key) {
		known := slices.DeleteFunc(slices.Clone(personKeys), func(k string) bool { return !strings.HasPrefix(k, service) })
		return fmt.Errorf("S3 requests never have the condition key %.100q: a person has only %s", key, strings.Join(known, ", "))
	}
	if strings.Contains(service, ".") && !isSessionClaim(key) {
		return fmt.Errorf("S3 requests never have the condition key %.100q: a session has only PROVIDER: with one of %s, and its tags",
			key, strings.Join(sessionClaims, ", "))
	}
	return nil
}

// checkAction returns an error for an S3 action that is unknown, or fits none of the statement's resources.
func (st *statement) checkAction(action pattern) error {
	onBucket, onObject := action.matchesAnyAction(bucketActions), action.matchesAnyAction(objectActions)
	fits := func(resource pattern) bool {
		_, isFixed := resource.fixedPrefix()
		hasKey := slices.ContainsFunc(resource.tokens, func(t token) bool { return strings.Contains(t.text, "/") })
		return onBucket && !hasKey || onObject && (hasKey || !isFixed)
	}
	switch {
	case !strings.HasPrefix(strings.ToLower(action.text), "s3:"), action.matchesAnyAction(accountActions):
		return nil
	case !onBucket && !onObject:
		return fmt.Errorf("unknown action %.100q", action.text)
	case st.actions.negated, st.resources.negated, slices.ContainsFunc(st.resources.patterns, fits):
		return nil
	case onObject:
		return fmt.Errorf("action %.100q has no effect: it needs a resource such as %sBUCKET/*", action.text, bucketARNPrefix)
	}
	return fmt.Errorf("action %.100q has no effect: it needs a resource such as %sBUCKET", action.text, bucketARNPrefix)
}
