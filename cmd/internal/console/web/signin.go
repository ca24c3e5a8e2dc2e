package web

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"catena/s3api/guess"
)

// auditTimeout is short, because the first root must be able to sign in while the cluster is down.
const auditTimeout = 2 * time.Second

var (
	errWrongKey       = Errorf(http.StatusForbidden, "The name, the password or the secret key is wrong, or your access is disabled or has expired.")
	errTooManySignIns = Errorf(http.StatusTooManyRequests, "Too many sign-ins have failed. Try again in a minute.")
)

func showSignIn(r *Request) error {
	next := r.FormValue("next")
	if r.User != nil && r.refusal == nil {
		return r.Redirect(r.console.pageOrHome(next))
	}
	r.User = nil
	var others []Link
	for _, area := range r.console.areas {
		if area.SignIn != nil {
			others = append(others, area.SignIn(r)...)
		}
	}
	data := map[string]any{"Next": next, "Others": others}
	if r.refusal == nil && !errors.Is(r.signInErr, errSignedOut) {
		data["Ended"] = r.signInErr
	}
	return r.Render("sign-in", data)
}

// signInWithForm tries a name and a password as a key, and then at the directory. Whether the name is a key never changes a refusal.
func signInWithForm(r *Request) error {
	c := Credentials{AccessKey: strings.TrimSpace(r.PostFormValue("access-key")), SecretKey: r.PostFormValue("secret-key")}
	refund, ok := r.console.attempts.Take(r.Client.Addr, c.AccessKey)
	// A pasted secret often has spaces around it, but a password may really have them. They never make a secret count as long.
	trimmed := strings.TrimSpace(c.SecretKey)
	if trimmed != c.SecretKey && (ok || guess.IsLong(trimmed)) && r.isSecretOf(c.AccessKey, trimmed) {
		c.SecretKey = trimmed
	}
	if !ok && guess.IsLong(c.SecretKey) && r.beginSession(c) == nil {
		r.auditSignIn(c)
		return r.Redirect(r.console.pageOrHome(r.FormValue("next")))
	}
	if !ok {
		r.W.Header().Set("Retry-After", "60")
		return errTooManySignIns
	}
	err := r.beginSession(c)
	isWrong, isForKey := errors.Is(err, errWrongKey), true
	if isWrong && r.console.cfg.HasLDAP {
		err = r.beginLDAPSession(c.AccessKey, c.SecretKey)
		// Any failure counts as a guess. Otherwise keys could be guessed without limit while the directory is down.
		isWrong = err != nil
		isForKey = isWrong && r.isKey(c.AccessKey)
	}
	if isForKey {
		r.auditSignIn(c)
	}
	if !isWrong {
		refund()
	}
	if err != nil {
		return err
	}
	return r.Redirect(r.console.pageOrHome(r.FormValue("next")))
}

func (r *Request) isSecretOf(accessKey, secret string) bool {
	_, err := r.console.findUser(r.Context(), accessKey, "", func(u *User) bool { return u.hasSecret(secret) })
	return err == nil
}

// isKey reports whether a name may be the id of an access key.
func (r *Request) isKey(name string) bool {
	snapshot, err := r.Identities()
	return err != nil || snapshot.ByKey(name) != nil
}

// auditSignIn makes a call with the credentials, so that the gateway records the attempt like any other use of a key.
func (r *Request) auditSignIn(c Credentials) {
	ctx, cancel := context.WithTimeout(r.Context(), auditTimeout)
	defer cancel()
	claimed := *r
	claimed.User = &User{credentials: c}
	_, _ = claimed.Query(ctx, "sts", "GetCallerIdentity", nil) // beginSession has decided
}

// SignIn checks credentials, sets the cookie, and redirects to next if that is a page of the console.
// name is how pages call the user. The name of a role's session cannot serve, because it has only ASCII.
func (r *Request) SignIn(c Credentials, name, next string) error {
	if err := r.beginSessionAs(c, name); err != nil {
		return err
	}
	return r.Redirect(r.console.pageOrHome(next))
}

func (r *Request) beginSession(c Credentials) error { return r.beginSessionAs(c, "") }

func (r *Request) beginSessionAs(c Credentials, name string) error {
	u, err := r.console.findUser(r.Context(), c.AccessKey, c.Token, func(u *User) bool { return u.hasSecret(c.SecretKey) })
	if isSignedOut(err) {
		return errWrongKey
	}
	if err != nil {
		return err
	}
	s := session{AccessKey: c.AccessKey, Token: c.Token, Stamp: u.stamp(), Owner: u.Identity.Entity.ID, Name: fmt.Sprintf("%.64s", name)}
	sealed := r.console.cookies.seal(sessionCookie, s, time.Now().Add(sessionLifetime))
	// The cookie outlasts its content, so that the form can say why the sign-in has ended.
	r.setCookie(sessionCookie, sealed, 3*sessionLifetime)
	return nil
}

func (u *User) hasSecret(secret string) bool {
	return subtle.ConstantTimeCompare([]byte(secret), []byte(u.credentials.SecretKey)) == 1
}

// ChangePassword replaces the password of this sign-in, which continues while all others end. A wrong old password counts as a
// failed sign-in, because anybody at an open browser could otherwise guess it.
func (r *Request) ChangePassword(oldPassword, newPassword string) error {
	c := r.credentials()
	refund, ok := r.console.attempts.Take(r.Client.Addr, c.AccessKey)
	if !ok {
		return Errorf(http.StatusTooManyRequests, "Too many attempts have failed. Try again in a minute.")
	}
	if !r.User.hasSecret(oldPassword) {
		return Errorf(http.StatusForbidden, "The current password is wrong.")
	}
	refund()
	_, err := r.Query(r.Context(), "iam", "ChangePassword", map[string]string{"OldPassword": oldPassword, "NewPassword": newPassword})
	if err != nil {
		return err
	}
	c.SecretKey = newPassword
	return r.beginSession(c)
}

func (c *Console) pageOrHome(address string) string {
	page, _, _ := strings.Cut(address, "?")
	if audience, ok := c.audiences["GET /"+page]; !ok || audience == Anybody {
		return homePage
	}
	return address
}

func signOut(r *Request) error {
	r.setCookie(sessionCookie, "", 0)
	r.setCookie(placeCookie, "", 0)
	return r.Redirect("sign-in")
}
