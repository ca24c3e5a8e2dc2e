package iamclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
)

// Rights names policies to attach.
type Rights struct {
	// Policies lists presets, and names or ARNs of managed policies.
	Policies []string
	// Buckets lists what the presets apply to: a bucket, AllBuckets, or a folder such as docs/sales/ or home/${ldap:username}/.
	Buckets []string
}

// Validate returns an error if there are presets without buckets, or buckets without presets.
func (r Rights) Validate() error {
	switch hasPreset := slices.ContainsFunc(r.Policies, IsPreset); {
	case hasPreset && len(r.Buckets) == 0:
		return errors.New("a preset needs --bucket NAME, or --bucket '*' for all buckets")
	case !hasPreset && len(r.Buckets) > 0:
		return errors.New("--bucket applies only to the policies readonly, readwrite and writeonly")
	}
	for _, b := range r.Buckets {
		if err := CheckPresetBucket(b); err != nil {
			return err
		}
	}
	return nil
}

// InlinePolicy is a policy that belongs to one identity.
type InlinePolicy struct {
	Name string `json:"name"`
	// Buckets is set if the policy is a preset.
	Buckets  []string        `json:"buckets,omitempty"`
	Document json.RawMessage `json:"document"`
}

// InlinePolicy returns an inline policy of an identity.
func (c Client) InlinePolicy(ctx context.Context, id Identity, name string) (InlinePolicy, error) {
	r, err := c.call(ctx, id.Kind.action("Get{Kind}Policy"), id.params("PolicyName", name))
	if err != nil {
		return InlinePolicy{}, err
	}
	doc, err := decodeDocument(r.PolicyDocument)
	if err != nil || !IsPreset(name) {
		return InlinePolicy{Name: name, Document: doc}, err
	}
	canonicalID, err := c.CanonicalID(ctx)
	return InlinePolicy{Name: name, Buckets: presetBuckets(name, canonicalID, doc), Document: doc}, err
}

// decodeDocument removes the percent-encoding that IAM applies to policies.
func decodeDocument(encoded string) (json.RawMessage, error) {
	doc, err := url.PathUnescape(encoded)
	return json.RawMessage(doc), err
}

// Attach adds policies to an identity. A preset keeps the buckets that it already has.
func (c Client) Attach(ctx context.Context, id Identity, r Rights) error {
	for _, name := range r.Policies {
		if err := c.attach(ctx, id, name, r.Buckets); err != nil {
			return err
		}
	}
	return nil
}

func (c Client) attach(ctx context.Context, id Identity, name string, buckets []string) error {
	if IsPreset(name) {
		old, err := c.readPreset(ctx, id, name)
		if err != nil {
			return err
		}
		return c.writePreset(ctx, id, name, append(old, buckets...))
	}
	arn, err := c.policyARN(ctx, name)
	if err != nil {
		return err
	}
	return c.change(ctx, id.Kind.action("Attach{Kind}Policy"), id.params("PolicyArn", arn))
}

// Detach deletes the inline policy with the name, and detaches the managed policies with that name or ARN.
// It reports whether there was an inline policy.
func (c Client) Detach(ctx context.Context, id Identity, name string) (deleted bool, err error) {
	s := sequence{client: c}
	deleted = slices.Contains(s.call(ctx, id.Kind.action("List{Kind}Policies"), id.params()).PolicyNames, name)
	found := deleted
	if deleted {
		s.call(ctx, id.Kind.action("Delete{Kind}Policy"), id.params("PolicyName", name))
	}
	for _, p := range s.call(ctx, id.Kind.action("ListAttached{Kind}Policies"), id.params()).AttachedPolicies {
		if p.PolicyName == name || p.PolicyArn == name {
			found = true
			s.call(ctx, id.Kind.action("Detach{Kind}Policy"), id.params("PolicyArn", p.PolicyArn))
		}
	}
	if s.err == nil && !found {
		return false, fmt.Errorf("%s has no policy %s", id, name)
	}
	return deleted, s.err
}

// DetachBuckets removes buckets from a preset of an identity.
func (c Client) DetachBuckets(ctx context.Context, id Identity, preset string, buckets []string) error {
	old, err := c.readPreset(ctx, id, preset)
	if err != nil {
		return err
	}
	left := slices.DeleteFunc(slices.Clone(old), func(b string) bool { return slices.Contains(buckets, b) })
	if slices.Contains(left, AllBuckets) {
		return fmt.Errorf("%s has %s for all buckets, which allows no exception: detach it with --bucket '*'", id, preset)
	}
	for _, b := range buckets {
		if i := slices.IndexFunc(left, func(outer string) bool { return isWithin(b, outer) }); i >= 0 {
			return fmt.Errorf("%s has %s for all of %s, which allows no exception: detach that too", id, preset, left[i])
		}
		if !slices.Contains(old, b) {
			return fmt.Errorf("%s does not have %s for bucket %s", id, preset, b)
		}
	}
	return c.writePreset(ctx, id, preset, left)
}

// readPreset returns the buckets for which an identity has a preset.
func (c Client) readPreset(ctx context.Context, id Identity, name string) ([]string, error) {
	r, err := c.call(ctx, id.Kind.action("List{Kind}Policies"), id.params())
	if err != nil || !slices.Contains(r.PolicyNames, name) {
		return nil, err
	}
	p, err := c.InlinePolicy(ctx, id, name)
	if err == nil && p.Buckets == nil {
		err = fmt.Errorf("%s has an inline policy %s that differs from the preset: detach it first, without --bucket", id, name)
	}
	return p.Buckets, err
}

func (c Client) writePreset(ctx context.Context, id Identity, name string, buckets []string) error {
	if len(buckets) == 0 {
		return c.change(ctx, id.Kind.action("Delete{Kind}Policy"), id.params("PolicyName", name))
	}
	canonicalID, err := c.CanonicalID(ctx)
	if err != nil {
		return err
	}
	doc := PresetDocument(name, canonicalID, buckets)
	return c.change(ctx, id.Kind.action("Put{Kind}Policy"), id.params("PolicyName", name, "PolicyDocument", string(doc)))
}
