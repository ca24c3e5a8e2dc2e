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
