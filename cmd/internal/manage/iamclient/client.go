package iamclient

import (
	"context"
	"encoding/xml"
	"fmt"
	"time"
)

// Client manages the users of one account.
type Client struct {
	// Send makes a call as the account's root, and returns the XML of the response. It must have its own timeout.
	Send func(ctx context.Context, action string, params map[string]string) (string, error)
	// CanonicalID returns the canonical id of the account, which IAM does not report.
	CanonicalID func(ctx context.Context) (string, error)
	// DisableKeys disables all keys of a user, given by id or name, in one transaction. It returns the user's ARN.
	DisableKeys func(ctx context.Context, user string) (string, error)
}

type params = map[string]string

// result has the elements of all responses that this package reads.
type result struct {
	IsTruncated bool
	Marker      string
	Changed     bool
	Tags        []struct{ Key, Value string } `xml:"Tags>member"`

	User, Group, Role entity
	Users             []entity `xml:"Users>member"`
	Groups            []entity `xml:"Groups>member"`
	Roles             []entity `xml:"Roles>member"`
	Policy            entity
	Policies          []entity `xml:"Policies>member"`
	AttachedPolicies  []entity `xml:"AttachedPolicies>member"`
	PolicyUsers       []entity `xml:"PolicyUsers>member"`
	PolicyGroups      []entity `xml:"PolicyGroups>member"`
	PolicyRoles       []entity `xml:"PolicyRoles>member"`
	PolicyNames       []string `xml:"PolicyNames>member"`
	PolicyDocument    string
	PolicyVersion     version
	Versions          []version `xml:"Versions>member"`
	AccessKey         Key
	Keys              []Key `xml:"AccessKeyMetadata>member"`
}

// entry returns the one user, group or role of a response.
func (r result) entry() Entry {
	for _, e := range []entity{r.Group, r.Role} {
		if e.name() != "" {
			return e.entry()
		}
	}
	return r.User.entry()
}

// entity is a user, group, role or policy in a response. Only one of the names is set.
type entity struct {
	UserName, GroupName, RoleName, PolicyName string

	UserID         string `xml:"UserId"`
	Arn, PolicyArn string
	CreateDate     time.Time
	Disabled       bool
	DefaultVersion string `xml:"DefaultVersionId"`
	Trust          string `xml:"AssumeRolePolicyDocument"`
	Person         *Person
	ProviderGroups []string `xml:"ProviderGroups>member"`
}

func (e entity) name() string { return e.UserName + e.GroupName + e.RoleName + e.PolicyName }

func (e entity) entry() Entry {
	return Entry{Name: e.name(), ID: e.UserID, ARN: e.Arn, Created: e.CreateDate, Disabled: e.Disabled, Person: e.Person, ProviderGroups: e.ProviderGroups}
}

// Entry identifies a user, group, role or managed policy.
type Entry struct {
	Name     string    `json:"name"`
	ID       string    `json:"id,omitempty"` // of a user; a rename does not change it
	ARN      string    `json:"arn"`
	Created  time.Time `json:"created"`
	Disabled bool      `json:"disabled,omitempty"`
	// Person is set if a user stands for somebody from LDAP or OpenID.
	Person *Person `json:"person,omitempty"`
	// ProviderGroups has the groups of providers whose people are members of a group.
	ProviderGroups []string `json:"provider_groups,omitempty"`
}

// convert maps a function over a slice. It never returns nil, so an empty result is encoded as [] in JSON.
func convert[T any](all []entity, f func(entity) T) []T {
	out := make([]T, len(all))
	for i, e := range all {
		out[i] = f(e)
	}
	return out
}

// call makes a call, and joins the lists of all its pages.
func (c Client) call(ctx context.Context, action string, p params) (result, error) {
	var response struct {
		ResponseMetadata struct{}
		Result           result `xml:",any"`
	}
	for r := &response.Result; ; p["Marker"], r.IsTruncated = r.Marker, false {
		body, err := c.Send(ctx, action, p)
		if err != nil {
			return result{}, err
		}
		if err := xml.Unmarshal([]byte(body), &response); err != nil { // appends to the lists
			return result{}, fmt.Errorf("parse the response to %s: %w", action, err)
		}
		if !r.IsTruncated {
			return *r, nil
		}
	}
}

// change makes a call that has no result.
func (c Client) change(ctx context.Context, action string, p params) error {
	_, err := c.Send(ctx, action, p)
	return err
}

// sequence makes calls until one fails. Later ones return an empty result.
type sequence struct {
	client Client
	err    error
}

func (s *sequence) call(ctx context.Context, action string, p params) (r result) {
	if s.err == nil {
		r, s.err = s.client.call(ctx, action, p)
	}
	return r
}
