package query

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"

	"catena/s3api/iam"
	"catena/s3api/iam/webid"
	"catena/s3api/policy"
	"catena/s3api/s3err"
)

// amazonClaims is the prefix of the claims in which a provider passes attributes of the session.
const amazonClaims = "https://aws.amazon.com/"

// maxClaimName limits the work for nested claims, whose keys repeat the names of their parents.
const maxClaimName = 256

// errUnverified is the same for a missing account, a missing provider and a forged token.
var errUnverified = iam.Errorf(iam.InvalidIdentityToken, "The web identity token is not a valid token of a provider in the role's account.")

// identifyByWebToken makes the token's provider the caller. A signature on the request is irrelevant.
func (r *request) identifyByWebToken() error {
	provider, token, err := r.verifyWebToken()
	if err != nil {
		return err
	}
	if err := r.inTurn(func() error { return r.acceptClaims(provider, token) }); err != nil {
		return err
	}
	// The trust policy may have changed while the provider's keys were fetched.
	if r.snapshot, err = r.dir.Current(r.ctx); err != nil {
		return err
	}
	return r.requireEnabledPerson(token)
}

// requireEnabledPerson lets an operator end the roles of a person together with all their other access.
func (r *request) requireEnabledPerson(token *oidc.IDToken) error {
	for _, user := range r.snapshot.OwnersOfToken(token.Issuer, token.Subject) {
		r.result.person = user.Person.Name
		if user.Disabled {
			return r.refuse("the access of this person is disabled")
		}
		r.session.Requires = append(r.session.Requires, user.Requirement())
	}
	return nil
}

// acceptClaims sets the caller and the attributes of the session from a verified token.
func (r *request) acceptClaims(provider *iam.Entity, token *oidc.IDToken) error {
	var claims claims
	if token.Claims(&claims) != nil || token.Subject == "" {
		return iam.Errorf(iam.InvalidIdentityToken, "The token has no subject.")
	}
	audience := claims.audience(provider.ClientIDs)
	if audience == "" {
		return iam.Errorf(iam.InvalidIdentityToken, "Incorrect token audience: its azp claim, or else its aud claim, must be a client ID of the provider.")
	}
	attributes, err := claims.sessionParams()
	if err != nil {
		return iam.Errorf(iam.InvalidIdentityToken, "The token has invalid session attributes: %v", err)
	}
	maps.Copy(r.params.Values, attributes.Values)
	r.session.Requires, r.session.Claims = []string{provider.ID}, claims.conditionKeys(provider, audience)
	maps.Copy(r.keys, r.session.Claims)
	r.claims = claims.trustKeys(provider)
	r.caller = &iam.Identity{Principal: policy.Principal{Federated: provider.ARN()}}
	r.result.Principal = fmt.Sprintf("%s:%.255s", provider.ARN(), token.Subject)
	r.out = text("SubjectFromWebIdentityToken", token.Subject) + text("Audience", audience) + text("Provider", provider.URL)
	return nil
}

// verifyWebToken verifies the token and returns it with its provider. It contacts only providers that
// the role's account has registered.
func (r *request) verifyWebToken() (*iam.Entity, *oidc.IDToken, error) {
	role, err := r.parseTargetARN()
	if err != nil {
		return nil, nil, err
	}
	var token webid.Token
	var provider *iam.Entity
	err = r.inTurn(func() (err error) {
		// SDKs send a token file as it is, with its final newline.
		token, err = webid.Parse(strings.TrimSpace(r.params.Get("WebIdentityToken")))
		if provider = r.snapshot.ByName(iam.KindProvider, role.Account, providerName(token.Issuer)); err != nil || provider == nil {
			return errUnverified
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	if site := r.snapshot.Site(); site.IsStandby { // the source has chosen the provider's address
		return nil, nil, site.CheckWrite()
	}
	verified, err := r.verifier.Verify(r.ctx, r.issuer(provider), token, r.call.Turn)
	switch {
	case s3err.Is(err, s3err.SlowDown):
	case errors.Is(err, webid.ErrExpired):
		err = iam.Errorf(iam.ExpiredIdentityToken, "The web identity token has expired.")
	case errors.Is(err, webid.ErrUnreachable):
		// The cause is only logged, because it would tell a tenant about the servers' network.
		err = iam.Errorf(iam.IDPCommunicationError, "The keys of the identity provider cannot be fetched.")
	case err != nil:
		err = errUnverified
	}
	return provider, verified, err
}

// claims is the payload of a verified token.
type claims map[string]json.RawMessage

// values returns a claim that is a string or a list of strings, or else nil.
func (c claims) values(name string) []string {
	var many []string
	if json.Unmarshal(c[name], &many) == nil {
		return many
	}
	var one string
	if json.Unmarshal(c[name], &one) == nil {
		return []string{one}
	}
	return nil
}

// audience returns the client that the token is for, or "". Like Amazon, it prefers the authorized party.
func (c claims) audience(clientIDs []string) string {
	candidates := c.values("azp")
	if len(candidates) == 0 {
		candidates = c.values("aud")
	}
	for _, id := range candidates {
		if slices.Contains(clientIDs, id) {
			return id
		}
	}
	return ""
}

// conditionKeys returns the condition keys that a session keeps. All claims would not fit in its token.
func (c claims) conditionKeys(provider *iam.Entity, audience string) map[string][]string {
	prefix := provider.Name + ":"
	keys := map[string][]string{
		"aws:FederatedProvider": {provider.ARN()},

		prefix + "aud": {audience}, prefix + "app_id": {audience}, prefix + "oaud": c.values("aud"),
		prefix + "sub": c.values("sub"), prefix + "azp": c.values("azp"), prefix + "amr": c.values("amr"),
	}
	if strings.Trim(string(c["email_verified"]), `"`) != "false" {
		keys[prefix+"email"] = c.values("email")
	}
	maps.DeleteFunc(keys, func(_ string, values []string) bool { return len(values) == 0 })
	return keys
}

// trustKeys returns the condition keys for the claims that conditionKeys does not cover. A slash joins the names of nested claims.
func (c claims) trustKeys(provider *iam.Entity) map[string][]string {
	keys := map[string][]string{}
	var add func(name string, value any)
	add = func(name string, value any) {
		if len(name) > maxClaimName {
			return
		}
		switch value := value.(type) {
		case nil:
		case map[string]any:
			for member, v := range value {
				add(name+"/"+member, v)
			}
		case []any:
			for _, v := range value {
				add(name, v)
			}
		default:
			if key, ok := policy.ClaimKey(provider.Name, name); ok {
				keys[key] = append(keys[key], fmt.Sprint(value))
			}
		}
	}
	for name, raw := range c {
		if lower := strings.ToLower(name); lower != name && c[lower] != nil {
			continue // keys ignore case, and a custom claim must not add values to one of the provider's own
		}
		d := json.NewDecoder(bytes.NewReader(raw))
		d.UseNumber() // ids exceed the precision of a float64
		var value any
		if d.Decode(&value) == nil {
			add(name, value)
		}
	}
	return keys
}

// sessionParams converts Amazon's claims to the parameters that AssumeRole has for the same purpose.
// Like an unknown parameter, an unknown claim of Amazon is refused.
func (c claims) sessionParams() (params, error) {
	if err := c.flattenTags(); err != nil {
		return params{}, err
	}
	form, tags := url.Values{}, 0
	for claim := range c {
		name, ok := strings.CutPrefix(claim, amazonClaims)
		switch key, isTag := strings.CutPrefix(name, "tags/principal_tags/"); {
		case !ok:
		case isTag:
			tags++
			form.Set(fmt.Sprintf("Tags.member.%d.Key", tags), key)
			form[fmt.Sprintf("Tags.member.%d.Value", tags)] = c.values(claim)
		case name == "tags/transitive_tag_keys":
			for i, key := range c.values(claim) {
				form.Set(fmt.Sprintf("TransitiveTagKeys.member.%d", i+1), key)
			}
		case name == "source_identity":
			form["SourceIdentity"] = c.values(claim)
		default:
			return params{}, fmt.Errorf("unsupported claim %.100q", claim)
		}
	}
	return parseParams(action{params: []string{"Tags?", "TransitiveTagKeys?", "SourceIdentity?"}}, form)
}

// flattenTags converts Amazon's nested format for session tags to its flattened format.
func (c claims) flattenTags() error {
	const name = amazonClaims + "tags"
	if c[name] == nil {
		return nil
	}
	var nested struct {
		Tags       claims          `json:"principal_tags"`
		Transitive json.RawMessage `json:"transitive_tag_keys"`
	}
	if json.Unmarshal(c[name], &nested) != nil {
		return errors.New("the claim " + name + " must be an object with principal_tags")
	}
	delete(c, name)
	for key, value := range nested.Tags {
		c[name+"/principal_tags/"+key] = value
	}
	if nested.Transitive != nil {
		c[name+"/transitive_tag_keys"] = nested.Transitive
	}
	return nil
}
