package people

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/xml"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/node/config"
	"catena/s3api/iam"
	"catena/s3api/iam/query"
	"catena/s3api/s3err"
	"catena/s3api/s3test/model"
	"catena/s3api/sigv4"
)

type object = map[string]any

const day = 24 * time.Hour

// fixture has a provider that signs what a real one, such as that of the browser tests, never would.
type fixture struct {
	*Service
	t      *testing.T
	sts    *query.Service
	issuer string
	key    ed25519.PrivateKey
	isDown atomic.Bool
}

func start(t *testing.T) *fixture {
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	f := &fixture{t: t, key: key}
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if f.isDown.Load() {
			w.WriteHeader(http.StatusBadGateway)
		}
		_ = json.NewEncoder(w).Encode(object{"issuer": f.issuer, "jwks_uri": f.issuer, "keys": []jose.JSONWebKey{{Key: public}}})
	}))
	t.Cleanup(provider.Close)
	f.issuer = provider.URL
	always := func() bool { return true }
	directory, err := iam.New(iam.Config{
		Records: model.New(model.Config{}), MasterKey: [32]byte{1}, KeyOptionsAllowed: always, PeopleAllowed: always,
		Root: sigv4.Credential{SecretKey: "secret", Principal: sigv4.Principal{AccessKey: "root", ID: "canonical"}},
	})
	require.NoError(t, err)
	f.restart(Config{
		Directory: directory, Lapse: 30 * day, Log: slog.New(slog.DiscardHandler),
		OpenID: []config.ConsoleOIDC{
			{Issuer: f.issuer, ClientID: "store", PolicyClaim: "policy"},
			{Issuer: f.issuer, ClientID: "robots", Provider: "openid-robots", RoleID: "R", Policies: []string{"readonly"}},
		},
		OpenIDCAs: func(config.ConsoleOIDC) *x509.CertPool { return nil },
		StandardPolicy: func(name string) (string, string) {
			return "/", map[string]string{"readonly": allow("s3:Get*"), "writeonly": allow("s3:Put*")}[name]
		},
	})
	return f
}

func allow(action string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"` + action + `","Resource":"*"}]}`
}

func (f *fixture) restart(cfg Config) {
	f.Service = New(cfg)
	var err error
	f.sts, err = query.New(query.Config{Directory: cfg.Directory, Providers: f.Service})
	require.NoError(f.t, err)
}

func (f *fixture) snapshot() *iam.Snapshot {
	s, err := f.cfg.Directory.Latest(f.t.Context())
	require.NoError(f.t, err)
	return s
}

// signIn presents a token of ann that was issued some time ago. It returns the session, or the code of the refusal.
func (f *fixture) signIn(age time.Duration, changes object, params ...string) (sigv4.Principal, s3err.Code) {
	claims := object{"iss": f.issuer, "aud": "store", "sub": "1", "preferred_username": "ann", "iat": time.Now().Add(-age).Unix(), "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(claims, changes)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: f.key}, nil)
	require.NoError(f.t, err)
	token, err := jwt.Signed(signer).Claims(claims).Serialize()
	require.NoError(f.t, err)
	form := url.Values{"Action": {"AssumeRoleWithWebIdentity"}, "WebIdentityToken": {token}}
	for i := 0; i < len(params); i += 2 {
		form.Set(params[i], params[i+1])
	}
	res, err := f.sts.Do(f.t.Context(), query.Call{Params: form})
	if err != nil {
		return sigv4.Principal{}, s3err.From(err).Code
	}
	var out struct {
		AccessKey string `xml:"AssumeRoleWithWebIdentityResult>Credentials>AccessKeyId"`
		Token     string `xml:"AssumeRoleWithWebIdentityResult>Credentials>SessionToken"`
	}
	require.NoError(f.t, xml.Unmarshal(res.Body, &out))
	return sigv4.Principal{AccessKey: out.AccessKey, Token: out.Token}, ""
}

func (f *fixture) mustSignIn(age time.Duration, changes object, params ...string) sigv4.Principal {
	session, code := f.signIn(age, changes, params...)
	require.Empty(f.t, code)
	return session
}

func (f *fixture) policiesOf(session sigv4.Principal) (names []string) {
	s := f.snapshot()
	id, err := s.Identify(session)
	require.NoError(f.t, err)
	for _, p := range s.AssignedPolicies(id.Entity.Person) {
		names = append(names, p.Name)
	}
	return names
}

func TestTokensThatConfirmNobody(t *testing.T) {
	f := start(t)
	for want, all := range map[s3err.Code][]object{
		iam.InvalidIdentityToken:  {{"aud": "other"}, {"aud": "robots"}, {"iss": "https://other"}, {"sub": ""}},
		iam.ExpiredIdentityToken:  {{"exp": 1}},
		iam.InvalidParameterValue: {{"policy": nil}, {"policy": "missing"}, {"policy": "AdministratorAccess"}, {"policy": 7}},
	} {
		for _, changes := range all {
			claims := object{"policy": "readonly"}
			maps.Copy(claims, changes)
			_, code := f.signIn(0, claims)
			require.Equal(t, want, code, changes)
		}
	}
	require.Empty(t, f.snapshot().People())
}

func TestTheNewestTokenDecides(t *testing.T) {
	f := start(t)
	both := object{"policy": "readonly, missing,writeonly"}
	session := f.mustSignIn(time.Hour, both)
	require.Equal(t, []string{"readonly", "writeonly"}, f.policiesOf(session))
	f.mustSignIn(time.Minute, object{"policy": []string{"writeonly"}, "preferred_username": "renamed"})
	f.mustSignIn(time.Hour, both)
	require.Equal(t, []string{"writeonly"}, f.policiesOf(session))

	// Somebody else takes the name, and another client has its own people.
	require.Len(t, f.policiesOf(f.mustSignIn(0, object{"sub": "2", "policy": "readonly"})), 1)
	robot := f.mustSignIn(0, object{"aud": "robots", "policy": "writeonly"}, "RoleArn", "arn:minio:iam:::role/R")
	require.Equal(t, []string{"readonly"}, f.policiesOf(robot))
	require.Equal(t, []string{"writeonly"}, f.policiesOf(session))

	// A token without the claim may come from a broken provider, but an empty claim is an answer.
	_, code := f.signIn(0, nil)
	require.Equal(t, iam.InvalidParameterValue, code)
	require.Equal(t, []string{"writeonly"}, f.policiesOf(session))
	f.reviewRecords(f.snapshot(), time.Now())
	require.Equal(t, []string{"openid: user ann@openid: the last token lacked the claim of groups or policies; they may have lost the last one"}, f.Report().Problems)
	_, code = f.signIn(0, object{"policy": ""})
	require.Equal(t, iam.InvalidParameterValue, code)
	require.Empty(t, f.policiesOf(session))

	f.cfg.OpenID[1].Policies = []string{"writeonly"}
	f.restart(f.cfg)
	require.True(t, f.check(t.Context(), f.snapshot()))
	require.Equal(t, []string{"writeonly"}, f.policiesOf(robot))
}

func TestDisablingAPersonEndsTheirRoles(t *testing.T) {
	f := start(t)
	account := iam.AccountID("canonical")
	asRoot := func(pairs ...string) {
		form := url.Values{}
		for i := 0; i < len(pairs); i += 2 {
			form.Set(pairs[i], pairs[i+1])
		}
		_, err := f.sts.Do(t.Context(), query.Call{AsRoot: account, Params: form})
		require.NoError(t, err)
	}
	provider := "arn:aws:iam::" + account + ":oidc-provider/" + strings.TrimPrefix(f.issuer, "http://")
	asRoot("Action", "CreateOpenIDConnectProvider", "Url", f.issuer, "ClientIDList.member.1", "store")
	asRoot("Action", "CreateRole", "RoleName", "web", "AssumeRolePolicyDocument",
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"sts:*","Principal":{"Federated":"`+provider+`"}}]}`)
	role := []string{"RoleArn", "arn:aws:iam::" + account + ":role/web", "RoleSessionName", "ann"}
	f.mustSignIn(0, object{"policy": "readonly"})
	session := f.mustSignIn(0, nil, role...)
	id, err := f.snapshot().Identify(session)
	require.NoError(t, err)
	require.Equal(t, iam.KindRole, id.Entity.Kind)

	asRoot("Action", "SetUserStatus", "UserName", "ann@openid", "Status", "Inactive")
	_, err = f.snapshot().Identify(session)
	require.True(t, s3err.Is(err, s3err.InvalidToken), err)
	_, code := f.signIn(0, nil, role...)
	require.Equal(t, s3err.AccessDenied, code)
	f.mustSignIn(0, object{"sub": "2"}, role...)

	asRoot("Action", "SetUserStatus", "UserName", "ann@openid", "Status", "Active")
	_, err = f.snapshot().Identify(session)
	require.Error(t, err, "a stolen session must not come back")
	_, code = f.signIn(0, object{"policy": "readonly"}, "RoleArn", "arn:aws:iam::111122223333:role/web", "RoleSessionName", "ann")
	require.Equal(t, iam.InvalidIdentityToken, code, "a mistyped account must not give the person's own rights")
}

func TestALapseIsAnnouncedAndWaitsForTheProvider(t *testing.T) {
	f := start(t)
	rights := object{"policy": "readonly", "email": "ann@example.com"}
	_, code := f.signIn(31*day, rights)
	require.Equal(t, s3err.AccessDenied, code)
	session := f.mustSignIn(29*day, rights)
	_, err := f.sts.Do(t.Context(), query.Call{Principal: session, Params: url.Values{"Action": {"CreateAccessKey"}}})
	require.NoError(t, err)
	left := func() time.Duration {
		f.check(t.Context(), f.snapshot())
		f.reviewRecords(f.snapshot(), time.Now())
		return time.Until(f.snapshot().People()[0].Person.Lapses).Round(day)
	}
	require.Equal(t, day, left())
	require.Equal(t, "ann@example.com", f.Report().Lapsing[0].Email)

	f.isDown.Store(true)
	f.restart(f.cfg)
	require.Equal(t, outageGrace, left())
	require.Contains(t, f.Report().Problems[0], "status 502")
	_, code = f.signIn(0, rights)
	require.Equal(t, iam.IDPCommunicationError, code)

	f.isDown.Store(false)
	f.restart(f.cfg)
	left()
	require.Empty(t, f.Report().Problems)
	f.isDown.Store(true) // the document is cached, so only the keys are missing
	left()
	require.Contains(t, f.Report().Problems[0], "read the keys")

	f.isDown.Store(false)
	f.mustSignIn(0, rights)
	require.Equal(t, 30*day, left())
	require.Zero(t, f.Report())
}
