package server

import (
	"catena/cmd/internal/console/access"
	"catena/cmd/internal/console/oidc"
	"catena/cmd/internal/console/web"
	"catena/s3api/iam"
)

func (g *gateway) accessArea() web.Area {
	k, people := g.srv.Keys.Current(), g.srv.Access.Load().People
	return access.Area(access.Config{
		API: g.srv.Admin, SSO: g.srv.Config.ConsoleOIDC, SSOAccount: iam.AccountID(k.FirstAccount()), RootKey: k.Access,
		HasLDAP: people.HasLDAP(), HasOpenID: people.HasOpenID(),
	})
}

func (g *gateway) ssoArea() web.Area {
	parts := g.srv.Access.Load()
	return oidc.Area(oidc.Config{
		Providers: parts.People.OpenID(), Account: iam.AccountID(g.srv.Keys.FirstAccount()), Directory: parts.Directory, STS: parts.Query, Log: g.srv.Log,
	})
}
