package query

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"

	"catena/s3api/iam"
	"catena/s3api/s3err"
)

const issuerURL = "https://id.example/Realm"

type object = map[string]any

// fakeIssuer is an identity provider, and the transport that reaches it.
type fakeIssuer struct {
	t         *testing.T
	key       jose.JSONWebKey
	extraKeys []any
	discovery object
	fetches   int
}

func newFakeIssuer(t *testing.T) *fakeIssuer {
	i := &fakeIssuer{t: t, discovery: object{"issuer": issuerURL, "jwks_uri": issuerURL + "/keys"}, extraKeys: []any{object{"kty": "unknown"}}}
	i.rotate()
	return i
}

func (i *fakeIssuer) rotate() {
	_, key, err := ed25519.GenerateKey(nil)
	require.NoError(i.t, err)
	i.key = jose.JSONWebKey{Key: key, KeyID: rand.Text()}
}

func (i *fakeIssuer) RoundTrip(r *http.Request) (*http.Response, error) {
	body := object{"keys": append([]any{i.key.Public()}, i.extraKeys...)}
	if !strings.HasSuffix(r.URL.Path, "/keys") {
		body = i.discovery
		i.fetches++
	}
	w := httptest.NewRecorder()
	err := json.NewEncoder(w).Encode(body)
	return w.Result(), err
}

func (i *fakeIssuer) token(changes object) string { return i.sign(jose.EdDSA, i.key.Key, changes) }

func (i *fakeIssuer) sign(algorithm jose.SignatureAlgorithm, key any, changes object) string {
	claims := object{"iss": issuerURL, "sub": "alice", "aud": "app", "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(claims, changes)
	payload, err := json.Marshal(claims)
	require.NoError(i.t, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key}, new(jose.SignerOptions).WithHeader("kid", i.key.KeyID))
	require.NoError(i.t, err)
	signed, err := signer.Sign(payload)
	require.NoError(i.t, err)
	token, err := signed.CompactSerialize()
	require.NoError(i.t, err)
	return token
}

// withProvider runs a test in which the issuer's subject "alice" may assume the role "web".
func withProvider(t *testing.T, f func(t *testing.T, root client, issuer *fakeIssuer)) {
	withRoot(t, func(t *testing.T, root client) {
		provider := root.ok("CreateOpenIDConnectProvider", "Url="+issuerURL, "ClientIDList.member.1=app").get("OpenIDConnectProviderArn")
		root.addRole("web", doc(trust("Federated", provider, "sts:*")+when("StringEquals", "id.example/Realm:sub", "alice")))
		f(t, root, root.issuer)
	})
}

func (c client) login(token string) client {
	c.t.Helper()
	return c.using(c.anonymous().ok("AssumeRoleWithWebIdentity", roleParams("web", "WebIdentityToken="+token)...))
}

func (c client) loginFails(want s3err.Code, token string) {
	c.t.Helper()
	c.anonymous().fails(want, "AssumeRoleWithWebIdentity", roleParams("web", "WebIdentityToken="+token)...)
}

func TestWebIdentity(t *testing.T) {
	withProvider(t, func(t *testing.T, root client, issuer *fakeIssuer) {
		token := issuer.token(object{"email": "a@b", "email_verified": false, amazonClaims + "tags": object{"principal_tags": object{"team": []string{"red"}}}})
		session := root.login(token + "\n")
		require.True(t, session.may("s3:GetObject"))
		require.Equal(t, []string{"alice"}, session.identity().Values("id.example/Realm:sub"))
		require.Equal(t, []string{"red"}, session.identity().Values("aws:principaltag/team"))
		require.Nil(t, session.identity().Values("id.example/Realm:email"))

		root.addRole("other", trustAccount)
		require.Equal(t,
			root.fails(s3err.AccessDenied, "AssumeRoleWithWebIdentity", roleParams("other", "WebIdentityToken="+token)...),
			root.fails(s3err.AccessDenied, "AssumeRoleWithWebIdentity", roleParams("absent", "WebIdentityToken="+token)...))
		root.ok("DeleteOpenIDConnectProvider", "OpenIDConnectProviderArn="+arn("oidc-provider/id.example/Realm"))
		session.fails(s3err.InvalidToken, "GetCallerIdentity")
		root.addAccount().ok("CreateOpenIDConnectProvider", "Url="+issuerURL, "ClientIDList.member.1=app")
		root.loginFails(iam.InvalidIdentityToken, token)
	})
}

func TestWebIdentityChecksClaims(t *testing.T) {
	withProvider(t, func(t *testing.T, root client, issuer *fakeIssuer) {
		root.login(issuer.token(object{"aud": []string{"other", "app"}}))
		root.login(issuer.token(object{"aud": "other", "azp": "app"}))
		root.loginFails(s3err.AccessDenied, issuer.token(object{"sub": "bob"}))
		root.loginFails(iam.ExpiredIdentityToken, issuer.token(object{"exp": time.Now().Unix() - 1}))
		for _, claims := range []object{
			{"aud": "other"}, {"aud": nil}, {"azp": "other"}, {"sub": ""}, {"nbf": time.Now().Add(time.Hour).Unix()},
			{"iss": "https://other.example"}, {"iss": strings.ToLower(issuerURL)}, {"iss": "http://id.example/Realm"},
			{amazonClaims + "roles": "other"}, {amazonClaims + "tags": "x"}, {amazonClaims + "tags/principal_tags/k": []string{"a", "b"}},
		} {
			root.loginFails(iam.InvalidIdentityToken, issuer.token(claims))
		}
	})
}

func TestProviderKeysAreCachedRotatedAndExpired(t *testing.T) {
	withProvider(t, func(t *testing.T, root client, issuer *fakeIssuer) {
		root.login(issuer.token(nil))
		time.Sleep(time.Minute)
		root.login(issuer.token(nil))
		require.Equal(t, 1, issuer.fetches)

		issuer.rotate()
		second := issuer.token(nil)
		root.login(second)
		for range 20 {
			root.loginFails(iam.InvalidIdentityToken, newFakeIssuer(t).token(nil))
		}
		require.Equal(t, 2, issuer.fetches, "forged tokens cause no burst of fetches")

		issuer.rotate()
		time.Sleep(5 * time.Minute)
		root.loginFails(iam.InvalidIdentityToken, second)

		issuer.discovery = nil
		time.Sleep(14 * time.Minute)
		root.login(issuer.token(nil))
		time.Sleep(time.Minute)
		root.loginFails(iam.IDPCommunicationError, issuer.token(nil))
	})
}

func TestBadDiscoveryDocuments(t *testing.T) {
	for field, value := range map[string]string{"issuer": "https://other.example", "jwks_uri": "http://id.example/keys", "x": strings.Repeat("x", 1<<20)} {
		withProvider(t, func(t *testing.T, root client, issuer *fakeIssuer) {
			issuer.discovery[field] = value
			root.loginFails(iam.IDPCommunicationError, issuer.token(nil))
		})
	}
}

func TestOnlyTheFirstAccountNamesPrivateProviders(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		tenant := root.addAccount()
		for _, location := range []string{"http://id.example", "https://localhost:9001", "https://169.254.169.254", "https://[::ffff:10.0.0.1]"} {
			tenant.fails(iam.InvalidInput, "CreateOpenIDConnectProvider", "Url="+location)
			root.ok("CreateOpenIDConnectProvider", "Url="+location)
		}
		for _, location := range []string{"file:///etc", "https://a@b", "https://a/?", "https://a/#", "https://aws:PrincipalTag/x"} {
			root.fails(iam.InvalidInput, "CreateOpenIDConnectProvider", "Url="+location)
		}
	})
}

// MinIO accepted tokens with an HMAC in place of the provider's signature.
func TestCVE_2026_33322_AlgorithmConfusion(t *testing.T) {
	withProvider(t, func(t *testing.T, root client, issuer *fakeIssuer) {
		public := []byte(issuer.key.Public().Key.(ed25519.PublicKey))
		issuer.extraKeys = []any{jose.JSONWebKey{Key: public, KeyID: issuer.key.KeyID}} // even if published as a symmetric key
		root.login(issuer.token(nil))
		root.loginFails(iam.InvalidIdentityToken, issuer.sign(jose.HS256, public, nil))
		root.loginFails(iam.InvalidIdentityToken, issuer.sign(jose.EdDSA, newFakeIssuer(t).key.Key, nil))
	})
}

// Ceph accepted tokens without a signature.
func TestCVE_2024_48916_AlgorithmNone(t *testing.T) {
	withProvider(t, func(t *testing.T, root client, issuer *fakeIssuer) {
		parts := strings.Split(issuer.token(nil), ".")
		for _, algorithm := range []string{"none", "None", "", "EdDSA"} {
			unsigned := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"`+algorithm+`"}`)) + "." + parts[1] + "."
			root.loginFails(iam.InvalidIdentityToken, unsigned)
			root.loginFails(iam.InvalidIdentityToken, unsigned+parts[2])
		}
	})
}

// Regression: a flood of junk tokens needed no key, and kept all processors busy.
func TestCallsWorkInTurns(t *testing.T) {
	withProvider(t, func(t *testing.T, root client, issuer *fakeIssuer) {
		var turns, granted, held int
		root.call.Turn = func(context.Context) (func(), error) {
			if turns++; turns > granted {
				return nil, s3err.New(s3err.SlowDown)
			}
			require.Zero(t, held, "two turns at once would deadlock")
			held++
			return func() { held-- }, nil
		}
		// Parameters, parsing, two attempts to verify, claims, and the action.
		for granted = range 6 {
			turns = 0
			root.startService() // forgets the issuer's keys
			root.loginFails(s3err.SlowDown, issuer.token(nil))
		}
		turns, granted = 0, 6
		root.login(issuer.token(nil))
		require.Zero(t, held)
	})
}

// claimRules returns statements that admit the subject "alice" or the repository 9007199254740993, unless a claim is "bad".
func claimRules() string {
	web := trust("Federated", arn("oidc-provider/id.example/Realm"), "sts:*")
	statements := []string{
		web + when("StringEquals", "id.example/Realm:sub", "alice"), web + when("StringEquals", "id.example/Realm:repository_id", "9007199254740993"),
	}
	for _, claim := range []string{"actor", "ref", "groups", "kubernetes.io/namespace", "email"} {
		statements = append(statements, strings.Replace(web, "Allow", "Deny", 1)+when("StringEquals", "id.example/Realm:"+claim, "bad"))
	}
	return doc(statements...)
}

func TestATrustPolicySeesAllClaims(t *testing.T) {
	withProvider(t, func(t *testing.T, root client, issuer *fakeIssuer) {
		root.ok("UpdateAssumeRolePolicy", "RoleName=web", "PolicyDocument="+claimRules())
		for _, claims := range []object{
			{"actor": "bad"}, {"Ref": "bad"}, {"groups": []string{"good", "bad"}}, {"kubernetes.io": object{"namespace": "bad"}},
			{"sub": "bob", "repository_id": 9007199254740992},
			{"sub": "bob", "SUB": "alice"},
			{"sub": "bob", "repository_id": "1", "Repository_ID": "9007199254740993"},
		} {
			root.loginFails(s3err.AccessDenied, issuer.token(claims))
		}
		root.login(issuer.token(object{"actor": "good", "email": "bad", "email_verified": false, "large": strings.Repeat("x", 8000)}))
		root.login(issuer.token(object{"sub": "bob", "repository_id": 9007199254740993}))
		root.fails(iam.MalformedPolicyDocument, "UpdateAssumeRolePolicy", "RoleName=web", "PolicyDocument="+strings.Replace(claimRules(), ":actor", ":actr", 1))
	})
}

func TestClaimsOnlyRestrictATrustPolicyOfAnEarlierRelease(t *testing.T) {
	withProvider(t, func(t *testing.T, root client, issuer *fakeIssuer) {
		require.NoError(t, root.service.dir.Update(t.Context(), nil, func(tx *iam.Tx) error {
			role := tx.ByARN(arn("role/web")).Clone()
			role.Trust, role.TrustsClaims = claimRules(), false
			return tx.Put(role)
		}))
		byRepository := issuer.token(object{"sub": "bob", "repository_id": "9007199254740993"})
		root.login(issuer.token(nil))
		root.loginFails(s3err.AccessDenied, issuer.token(object{"actor": "bad"}))
		root.loginFails(s3err.AccessDenied, byRepository)
		root.ok("UpdateAssumeRolePolicy", "RoleName=web", "PolicyDocument="+claimRules())
		root.login(byRepository)
	})
}
