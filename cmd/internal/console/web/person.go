package web

import (
	"cmp"
	"encoding/xml"
	"net/http"
	"strconv"
	"strings"
	"time"

	"catena/cmd/internal/people"
	"catena/s3api/iam"
)

// Assume obtains a session through the gateway, with an action of STS that needs no key.
func (r *Request) Assume(action string, params map[string]string) (c Credentials, expires time.Time, err error) {
	anonymous := *r
	anonymous.User = nil
	body, err := anonymous.Query(r.Context(), "sts", action, params)
	if err != nil {
		return c, expires, err
	}
	var response struct {
		Result struct { // its name depends on the action
			AccessKey string    `xml:"Credentials>AccessKeyId"`
			SecretKey string    `xml:"Credentials>SecretAccessKey"`
			Token     string    `xml:"Credentials>SessionToken"`
			Expires   time.Time `xml:"Credentials>Expiration"`
		} `xml:",any"`
	}
	err = xml.Unmarshal([]byte(body), &response)
	out := response.Result
	return Credentials{out.AccessKey, out.SecretKey, out.Token}, out.Expires, err
}

// AssumePerson is like Assume for a person's own session, which lasts as long as a sign-in.
func (r *Request) AssumePerson(action string, params map[string]string) (Credentials, error) {
	params["DurationSeconds"] = strconv.Itoa(int(sessionLifetime.Seconds()))
	c, _, err := r.Assume(action, params)
	if Code(err) == "SiteIsReadOnly" {
		return c, Errorf(http.StatusConflict, "This site is read-only, so it admits only people who have signed in at the other site before.")
	}
	return c, err
}

// oneGroupPerLine formats the directory's groups in a message of STS.
var oneGroupPerLine = strings.NewReplacer(": ldap:", ":\nldap:", "; ldap:", "\nldap:")

// beginLDAPSession is like beginSession for a name and a password of the directory.
func (r *Request) beginLDAPSession(name, password string) error {
	c, err := r.AssumePerson("AssumeRoleWithLDAPIdentity", map[string]string{"LDAPUsername": name, "LDAPPassword": password})
	switch code, message := Code(err), Message(err); {
	case err == nil:
		return r.beginSession(c)
	case message == Message(people.ErrWrongPassword) || code == string(iam.MissingParameter):
		return errWrongKey
	case code == string(iam.InvalidParameterValue):
		return Errorf(http.StatusForbidden, "Your password is right, but you have no rights here yet. Pass this to an administrator:\n\n%s", oneGroupPerLine.Replace(message))
	case code == string(iam.IDPCommunicationError):
		return Errorf(http.StatusServiceUnavailable, "%s", message)
	case code == string(iam.Throttling):
		return errTooManySignIns
	}
	return err
}

// Person returns the person who has signed in, through the provider or with a key. It returns nil for everybody else.
func (u *User) Person() *iam.Person { return u.Identity.Entity.Person }

// OwnName returns the name under which a person is known at their provider, or else Name.
func (u *User) OwnName() string {
	if p := u.Person(); p != nil {
		return Visible(p.Name)
	}
	return Visible(cmp.Or(u.providerName, u.Name))
}

// KeyLapsesSoon reports whether the user has signed in with a key that only a sign-in through the provider keeps working.
func (u *User) KeyLapsesSoon() bool {
	return u.Person() != nil && !u.Identity.IsSignIn() && u.Person().LapsesSoon(time.Now())
}
