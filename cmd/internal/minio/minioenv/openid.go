package minioenv

import (
	"cmp"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"catena/cmd/internal/node/config"
	"catena/s3api/iam"
)

const openIDPrefix = "MINIO_IDENTITY_OPENID_"

// openIDProvider matches the variables that declare a provider, with its ending.
var openIDProvider = regexp.MustCompile(`^` + openIDPrefix + `(?:CONFIG_URL|CLIENT_ID)(_.+)?$`)

// applyOpenID translates MINIO_IDENTITY_OPENID_*. Beside Catena's own provider it applies none: earlier releases asked for that setting
// and ignored the variables, so an update would let further people in.
func (t *translation) applyOpenID() {
	if t.own.ConsoleOIDC.Issuer != "" {
		return
	}
	var providers []config.ConsoleOIDC
	for _, name := range t.unused.names() {
		m := openIDProvider.FindStringSubmatch(name)
		if m == nil || t.unused[name] == "" {
			continue
		}
		// For release 0.4, the switch without an ending turned all providers off. An update must not turn one on.
		if isOff(cmp.Or(t.unused[openIDPrefix+"ENABLE"+m[1]], t.unused[openIDPrefix+"ENABLE"])) {
			continue
		}
		p, err := t.takeOpenID(m[1])
		for _, other := range providers {
			switch {
			case err != nil:
			case other.ClientID == p.ClientID || other.Provider == p.Provider:
				err = fmt.Errorf("%sCLIENT_ID%s: another provider has the same client or name", openIDPrefix, m[1])
			case other.RoleID == "" && p.RoleID == "":
				err = fmt.Errorf("%sROLE_POLICY%s is missing: only one provider can take policies from a claim", openIDPrefix, m[1])
			}
		}
		t.errs, providers = append(t.errs, err), append(providers, p)
	}
	if providers != nil {
		t.values = append(t.values, config.Adapted{Apply: func(c *config.Config) { c.AdaptedOpenID = providers }})
	}
}

// takeOpenID takes the variables with an ending that have an effect, and leaves the others to reportUnused.
func (t *translation) takeOpenID(ending string) (config.ConsoleOIDC, error) {
	name := func(key string) string { return openIDPrefix + key + ending }
	take := func(key string) string { return t.unused.take(name(key)) }
	p := config.ConsoleOIDC{
		Provider: iam.OpenID + strings.ToLower(strings.Replace(ending, "_", "-", 1)), Name: take("DISPLAY_NAME"),
		DiscoveryURL: take("CONFIG_URL"), ClientID: take("CLIENT_ID"), ClientSecret: take("CLIENT_SECRET"), RedirectURL: take("REDIRECT_URI"),
		Scopes: splitNames(take("SCOPES")), HasExactScopes: true, UsesUserInfo: t.takeSwitch(name("CLAIM_USERINFO")), Policies: splitNames(take("ROLE_POLICY")),
	}
	t.takeSwitch(name("ENABLE"))
	if t.takeSwitch(name("REDIRECT_URI_DYNAMIC")) {
		p.RedirectURL = ""
		if source := t.sourceOf("console-url"); source != "" {
			t.warn("%s has no effect: the provider returns to the console-url from %s", name("REDIRECT_URI_DYNAMIC"), source)
		}
	}
	claim := cmp.Or(take("CLAIM_NAME"), "policy")
	if p.Policies == nil {
		p.PolicyClaim = take("CLAIM_PREFIX") + claim
	} else {
		sum := sha1.Sum([]byte(p.ClientID)) // clients have MinIO's ARN of the role, which ends with this
		p.RoleID = base64.RawURLEncoding.EncodeToString(sum[:])
	}
	switch {
	case p.DiscoveryURL == "" || p.ClientID == "":
		return p, fmt.Errorf("%s and %s belong together", name("CONFIG_URL"), name("CLIENT_ID"))
	case !iam.IsProviderName(p.Provider):
		return p, fmt.Errorf("%s: the provider's name must have up to 32 letters, digits or characters of _.-", name("CONFIG_URL"))
	case !isWebURL(p.DiscoveryURL):
		return p, fmt.Errorf("%s must be a URL such as https://id.example.com/.well-known/openid-configuration", name("CONFIG_URL"))
	case p.RedirectURL != "" && !isWebURL(p.RedirectURL):
		return p, fmt.Errorf("%s must be a URL such as https://console.example.com/oauth_callback", name("REDIRECT_URI"))
	case p.Policies != nil && claim != "policy":
		return p, fmt.Errorf("%s and %s exclude each other", name("ROLE_POLICY"), name("CLAIM_NAME"))
	}
	return p, nil
}

// splitNames returns the sorted set of the names between commas.
func splitNames(text string) []string {
	return slices.Compact(slices.Sorted(strings.FieldsSeq(strings.ReplaceAll(text, ",", " "))))
}

// isWebURL refuses a password, because messages about the provider quote its URL.
func isWebURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Hostname() != "" && u.User == nil
}
