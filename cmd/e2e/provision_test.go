package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const unchanged = "nothing to change\n"

var declaredPair = printedPair{"backup", "kd83-Hq0w-zp1X"}

// manualDeclaration writes the example of the manual, with replacements, to a file.
func manualDeclaration(t *testing.T, oldNew ...string) string {
	page, err := os.ReadFile("../../docs/provisioning.md")
	require.NoError(t, err)
	example := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindSubmatch(page)[1]
	return declaration(t, strings.NewReplacer(append(oldNew, "${BACKUP_SECRET}", declaredPair.secret)...).Replace(string(example)))
}

func declaration(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "store.yaml")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

// browse sends a request without a key, as a page of the example's origin does.
func (c console) browse(method, path string) (status int, allowedOrigin string) {
	req, err := http.NewRequestWithContext(c.t.Context(), method, c.srv.Endpoint()+path, nil)
	require.NoError(c.t, err)
	req.Header.Set("Origin", "https://app.example.com")
	res, err := http.DefaultClient.Do(req)
	require.NoError(c.t, err)
	defer res.Body.Close()
	return res.StatusCode, res.Header.Get("Access-Control-Allow-Origin")
}

// publicRights returns the statuses of a download, a listing and an upload without a key.
func (c console) publicRights(bucket string) (statuses [3]int) {
	require.Empty(c.t, c.write(printedPair{c.srv.AccessKey, c.srv.SecretKey}, bucket))
	statuses[0], _ = c.browse("GET", "/"+bucket+"/key")
	statuses[1], _ = c.browse("GET", "/"+bucket)
	statuses[2], _ = c.browse("PUT", "/"+bucket+"/new")
	return statuses
}

func (c console) requireManualDeclaration() {
	t, ctx := c.t, c.t.Context()
	require.Equal(t, [3]int{200, 403, 403}, c.publicRights("site"))
	require.Equal(t, [3]int{403, 403, 403}, c.publicRights("logs"))
	_, origin := c.browse("GET", "/site/key")
	require.Equal(t, "https://app.example.com", origin)
	require.Empty(t, c.read(declaredPair, "logs"))
	require.Equal(t, "AccessDenied", c.write(declaredPair, "logs"))
	put, err := c.client(declaredPair).PutObject(ctx, "backups", "tmp/a", strings.NewReader("a"), 1, minio.PutObjectOptions{})
	require.NoError(t, err)
	require.NotEmpty(t, put.VersionID)
	require.Equal(t, "AccessDenied", codeOrText(c.client(declaredPair).RemoveObject(ctx, "backups", "tmp/a", minio.RemoveObjectOptions{})))
	require.Equal(t, []string{"provision-1  0 30", "provision-2 tmp/ 7 0"}, c.lifecycleRules("backups"))
	require.Regexp(t, `backups +500`, c.run("quota list"))
}

func (c console) lifecycleRules(bucket string) (rules []string) {
	config, err := clientOf(c.t, c.srv).GetBucketLifecycle(c.t.Context(), bucket)
	require.NoError(c.t, err)
	for _, r := range config.Rules {
		rules = append(rules, fmt.Sprintf("%s %s %d %d", r.ID, r.RuleFilter.Prefix, r.Expiration.Days, r.NoncurrentVersionExpiration.NoncurrentDays))
	}
	return rules
}

// preview returns the output of a dry run, without its counts of filters.
func (c console) preview(file string) string {
	c.t.Helper()
	return regexp.MustCompile(`(?m)^note: .*\n`).ReplaceAllString(c.run("apply --dry-run "+file), "")
}

// applyAsPreviewed requires that a dry run predicts the changes, and that a repetition makes none.
func (c console) applyAsPreviewed(file string) string {
	c.t.Helper()
	preview, out := c.preview(file), c.run("apply "+file)
	require.Equal(c.t, strings.Replace(preview, "dry run: nothing was changed", "done", 1), out)
	require.Contains(c.t, c.run("apply "+file), unchanged)
	return out
}

func TestProvisionByCommand(t *testing.T) {
	needGate(t)
	c := newConsole(t)
	require.NotContains(t, c.applyAsPreviewed(manualDeclaration(t)), declaredPair.secret)
	c.requireManualDeclaration()

	out := c.run("apply " + declaration(t, "buckets: [site, backups]\nusers: [{name: backup, keys: [], policies: []}]"))
	require.Contains(t, out, unchanged)
	require.Contains(t, out, "user backup keeps what the file does not declare")
	c.requireManualDeclaration()

	config, err := clientOf(t, c.srv).GetBucketLifecycle(t.Context(), "backups")
	require.NoError(t, err)
	config.Rules = append(config.Rules, lifecycle.Rule{ID: "mine", Status: "Enabled", Expiration: lifecycle.Expiration{Days: 99}})
	require.NoError(t, clientOf(t, c.srv).SetBucketLifecycle(t.Context(), "backups", config))
	require.Equal(t, unchanged, c.run("apply "+manualDeclaration(t)))
	c.applyAsPreviewed(manualDeclaration(t, "tmp/", "old/", "true", "false", "s3:DeleteObject", "s3:PutObject"))
	require.Equal(t, []string{"provision-1  0 30", "provision-2 old/ 7 0", "mine  99 0"}, c.lifecycleRules("backups"))
	require.Equal(t, [3]int{403, 403, 403}, c.publicRights("site"))
	require.Equal(t, "AccessDenied", c.write(declaredPair, "backups"))

	for i, disable := range []string{"key disable backup", "key disable-all backup", "account disable-keys root"} {
		c.run(disable)
		next := printedPair{"backup", fmt.Sprint("vn27-Tb5c-yu9-", i)}
		require.Contains(t, c.applyAsPreviewed(manualDeclaration(t, "${BACKUP_SECRET}", next.secret)), "key backup is disabled")
		require.Equal(t, "InvalidAccessKeyId", c.write(next, "backups"), disable)
		c.run("key enable backup")
		require.Empty(t, c.write(next, "backups"), disable)
	}

	c.applyAsPreviewed(declaration(t, `users: {name: ci, readwrite: "*", keys: [{access-key: past, secret-key: gx64-Lm3e-rs8, expires: 2020-01-01},
  {access-key: narrow, secret-key: gx64-Lm3e-rs8, expires: 2099-01-01, policy: {Statement: {Effect: Allow, Action: "s3:GetObject", Resource: "*"}}}]}`))
	require.Empty(t, c.read(printedPair{"narrow", "gx64-Lm3e-rs8"}, "logs"))
	require.Equal(t, "AccessDenied", c.write(printedPair{"narrow", "gx64-Lm3e-rs8"}, "logs"))
	require.Contains(t, c.run("key list ci --json"), "2099-01-01")

	refused := declaration(t, `users:
- {name: ann, policies: typo, readwrite: logs, keys: {access-key: ann, secret-key: gx64-Lm3e-rs8}}
- {name: bob, readwrite: logs, keys: [{access-key: backup, secret-key: gx64-Lm3e-rs8}, {access-key: bob, secret-key: gx64-Lm3e-rs8}]}`)
	for _, command := range []string{"apply --dry-run ", "apply "} {
		c.fails(1, command+refused, "user ann: there is no policy typo")
		c.fails(1, command+refused, ":user/backup")
	}
	require.Equal(t, "InvalidAccessKeyId", c.write(printedPair{"ann", "gx64-Lm3e-rs8"}, "logs"))
	require.Empty(t, c.write(printedPair{"bob", "gx64-Lm3e-rs8"}, "logs"))
}

func TestApplyAboveALimitChangesNothing(t *testing.T) {
	needGate(t)
	c := newConsole(t)
	withPolicy := func(size int) string {
		const document = `{"Statement":{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::b/"}}`
		padded := strings.Replace(document, "b/", "b/"+strings.Repeat("x", size-len(document)), 1)
		return declaration(t, "buckets: [logs]\npolicies: {name: big, document: '"+padded+"'}\nusers: {name: ann, policies: big}")
	}
	for _, command := range []string{"apply --dry-run ", "apply "} {
		c.fails(1, command+withPolicy(64<<10+1), "policy big: LimitExceeded: Cannot exceed quota for PolicySize")
	}
	require.Equal(t, "no buckets\n", c.run("bucket list"))
	require.Contains(t, c.applyAsPreviewed(withPolicy(64<<10)), "attach the policy big")
}

func TestProvisionAtStart(t *testing.T) {
	needGate(t)
	n := newNode(t, t.TempDir(), "server", "a")
	n.refuses("store.yaml:1: unknown field", "--provision", declaration(t, "bucket: [site]"))
	require.NoDirExists(t, n.opts.Dirs[0])

	audit := filepath.Join(t.TempDir(), "audit.log")
	c := n.start("--audit-log", audit, "--provision", manualDeclaration(t), "--buckets", "drop:upload", "--log-level", "debug").console()
	c.requireManualDeclaration()
	require.Equal(t, [3]int{403, 403, 200}, c.publicRights("drop"))
	c.run("key disable backup")
	c.run("account add sales")
	c.run("bucket create taken --account sales")
	require.NoError(t, n.Stop(time.Minute))

	c = n.start("--provision", manualDeclaration(t), "--buckets", "taken:public,later").console()
	require.Equal(t, "InvalidAccessKeyId", c.write(declaredPair, "backups"))
	require.Regexp(t, `(?s)later +root.*taken +sales +\S+ +no +none`, c.run("bucket list"))
	require.NoError(t, n.Stop(time.Minute)) // flushes the log
	require.Regexp(t, `ERROR.*bucket taken.*another account`, n.log.String())
	entries, err := os.ReadFile(audit)
	require.NoError(t, err)
	require.Regexp(t, `(?s)set public access to read.*CreateAccessKey`, string(entries))
	require.NotContains(t, n.log.String()+string(entries), declaredPair.secret)
}

func TestProvisionAtStartWarnsOfFilters(t *testing.T) {
	needGate(t)
	file := declaration(t, "buckets: {name: logs, lifecycle: {prefix: tmp/*, expire-days: 1}}\nusers: {name: ann, readonly: [logs, extra, lgos]}")
	n := newNode(t, t.TempDir(), "server", "a")
	n.start("--provision", file, "--buckets", "extra")
	require.Eventually(t, func() bool { return n.log.Matches(`WARN.*store.yaml:2: the bucket .*lgos.* does not exist`) }, time.Minute, 10*time.Millisecond)
	require.Regexp(t, `WARN.*store.yaml:1: .* matches no present object.*You may mean`, n.log.String())
	require.NotRegexp(t, `extra.* does not exist`, n.log.String())
}

func TestProvisionOnSeveralGatewaysAtOnce(t *testing.T) {
	needGate(t)
	root, file := t.TempDir(), manualDeclaration(t)
	first := newNode(t, root, "server", "a").start()
	join := first.invite("--roles", "s3api")
	var gateways []*clusterNode
	for _, host := range []string{"b", "c", "d"} {
		gateways = append(gateways, newNode(t, root, "s3api", host).launch("--join", join, "--provision", file))
	}
	for _, g := range gateways {
		require.NoError(t, g.WaitReady(t.Context()))
		require.Equal(t, unchanged, g.console().run("apply "+file))
		require.NotContains(t, g.log.String(), "provisioning is incomplete")
	}
	gateways[0].console().requireManualDeclaration()

	// Commands overlap more than starts do. Each round has new names, and one more version of the same policy.
	for round := range 6 {
		file := manualDeclaration(t, "backup", fmt.Sprint("backup", round), "site", fmt.Sprint("site", round))
		var applies sync.WaitGroup
		for _, g := range append(gateways, first) {
			applies.Go(func() {
				out, err := operate(t, g.Server, "apply", file)
				assert.NoError(t, err, out)
			})
		}
		applies.Wait()
		require.Equal(t, unchanged, first.console().run("apply "+file))
	}
}

func TestBucketCommands(t *testing.T) {
	needGate(t)
	c := newConsole(t)
	c.fails(1, "bucket publish site", "no such bucket")
	c.fails(2, "bucket create site --quota 5", "with its unit")
	c.run("bucket create site --dry-run --json")
	require.Equal(t, "no buckets\n", c.run("bucket list"))
	c.run("bucket create site --public --versioned --quota 1GiB")
	require.Regexp(t, `site +root +\S+ +yes +read`, c.run("bucket list"))
	for level, want := range map[string][3]int{"read": {200, 403, 403}, "download": {200, 200, 403}, "upload": {403, 403, 200}, "public": {200, 200, 200}} {
		c.run("bucket publish site --level " + level)
		require.Equal(t, want, c.publicRights("site"), level)
	}
	c.run("bucket unpublish site")
	c.fails(1, "bucket create site --public", "exists")
	require.Equal(t, [3]int{403, 403, 403}, c.publicRights("site"))

	require.NoError(t, clientOf(t, c.srv).SetBucketPolicy(t.Context(), "site",
		`{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::site/k*"}}`))
	require.Contains(t, c.run("bucket unpublish site"), "still give public access")
	require.Contains(t, c.run("bucket list --json"), `"public": "custom"`)

	const everybody = `"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::site/k*"`
	for printed, condition := range map[string]string{
		`access to "k"`: "",
		"127.0.0.0/24":  `,"Condition":{"IpAddress":{"aws:SourceIp":"127.0.0.0/24"}}`,
		"Anonymous":     `,"Condition":{"StringEquals":{"aws:PrincipalType":"Anonymous"}}`, // as after a migration
	} {
		require.NoError(t, clientOf(t, c.srv).SetBucketPolicy(t.Context(), "site", `{"Statement":{`+everybody+condition+`}}`))
		require.Contains(t, c.run("bucket unpublish site"), "`catena bucket unpublish site --all`", printed)
		require.Contains(t, c.run("bucket unpublish site --all --dry-run"), printed)
		require.Equal(t, [3]int{200, 403, 403}, c.publicRights("site"), printed)
		c.run("bucket publish site --level public")
		require.Contains(t, c.run("bucket unpublish site --all"), printed)
		require.Equal(t, [3]int{403, 403, 403}, c.publicRights("site"), printed)
	}
}
