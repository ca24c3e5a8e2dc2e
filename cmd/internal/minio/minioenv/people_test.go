package minioenv

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/node/config"
)

// withLDAP returns the variables of a directory, and further ones without their prefix.
func withLDAP(items ...string) []string {
	return prefixed(ldapPrefix, slices.Concat([]string{"SERVER_ADDR=dc.test", "USER_DN_SEARCH_BASE_DN=ou=a,dc=test;ou=b,dc=test",
		"USER_DN_SEARCH_FILTER=(uid=%s)", "LOOKUP_BIND_DN=cn=search,dc=test", "LOOKUP_BIND_PASSWORD=hush"}, items))
}

func withOpenID(items ...string) []string {
	return prefixed(openIDPrefix, slices.Concat([]string{"CONFIG_URL=https://id.test/config", "CLIENT_ID=c1", "CLIENT_SECRET=hush"}, items))
}

func prefixed(prefix string, items []string) []string {
	for i := range items {
		items[i] = prefix + items[i]
	}
	return items
}

func TestLDAPVariables(t *testing.T) {
	for items, want := range map[string]config.LDAP{
		"ENABLE=on":                                    {URLs: []string{"ldaps://dc.test:636"}},
		"SERVER_ADDR=[::1] TLS_SKIP_VERIFY=on":         {URLs: []string{"ldaps://[::1]:636"}, SkipsVerify: true},
		"SERVER_ADDR=dc.test:389 SERVER_INSECURE=true": {URLs: []string{"ldap://dc.test:389"}, IsInsecure: true},
		"SERVER_INSECURE=on SERVER_STARTTLS=on":        {URLs: []string{"ldap://dc.test:636"}},
		"SRV_RECORD_NAME=ldap SERVER_STARTTLS=on":      {URLs: []string{"ldap://_ldap._tcp.dc.test"}, UsesSRV: true},
		"SRV_RECORD_NAME=on SERVER_ADDR=_x._tcp.test":  {URLs: []string{"ldaps://_x._tcp.test"}, UsesSRV: true},
	} {
		l := mustLoad(t, "", withLDAP(strings.Fields(items)...)...)
		want.Base, want.UserFilter, want.BindDN, want.BindPassword = "ou=a,dc=test;ou=b,dc=test", "(uid=%s)", "cn=search,dc=test", "hush"
		want.HasNoGroups, want.CheckInterval = true, config.Default().LDAP.CheckInterval
		require.Equal(t, want, l.LDAP, items)
		require.Empty(t, l.Warnings)
	}
	l := mustLoad(t, "--ldap-user-filter (cn=%s)", withLDAP("GROUP_SEARCH_BASE_DN=dc=test", "GROUP_SEARCH_FILTER=(member=%d)")...)
	bases, filter := l.LDAP.Groups()
	require.Equal(t, []any{[]string{"dc=test"}, "(member=%d)", "(cn=%s)"}, []any{bases, filter, l.LDAP.UserFilter})

	l = mustLoad(t, "--ldap-url other.test --ldap-base dc=other", withLDAP("TLS_SKIP_VERIFY=on")...)
	require.Equal(t, config.LDAP{URLs: []string{"other.test"}, Base: "dc=other", CheckInterval: l.LDAP.CheckInterval}, l.LDAP)
	require.Len(t, l.Warnings, 6)
}

func TestOpenIDVariables(t *testing.T) {
	environ := withOpenID("CLAIM_PREFIX=a/", "CLAIM_NAME=rights", "SCOPES=openid, groups", "CLAIM_USERINFO=on", "DISPLAY_NAME=Us", "REDIRECT_URI=https://c.test/x",
		"CONFIG_URL_CI=http://ci.test", "CLIENT_ID_CI=c2", "ROLE_POLICY_CI=b,a", "REDIRECT_URI_CI=https://c.test/x", "REDIRECT_URI_DYNAMIC_CI=on")
	l := mustLoad(t, "", environ...)
	require.Empty(t, l.Warnings)
	require.Equal(t, []config.ConsoleOIDC{{
		Provider: "openid", DiscoveryURL: "https://id.test/config", ClientID: "c1", ClientSecret: "hush", Name: "Us", PolicyClaim: "a/rights",
		Scopes: []string{"groups", "openid"}, HasExactScopes: true, UsesUserInfo: true, RedirectURL: "https://c.test/x",
	}, {
		Provider: "openid-ci", DiscoveryURL: "http://ci.test", ClientID: "c2", Policies: []string{"a", "b"}, HasExactScopes: true,
		RoleID: "ax9TMDpzLMyMaq5mQDmYJ8FSUOM", // as MinIO prints it
	}}, l.OpenIDProviders())
	require.Empty(t, mustLoad(t, "", append(environ, openIDPrefix+"ENABLE=off")...).OpenIDProviders())
	require.Len(t, mustLoad(t, "", append(environ, openIDPrefix+"ENABLE=off", openIDPrefix+"ENABLE_CI=on")...).OpenIDProviders(), 1)

	l = mustLoad(t, "--console-oidc-issuer https://own.test --console-oidc-client-id own", environ...)
	require.Equal(t, []config.ConsoleOIDC{{Issuer: "https://own.test", ClientID: "own"}}, l.OpenIDProviders())
	require.Len(t, l.Warnings, len(environ))
}

func TestErrorsOfProvidersNameTheLastVariable(t *testing.T) {
	for _, environ := range [][]string{
		withLDAP("SERVER_ADDR=ldaps://a:hush@dc.test"), withLDAP("SERVER_ADDR=dc.test:99999"), withLDAP("SRV_RECORD_NAME=x"), withLDAP("ENABLE=maybe"),
		withLDAP("SERVER_STARTTLS=maybe"), withLDAP("USER_DN_SEARCH_FILTER="), withLDAP("USER_DN_SEARCH_FILTER=(uid=ann)"),
		withLDAP("USER_DN_SEARCH_BASE_DN=people"), withLDAP("GROUP_SEARCH_BASE_DN=dc=test"), withLDAP("LOOKUP_BIND_DN="),
		withOpenID("CLIENT_ID="), withOpenID("CONFIG_URL=https://a:hush@id.test"), withOpenID("REDIRECT_URI=x"), withOpenID("JWKS_URL=x"),
		withOpenID("ROLE_POLICY=a", "CLAIM_NAME=b"), withOpenID("CONFIG_URL_B=http://b.test", "CLIENT_ID_B=c2", "ROLE_POLICY_B="),
		withOpenID("CONFIG_URL_B=http://b.test", "ROLE_POLICY_B=a", "CLIENT_ID_B=c1"), withOpenID("CLIENT_ID_Ä=c2", "CONFIG_URL_Ä=http://b.test"),
	} {
		_, err := load(t, "", environ...)
		name, _, _ := strings.Cut(environ[len(environ)-1], "=")
		require.ErrorContains(t, err, name, environ)
	}
}

func TestVariablesOfProvidersWithoutEffect(t *testing.T) {
	for want, environ := range map[string][]string{
		"keys pause 30 days after": withOpenID("VENDOR=keycloak"), "does not ask Keycloak": withOpenID("KEYCLOAK_REALM=r"),
		"only a comment": withLDAP("COMMENT=x"), "no further attributes": withLDAP("USER_DN_ATTRIBUTES=mail"),
		"searches are anonymous": withLDAP("LOOKUP_BIND_PASSWORD="), "no provider has its ending": withOpenID("SCOPES_B=x"),
	} {
		l := mustLoad(t, "", environ...)
		require.Len(t, l.Warnings, 1)
		require.Contains(t, l.Warnings[0], want)
	}
}
