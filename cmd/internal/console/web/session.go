package web

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"time"

	"catena/s3api/iam"
	"catena/s3api/s3err"
	"catena/s3api/sigv4"
)

// sessionLifetime is the longest that a sign-in lasts.
const sessionLifetime = 12 * time.Hour

// User is who has signed in.
type User struct {
	Name      string
	Identity  *iam.Identity
	Principal sigv4.Principal
	// IsFirstRoot is not set for a session of the first root.
	IsFirstRoot bool
	// IsOperator is set if the user may use the routes for Operators.
	IsOperator bool

	credentials Credentials
	// providerName is the name at the provider, if the user has assumed a role.
	providerName string
}

// hasLimitedKey reports whether the user has signed in with a key that has fewer rights than its owner.
func (u *User) hasLimitedKey() bool {
	return u.Identity.Session == nil && len(u.Identity.KeyPolicies) > 0
}

// Title names who has signed in. A limited key goes by its own label, because it does not stand for its owner.
func (u *User) Title() string {
	if !u.hasLimitedKey() {
		return u.OwnName()
	}
	owner := u.Identity.Entity
	key := owner.Keys[owner.KeyIndex(u.credentials.AccessKey)]
	return Visible(cmp.Or(key.Name, key.ID))
}

// Subtitle describes the kind of the sign-in.
func (u *User) Subtitle() string {
	switch {
	case u.hasLimitedKey():
		return "Limited key of " + u.Name
	case u.IsOperator:
		return "Operator"
	case u.Identity.Principal.Root:
		return "Account root"
	case u.Person() != nil:
		return u.Name
	case u.Identity.Session != nil:
		return "Role " + u.Identity.Entity.Name
	}
	return "User"
}

// session is the content of the session cookie. It grants nothing itself: each request looks up the key again.
type session struct {
	AccessKey string `json:"key"`
	Token     string `json:"token,omitempty"`
	Stamp     string `json:"stamp"`
	// Owner is the id of the user or role. It only serves to explain why a session has ended.
	Owner string `json:"owner,omitempty"`
	// Name is optional, and is only shown.
	Name string `json:"name,omitempty"`
}

// stamp changes when the key is disabled or gets another secret. So enabling a key does not revive its sign-ins.
func (u *User) stamp() string {
	return fmt.Sprintf("%.12x", sha256.Sum256(fmt.Appendf(nil, "%s %d %s", u.Identity.Entity.ID, u.Principal.Serial, u.credentials.SecretKey)))
}

// findUser returns the owner of a credential, or errSignedOut unless the credential is valid and the browser has proven that it holds it.
func (c *Console) findUser(ctx context.Context, accessKey, token string, isProven func(*User) bool) (*User, error) {
	u, err := c.cachedUser(ctx, accessKey, token)
	if err == nil && isProven(u) {
		return u, nil
	}
	// Another gateway may just have created the key, or changed its secret.
	c.cfg.Directory.Reload(ctx)
	u, err = c.cachedUser(ctx, accessKey, token)
	if err == nil && !isProven(u) {
		return nil, errSignedOut
	}
	return u, err
}

func (c *Console) cachedUser(ctx context.Context, accessKey, token string) (*User, error) {
	dir := c.cfg.Directory
	cred, err := dir.Lookup(accessKey, token)
	var id *iam.Identity
	if err == nil {
		id, err = dir.Identify(ctx, cred.Principal)
	}
	if err != nil {
		if s3err.From(err).Status < http.StatusInternalServerError {
			return nil, errSignedOut
		}
		return nil, errUsersUnreadable
	}
	u := &User{
		Name: id.Entity.Name, Identity: id, Principal: cred.Principal, credentials: Credentials{accessKey, cred.SecretKey, token},
		IsFirstRoot: token == "" && !id.IsRestricted() && dir.IsFirstRoot(&id.Principal),
	}
	if id.Session != nil && id.Session.Name != "" {
		u.Name = id.Session.Name
	}
	return u, nil
}

// identify sets r.User, and returns an error if the route is not for that user.
func (r *Request) identify() (err error) {
	if r.User, err = r.signedInUser(); err == nil {
		r.User.IsOperator = isOperator(r)
	}
	r.signInErr = err
	switch {
	case r.route.Audience == Anybody:
		return nil
	case err == nil && r.route.Audience == Operators && !r.User.IsOperator:
		return Errorf(http.StatusForbidden, "This page needs the permission catena:ViewCluster.")
	}
	return err
}

func (r *Request) signedInUser() (*User, error) {
	var s session
	if !r.readSealed(sessionCookie, &s) {
		if r.hasCookie(sessionCookie) {
			return nil, signedOutBecause(fmt.Sprintf("a sign-in lasts %.0f hours", sessionLifetime.Hours()))
		}
		return nil, errSignedOut
	}
	u, err := r.console.findUser(r.Context(), s.AccessKey, s.Token, func(u *User) bool { return u.stamp() == s.Stamp })
	if isSignedOut(err) {
		return nil, r.explainEnd(s)
	}
	if err != nil {
		return nil, err
	}
	u.providerName = s.Name
	return u, nil
}
