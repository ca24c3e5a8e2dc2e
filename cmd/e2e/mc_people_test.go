package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/oauth2"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/directory"
	"catena/cmd/internal/rig/process/harness"
)

const (
	personPassword = "the same for all"
	// roleARN is MinIO's name for the role of the client c2.
	roleARN = "arn:minio:iam:::role/ax9TMDpzLMyMaq5mQDmYJ8FSUOM"
	salesDN = "cn=sales," + directory.Groups
)

func ruleOn(effect, action, resource, condition string) string {
	if condition != "" {
		condition = `,"Condition":{` + condition + "}"
	}
	return fmt.Sprintf(`{"Effect":%q,"Action":["s3:%s"],"Resource":["arn:aws:s3:::data%s"]%s}`, effect, action, resource, condition)
}

func documentWith(rules ...string) string {
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(rules, ",") + `]}`
}

var (
	policiesOfPeople = map[string]string{
		"sales":  documentWith(ruleOn("Allow", "*", "/sales/*", ""), ruleOn("Allow", "GetObject", "/k", "")),
		"office": documentWith(ruleOn("Allow", "PutObject", "/*", "")),
		"temps":  documentWith(ruleOn("Deny", "*", "/sales/secret/*", "")),
		"home": documentWith(
			ruleOn("Allow", "*", "/home/${ldap:username}/*", ""), ruleOn("Allow", "*", "/home/${jwt:preferred_username}/*", ""),
			ruleOn("Allow", "ListBucket", "", `"StringLike":{"s3:prefix":["home/${ldap:username}/*","home/${jwt:email}/*"]}`),
			ruleOn("Allow", "DeleteObject", "/by-group/*", `"ForAnyValue:StringEquals":{"ldap:groups":["`+salesDN+`"]}`),
			ruleOn("Allow", "DeleteObject", "/by-claim/*", `"ForAnyValue:StringEquals":{"jwt:groups":["blue"]}`),
			ruleOn("Allow", "DeleteObject", "/by-dn/*", `"StringLike":{"ldap:user":["uid=p1,*","uid=jörg,*"]}`)),
	}
	// narrowing is the policy of some sessions and keys.
	narrowing = documentWith(ruleOn("Allow", "PutObject", "/*", ""), ruleOn("Deny", "*", "/home/*", ""))
)

// signingPerson is somebody who signs in with a password, or else with a token for a client.
type signingPerson struct{ name, client string }

func (p signingPerson) probes() (all []string) {
	for _, folder := range []string{"sales", "sales/secret", "home/" + p.name, "home/other", "by-group", "by-claim", "by-dn"} {
		path := (&url.URL{Path: "/data/" + folder + "/new"}).EscapedPath()
		all = append(all, "PUT "+path+" x", "DELETE "+path)
	}
	for _, folder := range []string{p.name, p.name + "@example.test", "other"} {
		all = append(all, "GET /data?list-type=2&prefix="+url.QueryEscape("home/"+folder+"/"))
	}
	return append(all, "GET /data/k", "GET /minio/admin/v3/list-canned-policies")
}

// company has a directory and an OpenID provider, and the variables with which MinIO uses them.
type company struct {
	t      *testing.T
	ldap   directory.OpenLDAP
	issuer string
	env    []string
	people []signingPerson
}

// newCompany has a person for each combination of three groups at the directory, and of three policies in a claim.
func newCompany(t *testing.T) *company {
	longtest.Skip(t)
	if os.Getenv("CATENA_E2E_MINIO") == "" {
		t.Skip("needs MinIO's server and mc: run `.ci/long mc`")
	}
	requireProgram(t, "oidc-provider-mock")
	c := &company{t: t, ldap: directory.StartOpenLDAP(t)}
	claims := []string{`{"sub":"no-claim"}`, `{"sub":"unknown-policy","policy":"unknown"}`}
	members := map[string][]string{}
	for i, name := range strings.Fields("jörg p1 p2 p3 p4 p5 p6 李") {
		dn, policies := c.ldap.AddPerson(name, personPassword), []string{"home", "unknown"}
		members["all"] = append(members["all"], dn)
		for bit, group := range []string{"sales", "office", "temps"} {
			if i>>bit&1 == 1 {
				members[group], policies = append(members[group], dn), append(policies, group)
			}
		}
		claim := []any{policies, strings.Join(policies, ", ")}[i%2]
		text, err := json.Marshal(map[string]any{
			"sub": name, "preferred_username": name, "email": name + "@example.test", "policy": claim, "groups": []string{"red", "blue"}[:1+i%2],
		})
		require.NoError(t, err)
		claims, c.people = append(claims, string(text)), append(c.people, signingPerson{name, ""}, signingPerson{name, "c1"})
	}
	for group, cn := range map[string]string{"all": "all", "sales": "sales", "office": "Büro, Nord", "temps": "temps"} {
		c.ldap.AddGroup(cn, members[group]...)
	}
	for _, name := range []string{"direct", "nobody", "absent"} {
		c.ldap.AddPerson(name, personPassword)
	}
	c.people = append(c.people, signingPerson{"direct", ""}, signingPerson{"p3", "c2"}, signingPerson{"no-claim", "c2"})
	c.startProvider(claims)

	home := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(home, ".minio/certs/CAs"), 0o700))
	require.NoError(t, os.Link(c.ldap.CA, filepath.Join(home, ".minio/certs/CAs/directory.crt")))
	c.env = []string{"HOME=" + home}
	for _, item := range []string{
		"LDAP_SERVER_ADDR=" + strings.TrimPrefix(c.ldap.URL, "ldaps://"), "LDAP_LOOKUP_BIND_DN=" + c.ldap.BindDN, "LDAP_LOOKUP_BIND_PASSWORD=" + c.ldap.BindPassword,
		"LDAP_USER_DN_SEARCH_BASE_DN=" + directory.People, "LDAP_USER_DN_SEARCH_FILTER=(uid=%s)",
		"LDAP_GROUP_SEARCH_BASE_DN=" + directory.Groups, "LDAP_GROUP_SEARCH_FILTER=(&(objectclass=groupOfNames)(member=%d))",
		"OPENID_CONFIG_URL=" + c.issuer + "/.well-known/openid-configuration", "OPENID_CLIENT_ID=c1",
		"OPENID_CONFIG_URL_CI=" + c.issuer + "/.well-known/openid-configuration", "OPENID_CLIENT_ID_CI=c2", "OPENID_ROLE_POLICY_CI=readonly,writeonly",
	} {
		c.env = append(c.env, "MINIO_IDENTITY_"+item)
	}
	return c
}

func (c *company) startProvider(claims []string) {
	addr, err := harness.FreeAddr()
	require.NoError(c.t, err)
	c.issuer = "http://" + addr
	args := []string{"--host", "127.0.0.1", "--port", strings.TrimPrefix(addr, "127.0.0.1:")}
	for _, text := range claims {
		args = append(args, "--user-claims", text)
	}
	provider := exec.CommandContext(c.t.Context(), "oidc-provider-mock", args...)
	require.NoError(c.t, provider.Start())
	c.t.Cleanup(func() { _ = provider.Wait() }) // the end of the context kills it
	require.NoError(c.t, harness.Poll(c.t.Context(), "the provider", 2*time.Minute, func(context.Context) error {
		res, err := http.Get(c.issuer + "/.well-known/openid-configuration")
		if err == nil {
			err = res.Body.Close()
		}
		return err
	}))
}

// token signs somebody in at the provider, and returns the ID token.
func (c *company) token(p signingPerson) string {
	flow := oauth2.Config{
		ClientID: p.client, ClientSecret: "any", RedirectURL: c.issuer + "/unused", Scopes: []string{"openid", "profile", "email"},
		Endpoint: oauth2.Endpoint{AuthURL: c.issuer + "/oauth2/authorize", TokenURL: c.issuer + "/oauth2/token"},
	}
	res, err := http.PostForm(flow.AuthCodeURL("state"), url.Values{"sub": {p.name}})
	require.NoError(c.t, err)
	require.NoError(c.t, res.Body.Close())
	token, err := flow.Exchange(c.t.Context(), res.Request.URL.Query().Get("code"))
	require.NoError(c.t, err)
	return token.Extra("id_token").(string)
}

func (c *company) signIn(s mcStore, p signingPerson, policy string) credentials.Value {
	keys, err := credentials.NewLDAPIdentity(s.url, p.name, personPassword, credentials.LDAPIdentityPolicyOpt(policy))
	if p.client != "" {
		token := func() (*credentials.WebIdentityToken, error) {
			return &credentials.WebIdentityToken{Token: c.token(p)}, nil
		}
		keys, err = credentials.NewSTSWebIdentity(s.url, token, credentials.WithPolicy(policy), func(i *credentials.STSWebIdentity) {
			i.RoleARN = map[string]string{"c2": roleARN}[p.client]
		})
	}
	require.NoError(c.t, err)
	value, err := keys.GetWithContext(&credentials.CredContext{Client: http.DefaultClient})
	require.NoError(c.t, err, "%v at %s", p, s.url)
	return value
}

func (c *company) startCatena() (*harness.Server, mcStore) {
	bin, err := binary()
	require.NoError(c.t, err)
	srv := serveKillable(c.t, harness.Options{Binary: bin, Dirs: harness.Dirs(c.t.TempDir(), 1), Log: &tail{}, Env: c.env})
	return srv, newMCStore(c.t, srv.S3, printedPair{srv.AccessKey, srv.SecretKey})
}

// mcAs runs mc with the alias s for some keys. It returns the code of an error, or else the output in JSON.
func (s mcStore) mcAs(keys credentials.Value, args ...string) string {
	cmd := s.command(s.t.Context(), "mc", append([]string{"--json"}, args...)...)
	secrets := strings.TrimSuffix(keys.AccessKeyID+":"+keys.SecretAccessKey+":"+keys.SessionToken, ":")
	cmd.Env = append(cmd.Env, "MC_HOST_s="+strings.Replace(s.url, "//", "//"+secrets+"@", 1))
	out, err := cmd.CombinedOutput()
	if code := regexp.MustCompile(`"Code":"(\w+)"`).FindSubmatch(out); code != nil {
		return string(code[1])
	}
	require.NoError(s.t, err, "%q: %s", args, out)
	return string(out)
}

// words splits a line at spaces, and then replaces each + with one.
func words(line string) []string {
	all := strings.Fields(line)
	for i := range all {
		all[i] = strings.NewReplacer("+", " ", "GROUPS", directory.Groups, "PEOPLE", directory.People).Replace(all[i])
	}
	return all
}

func (s mcStore) mcAsRoot(line string) string {
	return s.mcAs(credentials.Value{AccessKeyID: s.root.access, SecretAccessKey: s.root.secret}, words(line)...)
}

const success = `"status":"success"`

func keyOptions(id string) string { return " --access-key " + id + " --secret-key " + id + "-secret" }

func (c *company) setUp(s mcStore) {
	require.NoError(c.t, os.WriteFile(filepath.Join(s.home, "narrow"), []byte(narrowing), 0o600))
	lines := []string{"mb --with-versioning s/data"}
	for name, document := range policiesOfPeople {
		require.NoError(c.t, os.WriteFile(filepath.Join(s.home, name), []byte(document), 0o600))
		lines = append(lines, "admin policy create s "+name+" "+name)
	}
	for _, line := range append(lines,
		"idp ldap policy attach s home --group cn=all,GROUPS", "idp ldap policy attach s sales readwrite --group CN=sales,+GROUPS",
		"idp ldap policy detach s readwrite --group cn=Sales,GROUPS", `idp ldap policy attach s office --group cn=Büro\,+Nord,GROUPS`,
		"idp ldap policy attach s temps --group cn=temps,GROUPS", "idp ldap policy attach s consoleAdmin temps --user uid=direct,PEOPLE",
		"idp ldap policy attach s sales --user absent", "idp ldap accesskey create s absent"+keyOptions("absent"),
		"idp ldap accesskey create s p1"+keyOptions("off"), "idp ldap accesskey disable s off",
		"admin user svcacct add s p3"+keyOptions("edited"), "idp ldap accesskey edit s edited --policy narrow",
		"idp ldap accesskey create s p1"+keyOptions("removed"), "idp ldap accesskey remove s removed",
	) {
		assert.Contains(c.t, s.mcAsRoot(line), success, "%s at %s", line, s.url)
	}
	for i, p := range c.people {
		create := []string{"admin accesskey create s", "admin user svcacct add s KEY", "idp ldap accesskey create s"}[i%3]
		if p.client != "" {
			create = "admin accesskey create s"
		}
		session := c.signIn(s, p, "")
		for id, options := range map[string]string{"key": "", "narrow-key": " --policy narrow"} {
			line := strings.Replace(create, "KEY", session.AccessKeyID, 1) + keyOptions(fmt.Sprint(id, i)) + options
			assert.Contains(c.t, s.mcAs(session, words(line)...), success, "%v: %s at %s", p, line, s.url)
		}
	}
}

// compareRights uses the keys first, because a sign-in would hide what a migration has missed.
func (c *company) compareRights(theirs, ours mcStore) {
	rights := newComparison(theirs, ours)
	for _, id := range []string{"absent", "off", "edited", "removed"} {
		rights.compare(id, printedPair{id, id + "-secret"}, signingPerson{}.probes())
	}
	for i, p := range c.people {
		for _, kind := range []string{"key", "narrow-key"} {
			id := fmt.Sprint(kind, i)
			rights.compare(fmt.Sprint(kind, " ", p), printedPair{id, id + "-secret"}, p.probes())
		}
	}
	for _, p := range c.people {
		for kind, policy := range map[string]string{"session": "", "narrow-session": narrowing} {
			theirs.sessions[kind], ours.sessions[kind] = c.signIn(theirs, p, policy), c.signIn(ours, p, policy)
			rights.compare(fmt.Sprint(kind, " ", p), printedPair{access: kind}, p.probes())
		}
	}
	rights.check("testdata/mc-people.differences")
	assert.Greater(c.t, rights.allowed, rights.total/10)
}

// refusalOfSTS returns the status and the code of a call with pairs of name and value.
func (s mcStore) refusalOfSTS(pairs ...string) string {
	form := url.Values{"Version": {"2011-06-15"}}
	for pair := range slices.Chunk(pairs, 2) {
		form.Set(pair[0], pair[1])
	}
	res, err := http.PostForm(s.url, form)
	require.NoError(s.t, err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	require.NoError(s.t, err)
	return fmt.Sprint(res.StatusCode, " ", strings.TrimPrefix(regexp.MustCompile(`<Code>\w+`).FindString(string(body)), "<Code>"))
}

func (c *company) compareErrors(theirs, ours mcStore) {
	byPassword := func(pairs ...string) []string {
		return append([]string{"Action", "AssumeRoleWithLDAPIdentity", "LDAPUsername", "p1", "LDAPPassword", personPassword}, pairs...)
	}
	byToken := func(name, client string, pairs ...string) []string {
		return append([]string{"Action", "AssumeRoleWithWebIdentity", "WebIdentityToken", c.token(signingPerson{name, client})}, pairs...)
	}
	// known has Catena's answers where MinIO's is InvalidParameterValue. The codes are Amazon's, and later MinIOs ignore an unknown role too.
	const badToken = "400 InvalidIdentityToken"
	known := map[string]string{
		"bad policy": "400 MalformedPolicyDocument", "other client": badToken, "role without its ARN": badToken, "bad token": badToken, "unknown role": "200 ",
	}
	for name, call := range map[string][]string{
		"wrong password": byPassword("LDAPPassword", "wrong"), "unknown name": byPassword("LDAPUsername", "stranger"), "star": byPassword("LDAPUsername", "p1*"),
		"empty password": byPassword("LDAPPassword", ""), "no policy": byPassword("LDAPUsername", "nobody"), "capitals": byPassword("LDAPUsername", "P1"),
		"too short": byPassword("DurationSeconds", "899"), "a year": byPassword("DurationSeconds", "31536000"), "bad policy": byPassword("Policy", "{"),
		"no claim": byToken("no-claim", "c1"), "unknown policy": byToken("unknown-policy", "c1"), "other client": byToken("p1", "c3"),
		"role without its ARN": byToken("p1", "c2"), "unknown role": byToken("p1", "c1", "RoleArn", "arn:minio:iam:::role/other"),
		"bad token": byToken("p1", "c1", "WebIdentityToken", "not.a.token"),
	} {
		want := theirs.refusalOfSTS(call...)
		if known[name] != "" {
			assert.Equal(c.t, "400 InvalidParameterValue", want, name)
			want = known[name]
		}
		assert.Equal(c.t, want, ours.refusalOfSTS(call...), name)
	}
	for _, line := range []string{
		"idp ldap policy attach s sales --group cn=sales,GROUPS", "idp ldap policy detach s office --group cn=sales,GROUPS",
		"idp ldap policy attach s sales --group cn=none,GROUPS", "idp ldap policy attach s sales --user stranger",
		"idp ldap policy attach s sales --user absent", "idp ldap policy attach s unknown --user p1", "idp ldap policy attach s unknown --group cn=all,GROUPS",
		"idp ldap accesskey create s",
	} {
		assert.Equal(c.t, theirs.mcAsRoot(line), ours.mcAsRoot(line), line)
	}
	assert.Equal(c.t, "XMinioAdminNoSuchUser", ours.mcAsRoot("idp ldap accesskey create s stranger")) // MinIO has an InternalError
	for _, s := range []mcStore{theirs, ours} {
		session := c.signIn(s, signingPerson{name: "p1"}, "")
		for _, line := range []string{
			"idp ldap policy attach s readwrite --user p1", "idp ldap policy attach s readwrite --group cn=all,GROUPS", "idp ldap policy entities s",
			"idp ldap policy detach s temps --group cn=temps,GROUPS", "idp ldap accesskey create s nobody", "idp ldap accesskey create s p3",
			"idp ldap accesskey list s uid=p3,PEOPLE", "idp ldap accesskey remove s edited",
		} {
			assert.Regexp(c.t, "^(AccessDenied|XMinioInvalidIAMCredentials)$", s.mcAs(session, words(line)...), "%s at %s", line, s.url)
		}
		assert.Contains(c.t, s.mcAs(session, words("idp ldap accesskey list s")...), `"accessKey":"off"`, s.url)
	}
}

func TestMCPeopleHaveTheSameRightsAsAtMinIO(t *testing.T) {
	c := newCompany(t)
	_, ours := c.startCatena()
	theirs := startMinIOWith(t, ours.root, c.env...)
	c.setUp(theirs)
	c.setUp(ours)
	c.compareRights(theirs, ours)
	c.compareErrors(theirs, ours)
	lists := []string{"idp ldap policy entities s", "idp ldap policy entities s --user p3 --user uid=direct,PEOPLE --group cn=temps,GROUPS --policy sales"}
	for _, line := range lists {
		assert.Equal(t, facts(theirs.mcAsRoot(line)), facts(ours.mcAsRoot(line)), line)
	}
	keys := regexp.MustCompile(`"(accessKey|user)":"[^"]+"`)
	for _, line := range []string{"idp ldap accesskey list s --svcacc-only", "idp ldap accesskey list s jörg --svcacc-only", "admin user svcacct list s uid=p1,PEOPLE"} {
		assert.ElementsMatch(t, keys.FindAllString(theirs.mcAsRoot(line), -1), keys.FindAllString(ours.mcAsRoot(line), -1), line)
	}
	c.checkCatenaAlone(ours)

	srv, moved := c.startCatena()
	c.signIn(moved, signingPerson{"p3", "c2"}, "") // the keys must find a user that exists already
	m := newMoveRig(t, s3Side{addr: strings.TrimPrefix(theirs.url, "http://"), access: ours.root.access, secret: ours.root.secret}, srv)
	m.run(t, "FROM", 0, "Keys from OpenID pause")
	c.compareRights(theirs, moved)
	for _, line := range lists {
		assert.Equal(t, facts(theirs.mcAsRoot(line)), facts(moved.mcAsRoot(line)), line)
	}
	assert.Contains(t, moved.mcAsRoot("idp ldap policy detach s sales --group cn=sales,GROUPS"), success)
	status, _ := moved.send(printedPair{"key2", "key2-secret"}, "GET /data/k")
	assert.Equal(t, http.StatusForbidden, status)
}

// checkCatenaAlone runs the commands that this MinIO lacks, and those for which it needs the directory.
func (c *company) checkCatenaAlone(s mcStore) {
	assert.NotContains(c.t, s.mcAsRoot("admin user list s"), "nobody", "a caller without rights has enrolled somebody")
	assert.Contains(c.t, s.mcAsRoot("idp ldap accesskey info s absent"), `"username":"absent"`)
	assert.Contains(c.t, s.mcAsRoot("idp openid accesskey list s p1"), `"narrow-key3"`)
	assert.Regexp(c.t, `"ci".*no-claim`, s.mcAsRoot("idp openid accesskey list s --all-configs"))
	s.run("sh", "-c", `{ until grep -qs Username screen || [ $((n += 1)) = 60 ]; do sleep 1; done; echo p1; echo "$1"; } |
		script -qfec "mc idp ldap accesskey create-with-login $0 --access-key logged-in" screen`, s.url, personPassword)
	assert.Contains(c.t, s.mcAsRoot("idp ldap accesskey list s p1"), "logged-in")

	c.ldap.Stop()
	defer c.ldap.Start()
	assert.Equal(c.t, "IDPCommunicationError", s.mcAsRoot("idp ldap policy attach s office --group cn=all,GROUPS"))
	assert.Contains(c.t, s.mcAsRoot("idp ldap policy detach s sales --user uid=absent,PEOPLE"), success)
	assert.Contains(c.t, s.mcAsRoot("idp ldap policy detach s sales --group cn=sales,GROUPS"), success)
	assert.NotContains(c.t, s.mcAsRoot("admin group list s"), "sales")
	for _, id := range []string{"absent", "key2"} {
		status, _ := s.send(printedPair{id, id + "-secret"}, "GET /data/k")
		assert.Equal(c.t, http.StatusForbidden, status, id)
	}
}
