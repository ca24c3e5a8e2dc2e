package access

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"time"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/iam"
)

// keyRoutes returns the actions of a list of keys. Their parameter "name" is the owner, or empty for the signed-in user or root.
func keyRoutes(page, nav string, form func(*web.Request) error) []web.Route {
	return []web.Route{
		{Pattern: "POST /" + page + "-add", Nav: nav, Handle: addKey, Form: form},
		{Pattern: "POST /" + page + "-change", Nav: nav, Handle: changeKey, Form: form},
	}
}

type keyList struct {
	// Page is the argument of keyRoutes.
	Page, Owner string
	Keys        []iamclient.Key
	IsHidden    bool
	// InUse is the key of this sign-in, and Configured the one that only the servers' settings can change.
	InUse, Configured string
	May               permits
	Buckets           bucketField
}

// NewID returns the id for the key that the form will create. The form carries it, so sending that twice cannot create two keys.
func (keyList) NewID() string { return "AKIA" + rand.Text()[:16] }

// IsPassword reports whether a key is the owner's name and password.
func (l keyList) IsPassword(key iamclient.Key) bool {
	owner := l.May.target
	return owner != nil && owner.Kind == iam.KindUser && key.ID == owner.Name
}

// Person returns the owner's record, or nil if the owner is not a person.
func (l keyList) Person() *iam.Person {
	if l.May.target == nil {
		return nil
	}
	return l.May.target.Person
}

// Rights describes what a key may do.
func (l keyList) Rights(key iamclient.Key) string { return describeRights(l.May.r, key, l.Owner) }

func describeRights(r *web.Request, key iamclient.Key, owner string) string {
	switch {
	case key.Policy != "":
		return cmp.Or(describePreset(r, key.Policy), "Limited by a policy")
	case len(key.Inherited) > 0:
		return "Limited like the key that created it"
	}
	return "All rights of " + cmp.Or(owner, r.User.Name)
}

func hasOwnKeysPage(r *web.Request) bool {
	return r.User.Identity.Entity.Kind == iam.KindRole || r.User.Person() != nil || ownPermits(r).Do("ListAccessKeys")
}

func ownerURL(owner string) string {
	if owner == "" {
		return "keys"
	}
	return urlOf(iamclient.Identity{Kind: iamclient.User, Name: owner})
}

func (c Config) ownKeys(r *web.Request) error {
	if e := r.User.Identity.Entity; e.Kind == iam.KindRole {
		return r.Render("keys", object{"Role": e.Name, "SSO": c.provider(r)})
	}
	keys, err := r.IAM().Keys(r.Context(), "")
	if err != nil && !web.IsDenied(err) {
		return err
	}
	return r.Render("keys", object{"MaySwitch": c.hasRolesFor(r, r.User.Person()), "List": keyList{
		Page: "key", Keys: keys, IsHidden: err != nil, InUse: r.User.Principal.Origin, Configured: c.RootKey, May: ownPermits(r), Buckets: bucketFieldOf(r),
	}})
}

func keySpec(r *web.Request) (spec iamclient.KeySpec, err error) {
	spec = iamclient.KeySpec{Name: field(r, "label"), ID: field(r, "id"), Policy: submittedPolicy(r)}
	if text := r.FormValue("lifetime"); text != "" {
		lifetime, err := input.ParseDuration(text)
		if err != nil {
			return spec, err
		}
		spec.Expires = r.User.Identity.LimitExpiry(time.Now().Add(lifetime))
	}
	preset, err := presetOf(r)
	if err != nil || preset.Policies == nil {
		return spec, err
	}
	if spec.Policy != "" {
		return spec, invalid("Limit the key either to buckets or by a policy, not both.")
	}
	spec.Policy = string(iamclient.PresetDocument(preset.Policies[0], r.User.Identity.Principal.Canonical, preset.Buckets))
	return spec, nil
}

// issuingClient returns a client whose new keys expire, by default, with the key of the sign-in. IAM ensures that only for keys of the same owner.
func issuingClient(r *web.Request) iamclient.Client {
	c, limit := r.IAM(), r.User.Identity.KeyExpires
	c.Send = func(ctx context.Context, action string, params map[string]string) (string, error) {
		if action == "CreateAccessKey" && params["Expiration"] == "" && !limit.IsZero() {
			params["Expiration"] = limit.Format(time.RFC3339)
		}
		return r.IAM().Send(ctx, action, params)
	}
	return c
}

func addKey(r *web.Request) error {
	spec, err := keySpec(r)
	if err != nil {
		return err
	}
	snapshot, err := r.Identities()
	if err != nil {
		return err
	}
	owner, formID := field(r, "name"), field(r, "new-id")
	warnings := filterWarnings(r, submittedPolicy(r), "")
	if len(warnings) > 0 && !r.Confirmed() {
		return r.ConfirmFilters(warnings, "Create key", ownerURL(owner))
	}
	if snapshot.CheckKeyOptions() == nil { // a cluster with an older format takes no chosen id
		spec.ID = cmp.Or(spec.ID, formID)
	}
	key, err := issuingClient(r).CreateKey(r.Context(), owner, spec)
	switch {
	case web.Code(err) == "EntityAlreadyExists" && spec.ID == formID:
		return r.Done(ownerURL(owner), "This form has already created the key "+formID+". If you have not saved its secret, delete it and create another.")
	case err != nil:
		return err
	}
	return showSecret(r, "Created an access key", key, owner)
}

// showSecret answers the POST itself, because a redirect would have to store the secret somewhere.
func showSecret(r *web.Request, title string, key iamclient.Key, owner string) error {
	exports := r.Exports(web.Credentials{AccessKey: key.ID, SecretKey: key.Secret})
	return r.Render("secret", object{"Title": title, "Key": key, "Rights": describeRights(r, key, owner), "Exports": exports, "Back": ownerURL(owner)})
}

// keysOf returns a client whose calls name the owner of a key, which only a root and the owner may omit.
func keysOf(c iamclient.Client, owner string) iamclient.Client {
	send := c.Send
	c.Send = func(ctx context.Context, action string, params map[string]string) (string, error) {
		if owner != "" {
			params["UserName"] = owner
		}
		return send(ctx, action, params)
	}
	return c
}

func changeKey(r *web.Request) error {
	owner, id, verb := field(r, "name"), r.FormValue("key"), r.FormValue("do")
	c := keysOf(r.IAM(), owner)
	user := cmp.Or(owner, r.User.Name)
	isPassword := id == user && (owner != "" || r.User.Identity.Entity.Kind == iam.KindUser)
	noun, name := "password", "the password of "+user
	if !isPassword {
		noun, name = "key", nameKey(r, owner, id)
	}
	ask := web.Confirmation{Title: verb + " " + name + "?", Action: verb + " " + noun, Back: ownerURL(owner)}
	var change func(context.Context, string) error
	switch verb {
	case "Enable":
		change = c.EnableKey
	case "Disable":
		change = c.DisableKey
		ask.Effects = []string{"Programs and share links that use it stop working until you enable it again.", "Its sign-ins and temporary keys end now, and do not come back."}
	case "Delete":
		change, ask.Text = c.RemoveKey, "This cannot be undone. If you are unsure what uses it, disable it first."
		ask.Effects = []string{"Programs and share links that use it stop working.", "Its sign-ins and temporary keys end."}
	default:
		return invalid("A key can be enabled, disabled or deleted.")
	}
	if ask.Effects != nil && !r.Confirmed() {
		if isPassword {
			ask.Text = user + " can then no longer sign in by name."
		}
		if id == r.User.Principal.Origin {
			ask.Effects = append(ask.Effects, "Your sign-in to this console ends, because it uses this key.")
		}
		return r.Confirm(ask)
	}
	if err := change(r.Context(), id); err != nil {
		return err
	}
	return r.Done(ask.Back, verb+"d "+name+".")
}

// nameKey includes the label of a key, because people do not recognize its id.
func nameKey(r *web.Request, owner, id string) string {
	keys, _ := r.IAM().Keys(r.Context(), owner) // the id has to do for a user who may not list keys
	for _, k := range keys {
		if k.ID == id && k.Name != "" {
			return "key “" + web.Visible(k.Name) + "” (" + id + ")"
		}
	}
	return "key " + id
}

// deleteKeys succeeds only after it has seen the user without a key. Until then, the holder of one could create the next.
func deleteKeys(ctx context.Context, c iamclient.Client, user string) error {
	for range 3 {
		keys, err := c.Keys(ctx, user)
		if err != nil || len(keys) == 0 {
			return err
		}
		for _, k := range keys {
			if err := keysOf(c, user).RemoveKey(ctx, k.ID); err != nil {
				return err
			}
		}
	}
	return web.Errorf(http.StatusConflict, "Somebody keeps creating keys for %s. Disable the user first.", user)
}
