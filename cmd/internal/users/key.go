package users

import (
	"context"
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
	r, err := c.call(ctx, "CreateAccessKey", withOwner(owner, params{}))
	return r.AccessKey, err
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
