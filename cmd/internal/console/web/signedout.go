package web

import (
	"net/http"
	"time"
)

// signedOutCode is the code of all errors that a new sign-in resolves.
const signedOutCode = "SignedOut"

// errSignedOut is for a browser without a sign-in, which needs no explanation.
var errSignedOut error = &problem{Status: http.StatusUnauthorized, Code: signedOutCode, Message: "You are signed out. Sign in again."}

var errUsersUnreadable = Errorf(http.StatusServiceUnavailable, "This server cannot read users and policies at the moment, so it cannot check who you are. "+
	"The admin credentials (root's key) still work: sign in with them and open Health, or run “catena status” on a server.")

func isSignedOut(err error) bool { return Code(err) == signedOutCode }

func signedOutBecause(reason string) error {
	return &problem{Status: http.StatusUnauthorized, Code: signedOutCode, Message: "You were signed out because " + reason + "."}
}

// explainEnd returns why a sign-in is no longer valid. Only the holder of its cookie learns that: a failed sign-in reveals nothing.
func (r *Request) explainEnd(s session) error {
	snapshot, err := r.Identities()
	if err != nil {
		return errSignedOut
	}
	owner := snapshot.ByKey(s.AccessKey)
	if s.Token != "" {
		owner = snapshot.ByID(s.Owner)
	}
	switch {
	case snapshot.IsConfiguredKey(s.AccessKey):
		return signedOutBecause("the admin credentials were replaced")
	case owner == nil && s.Token != "":
		return signedOutBecause("your user or role was deleted")
	case owner == nil:
		return signedOutBecause("your user, password or key was deleted")
	case owner.Disabled:
		return signedOutBecause("your user was disabled. An administrator can enable it again")
	case owner.Person != nil && !owner.Person.Left.IsZero():
		return signedOutBecause("the directory no longer has you, or has disabled you")
	case owner.Person != nil && owner.Person.HasLapsed(time.Now()):
		return signedOutBecause("your access has lapsed. Signing in through your provider renews it, and your keys too")
	case s.Token != "":
		return signedOutBecause("your session has expired or was revoked")
	}
	key, what := owner.Keys[owner.KeyIndex(s.AccessKey)], "your key"
	if key.ID == owner.Name {
		what = "your password"
	}
	switch {
	case !key.IsActive(snapshot.Generation(owner.Account)):
		return signedOutBecause(what + " was disabled. An administrator can enable it again")
	case !key.Expires.IsZero() && key.Expires.Before(time.Now()):
		return signedOutBecause(what + " has expired")
	}
	return signedOutBecause(what + " was changed, or was disabled for a while")
}

// explainRefusal replaces an error of the gateway if the user's key was revoked during the request, such as a long upload.
func (r *Request) explainRefusal(err error) error {
	switch Code(err) {
	case "InvalidAccessKeyId", "InvalidClientTokenId", "SignatureDoesNotMatch", "InvalidToken", "ExpiredToken":
		_, ended := r.signedInUser()
		if isSignedOut(ended) && r.route.Audience != Anybody {
			return ended
		}
	}
	return err
}
