package access

import (
	"cmp"
	"context"
	"net/http"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/iamclient"
)

// checkPassword returns an error unless a user may get a password.
func checkPassword(user iamclient.Details, password string) error {
	return cmp.Or(iamclient.CheckPasswordOwner(user), iamclient.CheckPassword(user.Name, password))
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
		return body, explainTakenName(params["UserName"], err)
	}
	return c
}

// explainTakenName rewords the error for a password whose key exists for another owner.
func explainTakenName(user string, err error) error {
	if web.Code(err) == "EntityAlreadyExists" {
		return web.Errorf(http.StatusConflict, "somebody else already signs in as %s. Names with a password are unique among all accounts.", user)
	}
	return err
}

// setPassword gives a user a first password or a new one, which lasts no longer than the key of the sign-in.
func (k identities) setPassword(r *web.Request) error {
	id, password := k.named(r), r.PostFormValue("password")
	entry, err := r.IAM().Find(r.Context(), id)
	if err != nil {
		return err
	}
	id.Name = entry.Name // the case of a key's id matters, and that of the request's name does not
	keys, err := r.IAM().Keys(r.Context(), id.Name)
	if err != nil {
		return err
	}
	user := iamclient.Details{Entry: entry, Keys: keys} // Show would need more permissions
	if err := checkPassword(user, password); err != nil {
		return err
	}
	// The grant comes first, because resetting one's own password ends this sign-in.
	if err := addGrants(r, id, checkedGrants(r)); err != nil {
		return err
	}
	old, _ := user.Password()
	if err := r.IAM().SetPasswordUntil(r.Context(), user, password, r.User.Identity.LimitExpiry(old.Expires)); err != nil {
		return explainTakenName(id.Name, err)
	}
	return r.Done(urlOf(id), "Set the password of "+id.Name+".")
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
	if err := iamclient.CheckPassword(r.User.Name, password); err != nil {
		return err
	}
	if err := r.ChangePassword(r.PostFormValue("current"), password); err != nil {
		return err
	}
	return r.Done("password", "Changed your password. All other sign-ins with the old one have ended.")
}
