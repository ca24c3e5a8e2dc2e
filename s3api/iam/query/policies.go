package query

import (
	"maps"
	"strings"

	"catena/s3api/iam"
	"catena/s3api/policy"
)

const (
	// maxInlineSize limits all inline policies of an entity together. It is Amazon's limit for roles.
	maxInlineSize = 10240
	// MaxAttached is the number of managed policies that an identity can have.
	MaxAttached = 20
)

// documentSize returns the size that counts for quotas, which excludes white space outside strings.
func documentSize(document string) (size int) {
	var inString, escaped bool
	for _, c := range document {
		if c == '"' && !escaped {
			inString = !inString
		}
		escaped = c == '\\' && !escaped
		if c > ' ' || inString {
			size++
		}
	}
	return size
}

// document returns the text to store for the policy in a parameter.
func (p params) document(name string, kind policy.Kind) (string, error) {
	text, _, err := policy.Accept(p.Get(name), kind, "")
	if err != nil {
		return "", iam.Errorf(iam.MalformedPolicyDocument, "%v", err)
	}
	return text, nil
}

func putInlinePolicy(r *request) error {
	document, err := r.params.document("PolicyDocument", policy.IdentityPolicy)
	if err != nil {
		return err
	}
	inline, name := r.target.Inline, r.params.Get("PolicyName")
	delete(inline, findName(inline, name))
	inline[name] = document
	size := 0
	for _, d := range inline {
		size += documentSize(d)
	}
	if size > maxInlineSize {
		return overQuota(nouns[r.target.Kind]+"PolicySize", maxInlineSize)
	}
	return r.save()
}

// findInlinePolicy returns the stored spelling of the parameter PolicyName.
func (r *request) findInlinePolicy() (string, error) {
	name := findName(r.target.Inline, r.params.Get("PolicyName"))
	if name == "" {
		return "", notFound("inline policy", r.params.Get("PolicyName"))
	}
	return name, nil
}

func getInlinePolicy(r *request) error {
	name, err := r.findInlinePolicy()
	if err != nil {
		return err
	}
	r.out = text(nouns[r.target.Kind]+"Name", r.target.Name) + text("PolicyName", name) + policyText("PolicyDocument", r.target.Inline[name])
	return nil
}

func deleteInlinePolicy(r *request) error {
	name, err := r.findInlinePolicy()
	if err != nil {
		return err
	}
	delete(r.target.Inline, name)
	return r.save()
}

func listInlinePolicies(r *request) error {
	return writePage(r, "PolicyNames", sortedBy(maps.Keys(r.target.Inline), strings.ToLower), textMember)
}

// findManagedPolicy returns the id of a policy that is built in or belongs to the target's account.
func (r *request) findManagedPolicy(arn string) (string, error) {
	e := r.snapshot.ByARN(arn)
	if e == nil || e.Kind != iam.KindPolicy || e.Account != r.target.Account && e.Account != iam.BuiltinAccount {
		return "", notFound("policy", arn)
	}
	return e.ID, nil
}

func attachPolicy(r *request) error {
	id, err := r.findManagedPolicy(r.params.Get("PolicyArn"))
	if err != nil {
		return err
	}
	r.target.Attached = with(r.target.Attached, id)
	if len(r.target.Attached) > MaxAttached {
		return overQuota("PoliciesPer"+nouns[r.target.Kind], MaxAttached)
	}
	return r.save()
}

func detachPolicy(r *request) error {
	arn := r.params.Get("PolicyArn")
	for _, e := range r.entitiesWithIDs(iam.KindPolicy, r.target.Attached) {
		if e.ARN() == arn {
			if err := r.requireRootForPlaceholder(e); err != nil {
				return err
			}
			r.target.Attached = without(r.target.Attached, e.ID)
			return r.save()
		}
	}
	return notFound("attached policy", arn)
}

func listAttachedPolicies(r *request) error {
	return writePage(r, "AttachedPolicies", r.filtered(r.entitiesWithIDs(iam.KindPolicy, r.target.Attached)), func(e *iam.Entity) fragment {
		return member(text("PolicyName", e.Name), text("PolicyArn", e.ARN()))
	})
}
