package iamclient

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"catena/s3api/iam/query"
)

type version struct {
	ID         string `xml:"VersionId"`
	IsDefault  bool   `xml:"IsDefaultVersion"`
	Document   string
	CreateDate time.Time
}

// Policy describes a managed policy.
type Policy struct {
	Entry
	// AttachedTo has identities, such as "user backup".
	AttachedTo []string        `json:"attached_to"`
	Document   json.RawMessage `json:"document"`
}

// AddPolicy creates a managed policy.
func (c Client) AddPolicy(ctx context.Context, name, document string) (Entry, error) {
	if IsPreset(name) {
		return Entry{}, fmt.Errorf("%s is the name of a preset: choose another one", name)
	}
	r, err := c.call(ctx, "CreatePolicy", params{"PolicyName": name, "PolicyDocument": document})
	return r.Policy.entry(), err
}

// Policies returns all managed policies.
func (c Client) Policies(ctx context.Context) ([]Entry, error) {
	r, err := c.call(ctx, "ListPolicies", params{})
	return convert(r.Policies, entity.entry), err
}

// policyARN resolves the name of a managed policy. It needs the list, because an ARN also has a path.
func (c Client) policyARN(ctx context.Context, name string) (string, error) {
	if strings.HasPrefix(name, "arn:") {
		return name, nil
	}
	all, err := c.Policies(ctx)
	switch all = slices.DeleteFunc(all, func(e Entry) bool { return e.Name != name }); {
	case err != nil:
		return "", err
	case len(all) == 0:
		return "", fmt.Errorf("there is no managed policy %q; see `catena policy list`", name)
	case len(all) > 1:
		return "", fmt.Errorf("the name %s is ambiguous: give %s or %s", name, all[0].ARN, all[1].ARN)
	}
	return all[0].ARN, nil
}

// ShowPolicy describes the managed policy with a name or an ARN.
func (c Client) ShowPolicy(ctx context.Context, name string) (Policy, error) {
	arn, err := c.policyARN(ctx, name)
	s := sequence{c, err}
	e := s.call(ctx, "GetPolicy", params{"PolicyArn": arn}).Policy
	v := s.call(ctx, "GetPolicyVersion", params{"PolicyArn": arn, "VersionId": e.DefaultVersion}).PolicyVersion
	r := s.call(ctx, "ListEntitiesForPolicy", params{"PolicyArn": arn})
	if s.err != nil {
		return Policy{}, s.err
	}
	p := Policy{Entry: e.entry(), AttachedTo: []string{}}
	for kind, all := range map[Kind][]entity{User: r.PolicyUsers, Group: r.PolicyGroups, Role: r.PolicyRoles} {
		for _, e := range all {
			p.AttachedTo = append(p.AttachedTo, Identity{kind, e.name()}.String())
		}
	}
	slices.Sort(p.AttachedTo)
	p.Document, err = decodeDocument(v.Document)
	return p, err
}

// UpdatePolicy makes a document the default version of a managed policy. If necessary, it deletes the oldest unused version.
func (c Client) UpdatePolicy(ctx context.Context, name, document string) error {
	arn, err := c.policyARN(ctx, name)
	s := sequence{c, err}
	if unused := s.unusedVersions(ctx, arn); len(unused) >= query.MaxPolicyVersions-1 {
		oldest := slices.MinFunc(unused, func(a, b version) int { return a.CreateDate.Compare(b.CreateDate) })
		s.call(ctx, "DeletePolicyVersion", params{"PolicyArn": arn, "VersionId": oldest.ID})
	}
	s.call(ctx, "CreatePolicyVersion", params{"PolicyArn": arn, "PolicyDocument": document, "SetAsDefault": "true"})
	return s.err
}

// RemovePolicy deletes a managed policy with all its versions, unless it is attached.
func (c Client) RemovePolicy(ctx context.Context, name string) error {
	p, err := c.ShowPolicy(ctx, name)
	if len(p.AttachedTo) > 0 {
		return fmt.Errorf("policy %s is attached to %.200s: detach it first", name, strings.Join(p.AttachedTo, ", "))
	}
	s := sequence{c, err}
	for _, v := range s.unusedVersions(ctx, p.ARN) {
		s.call(ctx, "DeletePolicyVersion", params{"PolicyArn": p.ARN, "VersionId": v.ID})
	}
	s.call(ctx, "DeletePolicy", params{"PolicyArn": p.ARN})
	return s.err
}

func (s *sequence) unusedVersions(ctx context.Context, arn string) []version {
	all := s.call(ctx, "ListPolicyVersions", params{"PolicyArn": arn}).Versions
	return slices.DeleteFunc(all, func(v version) bool { return v.IsDefault })
}
