package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConsoleOIDC(t *testing.T) {
	load := func(text string) (ConsoleOIDC, error) {
		l, err := Load(Input{File: "f", ReadFile: files(map[string]string{"f": text, "/secret": "hush\n"})})
		return l.ConsoleOIDC, err
	}
	const client = "console-oidc-client-id: c\n"
	for text, want := range map[string]string{
		client: "need the URL of the provider",
		"console-oidc-issuer: https://id.example":                                           "console-oidc-client-id",
		client + "console-oidc-issuer: id.example":                                          "must have a host",
		client + "console-oidc-issuer: https://id.example/.well-known/openid-configuration": "not the document's URL",
	} {
		_, err := load(text)
		require.ErrorContains(t, err, want)
	}
	o, err := load(client + "console-oidc-issuer: https://id.example\nconsole-oidc-client-secret-file: /secret")
	require.NoError(t, err)
	require.Equal(t, "hush", o.ClientSecret)
}

func TestLDAPSettings(t *testing.T) {
	load := func(text string) (LDAP, error) {
		l, err := Load(Input{File: "f", ReadFile: files(map[string]string{"f": text, "/secret": "hush\n"})})
		return l.LDAP, err
	}
	const valid = "ldap-url: dc.example\nldap-base: ou=a,dc=example; ou=b,dc=example\n"
	for text, want := range map[string]string{
		"ldap-base: dc=example":                            "need the URL",
		"ldap-url: dc.example":                             "ldap-base",
		"ldap-url: https://dc.example\nldap-base: dc=a":    "want ldaps://",
		"ldap-url: dc.example\nldap-base: example.com":     "is not a DN",
		valid + "ldap-bind-dn: cn=search":                  "belongs together",
		valid + "ldap-user-filter: (uid=ann)":              "must contain %s",
		valid + "ldap-group-filter: (&(member=%d)":         "ldap-group-filter",
		valid + "ldap-check-interval: 1h":                  "ldap-check-interval",
		"ldap-url: ldap://a:b@dc.example\nldap-base: dc=a": "without a DN or a password",
	} {
		_, err := load(text)
		require.ErrorContains(t, err, want)
	}
	l, err := load(valid + "ldap-bind-dn: cn=search\nldap-bind-password-file: /secret")
	require.NoError(t, err)
	require.Equal(t, "hush", l.BindPassword)
	bases, _ := l.Groups()
	require.Equal(t, []string{"ou=a,dc=example", "ou=b,dc=example"}, bases)
	_, port, isTLS, err := ParseLDAPURL(l.URLs[0])
	require.NoError(t, err)
	require.True(t, isTLS && port == "636")
}
