package iamclient

import (
	"context"
	"time"
)

// Person describes somebody who signs in through LDAP or OpenID. iam.Person explains most fields.
type Person struct {
	Provider string `json:"provider"`
	Name     string `json:"name"`
	Issuer   string `json:"issuer,omitempty"`
	Subject  string `json:"subject,omitempty"`
	DN       string `json:"dn,omitempty"`
	// ProviderGroups has the person's groups at the provider. Groups and Policies have the names of those here that apply because of
	// the provider's answer.
	ProviderGroups []string `json:"provider_groups" xml:"ProviderGroups>member"`
	Groups         []string `json:"groups" xml:"Groups>member"`
	Policies       []string `json:"policies" xml:"Policies>member"`

	Keys      int       `json:"keys"`
	Confirmed time.Time `json:"confirmed,omitzero"`
	Lapses    time.Time `json:"lapses,omitzero"`
	Left      time.Time `json:"left,omitzero"`
	LastUsed  time.Time `json:"last_used,omitzero"`
}

// State returns a word for whether the user of a person has access: active, disabled, left or lapsed.
func (e Entry) State(now time.Time) string {
	switch p := e.Person; {
	case e.Disabled:
		return "disabled"
	case p == nil:
	case !p.Left.IsZero():
		return "left"
	case !p.Lapses.IsZero() && !now.Before(p.Lapses):
		return "lapsed"
	}
	return "active"
}

// AddProviderGroup makes the people in a provider's group, such as openid:sales, members of a group.
func (c Client) AddProviderGroup(ctx context.Context, group, providerGroup string) error {
	return c.change(ctx, "AddProviderGroup", params{"GroupName": group, "ProviderGroup": providerGroup})
}

// RemoveProviderGroup undoes AddProviderGroup.
func (c Client) RemoveProviderGroup(ctx context.Context, group, providerGroup string) error {
	return c.change(ctx, "RemoveProviderGroup", params{"GroupName": group, "ProviderGroup": providerGroup})
}

// PreviewPerson returns the user that the action ImportPerson would give somebody whom another store has known, and whether the action
// would create or change it.
func (c Client) PreviewPerson(ctx context.Context, record string) (user Entry, changed bool, err error) {
	r, err := c.call(ctx, "ImportPerson", params{"Person": record, "DryRun": "true"})
	return r.User.entry(), r.Changed, err
}
