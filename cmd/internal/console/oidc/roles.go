package oidc

import (
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/people/openid"
	"catena/s3api/iam"
	"catena/s3api/iam/query"
	"catena/s3api/s3err"
)

const assumeAction = "AssumeRoleWithWebIdentity"

var notInSessionName = regexp.MustCompile(`[^\w+=,.@-]`)

// sessionName returns the name that the audit log shows. People can often change it at their provider.
func sessionName(t openid.Token) string {
	for _, claim := range []string{"preferred_username", "email", "sub"} {
		text, _ := t.Claims[claim].(string)
		if name := notInSessionName.ReplaceAllString(text, "_"); len(strings.Trim(name, "_")) >= 2 {
			return name[:min(len(name), 64)]
		}
	}
	return "console"
}

func assumeParams(t openid.Token, role *iam.Entity) map[string]string {
	return map[string]string{
		"RoleArn": role.ARN(), "RoleSessionName": sessionName(t), "WebIdentityToken": t.Raw, "DurationSeconds": strconv.Itoa(role.MaxSessionSeconds),
	}
}

// Roles returns the roles of an account that may admit people through OpenID.
func Roles(snapshot *iam.Snapshot, account string) (roles []*iam.Entity) {
	for _, role := range snapshot.List(iam.KindRole, account, "") {
		if strings.Contains(role.Trust, ":oidc-provider") {
			roles = append(roles, role)
		}
	}
	return roles
}

// admittingRoles returns the roles that a token can assume. It asks STS directly and discards the credentials, which are stored
// nowhere. Through the gateway, each sign-in would fill the audit log with denials that nobody has caused.
func (a *area) admittingRoles(r *web.Request, snapshot *iam.Snapshot, t openid.Token) (roles []*iam.Entity, err error) {
	for _, role := range Roles(snapshot, a.Account) {
		params := url.Values{"Action": {assumeAction}}
		for name, value := range assumeParams(t, role) {
			params.Set(name, value)
		}
		switch _, err := a.STS.Do(r.Context(), query.Call{Params: params, Context: r.Conditions()}); {
		case err == nil:
			roles = append(roles, role)
		case !s3err.Is(err, s3err.AccessDenied) && !s3err.Is(err, iam.InvalidIdentityToken): // IAM need not know each provider
			return nil, err
		}
	}
	return roles, nil
}
