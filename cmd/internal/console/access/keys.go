package access

import (
	"context"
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
	return r.Render("keys", object{"List": keyList{Page: "key", Keys: keys, IsHidden: err != nil, InUse: r.User.Principal.Origin, Configured: c.RootKey}})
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
	key, err := issuingClient(r).CreateKey(r.Context(), field(r, "name"), spec)
	if err != nil {
		return err
	}
	return showSecret(r, "Created an access key", key, ownerURL(field(r, "name")))
}

// showSecret answers the POST itself, because a redirect would have to store the secret somewhere.
func showSecret(r *web.Request, title string, key iamclient.Key, back string) error {
	exports := r.Exports(web.Credentials{AccessKey: key.ID, SecretKey: key.Secret})
	return r.Render("secret", object{"Title": title, "Key": key, "Exports": exports, "Back": back})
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
	ask := web.Confirmation{Title: verb + " key " + id + "?", Action: verb + " key", Back: ownerURL(owner)}
	var change func(context.Context, string) error
	switch verb {
	case "Enable":
		change = c.EnableKey
	case "Disable":
		change, ask.Text = c.DisableKey, "Programs and share links that use it stop working until you enable it again. You will lose:"
		ask.Lost = []string{"The sessions that were made with it"}
	case "Delete":
		change, ask.Text = c.RemoveKey, "Programs that use it stop working. If you are unsure which do, disable it first. You will lose:"
		ask.Lost = []string{"The key and its secret", "The sessions and share links that were made with it"}
	default:
		return invalid("A key can be enabled, disabled or deleted.")
	}
	if ask.Lost != nil && !r.Confirmed() {
		if id == r.User.Principal.Origin {
			ask.Lost = append(ask.Lost, "Your sign-in to this console, which uses this key")
		}
		return r.Confirm(ask)
	}
	if err := change(r.Context(), id); err != nil {
		return err
	}
	return r.Done(ask.Back, verb+"d key "+id+".")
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
