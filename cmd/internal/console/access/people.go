package access

import (
	"maps"
	"slices"
	"time"

	"catena/cmd/internal/console/oidc"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/iam"
)

// This file has what the pages of users and groups need for people from LDAP and OpenID.

func stateOf(e iamclient.Entry) string { return e.State(time.Now()) }

// providers describes where the people of the user's account sign in.
type providers struct {
	HasLDAP, HasOpenID bool
	// Groups has the provider groups of known people, as suggestions. Members has the known people whom one group admits.
	Groups, Members []string
}

// Any reports whether people can sign in.
func (p providers) Any() bool { return p.HasLDAP || p.HasOpenID }

// providers reveals no more than iam:ListUsers does. group may be nil.
func (c Config) providers(r *web.Request, group *iam.Entity) providers {
	account := r.User.Identity.Principal.Account
	snapshot, err := r.Identities()
	if err != nil || snapshot.PeopleAccount() != account {
		return providers{}
	}
	p := providers{HasLDAP: c.HasLDAP, HasOpenID: c.HasOpenID}
	if !p.Any() || !r.AllowsIAM("iam:ListUsers") {
		return p
	}
	known := map[string]bool{}
	for _, user := range snapshot.People() {
		if user.Account != account {
			continue
		}
		for _, name := range user.Person.ProviderGroups() {
			known[name] = true
		}
		if group != nil && user.Person.Left.IsZero() && slices.Contains(snapshot.GroupsOf(user.Person), group) {
			p.Members = append(p.Members, user.Name)
		}
	}
	p.Groups = slices.Sorted(maps.Keys(known))[:min(len(known), maxSuggestions)]
	return p
}

func (k identities) addProviderGroup(r *web.Request) error {
	id, name := k.named(r), field(r, "provider-group")
	if err := r.IAM().AddProviderGroup(r.Context(), id.Name, name); err != nil {
		return err
	}
	return r.Done(urlOf(id), "The people in "+web.Visible(name)+" are now members of "+id.Name+".")
}

func (k identities) removeProviderGroup(r *web.Request) error {
	id, name := k.named(r), r.FormValue("provider-group")
	if !r.Confirmed() {
		return r.Confirm(web.Confirmation{
			Title: "Remove " + web.Visible(name) + " from " + id.Name + "?", Action: "Remove from group", Back: urlOf(id),
			Effects: []string{"The group's policies no longer allow or deny anything for its people, or for their keys and share links."},
		})
	}
	if err := r.IAM().RemoveProviderGroup(r.Context(), id.Name, name); err != nil {
		return err
	}
	return r.Done(urlOf(id), "Removed "+web.Visible(name)+" from "+id.Name+".")
}

// hasRolesFor reports whether p is a person from OpenID, and some role could admit such people. p may be nil.
func (c Config) hasRolesFor(r *web.Request, p *iam.Person) bool {
	snapshot, err := r.Identities()
	return err == nil && p != nil && p.Provider != iam.LDAP && len(oidc.Roles(snapshot, c.SSOAccount)) > 0
}

// hasRightsFrom reports whether the signed-in user is an entity, or a member of it.
func hasRightsFrom(r *web.Request, e *iam.Entity) bool {
	self := r.User.Identity.Entity
	snapshot, err := r.Identities()
	return err == nil && e != nil && (e.ID == self.ID || slices.Contains(snapshot.SourcesOf(self), e.ID))
}
