package iamclient

import (
	"context"
	"maps"
	"time"
)

// Root stands for the account's root where a function takes the owner of a key.
const Root = ""

// Key is an access key. Only a new one has its Secret.
type Key struct {
	ID      string    `json:"access_key" xml:"AccessKeyId"`
	Secret  string    `json:"secret_key,omitempty" xml:"SecretAccessKey"`
	Status  string    `json:"status"`
	Created time.Time `json:"created,omitzero" xml:"CreateDate"`

	Name        string    `json:"name,omitempty" xml:"KeyName"`
	Description string    `json:"description,omitempty"`
	Expires     time.Time `json:"expires,omitzero" xml:"Expiration"`
	// Policy and each of Inherited limit the key.
	Policy    string   `json:"policy,omitempty" xml:"KeyPolicy"`
	Inherited []string `json:"inherited_policies,omitempty" xml:"InheritedPolicies>member"`
	// Only the key of a person has these. LastUsed can be an hour early. The key pauses at Lapses, unless its owner signs in before.
	LastUsed time.Time `json:"last_used,omitzero"`
	Lapses   time.Time `json:"lapses,omitzero"`
}

// KeySpec describes a key. All fields are optional.
type KeySpec struct {
	ID, Secret                string
	Expires                   time.Time
	Policy, Name, Description string
}

// params returns the fields that are set.
func (s KeySpec) params(owner string) params {
	p := params{"AccessKeyId": s.ID, "SecretAccessKey": s.Secret, "KeyPolicy": s.Policy, "KeyName": s.Name, "Description": s.Description}
	maps.DeleteFunc(p, func(_, value string) bool { return value == "" })
	if !s.Expires.IsZero() {
		p["Expiration"] = s.Expires.UTC().Format(time.RFC3339)
	}
	return withOwner(owner, p)
}

// withOwner adds the owner of a key to p. Without a user, IAM means the caller.
func withOwner(owner string, p params) params {
	if owner != Root {
		p["UserName"] = owner
	}
	return p
}

// AddKey creates a key for a user or for Root.
func (c Client) AddKey(ctx context.Context, owner string) (Key, error) {
	return c.CreateKey(ctx, owner, KeySpec{})
}

// CreateKey is like AddKey, but generates the id and the secret only if spec lacks them.
func (c Client) CreateKey(ctx context.Context, owner string, spec KeySpec) (Key, error) {
	r, err := c.call(ctx, "CreateAccessKey", spec.params(owner))
	return r.AccessKey, err
}

// UpdateKey applies the fields that spec sets to the key spec.ID, and keeps its status. Through the admin API, it reports whether one differed.
func (c Client) UpdateKey(ctx context.Context, owner string, spec KeySpec, dryRun bool) (changed bool, err error) {
	if spec == (KeySpec{ID: spec.ID}) {
		return false, nil
	}
	p := spec.params(owner)
	if dryRun {
		p["DryRun"] = "true"
	}
	r, err := c.call(ctx, "UpdateAccessKey", p)
	return r.Changed, err
}

// ReplaceKey is like UpdateKey, but also removes the options that spec lacks, and sets the status in the same transaction.
func (c Client) ReplaceKey(ctx context.Context, owner string, spec KeySpec, enabled bool) error {
	p := params{"Expiration": "", "KeyPolicy": "", "KeyName": "", "Description": "", "Status": "Inactive"}
	if maps.Copy(p, spec.params(owner)); enabled {
		p["Status"] = "Active"
	}
	return c.change(ctx, "UpdateAccessKey", p)
}

// Keys returns the keys of a user or of Root.
func (c Client) Keys(ctx context.Context, owner string) ([]Key, error) {
	r, err := c.call(ctx, "ListAccessKeys", withOwner(owner, params{}))
	return append([]Key{}, r.Keys...), err
}

// DisableKey makes a key inactive.
func (c Client) DisableKey(ctx context.Context, id string) error {
	return c.change(ctx, "UpdateAccessKey", params{"AccessKeyId": id, "Status": "Inactive"})
}

// EnableKey makes a key active.
func (c Client) EnableKey(ctx context.Context, id string) error {
	return c.change(ctx, "UpdateAccessKey", params{"AccessKeyId": id, "Status": "Active"})
}

// RemoveKey deletes a key.
func (c Client) RemoveKey(ctx context.Context, id string) error {
	return c.change(ctx, "DeleteAccessKey", params{"AccessKeyId": id})
}
