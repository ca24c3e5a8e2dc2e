package iamclient

import (
	"context"
	"fmt"
	"slices"
	"time"

	"catena/cmd/internal/base/password"
	"catena/s3api/iam/query"
)

// This file sets passwords. A password is the secret of the key whose id is its user's name.

// OwnPassword is the inline policy that lets users change their password. The console recognizes it by its bytes.
const (
	OwnPassword         = "own-password"
	OwnPasswordDocument = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"iam:ChangePassword",` +
		`"Resource":["arn:aws:iam::*:user/${aws:username}","arn:aws:iam::*:user/*/${aws:username}"]}]}`
)

// Password returns the key that is a user's password, if there is one.
func (d Details) Password() (Key, bool) {
	i := slices.IndexFunc(d.Keys, func(k Key) bool { return k.ID == d.Name })
	if i < 0 {
		return Key{}, false
	}
	return d.Keys[i], true
}

// CheckPasswordOwner returns an error if a user cannot get a password that works.
func CheckPasswordOwner(user Details) error {
	old, _ := user.Password()
	switch {
	case user.Person != nil:
		return fmt.Errorf("the user %s signs in through %s, so the password is set there", user.Name, user.Person.Provider)
	case !query.AccessKey.Accepts(user.Name):
		least, _ := query.AccessKey.Length()
		return fmt.Errorf("a user with a password needs a name of at least %d letters, digits or characters of _+.@-", least)
	case !old.Expires.IsZero() && old.Expires.Before(time.Now()):
		return fmt.Errorf("the password has expired, and a new one would not extend it: first remove the access key %s", old.ID)
	}
	return nil
}

// CheckPassword returns an error if a password is invalid or easy to guess.
func CheckPassword(user, secret string) error {
	if !query.SecretKey.Accepts(secret) {
		least, most := query.SecretKey.Length()
		return fmt.Errorf("a password needs %d to %d characters, without tabs or other control characters", least, most)
	}
	if password.IsWeak(secret, user) {
		return fmt.Errorf("the password is easy to guess: it is little more than a common word, a pattern or the user's name. %s", password.Advice)
	}
	return nil
}

// SetPassword gives a user a first password or a new one. It enables a disabled password in the same transaction, so one that
// has leaked never works again.
func (c Client) SetPassword(ctx context.Context, user Details, secret string) error {
	return c.SetPasswordUntil(ctx, user, secret, time.Time{})
}

// SetPasswordUntil is like SetPassword, but also sets when the password expires, unless that time is zero.
func (c Client) SetPasswordUntil(ctx context.Context, user Details, secret string, expires time.Time) error {
	old, exists := user.Password()
	spec := KeySpec{ID: user.Name, Secret: secret}
	if !expires.Equal(old.Expires) {
		spec.Expires = expires
	}
	p := spec.params(user.Name)
	if !exists {
		return c.change(ctx, "CreateAccessKey", p)
	}
	p["Status"] = "Active"
	return c.change(ctx, "UpdateAccessKey", p)
}
