package config

import (
	"strings"

	"catena/cmd/internal/base/input"
	"catena/s3api/iam/webid"
)

// ConsoleOIDC is the console's client at an OpenID Connect provider. Without an Issuer, people sign in only with keys.
type ConsoleOIDC struct {
	Issuer, ClientID string
	// ClientSecret is empty for a public client. After Load it also has the content of ClientSecretFile.
	ClientSecret, ClientSecretFile string
	// Scopes are requested besides openid, profile and email.
	Scopes []string
	// Name is what the sign-in page calls the provider.
	Name string
}

func (o ConsoleOIDC) check() []error {
	switch {
	case o.Issuer+o.ClientID+o.ClientSecret+o.ClientSecretFile+o.Name == "" && len(o.Scopes) == 0:
		return nil
	case o.Issuer == "":
		return []error{input.Invalid("console-oidc-issuer", "the other console-oidc settings need the URL of the provider")}
	case o.ClientID == "":
		return []error{input.Invalid("console-oidc-client-id", "give the id under which the provider knows the console")}
	case strings.Contains(o.Issuer, "/.well-known/"):
		return []error{input.Invalid("console-oidc-issuer", `give the value of "issuer" in the discovery document, not the document's URL`)}
	}
	if err := (webid.Issuer{URL: o.Issuer, Trusted: true}).Validate(); err != nil {
		return []error{input.Invalid("console-oidc-issuer", "%w", err)}
	}
	return nil
}
