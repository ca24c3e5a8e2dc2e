package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/stretchr/testify/require"
)

// console runs commands against a server. They are split at spaces.
type console struct {
	t   *testing.T
	srv *harness.Server
}

func newConsole(t *testing.T, args ...string) console {
	return console{t, serve(t, false, append(args, "--tablets", "2", "--data-chains", "3")...)}
}

func (c console) run(command string) string {
	c.t.Helper()
	out, err := operate(c.t, c.srv, strings.Fields(command)...)
	require.NoError(c.t, err, "%s: %s", command, out)
	if strings.Contains(command, "--json") {
		require.True(c.t, json.Valid([]byte(out)), "%s: %s", command, out)
	}
	return out
}

func (c console) fails(code int, command, want string) {
	c.t.Helper()
	out, err := operate(c.t, c.srv, strings.Fields(command)...)
	var exit *exec.ExitError
	require.ErrorAs(c.t, err, &exit, "%s: %s", command, out)
	require.Equal(c.t, code, exit.ExitCode(), "%s: %s", command, out)
	require.Contains(c.t, out, want, command)
}

// printedPair is a pair of keys from a command.
type printedPair struct{ access, secret string }

func (c console) pair(command string) printedPair {
	c.t.Helper()
	m := regexp.MustCompile(`(?m)^export AWS_ACCESS_KEY_ID=(\w+)\nexport AWS_SECRET_ACCESS_KEY=(\w+)$`).FindStringSubmatch(c.run(command))
	require.NotNil(c.t, m, command)
	return printedPair{m[1], m[2]}
}

// at returns the addresses of a server with the pair in place of the root's.
func (p printedPair) at(srv *harness.Server) *harness.Server {
	o := srv.Options
	o.AccessKey, o.SecretKey = p.access, p.secret
	return &harness.Server{Options: o}
}

func (c console) client(p printedPair) *minio.Client { return clientOf(c.t, p.at(c.srv)) }

// write stores an object and returns the code of the error, if any.
func (c console) write(p printedPair, bucket string) string {
	_, err := c.client(p).PutObject(c.t.Context(), bucket, "key", strings.NewReader("data"), 4, minio.PutObjectOptions{})
	return codeOrText(err)
}

// read is like write for a HEAD of that object.
func (c console) read(p printedPair, bucket string) string {
	_, err := c.client(p).StatObject(c.t.Context(), bucket, "key", minio.StatObjectOptions{})
	return codeOrText(err)
}

func codeOrText(err error) string {
	if code := minio.ToErrorResponse(err).Code; code != "" || err == nil {
		return code
	}
	return err.Error()
}

func (c console) policyFile(statements string) string {
	file := filepath.Join(c.t.TempDir(), "policy.json")
	require.NoError(c.t, os.WriteFile(file, []byte(`{"Version": "2012-10-17", "Statement": [`+statements+`]}`), 0o600))
	return file
}

func TestUserCommands(t *testing.T) {
	needGate(t)
	srv := newConsole(t, "--buckets", "one,two").srv
	for name, check := range map[string]func(*testing.T, console){
		"readwrite": checkReadWrite, "presets": checkPresets, "mistakes": checkUserMistakes, "groups": checkGroupsAndPolicies,
		"keys": checkKeyCommands, "key options": checkKeyOptions, "accounts": checkAccountCommands,
		"taken name": checkPresetsExcludeOtherAccounts, "sharing": checkReadWriteCannotShare,
		"key alone": checkKeyAloneSuffices, "root keys": checkRootKeys, "all keys": checkDisablingAllKeys,
		"warnings": checkPolicyWarnings, "simulation": checkSimulationMistakes, "inline": checkInlinePolicies,
	} {
		t.Run(name, func(t *testing.T) { check(t, console{t, srv}) })
	}
}

func checkReadWrite(t *testing.T, c console) {
	p := c.pair("user add backup --policy readwrite --bucket backups")
	s3, ctx := c.client(p), t.Context()
	require.Equal(t, "AccessDenied", codeOrText(s3.MakeBucket(ctx, "backups", minio.MakeBucketOptions{ObjectLocking: true})))
	require.NoError(t, s3.MakeBucket(ctx, "backups", minio.MakeBucketOptions{}))
	require.Empty(t, c.write(p, "backups")+c.read(p, "backups"))
	rules := &lifecycle.Configuration{Rules: []lifecycle.Rule{{ID: "all", Status: "Enabled", Expiration: lifecycle.Expiration{Days: 1}}}}
	for what, err := range map[string]error{
		"other bucket": s3.MakeBucket(ctx, "backups2", minio.MakeBucketOptions{}),
		"versioning":   s3.SuspendVersioning(ctx, "backups"),
		"lifecycle":    s3.SetBucketLifecycle(ctx, "backups", rules),
		"policy":       s3.SetBucketPolicy(ctx, "backups", "{}"),
		"version":      s3.RemoveObject(ctx, "backups", "key", minio.RemoveObjectOptions{VersionID: "null"}),
		"bucket":       s3.RemoveBucket(ctx, "backups"),
	} {
		require.Equal(t, "AccessDenied", codeOrText(err), what)
	}
	for _, request := range []string{"PutBucketAcl backups", "PutObjectAcl backups/key", "BypassGovernanceRetention backups/key", "ListAllMyBuckets"} {
		c.fails(4, "policy simulate --user backup s3:"+request, "denied by default")
	}
	require.NoError(t, s3.RemoveObject(ctx, "backups", "key", minio.RemoveObjectOptions{}))
}

func checkPresets(t *testing.T, c console) {
	p := c.pair("user add camera --policy writeonly --bucket one --bucket two")
	require.Empty(t, c.write(p, "one")+c.write(p, "two"))
	require.Equal(t, "AccessDenied", c.read(p, "one"))
	c.run("policy detach writeonly --user camera")
	c.run("policy attach readonly --user camera --bucket one")
	c.run("policy attach readonly --user camera --bucket two --json")
	require.Contains(t, c.run("user show camera"), "readonly for one, two")
	require.Equal(t, "AccessDenied", c.write(p, "one"))
	c.run("policy detach readonly --user camera --bucket two")
	require.Empty(t, c.read(p, "one"))
	require.Equal(t, "AccessDenied", c.read(p, "two"))
	c.fails(1, "policy detach readonly --user camera --bucket two", "does not have readonly for bucket two")
	c.run("policy attach readonly --user camera --bucket *")
	c.run("policy simulate s3:ListAllMyBuckets --user camera")
	c.fails(1, "policy detach readonly --user camera --bucket one", "allows no exception")
}

func checkUserMistakes(t *testing.T, c console) {
	c.fails(2, "user add half --policy readwrite", "needs --bucket")
	c.fails(2, "user add half --policy AdministratorAccess --bucket one", "applies only")
	c.fails(2, "user add half --policy readonly --bucket one/*", "write one for the whole bucket")
	c.fails(2, "user add half --account=", "empty")
	c.fails(1, "user add half --account nobody", "no account")
	c.fails(1, "user add half --policy missing", "no managed policy")
	c.fails(1, "user add half --policy readonly --bucket one --policy IAMFullAccess --group missing", "was not added")
	require.NotContains(t, c.run("user list --json"), "half")
	p := c.pair("user add whole --policy AdministratorAccess")
	c.fails(1, "user add whole", "EntityAlreadyExists")
	require.Empty(t, c.write(p, "one"))
	c.fails(2, "key add", "want catena key add USER")
	c.fails(2, "policy attach IAMFullAccess --user whole --user half", "exactly one")
	c.fails(2, "policy simulate s3:GetObject one/key", "exactly one")
	c.fails(2, "policy simulate s3:GetObject one --root", "needs a bucket and a key")
	c.fails(2, "policy simulate s3:ListBucket one/dir --root", "takes no key")
	c.fails(1, "policy simulate s3:GetObjekt one/key --root", "s3:GetObjekt")
	c.fails(1, "policy simulate s3:GetObject one/key --user half", "NoSuchEntity")
	c.fails(1, "policy add bad "+c.policyFile(`{"Effect": "Maybe"}`), "MalformedPolicyDocument")
}

func checkGroupsAndPolicies(t *testing.T, c console) {
	const allow = `{"Effect": "Allow", "Action": "s3:PutObject", "Resource": ["arn:aws:s3:::one/*", "arn:aws:s3:::two/a+b %"]}`
	const deny = `{"Sid": "NotFromThere", "Effect": "Deny", "Action": "s3:*", "Resource": "*", "Condition": {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}}`
	c.run("policy add uploads " + c.policyFile(allow))
	c.run("group add team --policy uploads")
	p := c.pair("user add ann --group team")
	require.Empty(t, c.write(p, "one"))
	for range 6 { // more than IAM keeps
		c.run("policy update uploads " + c.policyFile(allow+","+deny))
	}
	require.Contains(t, c.run("policy show uploads --json"), "two/a+b %")
	require.Regexp(t, `(?s)^allowed: .*uploads\nstatement: 1\n`, c.run("policy simulate s3:PutObject one/key --user ann"))
	c.fails(4, "policy simulate s3:PutObject one/key --user ann --context aws:SourceIp=192.0.2.7", `statement: 2 (Sid "NotFromThere")`)
	c.fails(4, "policy simulate s3:PutObject one/key --anonymous --json", `"allowed": false`)
	c.fails(1, "policy remove uploads", "attached to group team")
	c.run("group remove-user team ann")
	require.Equal(t, "AccessDenied", c.write(p, "one"))
	c.run("group add-user team ann")
	require.Regexp(t, `member +ann`, c.run("group show team"))
	c.run("policy detach uploads --group team")
	c.run("policy remove uploads")
	c.run("group remove team")
	require.NotContains(t, c.run("policy list"), "uploads")
	require.JSONEq(t, `{"groups": []}`, c.run("group list --json"))
}

func checkKeyCommands(t *testing.T, c console) {
	first, second := c.pair("user add bob --policy readwrite --bucket one"), c.pair("key add bob")
	c.run("key disable bob " + first.access)
	require.Regexp(t, first.access+" +Inactive", c.run("key list bob"))
	require.Equal(t, "InvalidAccessKeyId", c.write(first, "one"))
	c.run("key enable bob " + first.access)
	require.Empty(t, c.write(first, "one")+c.write(second, "one"))
	c.run("key remove bob " + first.access)
	require.NotContains(t, c.run("user show bob --json"), first.access)
	c.run("user remove bob")
	require.Equal(t, "InvalidAccessKeyId", c.write(second, "one"))
}

func checkKeyOptions(t *testing.T, c console) {
	c.run("user add carl --policy readwrite --bucket one")
	c.run("key add carl")
	secret := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(secret, []byte("chosen_secret\r\n"), 0o600))
	uploads := c.policyFile(`{"Effect": "Allow", "Action": ["s3:PutObject", "s3:GetBucketLocation"], "Resource": "*"}`)
	p := c.pair("key add carl --id third --name camera --expires 90d --secret-file " + secret + " --policy-file " + uploads)
	require.Equal(t, printedPair{"third", "chosen_secret"}, p)
	require.NoError(t, os.WriteFile(secret, []byte("Password1"), 0o600))
	require.Contains(t, c.run("key add carl --secret-file "+secret), "warning: the secret is easy to guess")
	require.Empty(t, c.write(p, "one"))
	require.Equal(t, "AccessDenied", c.read(p, "one"))
	require.Regexp(t, `third +Active .*"camera", limited by a policy, expires`, c.run("key list carl"))
	c.fails(1, "key add carl --id third", "already exists")
	c.fails(2, "key add carl --policy-file /dev/null", "is empty")
	c.fails(2, "key add carl --expires soon", "90d")
	c.run("user disable carl")
	require.Equal(t, "InvalidAccessKeyId", c.write(p, "one"))
	c.run("user enable carl")
	require.Empty(t, c.write(p, "one"))
	c.run("key update third --expires 2020-01-01T00:00:00Z")
	require.Equal(t, "InvalidAccessKeyId", c.write(p, "one"))
}

func checkAccountCommands(t *testing.T, c console) {
	var a adminapi.Account
	require.NoError(t, json.Unmarshal([]byte(c.run("account add sales --json")), &a))
	require.Regexp(t, `sales +\d{12} +`+a.Canonical, c.run("account list"))
	root, user := printedPair{a.AccessKey, a.SecretKey}, c.pair("user add crm --policy readwrite --bucket * --account "+a.ID)
	require.NoError(t, c.client(root).MakeBucket(t.Context(), "leads", minio.MakeBucketOptions{}))
	require.Equal(t, "NoSuchKey", c.read(user, "leads"))
	require.Equal(t, "AccessDenied", c.write(user, "one"))
	require.Contains(t, c.run("account show sales"), "buckets: leads\n")
	require.Regexp(t, `leads .* sales +0 +0B\none .* root +0 +0B\n`, c.run("du leads one"))
	c.run("policy simulate s3:ListBucket leads --root --account sales")
	c.fails(4, "policy simulate s3:ListBucket leads --root", "denied")

	for _, p := range []printedPair{root, user, c.pair("user add deputy --policy AdministratorAccess")} {
		for _, command := range []string{"status", "user list", "account add more", "backup " + filepath.Join(t.TempDir(), "backup")} {
			console{t, p.at(c.srv)}.fails(1, command, "does not accept the keys")
		}
	}

	c.run("user remove crm --account sales")
	c.fails(1, "account remove sales", "still owns buckets, such as leads")
	c.fails(1, "account remove root", "first account")
	require.NoError(t, c.client(c.pair("key add --root --account sales")).RemoveBucket(t.Context(), "leads"))
	c.run("account remove sales")
	require.Equal(t, "InvalidAccessKeyId", c.write(root, "one"))
}
