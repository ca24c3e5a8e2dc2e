package sites

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
)

const patience = 3 * time.Minute

var binary func() (string, error)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "sites")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	binary = sync.OnceValues(func() (string, error) { return harness.Build(context.Background(), dir) })
	m.Run()
}

type keys struct{ access, secret string }

// site is a server that keeps its directory and addresses across restarts.
type site struct {
	*harness.Server
	t   *testing.T
	log *harness.Log
}

func newSite(t *testing.T, name string, args ...string) *site {
	bin, err := binary()
	require.NoError(t, err)
	s := &site{t: t, log: &harness.Log{Limit: 8 << 10}}
	s.Server, err = harness.Start(t.Context(), harness.Options{
		Binary: bin, Dirs: harness.Dirs(t.TempDir(), 1), AccessKey: "admin-" + name, SecretKey: "secret-of-site-" + name, Log: s.log,
		Args: append(args, "--tablets=2", "--data-chains=2"),
	})
	require.NoError(t, err, "%s", s.log)
	t.Cleanup(func() {
		s.Kill()
		if t.Failed() {
			t.Logf("log of site %s:\n%s", name, s.log)
		}
	})
	return s
}

func (s *site) restart() {
	s.Kill()
	server, err := harness.Start(s.t.Context(), s.Options)
	require.NoError(s.t, err)
	s.Server = server
}

func (s *site) admin() keys { return keys{s.AccessKey, s.SecretKey} }

// try runs a command, and returns all its output.
func (s *site) try(command string, env ...string) (string, error) {
	cmd := s.Operator(s.t.Context(), strings.Fields(command)...)
	cmd.Env = append(cmd.Env, env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (s *site) run(command string, env ...string) string {
	s.t.Helper()
	out, err := s.try(command, env...)
	require.NoError(s.t, err, "%s: %s", command, out)
	return out
}

func (s *site) refuses(words, command string, env ...string) {
	s.t.Helper()
	out, err := s.try(command, env...)
	require.Error(s.t, err, "%s: %s", command, out)
	require.Contains(s.t, out, words)
}

var printedKeys = regexp.MustCompile(`AWS_ACCESS_KEY_ID=(\S+)\s+export AWS_SECRET_ACCESS_KEY=(\S+)`)

// newKeys runs a command that prints a pair of keys.
func (s *site) newKeys(command string) keys {
	s.t.Helper()
	found := printedKeys.FindStringSubmatch(s.run(command))
	require.NotNil(s.t, found)
	return keys{found[1], found[2]}
}

// replaceAdmin replaces the admin credentials, as going back demands.
func (s *site) replaceAdmin() {
	s.t.Helper()
	found := regexp.MustCompile(`ACCESS_KEY\w*='?([^\s']+)'?\s+export \w*SECRET\w*='?([^\s']+)`).FindStringSubmatch(s.run("secrets replace admin-credentials"))
	require.NotNil(s.t, found)
	s.AccessKey, s.SecretKey = found[1], found[2]
}

// pairing returns the command and the variables that make s the standby of source.
func (s *site) pairing(source *site, flags string) (command string, env []string) {
	return fmt.Sprintf("replicate pair --from %s --to %s %s", source.Admin, s.Endpoint(), flags),
		[]string{"CATENA_SOURCE_ACCESS_KEY=" + source.AccessKey, "CATENA_SOURCE_SECRET_KEY=" + source.SecretKey}
}

func (s *site) follow(source *site, flags string) string {
	s.t.Helper()
	command, env := s.pairing(source, flags)
	return s.run(command, env...)
}

func (s *site) await(what string, check func(context.Context) error) {
	s.t.Helper()
	require.NoError(s.t, s.Poll(s.t.Context(), what, patience, check))
}

func (s *site) awaitSite(what string, isReached func(adminapi.Site) bool) {
	s.t.Helper()
	s.await(what, func(ctx context.Context) error {
		site, err := adminapi.OpSite.Call(ctx, s.AdminClient(), adminapi.SiteRequest{})
		if err == nil && !isReached(site) {
			text, _ := json.Marshal(site)
			err = fmt.Errorf("the state is %s", text)
		}
		return err
	})
}

// awaitCopy waits until a standby reports that it has all that was written before the call.
func (s *site) awaitCopy() {
	s.t.Helper()
	now := time.Now()
	s.awaitSite("the copy is complete", func(site adminapi.Site) bool { return site.Standby.CompleteUpTo.After(now) })
}

func (s *site) awaitSource(state string) {
	s.t.Helper()
	s.awaitSite("the source is "+state, func(site adminapi.Site) bool { return site.Source.State == state })
}

func (s *site) kept(flags string) (page adminapi.KeptPage) {
	s.t.Helper()
	require.NoError(s.t, json.Unmarshal([]byte(s.run("replicate kept list --json "+flags)), &page))
	return page
}

// client is an S3 client that does not retry.
type client struct {
	*minio.Client
	t *testing.T
}

func (s *site) client(k keys) client {
	c, err := minio.New(s.S3, &minio.Options{Creds: credentials.NewStaticV4(k.access, k.secret, ""), Region: "us-east-1", MaxRetries: 1})
	require.NoError(s.t, err)
	return client{c, s.t}
}

func random(size int) string {
	b := make([]byte, size)
	_, _ = rand.Read(b) // never fails
	return string(b)
}

func (c client) makeBucket(name string, isVersioned bool) {
	c.t.Helper()
	require.NoError(c.t, c.MakeBucket(c.t.Context(), name, minio.MakeBucketOptions{}))
	if isVersioned {
		require.NoError(c.t, c.EnableVersioning(c.t.Context(), name))
	}
}

func (c client) tryPut(bucket, key, body string) error {
	_, err := c.PutObject(c.t.Context(), bucket, key, strings.NewReader(body), int64(len(body)), minio.PutObjectOptions{PartSize: 5 << 20})
	return err
}

func (c client) put(bucket, key, body string) {
	c.t.Helper()
	require.NoError(c.t, c.tryPut(bucket, key, body))
}

func (c client) remove(bucket, key, version string) {
	c.t.Helper()
	require.NoError(c.t, c.RemoveObject(c.t.Context(), bucket, key, minio.RemoveObjectOptions{VersionID: version, GovernanceBypass: true}))
}

func (c client) tryGet(bucket, key, version string) (string, error) {
	body, _, _, err := minio.Core{Client: c.Client}.GetObject(c.t.Context(), bucket, key, minio.GetObjectOptions{VersionID: version})
	if err != nil {
		return "", err
	}
	defer body.Close()
	var text bytes.Buffer
	_, err = io.Copy(&text, body)
	return text.String(), err
}

func (c client) get(bucket, key string) string {
	c.t.Helper()
	body, err := c.tryGet(bucket, key, "")
	require.NoError(c.t, err)
	return body
}

func (c client) versions(bucket string) (all []minio.ObjectInfo) {
	c.t.Helper()
	for v := range c.ListObjects(c.t.Context(), bucket, minio.ListObjectsOptions{WithVersions: true, Recursive: true}) {
		require.NoError(c.t, v.Err)
		all = append(all, v)
	}
	return all
}

// describe returns a line for each bucket and version, with all that a client can see of it.
func (c client) describe() (lines []string) {
	c.t.Helper()
	ctx := c.t.Context()
	buckets, err := c.ListBuckets(ctx)
	require.NoError(c.t, err)
	for _, b := range buckets {
		versioning, err := c.GetBucketVersioning(ctx, b.Name)
		require.NoError(c.t, err)
		policy, err := c.GetBucketPolicy(ctx, b.Name)
		require.NoError(c.t, err)
		rules, _ := c.GetBucketLifecycle(ctx, b.Name) // an error stands for none
		tags, _ := c.GetBucketTagging(ctx, b.Name)
		ruleText, err := json.Marshal(rules)
		require.NoError(c.t, err)
		lines = append(lines, fmt.Sprint(b.Name, " ", b.CreationDate, versioning.Status, policy, string(ruleText), tags))
		for _, v := range c.versions(b.Name) {
			lines = append(lines, fmt.Sprint(b.Name, "/", v.Key, " ", v.VersionID, v.IsLatest, v.LastModified, v.ETag, c.content(b.Name, v)))
		}
	}
	return lines
}

func (c client) content(bucket string, v minio.ObjectInfo) string {
	if v.IsDeleteMarker {
		return " marker"
	}
	body, err := c.tryGet(bucket, v.Key, v.VersionID)
	require.NoError(c.t, err)
	tags, err := c.GetObjectTagging(c.t.Context(), bucket, v.Key, minio.GetObjectTaggingOptions{VersionID: v.VersionID})
	require.NoError(c.t, err)
	return fmt.Sprintf(" %x %s", sha256.Sum256([]byte(body)), tags)
}

func requireCode(t *testing.T, code string, err error) {
	t.Helper()
	require.Equal(t, code, minio.ToErrorResponse(err).Code, "%v", err)
}
