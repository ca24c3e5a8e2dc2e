package e2e

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/directory"
)

func (c console) file(text string) string {
	path := filepath.Join(c.t.TempDir(), "file")
	require.NoError(c.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// tryPassword returns the output and the exit code of `catena sign-in test`.
func (c console) tryPassword(name, input string) (string, int) {
	cmd := c.srv.Operator(c.t.Context(), "sign-in", "test", name, "--password-stdin")
	cmd.Stdin = strings.NewReader(input)
	out, _ := cmd.CombinedOutput() // the exit code has the error
	return string(out), cmd.ProcessState.ExitCode()
}

func TestCommandsForPeopleFromLDAP(t *testing.T) {
	needGate(t)
	const password = " ann's password "
	ldap := directory.StartOpenLDAP(t)
	ann := ldap.AddPerson("ann", password)
	sales, staff := "ldap:"+ldap.AddGroup("sales", ann), "ldap:"+ldap.AddGroup("staff", ann)
	bindPassword := console{t: t}.file(ldap.BindPassword)
	c := newConsole(t, "--buckets", "home,docs", "--ldap-url", ldap.URL, "--ldap-ca", ldap.CA, "--ldap-base", directory.Base,
		"--ldap-bind-dn", ldap.BindDN, "--ldap-bind-password-file", bindPassword)

	c.fails(4, "sign-in test ann", "fails at this step: find the rights")
	c.fails(4, "sign-in test bob --json", `"succeeds": false`)
	c.fails(2, "group add sales --provider-group sales", "ldap:DN or openid:NAME")
	c.run("group add sales --provider-group " + sales + " --policy readwrite --bucket home/${ldap:username}/ --bucket docs")
	file := c.file(fmt.Sprintf("groups: {name: staff, provider-groups: %q, readonly: \"home/für ${ldap:username}*/\"}\nusers: {name: app, groups: staff}", staff))
	require.Contains(t, c.run("apply --dry-run "+file), "admit the people of "+staff)
	c.run("apply " + file)
	require.Contains(t, c.run("apply "+file), "nothing to change")
	require.Regexp(t, `(?s)PEOPLE OF.*`+sales+`.*`+staff, c.run("group list"))
	require.Regexp(t, `people of +`+sales+`\npolicy +readwrite for docs, home/\$\{ldap:username\}/\n`, c.run("group show sales"))
	require.NotContains(t, c.run("user list"), "PROVIDER")

	require.Contains(t, c.run("sign-in test ann"), "as far as it was tested. Skipped: check the password.")
	for input, want := range map[string]int{password + "\r\n": 0, strings.TrimSpace(password): 4, "\n": 2} {
		out, code := c.tryPassword("ann", input)
		require.Equal(t, want, code, out)
		require.NotContains(t, out, strings.TrimSpace(password))
	}

	signIn := func() error {
		session, err := credentials.NewLDAPIdentity(c.srv.Endpoint(), "ann", password)
		require.NoError(t, err)
		_, err = session.GetWithContext(nil)
		return err
	}
	require.NoError(t, signIn())
	key := c.pair("key add ann@ldap")
	put := func(name string) string {
		_, err := c.client(key).PutObject(t.Context(), "home", name, strings.NewReader("data"), 4, minio.PutObjectOptions{})
		return codeOrText(err)
	}
	require.Empty(t, put("ann/notes"))
	require.Equal(t, "AccessDenied", put("anna/notes"))
	require.Regexp(t, `ann@ldap .* ldap +active +(sales,staff|staff,sales) +1 `, c.run("user list"))
	require.Regexp(t, `(?s)dn +`+ann+`.*provider group +`+sales+`.*group +staff \(through the provider\)`, c.run("user show ann@ldap"))
	c.run("policy simulate s3:PutObject home/ann/notes --user ann@ldap")
	c.fails(4, "policy simulate s3:PutObject home/bob/notes --user ann@ldap", "denied by default")

	c.run("policy attach readwrite --bucket docs/a/ --group sales")
	c.fails(1, "policy detach readwrite --bucket docs/a/ --group sales", "allows no exception")
	c.run("policy detach readwrite --bucket docs --group sales")
	require.Contains(t, c.run("group show sales"), "readwrite for docs/a/, home/${ldap:username}/\n")
	c.run("group remove-people sales " + sales)
	c.fails(4, "policy simulate s3:PutObject home/ann/notes --user ann@ldap", "denied by default")
	c.run("group add-people sales " + sales)
	c.run("policy simulate s3:PutObject home/ann/notes --user ann@ldap")

	c.run("user disable ann@ldap")
	c.fails(4, "sign-in test ann", "is disabled")
	require.Error(t, signIn())
	require.Equal(t, "InvalidAccessKeyId", put("ann/notes"))
	require.Contains(t, c.run("user remove ann@ldap"), "can sign in again")
	require.NoError(t, signIn())
	c.run("group remove sales")

	ldap.Stop()
	c.fails(4, "sign-in test ann", "failed   connect")
}

// issueIDToken starts a provider, and returns its URL and a token for eva in the group sales.
func issueIDToken(t *testing.T, clientID string) (issuer, token string) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	encode := base64.RawURLEncoding.EncodeToString
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { // one document serves as both
		fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%[1]q,"authorization_endpoint":%[1]q,"token_endpoint":%[1]q,`+
			`"keys":[{"kty":"RSA","kid":"1","e":"AQAB","n":%q}]}`, "http://"+r.Host, encode(key.N.Bytes()))
	}))
	t.Cleanup(provider.Close)
	claims := fmt.Appendf(nil, `{"iss":%q,"aud":%q,"sub":"7","preferred_username":"eva","groups":["sales"],"iat":%d,"exp":%d}`,
		provider.URL, clientID, time.Now().Unix(), time.Now().Add(time.Hour).Unix())
	token = encode([]byte(`{"alg":"RS256","kid":"1"}`)) + "." + encode(claims)
	sum := sha256.Sum256([]byte(token))
	signature, err := rsa.SignPKCS1v15(nil, key, crypto.SHA256, sum[:])
	require.NoError(t, err)
	return provider.URL, token + "." + encode(signature)
}

func TestCommandsForPeopleFromOpenID(t *testing.T) {
	needGate(t)
	issuer, token := issueIDToken(t, "store")
	c := newConsole(t, "--buckets", "home", "--console-oidc-issuer", issuer, "--console-oidc-client-id", "store")
	c.run("group add sales --provider-group openid:sales --policy readonly --bucket home/${jwt:preferred_username}/")
	require.Contains(t, c.run("sign-in test eva --token-file "+c.file(token+"\n")), "A sign-in at openid would succeed.")
	c.fails(4, "sign-in test eva --token-file "+c.file(token+"AAAA"), "fails at this step: verify the token")
	c.fails(2, "sign-in test eva --token-file "+c.file(""), "is empty")

	session, err := credentials.NewSTSWebIdentity(c.srv.Endpoint(), func() (*credentials.WebIdentityToken, error) {
		return &credentials.WebIdentityToken{Token: token}, nil
	})
	require.NoError(t, err)
	_, err = session.GetWithContext(nil)
	require.NoError(t, err)
	require.Contains(t, c.run("key add eva@openid"), "The key lapses at 2")
	require.Contains(t, c.run("key list eva@openid"), "lapses 2")
	c.run("policy simulate s3:GetObject home/eva/notes --user eva@openid")
}
