package mc

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/events/notify"
	"catena/cmd/internal/events/target"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/minio/sealed"
	"catena/s3api/access"
	"catena/s3api/audit"
	"catena/s3api/edge"
	"catena/s3api/iam"
	"catena/s3api/iam/query"
	"catena/s3api/route"
	"catena/s3api/s3test"
	"catena/s3api/s3test/model"
)

// onePerson is a directory with the person victim and no groups. It counts the questions. cmd/e2e uses a real one.
type onePerson struct {
	users     *iam.Directory
	questions *atomic.Int32
}

func (onePerson) HasLDAP() bool { return true }

func (d onePerson) HasGroup(context.Context, string) (bool, error) {
	d.questions.Add(1)
	return false, nil
}

func (d onePerson) Enroll(ctx context.Context, name string) (user *iam.Entity, err error) {
	d.questions.Add(1)
	if name != "victim" {
		return nil, nil
	}
	err = d.users.Update(ctx, nil, func(tx *iam.Tx) (err error) {
		user, err = tx.Confirm(iam.Person{Provider: iam.LDAP, Name: name, DN: "uid=" + name})
		return err
	})
	return user, err
}

// emptyCluster has no stores, and accepts every quota.
type emptyCluster struct{}

func (emptyCluster) Status(context.Context) (adminapi.Status, error)     { return adminapi.Status{}, nil }
func (emptyCluster) BucketQuota(context.Context, string) (int64, error)  { return 0, nil }
func (emptyCluster) SetBucketQuota(context.Context, string, int64) error { return nil }

// oneTarget has the webhook "victim", and accepts every change without making it.
type oneTarget struct{}

var victimTarget = target.Target{Name: "victim", Kind: target.Webhook, Options: map[string]string{"endpoint": "http://host"}}

func (oneTarget) Add(context.Context, target.Target, notify.AddOptions) (notify.Info, error) {
	return notify.Info{}, nil
}
func (oneTarget) Lookup(context.Context, target.ID) (target.Target, error) { return victimTarget, nil }
func (oneTarget) Remove(context.Context, string, bool) (notify.Use, error) { return notify.Use{}, nil }
func (oneTarget) ARNs(context.Context) ([]string, error)                   { return nil, nil }
func (oneTarget) Targets(context.Context) ([]notify.Info, error) {
	return []notify.Info{{Target: victimTarget}}, nil
}

// oneRemote has a target for each bucket, and accepts every change without making it.
type oneRemote struct{}

func (oneRemote) Remotes(context.Context, string, string) ([]Remote, error) {
	return []Remote{{ARN: "arn"}}, nil
}
func (oneRemote) Unregister(context.Context, string, string) error { return nil }
func (oneRemote) Resync(context.Context, string, string) ([]string, error) {
	return []string{"arn"}, nil
}
func (oneRemote) Register(context.Context, adminapi.AddReplication, string) (string, error) {
	return "arn", nil
}

type gateway struct {
	questions atomic.Int32
	s3test.Target
	store   *model.Model
	log     *audit.Log
	audited bytes.Buffer
}

// client sends requests with one key.
type client struct {
	*gateway
	t   *testing.T
	key iam.Key
}

func newRoot(t *testing.T) client { return newGateway(t, false) }

func newGateway(t *testing.T, isPublic bool) client {
	g := &gateway{store: model.New(model.Config{})}
	g.log = audit.NewLog(&g.audited, slog.Default())
	g.Target = s3test.Serve(t, s3test.Options{Backend: g.store, Edge: func(c *edge.Config) {
		directory := c.Credentials.(*iam.Directory)
		service, err := query.New(query.Config{Directory: directory})
		require.NoError(t, err)
		authorizer, err := access.New(access.Config{Backend: g.store, Directory: directory, Region: "us-east-1"})
		require.NoError(t, err)
		c.Audit, c.Domains = g.log, []string{"s3.test"}
		c.Health = &edge.Health{Write: func(context.Context) error { return nil }}
		*c = Attach(Config{directory, service, authorizer, emptyCluster{}, oneTarget{}, oneRemote{}, brokenBucket{g.store}, onePerson{directory, &g.questions}, isPublic}, *c)
	}})
	return client{g, t, iam.Key{ID: s3test.AccessKey, Secret: s3test.SecretKey}}
}

func (c client) as(id string) client {
	c.key = iam.Key{ID: id, Secret: id + "-secret"}
	return c
}

// send signs for a region. The target may begin with a value for the header Host.
func (c client) send(region, method, target string, body []byte) (int, []byte) {
	host, path, _ := strings.Cut(target, "/")
	req, err := http.NewRequest(method, c.Endpoint+"/"+path, bytes.NewReader(body))
	require.NoError(c.t, err)
	req.Host = host
	req.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256(body)))
	res, err := http.DefaultClient.Do(signer.SignV4(*req, c.key.ID, c.key.Secret, "", region))
	require.NoError(c.t, err)
	defer res.Body.Close()
	answer, err := io.ReadAll(res.Body)
	require.NoError(c.t, err)
	return res.StatusCode, answer
}

// do sends a request such as "GET group?group=g", and returns the status and the plaintext.
func (c client) do(line, body string) (int, string) {
	name, _, _ := strings.Cut(line, "?")
	method, target, _ := strings.Cut(line, " ")
	convert := func(applies bool, f func(string, []byte) ([]byte, error), b []byte) []byte {
		if !applies {
			return b
		}
		b, err := f(c.key.Secret, b)
		require.NoError(c.t, err)
		return b
	}
	region, path := "", pathPrefix+"v3/"+target
	if strings.HasPrefix(target, "?") {
		region, path = "us-east-1", "/victim/"+target
	}
	status, answer := c.send(region, method, path, convert(endpoints[name].has(sealedRequest), sealed.Seal, []byte(body)))
	return status, string(convert(endpoints[name].has(sealedResponse) && status == 200, sealed.Open, answer))
}

func (c client) want(want int, line, body string) string {
	c.t.Helper()
	status, answer := c.do(line, body)
	require.Equal(c.t, want, status, "%s as %s: %s", line, c.key.ID, answer)
	return answer
}

func (c client) mayListBuckets() bool {
	status, _ := c.send("us-east-1", "GET", "/", nil)
	return status == 200
}

func statement(effect string, actions ...string) string {
	return `{"Effect":"` + effect + `","Action":["` + strings.Join(actions, `","`) + `"],"Resource":"*"}`
}

func policyOf(statements ...string) string {
	return `{"Statement":[` + strings.Join(statements, ",") + `]}`
}

// addUser adds a user, and a policy with the same name.
func (c client) addUser(name string, statements ...string) client {
	c.want(200, "PUT add-user?accessKey="+name, `{"secretKey":"`+name+`-secret"}`)
	c.want(200, "PUT add-canned-policy?name="+name, policyOf(statements...))
	c.want(200, "PUT set-user-or-group-policy?userOrGroup="+name+"&policyName="+name, "")
	return c.as(name)
}

func (c client) addKey(id, members string) client {
	c.want(200, "PUT add-service-account", `{"accessKey":"`+id+`","secretKey":"`+id+`-secret",`+members+`}`)
	return c.as(id)
}

// stored returns the records of the first account.
func (c client) stored() (all string) {
	records, _, err := c.store.ScanRecords(c.t.Context(), "", "")
	require.NoError(c.t, err)
	for _, r := range records {
		if strings.Contains(r.Name, iam.AccountID(s3test.OwnerID)) {
			all += string(r.Value)
		}
	}
	return all
}

func (c client) populate() {
	c.addUser("victim")
	c.addKey("victim-key", `"targetUser":"victim"`)
	c.want(200, "PUT add-canned-policy?name=victim-spare", policyOf())
	c.want(200, "PUT update-group-members", `{"group":"victim","members":["victim"]}`)
}

// sample returns a valid request for an endpoint. All names in it begin with the given one.
func sample(endpoint, name string) (line, body string) {
	params := strings.Fields("action=restart arn=arn key=notify_webhook:@ bucket=@ group=@ user=@ users=@ userDNs=@ listType=all userOrGroup=@ policyName=readonly name=@-spare status=disabled accessKey=@")
	line = endpoint + "?" + strings.Join(slices.DeleteFunc(params, func(param string) bool {
		return !slices.Contains(strings.Fields(endpoints[endpoint].params), strings.Split(param, "=")[0])
	}), "&")
	if strings.Contains(endpoint, "?") {
		line = endpoint + "=2"
	}
	if strings.HasSuffix(line, "accessKey=@") && (strings.HasSuffix(endpoint, "-account") || strings.HasSuffix(endpoint, "-key")) {
		line += "-key"
	}
	switch {
	case strings.Contains(endpoint, "add-canned"):
		body = policyOf()
	case strings.HasSuffix(endpoint, "-config-kv"):
		body = "notify_webhook:@"
	case strings.Contains(endpoint, "tach"):
		body = `{"user":"@","policies":["@"]}`
	case endpoint[0] == 'P':
		body = `{"type":"replication","secretKey":"new-secret","newSecretKey":"new-secret","targetUser":"@","group":"@","members":["@"]}`
	}
	return strings.ReplaceAll(line, "@", name), strings.ReplaceAll(body, "@", name)
}

func TestEachRouteNeedsItsAction(t *testing.T) {
	for name, e := range endpoints {
		if e.serve == nil || name == "GET datausageinfo" { // see TestUsageShowsWhatTheCallerMayList
			continue
		}
		t.Run(name, func(t *testing.T) {
			root, actions := newRoot(t), strings.Fields(e.actions)
			root.populate()
			refused := []client{
				root.addUser("user", statement("Allow", "*", "admin:Other")),
				root.addUser("denied", statement("Allow", "admin:*"), statement("Deny", actions...)),
				root.addKey("limited", `"policy":`+policyOf(statement("Allow", "s3:*"))),
			}
			_, key, err := root.Directory.CreateAccount(t.Context(), "tenant")
			require.NoError(t, err)
			line, body := sample(name, "victim")
			if strings.Contains(name, "idp/ldap/") && !strings.HasSuffix(name, "attach") {
				root.want(200, "POST idp/ldap/policy/attach", `{"user":"victim","policies":["victim"]}`)
			}
			before, questions := root.stored(), root.questions.Load()
			message := func(answer string) string { return strings.Split(answer, "</Message>")[0] }
			for _, c := range refused {
				_, absent := c.do(sample(name, "absent"))
				require.Equal(t, message(absent), message(c.want(403, line, body)))
			}
			if status, answer := (client{root.gateway, t, key}).do(line, body); status == 200 {
				require.False(t, e.has(onCluster) || strings.Contains(answer, "victim"), answer)
			}
			require.Equal(t, before, root.stored())
			require.Equal(t, questions, root.questions.Load())
			status, answer := root.addUser("allowed", statement("Allow", actions[0])).do(line, body)
			require.Less(t, status, 300, answer)
		})
	}
}

func TestOwnKeysGiveNoFurtherRights(t *testing.T) {
	root := newRoot(t)
	user := root.addUser("user", statement("Allow", "s3:*", "admin:CreateServiceAccount", "admin:UpdateServiceAccount"))
	limited := user.addKey("limited", `"policy":`+policyOf(statement("Allow", "admin:*")))
	require.True(t, user.addKey("full", `"policy":null`).mayListBuckets())
	require.False(t, limited.addKey("child", `"policy":{}`).mayListBuckets())
	limited.want(403, "POST update-service-account?accessKey=limited", `{"newPolicy":{}}`)
	user.want(204, "POST update-service-account?accessKey=limited", `{"newName":"renamed","newPolicy":null}`)
	require.False(t, limited.mayListBuckets())

	root.addKey("of-root", `"name":"n"`)
	user.want(404, "PUT add-service-account", `{"targetUser":"`+s3test.AccessKey+`"}`)
	for _, id := range []string{"user", "of-root", s3test.AccessKey} {
		user.want(404, "POST update-service-account?accessKey="+id, `{"newSecretKey":"taken-over"}`)
	}
	own := root.addUser("plain").addKey("own", `"name":"n"`)
	own.want(403, "DELETE delete-service-account?accessKey=plain", "")
	own.want(403, "PUT add-user?accessKey=plain", `{"secretKey":"taken-over"}`)
	own.want(204, "DELETE delete-service-account?accessKey=own", "")
}

func TestKeyForAUserIsNeverTheRoots(t *testing.T) {
	root := newRoot(t)
	const target = `{"targetUser":"` + s3test.AccessKey + `"}`
	root.want(200, "PUT add-service-account", target)
	require.NoError(t, root.Directory.Update(t.Context(), nil, func(tx *iam.Tx) error {
		return tx.Put(iam.NewEntity(iam.KindUser, iam.AccountID(s3test.OwnerID), "/", s3test.AccessKey, time.Now()))
	}))
	before := root.stored()
	require.Contains(t, root.want(400, "PUT add-service-account", target), "both a user")
	require.Equal(t, before, root.stored())
	root.want(200, "PUT add-service-account", "{}")
}

func TestFailedRequestChangesNothing(t *testing.T) {
	root := newRoot(t)
	root.populate()
	before := root.stored()
	for _, c := range [][3]string{
		{"PUT add-user?accessKey=new", `{"secretKey":"short"}`, "8 to 128"},
		{"PUT add-user?accessKey=Victim", `{"secretKey":"new-secret"}`, "more than case"},
		{"PUT add-user?accessKey=victim-key", `{"secretKey":"new-secret"}`, "already exists"},
		{"PUT add-user?accessKey=" + s3test.AccessKey, `{"secretKey":"new-secret"}`, "already exists"},
		{"DELETE remove-user?accessKey=Victim", "", "XMinioAdminNoSuchUser"},
		{"PUT update-group-members", `{"group":"new","members":["victim","absent"]}`, "XMinioAdminNoSuchUser"},
		{"PUT update-group-members", `{"group":"victim","isRemove":true}`, "not empty"},
		{"PUT update-group-members", strings.Repeat(" ", maxBody+1), "larger than"},
		{"PUT set-user-or-group-policy?userOrGroup=victim&policyName=readwrite,unknown", "", "XMinioAdminNoSuchPolicy"},
		{"POST idp/builtin/policy/detach", `{"user":"victim","policies":["victim","minio-own-keys"]}`, "inline"},
		{"DELETE remove-canned-policy?name=victim", "", "in use"},
		{"PUT add-service-account", `{"policy":{"Statements":[]}}`, "Statements"},
		{"PUT set-bucket-quota?bucket=bkt", `{"quota":1,"quotatype":"fifo"}`, "hard quota"},
		{"POST service?action=stop", "", "does not support"},
		{"GET trace", "", "`catena trace`"},
		{"GET ?replication-check", "", "`catena replicate status`"},
		{"DELETE remove-user?accessKey=victim&dry-run=true", "", "does not support the parameter"},
		{"GET list-access-keys-bulk?listType=sts-only", "", "not stored"},
		{"PUT set-remote-target?bucket=bkt&update=true&proxy=true", `{"type":"replication","arn":"arn"}`, "--proxy"},
		{"PUT set-config-kv", "region name=x", "does not support"},
	} {
		_, answer := root.do(c[0], c[1])
		require.Contains(t, answer, c[2], c[0])
		require.Equal(t, before, root.stored(), c[0])
	}
}

// The step mc of .ci/long compares these and more with MinIO's answers.
func TestMissingThingsHaveMinIOsMessages(t *testing.T) {
	root := newRoot(t)
	for request, message := range map[string]string{
		"GET info-service-account?accessKey=absent": "The specified service account is not found (Specified service account does not exist)",
		"GET user-info?accessKey=absent":            "The specified user does not exist. (Specified user does not exist)",
		"GET group?group=absent":                    "The specified group does not exist. (Specified group does not exist)",
		"GET info-canned-policy?name=absent":        "The canned policy does not exist. (Specified canned policy does not exist)",
	} {
		require.Contains(t, root.want(404, request, ""), ">"+message+"<")
	}
}

func TestRemovesAUserWithLargeKeys(t *testing.T) {
	root := newRoot(t)
	root.populate()
	for i := range 12 {
		root.addKey(fmt.Sprint("key", i), `"targetUser":"victim","policy":{"Version":"2012-10-17","Id":"`+strings.Repeat("x", 14_000)+`"}`)
	}
	root.want(200, "DELETE remove-user?accessKey=victim", "")
	require.Equal(t, "{}", root.want(200, "GET list-users", ""))
}

func TestOnlyAuthenticatedBodiesAreDecrypted(t *testing.T) {
	root := newRoot(t)
	for c, want := range map[client]string{
		root: "Cannot decrypt", root.as(""): "AccessDenied", root.as("unknown"): "InvalidAccessKeyId", root.as(s3test.AccessKey): "SignatureDoesNotMatch",
	} {
		_, answer := c.send("", "PUT", pathPrefix+"v3/add-user?accessKey=new", []byte("{}"))
		require.Contains(t, string(answer), want)
	}
}

func TestBucketNamedMinIO(t *testing.T) {
	root := newRoot(t)
	root.send("us-east-1", "PUT", "/minio", nil)
	for target, region := range map[string]string{"/minio/admin/v3/info": "us-east-1", "/minio/key": "", "/minio/v2/metrics/node": "us-east-1", "minio.s3.test/minio/admin/v3/info": ""} {
		root.send(region, "PUT", target, []byte("content"))
		_, answer := root.send(region, "GET", target, nil)
		require.Equal(t, "content", string(answer), target)
	}
	require.Contains(t, root.want(200, "GET info", ""), "online")
}

func TestAuditLogHasEachChange(t *testing.T) {
	root := newRoot(t)
	root.want(200, "PUT add-user?accessKey=ann", `{"secretKey":"ann-secret"}`)
	root.as("ann").want(403, "PUT set-bucket-quota?bucket=bkt", "{}")
	root.Stop()
	require.NoError(t, root.log.Close(t.Context()))
	require.NotContains(t, root.audited.String(), "ann-secret")
	var lines []string
	for line := range bytes.Lines(root.audited.Bytes()) {
		var e audit.Entry
		require.NoError(t, json.Unmarshal(line, &e))
		text := fmt.Sprintln(e.Principal, e.Action, e.Resource, e.Decision, e.Status, e.IssuedKey)
		lines = append(lines, strings.TrimSpace(strings.ReplaceAll(text, "arn:aws:iam::"+iam.AccountID(s3test.OwnerID)+":", "")))
	}
	require.ElementsMatch(t, []string{
		"root iam:GetUser user/ann allow 200", "root iam:CreateUser user/ann allow 200", "root iam:PutUserPolicy user/ann allow 200",
		"root iam:CreateAccessKey user/ann allow 200 ann", "user/ann catena:ManageCluster arn:aws:s3:::bkt implicit-deny 403",
	}, lines)
}

// A request for an object must never be taken for one of MinIO's routes.
func FuzzBucketRoute(f *testing.F) {
	f.Add("/data/", "replication-metrics=2")
	f.Add("/data/key", "arn=a&replication-reset-status=")
	f.Add("/data//", "replication-metrics")
	f.Add("/data", "prefix=replication-metrics")
	f.Fuzz(func(t *testing.T, path, rawQuery string) {
		name := bucketRoute("GET", path, rawQuery)
		r, err := route.Parse(route.Input{Method: "GET", Target: path + "?" + rawQuery})
		if name != "" && err == nil && !strings.ContainsAny(path, "?%") {
			require.Empty(t, r.Key)
			require.True(t, r.Query.Has(name[1:]))
		}
	})
}

func FuzzBodies(f *testing.F) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(endpoints)), func(name string) bool {
		_, body := sample(name, "victim")
		return endpoints[name].serve == nil || body == "" || name[0] == 'G'
	})
	for i, name := range names {
		_, body := sample(name, "victim")
		f.Add(uint8(i), body)
		f.Add(uint8(i), "null")
	}
	f.Fuzz(func(t *testing.T, i uint8, body string) {
		root := newRoot(t)
		root.populate()
		line, _ := sample(names[int(i)%len(names)], "victim")
		status, answer := root.do(line, body)
		require.Less(t, status, 500, answer)
	})
}
