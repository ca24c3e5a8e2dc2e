package config

import (
	"strings"
	"time"

	"catena/cmd/internal/base/input"
	"catena/s3api/iam/webid"
)

// ConsoleOIDC is the store's client at an OpenID Connect provider, through which people sign in at the console and at STS.
type ConsoleOIDC struct {
	Issuer, ClientID string
	// ClientSecret is empty for a public client. After Load it also has the content of ClientSecretFile.
	ClientSecret, ClientSecretFile string
	// Scopes are requested besides openid, profile and email.
	Scopes []string
	// Name is what the sign-in page calls the provider.
	Name string
	// GroupsClaim has a person's groups, and PolicyClaim names of managed policies. The defaults are "groups" and none.
	GroupsClaim, PolicyClaim string

	// The remaining fields are not settings. Provider is the name in people's records. The default is iam.OpenID.
	Provider string
	// DiscoveryURL replaces Issuer, which is then read from that document.
	DiscoveryURL string
	// RedirectURL replaces the console's own address of the page to which the provider returns.
	RedirectURL string
	// Policies are managed policies for everybody. A call of STS then selects this provider with an ARN that ends in role/RoleID.
	Policies []string
	RoleID   string
	// HasExactScopes requests only Scopes, or without any all that the provider offers.
	HasExactScopes bool
	// UsesUserInfo adds the claims of the provider's UserInfo endpoint to those of the token.
	UsesUserInfo bool
}

func openIDSettings() []setting {
	return []setting{
		{name: "console-oidc-issuer", usage: "`URL` of the OpenID Connect provider through which people sign in", value: func(c *Config) value { return (*text)(&c.ConsoleOIDC.Issuer) }},
		{name: "console-oidc-client-id", usage: "`id` of the console's client at that provider", value: func(c *Config) value { return (*text)(&c.ConsoleOIDC.ClientID) }},
		{name: "console-oidc-client-secret", noFlag: true, secret: true, usage: "secret of the console's client; a public client has none", value: func(c *Config) value { return (*text)(&c.ConsoleOIDC.ClientSecret) }},
		{name: "console-oidc-client-secret-file", form: formPath, usage: "`file` with the secret of the console's client", value: func(c *Config) value { return (*text)(&c.ConsoleOIDC.ClientSecretFile) }},
		{name: "console-oidc-scopes", usage: "`scope` to request besides openid, profile and email, such as groups; separate several with commas", value: func(c *Config) value { return (*list)(&c.ConsoleOIDC.Scopes) }},
		{name: "console-oidc-name", usage: "`name` of the provider on the sign-in page", value: func(c *Config) value { return (*text)(&c.ConsoleOIDC.Name) }},
		{name: "console-oidc-groups-claim", usage: "`claim` with a person's groups, if it is not groups", value: func(c *Config) value { return (*text)(&c.ConsoleOIDC.GroupsClaim) }},
		{name: "console-oidc-policy-claim", usage: "`claim` that names a person's managed policies; by default, none does", value: func(c *Config) value { return (*text)(&c.ConsoleOIDC.PolicyClaim) }},
		{name: "console-oidc-lapse", usage: "`time` after a person's last sign-in through OpenID at which their keys pause", value: func(c *Config) value { return (*duration)(&c.OpenIDLapse) }},
	}
}

// OpenIDProviders returns all providers through which people sign in.
func (c Config) OpenIDProviders() []ConsoleOIDC {
	if c.ConsoleOIDC.Issuer == "" {
		return c.AdaptedOpenID
	}
	return append([]ConsoleOIDC{c.ConsoleOIDC}, c.AdaptedOpenID...)
}

func (c Config) checkPeople() []error {
	errs := append(c.ConsoleOIDC.check(), c.LDAP.Check()...)
	if c.OpenIDLapse < time.Second {
		errs = append(errs, input.Invalid("console-oidc-lapse", "want at least 1s, because keys would otherwise outlive those who have left"))
	}
	return errs
}

func (o ConsoleOIDC) check() []error {
	switch {
	case o.Issuer+o.ClientID+o.ClientSecret+o.ClientSecretFile+o.Name+o.GroupsClaim+o.PolicyClaim == "" && len(o.Scopes) == 0:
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
