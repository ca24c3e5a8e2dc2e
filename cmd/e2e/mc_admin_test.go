package e2e

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
)

// mcServed has a line for each command that Catena serves, in an order in which all succeed. After the first | comes a command that
// shows the effect, if the first does not, and then a pattern for the output.
const mcServed = `
ready s || is ready
ping -c 1 s || status=ok
admin info s || 4 drives online, 0 drives offline, EC:2
admin service restart s --json || success
admin prometheus generate s || bearer_token
admin prometheus metrics s || minio_cluster_drive_total\S+ 4
admin user add s ann ann-secret | admin user list s | enabled +ann
admin user disable s ann | admin user info s ann | Status: disabled
admin user enable s ann | admin user info s ann | Status: enabled
admin policy create s own policy.json | admin policy list s | own
admin policy info s own || s3:GetObject
admin policy attach s own --user ann | admin user policy s ann | s3:GetObject
admin policy detach s own --user ann | admin policy entities s --user ann | Policies:\s*$
admin policy remove s own | admin policy info s own | does not exist
admin group add s team ann | admin group list s | team
admin group disable s team | admin group info s team | Status: disabled
admin group enable s team | admin group info s team | Status: enabled
admin group remove s team ann | admin group info s team | Members: *\n
admin user svcacct add s ann --access-key first --secret-key first-secret | admin user svcacct list s ann | first
admin user svcacct edit s first --name renamed | admin user svcacct info s first | renamed
admin user svcacct disable s first | admin user svcacct info s first | Status: off
admin user svcacct enable s first | admin user svcacct info s first | Status: on
admin user svcacct remove s first | admin user svcacct info s first | not found
admin accesskey create s ann --access-key second --secret-key second-secret | admin accesskey list s ann | second
admin accesskey edit s second --name renamed | admin accesskey info s second | renamed
admin accesskey disable s second | admin user svcacct info s second | Status: off
admin accesskey enable s second | admin user svcacct info s second | Status: on
admin accesskey remove s second | admin accesskey info s second | not found
idp ldap accesskey info s third || third
idp ldap accesskey edit s third --name one | idp openid accesskey info s third | one
idp openid accesskey edit s third --name two | admin user svcacct info s third | two
idp ldap accesskey disable s third | admin user svcacct info s third | Status: off
idp ldap accesskey enable s third | admin user svcacct info s third | Status: on
idp openid accesskey disable s third | admin user svcacct info s third | Status: off
idp openid accesskey enable s third | admin user svcacct info s third | Status: on
idp ldap accesskey remove s third | admin user svcacct info s third | not found
idp openid accesskey remove s fourth | admin user svcacct info s fourth | not found
admin user remove s ann | admin user info s ann | does not exist
admin config set s notify_webhook:hook endpoint=URL/hook queue_dir=/unused | admin config get s notify_webhook | notify_webhook:hook
admin config reset s notify_webhook:hook | admin config get s notify_webhook:hook | no target
admin config set s notify_webhook --env || MINIO_NOTIFY_WEBHOOK_ENDPOINT
quota set s/data --size 1GiB | quota info s/data | 1.0 GiB
quota clear s/data | quota info s/data | 0 B`

// mcRefused has the arguments of the refused commands for which the alias is not enough, and refused uses of served ones.
const mcRefused = `
admin user sts info s key
admin accesskey sts-revoke s ann --all
admin accesskey list s --temp-only
admin config get s region
admin config set s api requests_max=1
admin config restore s id
admin replicate add s t
admin replicate update s --deployment-id id --endpoint URL
admin replicate remove s --all --force
admin replicate resync start s t
admin replicate resync status s t
admin replicate resync cancel s t
admin decommission start s pool
admin heal s
admin heal --recursive s/data
admin kms key create s name
admin cluster bucket import s empty.zip
admin cluster iam import s empty.zip
admin prometheus metrics s api --api-version v3
admin service stop s
admin service freeze s
idp openid add s name client_id=id
idp openid update s name client_id=id
idp ldap add s server_addr=none
idp ldap update s server_addr=none
idp ldap policy attach s readonly --user ann
idp ldap policy detach s readonly --user ann
idp openid accesskey list s --temp-only
idp ldap accesskey sts-revoke s ann --all
ilm tier add minio s COLD --endpoint URL --access-key key --secret-key secret --bucket cold
ilm tier update s COLD --access-key key --secret-key secret
ilm tier check s COLD
ilm tier remove s COLD
batch generate s replicate
batch start s policy.json
batch status s id
batch describe s id
batch cancel s id
replicate backlog s/data --json`

// mcNotRun has the commands that the walk leaves out, with the reason.
var mcNotRun = map[string]string{
	"admin update":                         "it is for downloading a release",
	"admin top locks":                      "mc only points to `mc support`, which contacts its vendor",
	"idp ldap accesskey create-with-login": "it asks for a password, and calls STS",
}

// mcLeaves returns the commands at or below one, from mc's help.
func (s mcStore) mcLeaves(command string) (leaves []string) {
	list := regexp.MustCompile(`(?s)\nCOMMANDS:\n(.*?)\n\s*\n`).FindStringSubmatch(s.mc(command + " --help"))
	if list == nil {
		return []string{command}
	}
	for line := range strings.Lines(list[1]) {
		if name := strings.TrimSuffix(strings.Fields(line)[0], ","); name != "help" {
			leaves = append(leaves, s.mcLeaves(command+" "+name)...)
		}
	}
	return leaves
}

// attempt runs mc. A command that draws a screen gets a terminal.
func (s mcStore) attempt(line string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	line = strings.ReplaceAll(line, "URL", s.url)
	cmd := s.command(ctx, "mc", strings.Fields(line)...)
	cmd.Stdin = strings.NewReader("region name=x\n")
	out, err := cmd.CombinedOutput()
	if strings.Contains(string(out), "/dev/tty") {
		out, err = s.command(ctx, "script", "-qec", "mc "+line, "/dev/null").CombinedOutput()
	}
	require.NoError(s.t, ctx.Err(), "%s: %s", line, out)
	return string(out), err
}

// The commands of `replicate` and `ilm rule` that are served have their own tests.
func TestMCAdminCommandsWorkOrNameTheirCounterpart(t *testing.T) {
	if os.Getenv("CATENA_E2E_MINIO") == "" {
		t.Skip("needs MinIO's mc: run `.ci/long mc`")
	}
	srv := serveDirs(t, harness.Dirs(t.TempDir(), 4), false)
	s := newMCStore(t, srv.S3, printedPair{srv.AccessKey, srv.SecretKey})
	s.run("sh", "-ec", `
		for alias in s t; do mc alias set $alias "$0" "$MINIO_ROOT_USER" "$MINIO_ROOT_PASSWORD"; done
		mc mb s/data
		for key in third fourth; do mc admin accesskey create s --access-key $key --secret-key $key-secret; done
		echo '{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::*"}]}' >policy.json
		{ printf 'PK\005\006'; head -c 18 /dev/zero; } >empty.zip`, s.url)

	var tried []string
	for line := range strings.Lines(strings.TrimSpace(mcServed)) {
		parts := strings.Split(line, "|")
		out, err := s.attempt(parts[0])
		assert.NoError(t, err, "%s: %s", parts[0], out)
		if parts[1] != "" {
			out, _ = s.attempt(parts[1])
		}
		assert.Regexp(t, strings.TrimSpace(parts[2]), out, parts[0])
		tried = append(tried, parts[0], strings.TrimSpace(parts[1]))
	}
	refused := strings.Split(strings.TrimSpace(mcRefused), "\n")
	tried = append(tried, refused...)
	for _, top := range []string{"admin", "idp", "quota", "ilm tier", "batch"} {
		for _, leaf := range s.mcLeaves(top) {
			if mcNotRun[leaf] == "" && !slices.ContainsFunc(tried, func(line string) bool { return strings.HasPrefix(line, leaf+" ") }) {
				refused = append(refused, leaf+" s")
			}
		}
	}
	for _, line := range refused {
		out, err := s.attempt(line)
		assert.Error(t, err, "%s: %s", line, out)
		assert.Regexp(t, "Catena does not support .*`catena [a-z]", out, line)
	}
	for _, line := range []string{"replicate backlog s/data", "replicate backlog s/data --full"} { // these wait for the key q
		screen := s.run("sh", "-c", `{ until grep -qs UNKNOWN screen || [ $((n += 1)) = 60 ]; do sleep 1; done; echo q; } |
			script -qfec "stty cols 200 rows 50; mc $0" screen; rm screen`, line)
		assert.Contains(t, screen, "catena replicate status", line)
	}
	t.Logf("%d commands are refused", len(refused))
}
