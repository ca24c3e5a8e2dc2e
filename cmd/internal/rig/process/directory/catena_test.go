package directory

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/rig/process/harness"
	"catena/s3api/edge/head"
	"catena/s3api/sigv4"
)

// password is that of every person. No log may have it.
const password = "Tr0ubadour & horse"

var binary func() (string, error)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "directory")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	binary = sync.OnceValues(func() (string, error) { return harness.Build(context.Background(), dir) })
	m.Run()
}

// catena is a server with four disks, which checks its directory every second.
type catena struct {
	*harness.Server
	t        *testing.T
	log      harness.Log
	auditLog string
	root     keys
	iam      iamclient.Remote
}

func startCatena(t *testing.T, directory *Server) *catena {
	bin, err := binary()
	require.NoError(t, err)
	dir := t.TempDir()
	c := &catena{t: t, auditLog: filepath.Join(dir, "audit.log")}
	c.Server, err = harness.Start(t.Context(), harness.Options{
		Binary: bin, Dirs: harness.Dirs(dir, 4), Env: directory.Env(), Log: &c.log, AccessKey: rand.Text(), SecretKey: rand.Text(),
		Args: []string{"--ldap-check-interval", "1s", "--audit-log", c.auditLog, "--log-level", "debug"},
	})
	require.NoError(t, err, "%s", &c.log)
	c.root = keys{ID: c.AccessKey, Secret: c.SecretKey}
	c.iam = iamclient.Connect(func(ctx context.Context, call func(context.Context, adminapi.Client) error) error {
		return call(ctx, c.AdminClient())
	}, "")
	t.Cleanup(func() {
		c.Kill()
		for _, secret := range []string{password, directory.BindPassword} {
			for _, form := range []string{secret, url.QueryEscape(secret)} {
				require.False(t, strings.Contains(c.log.String()+c.audit(), form), "a log has the password %q", form)
			}
		}
		if t.Failed() {
			lines := slices.DeleteFunc(strings.Split(c.log.String(), "\n"), func(l string) bool { return strings.Contains(l, "DEBUG") })
			t.Logf("output of catena:\n%s", strings.Join(lines[max(0, len(lines)-30):], "\n"))
		}
	})
	return c
}

// restart replaces the variables. A later one replaces an earlier one with its name.
func (c *catena) restart(env ...string) {
	c.Kill()
	options := c.Options
	options.Env = env
	server, err := harness.Start(c.t.Context(), options)
	require.NoError(c.t, err)
	c.Server = server
}

func (c *catena) audit() string {
	text, err := os.ReadFile(c.auditLog)
	require.NoError(c.t, err)
	return string(text)
}

func (c *catena) eventually(what string, check func() error) {
	c.t.Helper()
	require.NoError(c.t, harness.Poll(c.t.Context(), what, time.Minute, func(context.Context) error { return check() }))
}

// keys are those of a session or permanent ones.
type keys struct {
	ID     string `xml:"AccessKeyId"`
	Secret string `xml:"SecretAccessKey"`
	Token  string `xml:"SessionToken"`
}

// refusal is an error of IAM or STS.
type refusal struct {
	Status  int
	Code    string `xml:"Error>Code"`
	Message string `xml:"Error>Message"`
}

func (r *refusal) Error() string { return fmt.Sprintf("%d %s: %s", r.Status, r.Code, r.Message) }

// call calls IAM or STS from a loopback address. The call is signed if by has an ID.
func (c *catena) call(from string, by keys, service string, pairs ...string) (string, error) {
	form := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		form.Set(pairs[i], pairs[i+1])
	}
	req, err := http.NewRequestWithContext(c.t.Context(), http.MethodPost, c.Endpoint(), strings.NewReader(form.Encode()))
	require.NoError(c.t, err)
	fields := []head.Field{{Name: "content-type", Value: "application/x-www-form-urlencoded"}}
	if by.Token != "" {
		fields = append(fields, head.Field{Name: "x-amz-security-token", Value: by.Token})
	}
	if by.ID != "" {
		sum := sha256.Sum256([]byte(form.Encode()))
		signer := sigv4.Signer{AccessKey: by.ID, SecretKey: by.Secret, Region: "us-east-1", Service: service, Time: time.Now()}
		fields, _ = signer.Header(sigv4.Unsigned{Method: req.Method, Target: "/", Host: req.Host, Fields: fields}, hex.EncodeToString(sum[:]))
	}
	for _, f := range fields {
		req.Header.Set(f.Name, f.Value)
	}
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	res, err := (&http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode == http.StatusOK {
		return string(body), err
	}
	r := &refusal{Status: res.StatusCode}
	return "", errors.Join(xml.Unmarshal(body, r), r)
}

func (c *catena) tryFrom(from, name, password string) error {
	_, err := c.call(from, keys{}, "", "Action", "AssumeRoleWithLDAPIdentity", "Version", "2011-06-15", "LDAPUsername", name, "LDAPPassword", password)
	return err
}

func (c *catena) try(name string) error { return c.tryFrom("127.0.0.1", name, password) }

// signIn uses MinIO's SDK.
func (c *catena) signIn(name string, options ...credentials.LDAPIdentityOpt) keys {
	c.t.Helper()
	provider, err := credentials.NewLDAPIdentity(c.Endpoint(), name, password, options...)
	require.NoError(c.t, err)
	v, err := provider.GetWithContext(nil)
	require.NoError(c.t, err, name)
	return keys{v.AccessKeyID, v.SecretAccessKey, v.SessionToken}
}

func (c *catena) tryAddKey(by keys, pairs ...string) (keys, error) {
	body, err := c.call("127.0.0.1", by, "iam", append([]string{"Action", "CreateAccessKey"}, pairs...)...)
	var response struct {
		Key keys `xml:"CreateAccessKeyResult>AccessKey"`
	}
	if err == nil {
		err = xml.Unmarshal([]byte(body), &response)
	}
	return response.Key, err
}

func (c *catena) addKey(by keys, pairs ...string) keys {
	c.t.Helper()
	k, err := c.tryAddKey(by, pairs...)
	require.NoError(c.t, err)
	return k
}

func (c *catena) s3(k keys) *minio.Client {
	client, err := minio.New(c.S3, &minio.Options{Creds: credentials.NewStaticV4(k.ID, k.Secret, k.Token), Region: "us-east-1", MaxRetries: 1})
	require.NoError(c.t, err)
	return client
}

func (c *catena) put(k keys, path string) error {
	bucket, key, _ := strings.Cut(path, "/")
	_, err := c.s3(k).PutObject(c.t.Context(), bucket, key, strings.NewReader("body"), 4, minio.PutObjectOptions{})
	return err
}

// writable returns those of the buckets to which keys can write.
func (c *catena) writable(k keys, buckets ...string) (allowed []string) {
	for _, bucket := range buckets {
		err := c.put(k, bucket+"/file")
		if err == nil {
			allowed = append(allowed, bucket)
			continue
		}
		require.Contains(c.t, []string{"AccessDenied", "InvalidAccessKeyId", "InvalidToken"}, minio.ToErrorResponse(err).Code, err)
	}
	return allowed
}

// await waits until keys can write to exactly the wanted ones among the buckets.
func (c *catena) await(k keys, buckets []string, want ...string) {
	c.t.Helper()
	c.eventually("the rights of "+k.ID, func() error {
		if got := c.writable(k, buckets...); !slices.Equal(got, want) {
			return fmt.Errorf("it writes to %q, not to %q", got, want)
		}
		return nil
	})
}

// share creates a bucket, and a group with its name that lets the people in a group of the directory write to it.
func (c *catena) share(bucket, groupDN string) {
	c.t.Helper()
	ctx := c.t.Context()
	require.NoError(c.t, c.s3(c.root).MakeBucket(ctx, bucket, minio.MakeBucketOptions{}))
	rights := iamclient.Rights{Policies: []string{"readwrite"}, Buckets: []string{bucket}}
	require.NoError(c.t, c.iam.Add(ctx, iamclient.Identity{Kind: iamclient.Group, Name: bucket}, rights, nil, func(iamclient.AddResult) error { return nil }))
	require.NoError(c.t, c.iam.AddProviderGroup(ctx, bucket, "ldap:"+groupDN))
}

func (c *catena) user(name string) iamclient.Entry {
	c.t.Helper()
	e, err := c.iam.Find(c.t.Context(), iamclient.Identity{Kind: iamclient.User, Name: name})
	require.NoError(c.t, err)
	return e
}

// awaitStatus waits until the status has a problem with a text, or none if the text is empty.
func (c *catena) awaitStatus(text string) {
	c.t.Helper()
	c.eventually("the status", func() error {
		out, _ := c.Operator(c.t.Context(), "status").CombinedOutput() // a warning is an error
		printed := strings.Join(strings.Fields(string(out)), " ")
		if strings.Contains(printed, "cannot be checked at their provider") != (text != "") || !strings.Contains(printed, text) {
			return fmt.Errorf("want %q in:\n%s", text, out)
		}
		return nil
	})
}

// failedStep returns the step at which the test of a sign-in fails, or "".
func (c *catena) failedStep(name, password string) string {
	c.t.Helper()
	out, err := adminapi.OpSignInTest.Call(c.t.Context(), c.AdminClient(), adminapi.SignInTestRequest{Name: name, Password: password})
	require.NoError(c.t, err)
	steps := out.Providers[0].Steps
	if last := steps[len(steps)-1]; last.Result == adminapi.StepFailed {
		return last.Name
	}
	return ""
}

func requireCode(t *testing.T, code string, err error) *refusal {
	t.Helper()
	r, ok := errors.AsType[*refusal](err)
	require.True(t, ok, "want %s, got %v", code, err)
	require.Equal(t, code, r.Code, r.Message)
	return r
}

func allow(action, resource string) string {
	return fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":%q,"Resource":%q}]}`, action, resource)
}
