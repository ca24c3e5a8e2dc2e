package query

import (
	"encoding/json"
	"time"

	"catena/s3api/iam"
	"catena/s3api/policy"
)

const (
	// The API counts durations in seconds.
	hour       = 3600
	minSession = 900

	maxSessionPolicySize = 2048
)

func getCallerIdentity(r *request) error {
	r.out = text("Arn", r.caller.Principal.ARN) + text("UserId", r.caller.UserID) + text("Account", r.account())
	return nil
}

func getSessionToken(r *request) error {
	if r.caller.Session != nil {
		return r.refuse("the action needs a long-term key")
	}
	seconds, err := r.params.number("DurationSeconds", 12*hour, minSession, 36*hour)
	if err != nil {
		return err
	}
	if r.caller.Principal.Root {
		seconds = min(seconds, hour)
	}
	return r.issue(r.caller.Entity, seconds)
}

// roleSession resolves a role, and collects the attributes of the session that policies may test.
func roleSession(r *request) error {
	if !r.params.Has("RoleSessionName") {
		return invalid("The parameter RoleSessionName is required.")
	}
	s := &r.session
	s.Name, s.SourceIdentity, s.Tags = r.params.Get("RoleSessionName"), r.params.Get("SourceIdentity"), r.params.tags()
	for _, key := range r.params.list("TransitiveTagKeys") {
		found := findName(s.Tags, key)
		if found == "" {
			return invalid("The transitive tag key %s is not among the session's tags.", key)
		}
		s.TransitiveTags = with(s.TransitiveTags, found)
	}
	if parent := r.caller.Session; parent != nil {
		if err := inherit(s, parent); err != nil {
			return err
		}
	}
	return resolveARN(r)
}

// inherit copies the attributes that persist in a chain of roles.
func inherit(s, parent *iam.Session) error {
	if parent.SourceIdentity != "" {
		if s.SourceIdentity != "" && s.SourceIdentity != parent.SourceIdentity {
			return invalid("The source identity of a session cannot be changed.")
		}
		s.SourceIdentity = parent.SourceIdentity
	}
	for _, key := range parent.TransitiveTags {
		if findName(s.Tags, key) != "" {
			return invalid("The tag %s is inherited from the calling session and cannot be replaced.", key)
		}
		s.Tags[key], s.TransitiveTags = parent.Tags[key], append(s.TransitiveTags, key)
	}
	return nil
}

func assumeRole(r *request) error {
	if err := r.authorizeSession(); err != nil {
		return err
	}
	if r.target.Generation != r.generation() {
		return r.refuse("the role was disabled with the keys of its account; set its trust policy again")
	}
	r.session.Generation = r.target.Generation
	limit := r.target.MaxSessionSeconds
	if r.caller.Principal.RoleARN != "" {
		limit = hour
	}
	seconds, err := r.params.number("DurationSeconds", hour, minSession, limit)
	if err != nil {
		return err
	}
	if err := r.setSessionPolicies(); err != nil {
		return err
	}
	arn, userID := r.target.AssumedAs(r.session.Name)
	r.out += element("AssumedRoleUser", text("Arn", arn), text("AssumedRoleId", userID)) + optionalText("SourceIdentity", r.session.SourceIdentity)
	return r.issue(r.target, seconds)
}

// authorizeSession checks the permissions for the session's attributes. Policies can grant rights by them.
func (r *request) authorizeSession() error {
	err := r.requireUnrestricted()
	if err == nil && len(r.session.Tags) > 0 {
		err = r.require("sts:TagSession")
	}
	if err == nil && r.session.SourceIdentity != "" {
		err = r.require("sts:SetSourceIdentity")
	}
	return err
}

func (r *request) setSessionPolicies() error {
	for _, arn := range r.params.list("PolicyArns.arn") {
		id, err := r.findManagedPolicy(arn)
		if err != nil {
			return iam.Errorf(iam.MalformedPolicyDocument, "The policy %s cannot be found in the role's account.", arn)
		}
		r.session.ManagedPolicies = with(r.session.ManagedPolicies, id)
	}
	if !r.params.Has("Policy") {
		return nil
	}
	document, err := r.params.document("Policy", policy.IdentityPolicy)
	if err != nil {
		return err
	}
	if documentSize(document) > maxSessionPolicySize {
		return iam.Errorf(iam.PackedPolicyTooLarge, "A session policy may have up to %d characters.", maxSessionPolicySize)
	}
	r.session.Policy = json.RawMessage(document)
	return nil
}

// issue writes the credentials of r.session.
func (r *request) issue(subject *iam.Entity, seconds int) error {
	if r.call.AsRoot != "" {
		return r.refuse("a session needs a key through which it can be revoked")
	}
	s := r.session
	s.Subject, s.Issued = subject.ID, r.now().UTC().Truncate(time.Second)
	s.Expires = r.caller.LimitSession(s.Issued.Add(time.Duration(seconds) * time.Second))
	key, token, err := r.dir.Issue(r.caller, s)
	if err != nil {
		return err
	}
	r.issued = key.ID
	r.out += element("Credentials",
		text("AccessKeyId", key.ID), text("SecretAccessKey", key.Secret), text("SessionToken", token), text("Expiration", s.Expires))
	if subject.Kind == iam.KindRole {
		r.out += text("PackedPolicySize", 100*len(token)/iam.MaxTokenLength)
	}
	return nil
}
