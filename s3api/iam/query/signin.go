package query

import (
	"cmp"
	"context"
	"net/netip"
	"strings"

	"catena/s3api/iam"
	"catena/s3api/policy"
	"catena/s3api/stage"
)

// As at MinIO, a person gets a session with their own rights for a password of LDAP, or for a token of OpenID without a role.

// Providers are the LDAP directory and the OpenID providers that the operator has configured. Their errors are meant for the client.
type Providers interface {
	// SignInByPassword asks the directory, and stores its answer. It slows down guesses from an address.
	SignInByPassword(ctx context.Context, from netip.Addr, name, password string) (SignIn, error)
	// SignInByToken verifies a token, and stores its claims.
	SignInByToken(ctx context.Context, t WebToken) (SignIn, error)
	// HasOpenID reports whether any OpenID provider is configured.
	HasOpenID() bool
	// Adopt completes a person whom another store has known, or returns an error if no provider here could confirm them. It does no I/O.
	Adopt(p *iam.Person) error
}

// SignIn is the outcome of a sign-in.
type SignIn struct {
	// User is the id of the person's user.
	User string
	// Name is also set after a refusal, but only if the provider knows it. A client may have sent its password in that place.
	Name string
}

// WebToken has the parameters of an AssumeRoleWithWebIdentity for a person. Only Token is required.
type WebToken struct {
	Token, AccessToken, RoleARN string
	Turn                        stage.Turn
}

const webIdentityAction = "AssumeRoleWithWebIdentity"

// personByToken takes the place of webIdentityAction if the call names no role of this store.
var personByToken = action{
	name: webIdentityAction, api: stsAPI, access: byProvider, resolve: resolveCaller, handle: issueSignIn,
	params: strings.Fields("WebIdentityToken WebIdentityAccessToken? RoleArn? RoleSessionName? DurationSeconds? Policy? PolicyArns?"),
}

// selectsPerson reports whether the call is for personByToken.
func (r *request) selectsPerson() (bool, error) {
	if r.action.name != webIdentityAction || r.providers == nil || !r.providers.HasOpenID() {
		return false, nil
	}
	snapshot, err := r.latest()
	if err != nil {
		return false, err
	}
	// A caller who has mistyped the account of a role expects its rights, and must not get all of the person's.
	arn := r.call.Params.Get("RoleArn")
	named := iam.ParseARN(arn)
	isMistyped := named != nil && named.Kind == iam.KindRole && snapshot.ByName(iam.KindRole, snapshot.PeopleAccount(), named.Name) != nil
	return !isMistyped && !namesAccount(snapshot, arn), nil
}

// identifyByProvider makes the person the caller. A signature on the request is irrelevant.
func (r *request) identifyByProvider() error {
	if r.providers == nil {
		return iam.Errorf(iam.InvalidParameterValue, "This server has no LDAP directory.")
	}
	if _, err := r.signInSeconds(); err != nil {
		return err
	}
	in, err := r.askProvider()
	r.result.person = in.Name
	if err != nil {
		return err
	}
	if r.snapshot, err = r.dir.Latest(r.ctx); err != nil {
		return err
	}
	user := r.snapshot.ByID(in.User)
	if user == nil || user.Person == nil {
		return r.refuse("the person has just been removed")
	}
	r.result.Principal = user.ARN()
	r.caller, err = r.snapshot.SignIn(user)
	return err
}

func (r *request) askProvider() (SignIn, error) {
	if r.action.name == webIdentityAction {
		return r.providers.SignInByToken(r.ctx, WebToken{
			Token: strings.TrimSpace(r.params.Get("WebIdentityToken")), AccessToken: strings.TrimSpace(r.params.Get("WebIdentityAccessToken")),
			RoleARN: r.params.Get("RoleArn"), Turn: r.call.Turn,
		})
	}
	name, password := r.params.Get("LDAPUsername"), r.params.Get("LDAPPassword")
	if name == "" || password == "" { // a directory takes an empty password for an anonymous bind, which succeeds
		return SignIn{}, iam.Errorf(iam.MissingParameter, "LDAPUsername and LDAPPassword cannot be empty.")
	}
	return r.providers.SignInByPassword(r.ctx, r.clientAddress(), name, password)
}

// clientAddress returns the zero address if the call has no connection.
func (r *request) clientAddress() netip.Addr {
	if r.call.Context == nil {
		return netip.Addr{}
	}
	addr, _ := netip.ParseAddr(cmp.Or(r.call.Context.Values("aws:sourceip")...))
	return addr
}

func (r *request) signInSeconds() (int, error) {
	seconds, err := r.params.number("DurationSeconds", hour, minSession, maxOwnSession)
	if err != nil {
		return 0, iam.Errorf(iam.InvalidParameterValue, "DurationSeconds must be between %d and %d.", minSession, maxOwnSession)
	}
	return seconds, nil
}

func (r *request) authorizeSignIn() error {
	return r.record(r.result.Action, r.target.ARN(), policy.Decision{Effect: policy.Allow, Reason: "the provider has confirmed the person"})
}

func issueSignIn(r *request) error {
	seconds, err := r.signInSeconds()
	if err != nil {
		return err
	}
	if err := r.setSessionPolicies(); err != nil {
		return err
	}
	r.out = element("AssumedRoleUser", text("Arn", r.caller.Principal.ARN), text("AssumedRoleId", r.caller.UserID))
	if p := r.target.Person; p.Issuer != "" {
		r.out += text("SubjectFromWebIdentityToken", p.Subject) + text("Provider", p.Issuer)
	}
	return r.issue(r.target, seconds)
}
