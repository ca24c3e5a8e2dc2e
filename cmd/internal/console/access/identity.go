package access

import (
	"context"
	"path"
	"slices"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/iam"
)

// identities serves the pages of users, of groups or of roles.
type identities struct {
	Config
	kind iamclient.Kind
}

func (k identities) routes() []web.Route {
	one := k.kind.String()
	all := k.listName()
	add, changes := k.add, map[string]func(*web.Request) error{"attach": k.attach, "detach": k.detach, "delete": k.remove}
	if k.kind == iamclient.Role {
		add = k.addRole
	} else {
		changes["join"], changes["leave"], changes["status"] = k.join, k.leave, k.setStatus
	}
	if k.kind == iamclient.Group {
		changes["map"], changes["unmap"] = k.addProviderGroup, k.removeProviderGroup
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
		routes = append(routes, web.Route{Pattern: "POST /user-password", Nav: all, Handle: k.setPassword, Form: k.show})
	}
	return routes
}

func (k identities) named(r *web.Request) iamclient.Identity {
	return iamclient.Identity{Kind: k.kind, Name: field(r, "name")}
}

func urlOf(id iamclient.Identity) string { return web.URL(id.Kind.String(), "name", id.Name) }

// choices are what a form for rights offers. The lists are empty if the user cannot read them, and the fields then take any name.
type choices struct {
	Policies, Groups []iamclient.Entry
	Buckets          bucketField
	MayAttach        bool
	// HasCluster is set in the first account, whose administrators also operate the cluster.
	HasCluster bool
	// Providers is set only for groups.
	Providers providers
}

func (k identities) choices(r *web.Request, may permits) choices {
	c := choices{
		Buckets: bucketFieldOf(r), MayAttach: permits{r: r, kind: k.kind}.Do("Attach{Kind}Policy"),
		HasCluster: r.User.Identity.Principal.Account == k.SSOAccount,
	}
	if c.MayAttach && r.AllowsIAM("iam:ListPolicies") {
		c.Policies, _ = r.IAM().Policies(r.Context())
		c.Policies = slices.DeleteFunc(c.Policies, func(p iamclient.Entry) bool { return !may.DoWithPolicy("Attach{Kind}Policy", p.ARN) })
		c.MayAttach = len(c.Policies) > 0
	}
	if k.kind == iamclient.User && r.AllowsIAM("iam:ListGroups") {
		c.Groups, _ = r.IAM().List(r.Context(), iamclient.Group)
	}
	if k.kind == iamclient.Group {
		c.Providers = k.providers(r, may.target)
	}
	return c
}

type listPage struct {
	entryList
	Rows        []summary
	Kind, Title string
	Choices     choices
	SSO         *provider
}

// HasPeople reports whether the page has the user of a person.
func (p listPage) HasPeople() bool {
	return slices.ContainsFunc(p.Rows, func(s summary) bool { return s.Person != nil })
}

func (k identities) listName() string { return k.kind.String() + "s" }

func (k identities) list(r *web.Request) error {
	all, err := r.IAM().List(r.Context(), k.kind)
	if err != nil {
		return err
	}
	list := openList(r, k.listName(), k.kind, all)
	rows, err := summarize(r, k.kind, list.Entries)
	if err != nil {
		return err
	}
	return r.Render("identities", listPage{
		entryList: list, Rows: rows, Kind: k.kind.String(), Title: string(k.kind) + "s", Choices: k.choices(r, list.May), SSO: k.provider(r),
	})
}

type identityPage struct {
	iamclient.Details
	Kind, Title, Trust string
	// List is the user's place in the list above.
	List    string
	Choices choices
	KeyList keyList
	May     permits

	HidesPolicies, HidesGroups, MayExplain bool
}

// HasPassword reports whether the user signs in by name.
func (p identityPage) HasPassword() bool {
	_, ok := p.Password()
	return ok
}

// MaySetPassword reports whether setPassword can succeed. IAM lets no limited key change a secret.
func (p identityPage) MaySetPassword() bool {
	mayReset := p.May.Do("UpdateAccessKey") && !p.May.r.User.Identity.IsRestricted()
	return p.May.kind == iamclient.User && p.Person == nil && !p.KeyList.IsHidden && p.May.Do("CreateAccessKey") && (mayReset || !p.HasPassword())
}

func (k identities) show(r *web.Request) error {
	c, denied := partialView(r)
	d, err := c.Show(r.Context(), k.named(r))
	if err != nil {
		return err
	}
	kind, may := string(k.kind), permitsOn(r, k.named(r))
	offered := k.choices(r, may)
	p := identityPage{
		Details: d, Kind: k.kind.String(), Title: kind + "s", List: r.Place(k.listName()), Choices: offered,
		May: may, MayExplain: k.kind != iamclient.Group && mayExplainOthers(r),
		KeyList:       keyList{Page: "user-key", Owner: d.Name, Keys: d.Keys, IsHidden: denied["ListAccessKeys"], InUse: r.User.Principal.Origin, May: may, Buckets: offered.Buckets},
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
	c, grants, password := removingClient(r, id), checkedGrants(r), r.PostFormValue("password")
	if password != "" {
		if err := checkPassword(iamclient.Details{Entry: iamclient.Entry{Name: id.Name}}, password); err != nil {
			return err
		}
		c = withPassword(c, password)
	} else if k.kind == iamclient.User { // the form has this box checked, but shows it only with a password
		grants = slices.DeleteFunc(grants, func(g grant) bool { return g == ownPassword })
	}
	var key iamclient.Key
	err = c.Add(r.Context(), id, rights, groups, func(added iamclient.AddResult) error {
		key = iamclient.Key{ID: added.AccessKey, Secret: added.SecretKey, Expires: r.User.Identity.KeyExpires}
		key.Inherited = r.User.Identity.Inherit(r.User.Identity.Entity, iam.KeyOptions{}).Inherited
		err := addGrants(r, id, grants)
		if name := field(r, "provider-group"); err == nil && name != "" {
			return r.IAM().AddProviderGroup(r.Context(), id.Name, name)
		}
		return err
	})
	switch {
	case err != nil:
		return err
	case password != "":
		return r.Done(urlOf(id), "Created "+id.String()+", who can now sign in with this name and password.")
	case k.kind == iamclient.User:
		return showSecret(r, "Created "+id.String(), key, id.Name)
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
		ask := web.Confirmation{
			Title: "Delete " + id.String() + "?", Text: "Buckets, objects and managed policies stay. You will lose:", Lost: losses(k.kind, d),
			Action: "Delete " + k.kind.String(), Back: urlOf(id),
		}
		if d.Person != nil {
			ask.Warnings = []string{"This does not keep " + d.Person.Name + " out: the next sign-in creates the user again, with the rights of their groups. " +
				"To end their access, keep the user and disable it."}
			ask.Lost = append(ask.Lost, "Their sign-ins and share links")
		}
		return r.Confirm(ask)
	}
	if err := removingClient(r, id).Remove(r.Context(), id); err != nil {
		return err
	}
	return r.Done(r.Place(k.listName()), "Deleted "+id.String()+".")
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
		lost = append(lost, "What it allows or denies its members: "+shortList(d.Members))
	}
	if len(d.ProviderGroups) > 0 {
		lost = append(lost, "What it allows or denies the people in "+shortList(d.ProviderGroups))
	}
	if len(d.Groups) > 0 {
		lost = append(lost, "The membership of "+shortList(d.Groups))
	}
	for _, p := range d.Inline {
		lost = append(lost, "The inline policy "+p.Name)
	}
	for _, arn := range d.Attached {
		lost = append(lost, "The attachment of the policy "+path.Base(arn))
	}
	return lost
}

var effectsOfDisabling = map[iamclient.Kind][]string{
	iamclient.User: {
		"The user's password, keys and share links stop working until you enable the user again.",
		"Sign-ins and temporary keys end now, and do not come back.",
	},
	iamclient.Group: {"Its members are denied everything, even what their own policies allow, until you enable the group again."},
}

var effectsOfDisablingPerson = []string{
	"This person cannot sign in, and none of their keys works, until you enable the user again.",
	"Their sign-ins end now, with the temporary keys and share links from them. These do not come back.",
}

func (k identities) setStatus(r *web.Request) error {
	id, disable, verb := k.named(r), r.FormValue("status") != "Active", "Enabled "
	if disable {
		verb = "Disabled "
	}
	if disable && !r.Confirmed() {
		ask := web.Confirmation{Title: "Disable " + id.String() + "?", Effects: effectsOfDisabling[k.kind], Action: "Disable " + k.kind.String(), Back: urlOf(id)}
		target := permitsOn(r, id).target
		if target != nil && target.Person != nil {
			ask.Effects = effectsOfDisablingPerson
		}
		if hasRightsFrom(r, target) {
			ask.Text = "This locks you out. Only another administrator can undo it."
		}
		return r.Confirm(ask)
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
			Title: "Remove " + user + " from " + group + "?", Effects: []string{"The group's policies no longer allow or deny anything for " + user + "."},
			Action: "Remove from group", Back: urlOf(k.named(r)),
		})
	}
	if err := r.IAM().RemoveMember(r.Context(), group, user); err != nil {
		return err
	}
	return r.Done(urlOf(k.named(r)), "Removed "+user+" from "+group+".")
}
