package iamclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"catena/cmd/internal/manage/adminapi"
)

// Kind is a kind of identity, spelled as in the names of IAM's actions.
type Kind string

// The kinds of identities.
const (
	User  Kind = "User"
	Group Kind = "Group"
	Role  Kind = "Role"
)

// String returns the kind in lower case.
func (k Kind) String() string { return strings.ToLower(string(k)) }

// Identity names something that can have policies.
type Identity struct {
	Kind Kind
	Name string
}

// String returns the kind and the name.
func (id Identity) String() string { return id.Kind.String() + " " + id.Name }

// action returns the name of an action, with the kind in place of {Kind}.
func (k Kind) action(template string) string {
	return strings.Replace(template, "{Kind}", string(k), 1)
}

// params returns the parameter that names the identity, and further pairs of name and value.
func (id Identity) params(pairs ...string) params {
	p := params{string(id.Kind) + "Name": id.Name}
	for i := 0; i < len(pairs); i += 2 {
		p[pairs[i]] = pairs[i+1]
	}
	return p
}

// AddResult describes a new user or group. Only a user has a pair of keys.
type AddResult struct {
	Entry
	AccessKey string `json:"access_key,omitempty"`
	SecretKey string `json:"secret_key,omitempty"`
}

// Add creates a user or a group with its policies, and passes the result to deliver. A user also joins the groups and gets a key.
// For a group, groups has the groups of providers whose people it admits.
// A failure of deliver undoes the addition too, because the secret key is then lost.
func (c Client) Add(ctx context.Context, id Identity, rights Rights, groups []string, deliver func(AddResult) error) error {
	// If this call were canceled, its outcome would be unknown.
	r, err := c.call(context.WithoutCancel(ctx), id.Kind.action("Create{Kind}"), id.params())
	if err != nil {
		if mayHaveSucceeded(err) {
			err = fmt.Errorf("%w\nIf %s was created nevertheless, it has no key and no rights", err, id)
		}
		return err
	}
	key, err := c.setUp(ctx, id, rights, groups)
	added := AddResult{r.entry(), key.ID, key.Secret}
	if id.Kind == Group {
		added.ProviderGroups = groups
	}
	if err == nil {
		err = deliver(added)
	}
	if err == nil {
		return nil
	}
	if undo := c.Remove(context.WithoutCancel(ctx), id); undo != nil {
		return fmt.Errorf("%w\nThe incomplete %s could not be removed: %v\nRemove it with `catena %s remove`", err, id, undo, id.Kind)
	}
	return fmt.Errorf("%s was not added: %w", id, err)
}

func mayHaveSucceeded(err error) bool {
	return errors.Is(err, adminapi.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, syscall.ECONNRESET)
}

func (c Client) setUp(ctx context.Context, id Identity, rights Rights, groups []string) (Key, error) {
	if err := c.Attach(ctx, id, rights); err != nil {
		return Key{}, err
	}
	if id.Kind != User {
		s := sequence{client: c}
		for _, group := range groups {
			s.call(ctx, "AddProviderGroup", id.params("ProviderGroup", group))
		}
		return Key{}, s.err
	}
	for _, group := range groups {
		if err := c.AddMember(ctx, group, id.Name); err != nil {
			return Key{}, err
		}
	}
	return c.AddKey(ctx, id.Name)
}

// AddMember adds a user to a group.
func (c Client) AddMember(ctx context.Context, group, user string) error {
	return c.change(ctx, "AddUserToGroup", params{"GroupName": group, "UserName": user})
}

// RemoveMember removes a user from a group.
func (c Client) RemoveMember(ctx context.Context, group, user string) error {
	return c.change(ctx, "RemoveUserFromGroup", params{"GroupName": group, "UserName": user})
}

// SetDisabled suspends or restores all keys of a user, or all rights of a group's members.
func (c Client) SetDisabled(ctx context.Context, id Identity, disabled bool) error {
	status := "Active"
	if disabled {
		status = "Inactive"
	}
	return c.change(ctx, id.Kind.action("Set{Kind}Status"), id.params("Status", status))
}

// List returns all identities of a kind.
func (c Client) List(ctx context.Context, kind Kind) ([]Entry, error) {
	r, err := c.call(ctx, kind.action("List{Kind}s"), params{})
	return convert(slices.Concat(r.Users, r.Groups, r.Roles), entity.entry), err
}

// Find returns the entry of an identity.
func (c Client) Find(ctx context.Context, id Identity) (Entry, error) {
	r, err := c.call(ctx, id.Kind.action("Get{Kind}"), id.params())
	return r.entry(), err
}

// Tag returns the value of a user's tag, or "".
func (c Client) Tag(ctx context.Context, user, key string) (string, error) {
	r, err := c.call(ctx, "ListUserTags", params{"UserName": user})
	for _, tag := range r.Tags {
		if tag.Key == key {
			return tag.Value, nil
		}
	}
	return "", err
}

// Details describes a user, who has keys and groups, or a group, which has members.
type Details struct {
	Entry
	Keys    []Key          `json:"keys,omitzero"`
	Groups  []string       `json:"groups,omitzero"`
	Members []string       `json:"members,omitzero"`
	Inline  []InlinePolicy `json:"inline_policies"`
	// Attached has the ARNs of managed policies.
	Attached []string `json:"attached_policies"`
}

// Show describes a user or a group.
func (c Client) Show(ctx context.Context, id Identity) (Details, error) {
	s := sequence{client: c}
	r := s.call(ctx, id.Kind.action("Get{Kind}"), id.params())
	d := Details{Entry: r.entry(), Inline: []InlinePolicy{}}
	if id.Kind == User {
		d.Keys = append([]Key{}, s.call(ctx, "ListAccessKeys", id.params()).Keys...)
		d.Groups = convert(s.call(ctx, "ListGroupsForUser", id.params()).Groups, entity.name)
	} else {
		d.Members = convert(r.Users, entity.name)
	}
	attached := s.call(ctx, id.Kind.action("ListAttached{Kind}Policies"), id.params()).AttachedPolicies
	d.Attached = convert(attached, func(e entity) string { return e.PolicyArn })
	for _, name := range s.call(ctx, id.Kind.action("List{Kind}Policies"), id.params()).PolicyNames {
		p, err := c.InlinePolicy(ctx, id, name)
		if err != nil {
			return d, err
		}
		d.Inline = append(d.Inline, p)
	}
	return d, s.err
}

// Remove deletes a user or a group, with its keys, memberships and inline policies. Keys and members go first, so that nobody
// can use the rights that remain after a policy with a Deny is gone.
func (c Client) Remove(ctx context.Context, id Identity) error {
	s := sequence{client: c}
	if id.Kind == User {
		if err := c.lockOut(ctx, id); err != nil {
			return err
		}
		for _, k := range s.call(ctx, "ListAccessKeys", id.params()).Keys {
			s.call(ctx, "DeleteAccessKey", id.params("AccessKeyId", k.ID))
		}
		for _, g := range s.call(ctx, "ListGroupsForUser", id.params()).Groups {
			s.call(ctx, "RemoveUserFromGroup", id.params("GroupName", g.GroupName))
		}
	} else if id.Kind == Group {
		group := s.call(ctx, "GetGroup", id.params())
		for _, name := range group.Group.ProviderGroups {
			s.call(ctx, "RemoveProviderGroup", id.params("ProviderGroup", name))
		}
		for _, u := range group.Users {
			s.call(ctx, "RemoveUserFromGroup", id.params("UserName", u.UserName))
		}
	}
	for _, p := range s.call(ctx, id.Kind.action("ListAttached{Kind}Policies"), id.params()).AttachedPolicies {
		s.call(ctx, id.Kind.action("Detach{Kind}Policy"), id.params("PolicyArn", p.PolicyArn))
	}
	for _, name := range s.call(ctx, id.Kind.action("List{Kind}Policies"), id.params()).PolicyNames {
		s.call(ctx, id.Kind.action("Delete{Kind}Policy"), id.params("PolicyName", name))
	}
	s.call(ctx, id.Kind.action("Delete{Kind}"), id.params())
	return s.err
}

// lockOut disables all keys of a user, who could otherwise replace them while they are deleted one by one. It passes the user's
// id, because the name could be the id of another user.
func (c Client) lockOut(ctx context.Context, user Identity) error {
	e, err := c.Find(ctx, user)
	if err == nil {
		_, err = c.DisableKeys(ctx, cmp.Or(e.ID, user.Name))
	}
	return err
}
