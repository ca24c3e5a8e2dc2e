package sites

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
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
	"catena/cmd/internal/rig/copies"
	"catena/cmd/internal/rig/load"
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
	s := launchSite(t, name, harness.Options{Dirs: harness.Dirs(t.TempDir(), 1), Args: args})
	s.awaitReady()
	return s
}

// launchSite does not wait for the server. The hosts of one site have the same name.
func launchSite(t *testing.T, name string, o harness.Options) *site {
	bin, err := binary()
	require.NoError(t, err)
	s := &site{t: t, log: &harness.Log{Limit: 16 << 10}}
	o.Binary, o.Log = bin, s.log
	o.AccessKey, o.SecretKey = "admin-"+name, "secret-of-site-"+name
	o.Args = append(o.Args, "--tablets=2", "--data-chains=2")
	s.Server, err = harness.Launch(o)
	require.NoError(t, err)
	t.Cleanup(func() {
		s.Kill()
		if t.Failed() {
			t.Logf("log of site %s:\n%s", name, s.log)
		}
	})
	return s
}

func (s *site) awaitReady() { require.NoError(s.t, s.WaitReady(s.t.Context())) }

func (s *site) relaunch() {
	s.Kill()
	server, err := harness.Launch(s.Options)
	require.NoError(s.t, err)
	s.Server = server
}

func (s *site) restart() {
	s.relaunch()
	s.awaitReady()
}

func (s *site) status() (st adminapi.Status) {
	s.t.Helper()
	s.await("the status has a leader", func(ctx context.Context) error {
		out, _ := harness.Output(s.Operator(ctx, "status", "--json")) // it also fails for a warning
		st = adminapi.Status{}
		err := json.Unmarshal([]byte(out), &st)
		return cmp.Or(err, expect(st.Leader != "", out))
	})
	return st
}

// expect returns an error that shows a value, unless a condition holds.
func expect(holds bool, value any) error {
	if holds {
		return nil
	}
	return fmt.Errorf("got %+v", value)
}

// awaitOutput repeats a command until it prints some words.
func (s *site) awaitOutput(words, command string, env ...string) {
	s.t.Helper()
	s.await(command+" prints "+words, func(context.Context) error {
		out, _ := s.try(command, env...) // a status with a warning fails
		return expect(strings.Contains(out, words), out)
	})
}

func gatewayAt(address string, k keys) load.Gateway {
	return load.Gateway{Address: address, AccessKey: k.access, SecretKey: k.secret, Transport: &http.Transport{MaxIdleConnsPerHost: 8, ResponseHeaderTimeout: patience}}
}

func (s *site) reader(k keys) copies.Reader { return copies.Reader{Gateway: gatewayAt(s.S3, k)} }

// facts returns all that the root of an account sees.
func (s *site) facts(k keys) copies.Facts {
	s.t.Helper()
	f, err := s.reader(k).All(s.t.Context())
	require.NoError(s.t, err)
	return f
}

// requireCopyOf waits only for the claim of a standby, which must then equal its source.
func (s *site) requireCopyOf(source *site) {
	s.t.Helper()
	s.awaitCopy()
	require.NoError(s.t, source.facts(source.admin()).Diff(s.facts(source.admin())))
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
	t      *testing.T
	reader copies.Reader
}

func (s *site) client(k keys) client {
	c, err := minio.New(s.S3, &minio.Options{Creds: credentials.NewStaticV4(k.access, k.secret, ""), Region: "us-east-1", MaxRetries: 1})
	require.NoError(s.t, err)
	return client{Client: c, t: s.t, reader: s.reader(k)}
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

// describe returns all that a client can see of its buckets and their versions.
func (c client) describe() copies.Facts {
	c.t.Helper()
	f, err := c.reader.Buckets(c.t.Context())
	require.NoError(c.t, err)
	return f
}

func requireCode(t *testing.T, code string, err error) {
	t.Helper()
	require.Equal(t, code, minio.ToErrorResponse(err).Code, "%v", err)
}
