package access

import (
	"context"
	"path"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/iamclient"
)

// identities serves the pages of users, of groups or of roles.
type identities struct {
	Config
	kind iamclient.Kind
}

func (k identities) routes() []web.Route {
	one := k.kind.String()
	all := one + "s"
	add, changes := k.add, map[string]func(*web.Request) error{"attach": k.attach, "detach": k.detach, "delete": k.remove}
	if k.kind == iamclient.Role {
		add = k.addRole
	} else {
		changes["join"], changes["leave"], changes["status"] = k.join, k.leave, k.setStatus
	}
	routes := append(editor(k.inlineDocument).routes(one+"-policy", all),
		web.Route{Pattern: "GET /" + all, Nav: all, Handle: k.list},
		web.Route{Pattern: "POST /" + one + "-add", Nav: all, Handle: add, Form: k.list},
		web.Route{Pattern: "GET /" + one, Nav: all, Handle: k.show},
	)
	for verb, change := range changes {
		routes = append(routes, web.Route{Pattern: "POST /" + one + "-" + verb, Nav: all, Handle: change, Form: k.show})
	}
	if k.kind == iamclient.User {
		routes = append(routes, keyRoutes("user-key", all, k.show)...)
	}
	return routes
}

func (k identities) named(r *web.Request) iamclient.Identity {
	return iamclient.Identity{Kind: k.kind, Name: field(r, "name")}
}

func urlOf(id iamclient.Identity) string { return web.URL(id.Kind.String(), "name", id.Name) }

// choices are what a form suggests. They are empty if the user cannot list them, and the fields take any name.
type choices struct{ Policies, Groups []iamclient.Entry }

func (k identities) choices(r *web.Request) (c choices) {
	if r.AllowsIAM("iam:ListPolicies") {
		c.Policies, _ = r.IAM().Policies(r.Context())
	}
	if k.kind == iamclient.User && r.AllowsIAM("iam:ListGroups") {
		c.Groups, _ = r.IAM().List(r.Context(), iamclient.Group)
	}
	return c
}

type listPage struct {
	entryList
	Kind, Title string
	Choices     choices
	SSO         *provider
}

func (k identities) list(r *web.Request) error {
	all, err := r.IAM().List(r.Context(), k.kind)
	if err != nil {
		return err
	}
	return r.Render("identities", listPage{search(r, all), k.kind.String(), string(k.kind) + "s", k.choices(r), k.provider(r)})
}

type identityPage struct {
	iamclient.Details
	Kind, Title, Trust string
	Choices            choices
	KeyList            keyList

	HidesPolicies, HidesGroups, MayExplain bool
}

func (k identities) show(r *web.Request) error {
	c, denied := partialView(r)
	d, err := c.Show(r.Context(), k.named(r))
	if err != nil {
		return err
	}
	kind := string(k.kind)
	p := identityPage{
		Details: d, Kind: k.kind.String(), Title: kind + "s", Choices: k.choices(r), MayExplain: k.kind != iamclient.Group && mayExplainOthers(r),
		KeyList:       keyList{Page: "user-key", Owner: d.Name, Keys: d.Keys, IsHidden: denied["ListAccessKeys"], InUse: r.User.Principal.Origin},
		HidesPolicies: denied["List"+kind+"Policies"] || denied["ListAttached"+kind+"Policies"], HidesGroups: denied["ListGroupsForUser"],
	}
	if k.kind == iamclient.Role {
		trust, err := c.Trust(r.Context(), d.Name)
		if err != nil {
			return err
		}
		p.Trust = string(trust)
	}
	return r.Render("identity", p)
}

func (k identities) add(r *web.Request) error {
	id := k.named(r)
	rights, err := rightsOf(r)
	if err != nil {
		return err
	}
	var groups []string
	if group := field(r, "group"); group != "" {
		groups = []string{group}
	}
	var key iamclient.Key
	err = removingClient(r, id).Add(r.Context(), id, rights, groups, func(added iamclient.AddResult) error {
		key = iamclient.Key{ID: added.AccessKey, Secret: added.SecretKey, Expires: r.User.Identity.KeyExpires}
		return allowOwnKeys(r, id)
	})
	switch {
	case err != nil:
		return err
	case k.kind == iamclient.User:
		return showSecret(r, "Created "+id.String(), key, urlOf(id))
	}
	return r.Done(urlOf(id), "Created "+id.String()+".")
}

// removingClient returns an issuingClient that can remove id. The commands lock a user out through the admin API, which the signed-in user may lack.
func removingClient(r *web.Request, id iamclient.Identity) iamclient.Client {
	c := issuingClient(r)
	c.DisableKeys = func(ctx context.Context, _ string) (string, error) { return "", deleteKeys(ctx, c, id.Name) }
	return c
}

func (k identities) remove(r *web.Request) error {
	id := k.named(r)
	d, err := r.IAM().Show(r.Context(), id)
	if err != nil {
		return err
	}
	if d.ARN == r.User.Identity.Entity.ARN() {
		return invalid("You are signed in as %s, so the deletion would stop halfway. Sign in as somebody else first.", id)
	}
	if !r.Confirmed() {
		return r.Confirm(web.Confirmation{
			Title: "Delete " + id.String() + "?", Text: "Buckets, objects and managed policies stay. You will lose:", Lost: losses(k.kind, d),
			Action: "Delete " + k.kind.String(), Back: urlOf(id),
		})
	}
	if err := removingClient(r, id).Remove(r.Context(), id); err != nil {
		return err
	}
	return r.Done(k.kind.String()+"s", "Deleted "+id.String()+".")
}

func losses(kind iamclient.Kind, d iamclient.Details) []string {
	lost := []string{"The " + kind.String() + " " + d.Name}
	if kind == iamclient.Role {
		lost = append(lost, "All its sessions, including sign-ins to this console")
	}
	if len(d.Keys) > 0 {
		lost = append(lost, phrase.CountOf(len(d.Keys), "access key")+", and all sessions and share links made with one")
	}
	if len(d.Members) > 0 {
		lost = append(lost, "What it allows or denies its members: "+phrase.ShortList(d.Members))
	}
	if len(d.Groups) > 0 {
		lost = append(lost, "The membership of "+phrase.ShortList(d.Groups))
	}
	for _, p := range d.Inline {
		lost = append(lost, "The inline policy "+p.Name)
	}
	for _, arn := range d.Attached {
		lost = append(lost, "The attachment of the policy "+path.Base(arn))
	}
	return lost
}

func (k identities) setStatus(r *web.Request) error {
	id, disable, verb := k.named(r), r.FormValue("status") != "Active", "Enabled "
	if disable {
		if verb = "Disabled "; !r.Confirmed() {
			lost := map[iamclient.Kind]string{iamclient.User: "The use of its keys and share links. Its sessions end for good", iamclient.Group: "What it allows or denies its members"}
			return r.Confirm(web.Confirmation{
				Title: "Disable " + id.String() + "?", Text: "Until you enable it again, this stops:", Lost: []string{lost[k.kind]},
				Action: "Disable " + k.kind.String(), Back: urlOf(id),
			})
		}
	}
	if err := r.IAM().SetDisabled(r.Context(), id, disable); err != nil {
		return err
	}
	return r.Done(urlOf(id), verb+id.String()+".")
}

// membership returns the group and the user of a request from the page of either.
func (k identities) membership(r *web.Request) (group, user string) {
	if k.kind == iamclient.Group {
		return field(r, "name"), field(r, "other")
	}
	return field(r, "other"), field(r, "name")
}

func (k identities) join(r *web.Request) error {
	group, user := k.membership(r)
	if err := r.IAM().AddMember(r.Context(), group, user); err != nil {
		return err
	}
	return r.Done(urlOf(k.named(r)), "Added "+user+" to "+group+".")
}

func (k identities) leave(r *web.Request) error {
	group, user := k.membership(r)
	if !r.Confirmed() {
		return r.Confirm(web.Confirmation{
			Title: "Remove " + user + " from " + group + "?", Text: "This removes:", Lost: []string{"What the group's policies allow or deny " + user},
			Action: "Remove from group", Back: urlOf(k.named(r)),
		})
	}
	if err := r.IAM().RemoveMember(r.Context(), group, user); err != nil {
		return err
	}
	return r.Done(urlOf(k.named(r)), "Removed "+user+" from "+group+".")
}
