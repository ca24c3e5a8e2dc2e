package access

import (
	"context"
	"net/http"
	"slices"
	"time"

	"catena/cmd/internal/base/password"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/iam/query"
)

// checkPassword applies IAM's rules for keys in the words of the form, and refuses a weak password.
func checkPassword(user, secret string) error {
	if !query.AccessKey.Accepts(user) {
		least, _ := query.AccessKey.Length()
		return invalid("A user with a password needs a name of at least %d letters, digits or characters of _+.@-", least)
	}
	if !query.SecretKey.Accepts(secret) {
		least, most := query.SecretKey.Length()
		return invalid("A password needs %d to %d characters, without tabs or other control characters.", least, most)
	}
	if password.IsWeak(secret, user) {
		return invalid("This password is easy to guess: it is little more than a common word, a pattern or the user's name. %s", password.Advice)
	}
	return nil
}

// withPassword returns a client whose new key is the user's name with a password, instead of a random pair.
func withPassword(c iamclient.Client, password string) iamclient.Client {
	send := c.Send
	c.Send = func(ctx context.Context, action string, params map[string]string) (string, error) {
		if action != "CreateAccessKey" {
			return send(ctx, action, params)
		}
		params["AccessKeyId"], params["SecretAccessKey"] = params["UserName"], password
		body, err := send(ctx, action, params)
		if web.Code(err) == "EntityAlreadyExists" {
			err = web.Errorf(http.StatusConflict, "somebody else already signs in as %s. Names with a password are unique among all accounts.", params["UserName"])
		}
		return body, err
	}
	return c
}

// setPassword gives a user a first password or a new one.
func (k identities) setPassword(r *web.Request) error {
	id, password := k.named(r), r.PostFormValue("password")
	user, err := r.IAM().Find(r.Context(), id)
	if err != nil {
		return err
	}
	if user.Person != nil {
		return invalid("%s signs in through a provider, so the password is set there.", user.Name)
	}
	id.Name = user.Name // the case of a key's id matters, and that of the request's name does not
	if err := checkPassword(id.Name, password); err != nil {
		return err
	}
	keys, err := r.IAM().Keys(r.Context(), id.Name)
	if err != nil {
		return err
	}
	// The grant comes first, because resetting one's own password ends this sign-in.
	if err := addGrants(r, id, checkedGrants(r)); err != nil {
		return err
	}
	if i := passwordIndex(id.Name, keys); i >= 0 {
		err = resetPassword(r, keys[i], password)
	} else {
		_, err = withPassword(issuingClient(r), password).AddKey(r.Context(), id.Name)
	}
	if err != nil {
		return err
	}
	return r.Done(urlOf(id), "Set the password of "+id.Name+".")
}

// passwordIndex returns the position of a user's password among its keys, or -1.
func passwordIndex(user string, keys []iamclient.Key) int {
	return slices.IndexFunc(keys, func(k iamclient.Key) bool { return k.ID == user })
}

// resetPassword also enables the key, in the same transaction, so a password that was disabled after a leak never works again.
func resetPassword(r *web.Request, key iamclient.Key, password string) error {
	if isPast(key.Expires) {
		return invalid("This password has expired, and a reset would not extend it. Delete it under Access keys, and then set a new one.")
	}
	params := map[string]string{"UserName": key.ID, "AccessKeyId": key.ID, "SecretAccessKey": password, "Status": "Active"}
	if expires := r.User.Identity.LimitExpiry(key.Expires); !expires.Equal(key.Expires) {
		params["Expiration"] = expires.Format(time.RFC3339)
	}
	_, err := r.IAM().Send(r.Context(), "UpdateAccessKey", params)
	return err
}

func mayChangePassword(r *web.Request) bool { return requireOwnPassword(r) == nil }

func requireOwnPassword(r *web.Request) error {
	switch {
	case !r.User.Identity.UsesPassword():
		return web.Errorf(http.StatusForbidden, "You have not signed in with a user's name and password, so there is none to change here.")
	case !ownPermits(r).Do("ChangePassword"):
		return web.Errorf(http.StatusForbidden, "You may not change your password. An administrator can allow it on your user's page, under Grant access.")
	}
	return nil
}

func showOwnPassword(r *web.Request) error {
	if err := requireOwnPassword(r); err != nil {
		return err
	}
	return r.Render("password", nil)
}

func changeOwnPassword(r *web.Request) error {
	if err := requireOwnPassword(r); err != nil {
		return err
	}
	password := r.PostFormValue("password")
	if password != r.PostFormValue("repeated") {
		return invalid("The two new passwords differ, so nothing was changed.")
	}
	if err := checkPassword(r.User.Name, password); err != nil {
		return err
	}
	if err := r.ChangePassword(r.PostFormValue("current"), password); err != nil {
		return err
	}
	return r.Done("password", "Changed your password. All other sign-ins with the old one have ended.")
}
