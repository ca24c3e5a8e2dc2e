package query

import (
	"encoding/xml"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"catena/s3api/iam"
	"catena/s3api/policy"
	"catena/s3api/s3err"
	"catena/s3api/s3test/model"
	"catena/s3api/sigv4"
)

const adminARN = "arn:aws:iam::aws:policy/AdministratorAccess"

var (
	firstAccount = iam.AccountID("canonical")
	allowAll     = doc(allow("*", "*"))
	trustAccount = doc(trust("AWS", arn("root"), "sts:*"))
)

func arn(resource string) string { return "arn:aws:iam::" + firstAccount + ":" + resource }

func doc(statements ...string) string {
	return `{"Version":"2012-10-17","Statement":[{` + strings.Join(statements, "},{") + `}]}`
}

func allow(action, resource string) string {
	return fmt.Sprintf(`"Effect":"Allow","Action":%q,"Resource":%q`, action, resource)
}

func deny(action string) string {
	return fmt.Sprintf(`"Effect":"Deny","Action":%q,"Resource":"*"`, action)
}

func trust(kind, principal, action string) string {
	return fmt.Sprintf(`"Effect":"Allow","Principal":{%q:%q},"Action":%q`, kind, principal, action)
}

func when(operator, key, value string) string {
	return fmt.Sprintf(`,"Condition":{%q:{%q:%q}}`, operator, key, value)
}

// client calls a service as one principal.
type client struct {
	t       *testing.T
	store   *model.Model
	issuer  *fakeIssuer
	service *Service
	call    Call
	// beforeUpgrade makes startService refuse the options of keys.
	beforeUpgrade bool
}

// withRoot runs a test with fake time and a client for the first root.
func withRoot(t *testing.T, f func(t *testing.T, root client)) {
	synctest.Test(t, func(t *testing.T) {
		root := sigv4.Principal{AccessKey: "root-key", ID: "canonical", DisplayName: "root"}
		c := client{t: t, store: model.New(model.Config{}), issuer: newFakeIssuer(t), call: Call{Principal: root}}
		c.startService()
		f(t, c)
	})
}

// startService replaces the service of the root's client by one that has loaded all records.
func (c *client) startService() {
	root := sigv4.Credential{SecretKey: "root-secret", Principal: c.call.Principal}
	isOld := c.beforeUpgrade
	isNew := func() bool { return !isOld }
	dir, err := iam.New(iam.Config{Records: c.store, MasterKey: [32]byte{1}, Root: root, KeyOptionsAllowed: isNew, PeopleAllowed: isNew})
	require.NoError(c.t, err)
	go dir.Run(c.t.Context())
	synctest.Wait()
	c.service, err = New(Config{Directory: dir, HTTPClient: &http.Client{Transport: c.issuer}})
	require.NoError(c.t, err)
}

// reply is the body of a response.
type reply string

// all returns the text of each element with a name.
func (r reply) all(name string) (values []string) {
	for _, match := range regexp.MustCompile("<"+name+">([^<]*)</").FindAllStringSubmatch(string(r), -1) {
		values = append(values, html.UnescapeString(match[1]))
	}
	return values
}

func (r reply) get(name string) string { return strings.Join(r.all(name), ",") }

// do calls an action with parameters of the form name=value.
func (c client) do(action string, params ...string) (Result, error) {
	c.call.Params = url.Values{"Action": {action}}
	for _, p := range params {
		name, value, _ := strings.Cut(p, "=")
		c.call.Params.Add(name, value)
	}
	return c.service.Do(c.t.Context(), c.call)
}

func (c client) ok(action string, params ...string) reply {
	c.t.Helper()
	result, err := c.do(action, params...)
	require.NoError(c.t, err, action)
	require.NoError(c.t, xml.Unmarshal(result.Body, &struct{}{}))
	return reply(result.Body)
}

func (c client) fails(want s3err.Code, action string, params ...string) error {
	c.t.Helper()
	_, err := c.do(action, params...)
	require.ErrorIs(c.t, err, &s3err.Error{Code: want}, "%s %.200q", action, params)
	return err
}

func (c client) as(p sigv4.Principal) client {
	c.call = Call{Principal: p, Turn: c.call.Turn}
	return c
}

func (c client) anonymous() client { return c.as(sigv4.Principal{Anonymous: true}) }

// using returns a client with the credentials in a reply.
func (c client) using(r reply) client {
	return c.as(sigv4.Principal{AccessKey: r.get("AccessKeyId"), Token: r.get("SessionToken")})
}

func (c client) keyParam() string { return "AccessKeyId=" + c.call.Principal.AccessKey }

func (c client) addUser(name string, statements ...string) client {
	c.t.Helper()
	c.ok("CreateUser", "UserName="+name)
	if len(statements) > 0 {
		c.ok("PutUserPolicy", "UserName="+name, "PolicyName=p", "PolicyDocument="+doc(statements...))
	}
	return c.using(c.ok("CreateAccessKey", "UserName="+name))
}

// addRole adds a role that may do everything.
func (c client) addRole(name, trustPolicy string) {
	c.t.Helper()
	c.ok("CreateRole", "RoleName="+name, "AssumeRolePolicyDocument="+trustPolicy)
	c.ok("AttachRolePolicy", "RoleName="+name, "PolicyArn="+adminARN)
}

func (c client) addAccount() client {
	_, key, err := c.service.dir.CreateAccount(c.t.Context(), "tenant")
	require.NoError(c.t, err)
	return c.as(sigv4.Principal{AccessKey: key.ID})
}

func roleParams(role string, params ...string) []string {
	return append([]string{"RoleArn=" + arn("role/"+role), "RoleSessionName=test"}, params...)
}

func (c client) assume(role string, params ...string) client {
	c.t.Helper()
	return c.using(c.ok("AssumeRole", roleParams(role, params...)...))
}

func (c client) identity() *iam.Identity {
	c.t.Helper()
	id, err := c.service.dir.Identify(c.t.Context(), c.call.Principal)
	require.NoError(c.t, err)
	return id
}

// may reports whether the client may perform an action on an object of the first account.
func (c client) may(action string) bool {
	id, err := c.service.dir.Identify(c.t.Context(), c.call.Principal)
	if err != nil {
		return false
	}
	r := policy.Request{Principal: id.Principal, Action: action, Resource: "arn:aws:s3:::b/k", ResourceAccount: firstAccount, Context: id}
	return policy.Evaluate(&r, new(id.PolicySet())).Effect == policy.Allow
}

// stored returns the records of the first account's entities.
func (c client) stored() string {
	records, more, err := c.store.ScanRecords(c.t.Context(), "", "")
	require.NoError(c.t, err)
	require.False(c.t, more)
	var b strings.Builder
	for _, r := range records {
		if strings.Contains(r.Name, firstAccount) {
			b.Write(r.Value)
		}
	}
	return b.String()
}
