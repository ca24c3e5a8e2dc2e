package e2e

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"encoding/hex"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/secrets/keys"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"
)

func (n *clusterNode) console() console { return console{n.t, n.Server} }

func TestKeysReachAnotherGateway(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	a := newNode(t, root, "server", "a").start("--buckets", "bucket")
	here, there := a.console(), newNode(t, root, "s3api", "g").start("--join", a.invite()).console()
	revocations := map[printedPair]string{}
	add := func(name string) printedPair {
		p := here.pair("user add --policy readwrite --bucket bucket " + name)
		require.Empty(t, there.write(p, "bucket"), "the first request of a new key")
		return p
	}
	ann := add("ann")
	revocations[ann] = "key disable ann " + ann.access
	revocations[add("bob")] = "user remove bob"
	revocations[add("eve")] = "policy detach readwrite --user eve"
	for p, command := range revocations {
		here.run(command)
		began := time.Now()
		require.Eventually(t, func() bool { return there.read(p, "bucket") == "AccessDenied" }, time.Minute, 50*time.Millisecond, command)
		t.Logf("%s: refused after %s", command, time.Since(began).Round(time.Millisecond))
	}
}

// In the end, the backup has the only copy of the master key. It is older than one user and one revocation.
func TestUsersSurviveARestartAndARestore(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	file := filepath.Join(root, "backup")
	m := newNode(t, root, "master", "m").start()
	var stores []*clusterNode
	for _, host := range []string{"o1", "o2", "o3"} {
		stores = append(stores, newNode(t, root, "objectd", host).start("--join", m.invite("--roles", "objectd")))
	}
	g := newNode(t, root, "s3api", "g").start("--join", m.invite("--roles", "s3api"), "--buckets", "bucket")
	m.console().fails(1, "user list", "lacks the role s3api")
	stores[0].console().fails(1, "user list", "a gateway")
	revoked := g.console().pair("user add ann --policy readwrite --bucket bucket")
	require.Contains(t, m.console().run("backup "+file), "secret key of access key "+m.AccessKey)
	g.console().run("key disable ann " + revoked.access)
	later := g.console().pair("user add bob --policy readwrite --bucket bucket")
	check := func(n *clusterNode) {
		require.Empty(t, n.console().write(later, "bucket"))
		require.Equal(t, "InvalidAccessKeyId", n.console().write(revoked, "bucket"))
	}

	g.Kill()
	for _, o := range stores {
		o.Kill()
	}
	for _, o := range stores {
		o.start()
	}
	check(g.start())

	g.Kill()
	m.Kill()
	d := newNode(t, root, "server", "d")
	t.Setenv("AWS_SECRET_ACCESS_KEY", m.SecretKey)
	require.Eventually(t, func() bool { _, err := d.restore(file, "--server"); return err == nil }, time.Minute, 100*time.Millisecond)
	check(d.start("--join", stores[0].listen))
}

func TestSecretsOfUsersAreNotStoredOrLogged(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	log, err := os.Create(filepath.Join(root, "debug.log"))
	require.NoError(t, err)
	defer log.Close()
	n := newNode(t, root, "server", "a")
	n.opts.Log = log
	c := n.start("--buckets", "bucket", "--log-level", "debug", "--audit-log", filepath.Join(root, "audit.log")).console()
	user, other := c.pair("user add ann --policy readwrite --bucket bucket"), c.pair("account add sales")
	require.Empty(t, c.write(user, "bucket"))
	require.Equal(t, "AccessDenied", c.write(other, "bucket"))
	require.Equal(t, "InvalidAccessKeyId", c.write(printedPair{user.secret, user.access}, "bucket"), "a client has swapped its keys")
	session := c.useSession(user)
	c.run("backup " + filepath.Join(root, "backup"))
	_, metrics, err := n.AdminGet(t.Context(), "/metrics")
	require.NoError(t, err)

	secrets := []string{user.secret, other.secret, session.SecretAccessKey, session.SessionToken[:40]}
	require.Eventually(t, func() bool {
		lines, _ := os.ReadFile(filepath.Join(root, "audit.log"))
		return bytes.Count(lines, []byte(`"operation":"GetObject"`)) > 0
	}, time.Minute, 20*time.Millisecond)
	n.Kill() // a clean stop would compress the rows
	places := readFilesBelow(t, root)
	places["metrics"], places["backup"] = []byte(metrics), backupBody(t, places["backup"])
	hasRecord := false
	for name, content := range places {
		requireNone(t, name, content, secrets...)
		hasRecord = hasRecord || filepath.Dir(name) != "." && bytes.Contains(content, []byte(user.access))
	}
	require.True(t, hasRecord, "the search does not see the records in the data directory")
	masterKey := keys.Read(dirfile.OS{}, n.Dirs)[0].Keys.ClusterSecret
	for _, name := range []string{"backup", "metrics", "debug.log", "audit.log"} {
		require.NotEmpty(t, places[name], name)
		requireNone(t, name, places[name], n.SecretKey, string(masterKey[:]))
	}
	require.Regexp(t, `:root".*"AdminIAM","action":"iam:CreateAccessKey","resource":"[^"]*:user/ann","decision":"allow".*"status":200`, string(places["audit.log"]))
	require.Contains(t, string(places["audit.log"]), `"action":"account:add"`)
}

// useSession assumes a new role, and sends the session token in a header and in a URL.
func (c console) useSession(p printedPair) credentials.Value {
	t, ctx := c.t, c.t.Context()
	account := regexp.MustCompile(`\d{12}`).FindString(c.run("account show root"))
	trust := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"arn:aws:iam::` + account + `:user/ann"}}}`
	_, err := adminapi.OpIAM.Call(ctx, c.srv.AdminClient(),
		adminapi.IAMRequest{Action: "CreateRole", Params: map[string]string{"RoleName": "reader", "AssumeRolePolicyDocument": trust}})
	require.NoError(t, err)
	c.run("policy attach readonly --bucket bucket --role reader")
	c.run("policy simulate s3:GetObject bucket/key --role reader")
	creds, err := credentials.NewSTSAssumeRole(c.srv.Endpoint(), credentials.STSAssumeRoleOptions{
		AccessKey: p.access, SecretKey: p.secret, Location: "us-east-1", RoleARN: "arn:aws:iam::" + account + ":role/reader", RoleSessionName: "test",
	})
	require.NoError(t, err)
	s3, err := minio.New(c.srv.S3, &minio.Options{Creds: creds, Region: "us-east-1"})
	require.NoError(t, err)
	require.Equal(t, "AccessDenied", codeOrText(s3.RemoveBucket(ctx, "bucket")))
	url, err := s3.PresignedGetObject(ctx, "bucket", "key", time.Minute, nil)
	require.NoError(t, err)
	res, err := http.Get(url.String())
	require.NoError(t, err)
	defer res.Body.Close()
	require.Equal(t, http.StatusOK, res.StatusCode)
	session, err := creds.GetWithContext(nil)
	require.NoError(t, err)
	return session
}

// readFilesBelow returns the content of each file by its relative path, without the zeros of preallocated space.
func readFilesBelow(t *testing.T, root string) map[string][]byte {
	files := map[string][]byte{}
	require.NoError(t, fs.WalkDir(os.DirFS(root), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(root, path))
		if filepath.Dir(path) != "." {
			content = bytes.Clone(bytes.TrimRight(content, "\x00"))
		}
		files[path] = content
		return err
	}))
	return files
}

func backupBody(t *testing.T, file []byte) []byte {
	_, compressed, _ := bytes.Cut(file, []byte("\n"))
	z, err := gzip.NewReader(bytes.NewReader(compressed))
	require.NoError(t, err)
	body, err := io.ReadAll(z)
	require.NoError(t, err)
	return body
}

// requireNone looks for secrets as they are, in hex and in base64.
func requireNone(t *testing.T, place string, content []byte, secrets ...string) {
	t.Helper()
	for i, s := range secrets {
		for _, form := range []string{s, hex.EncodeToString([]byte(s)), base64.StdEncoding.EncodeToString([]byte(s[:len(s)/3*3]))} {
			require.False(t, bytes.Contains(content, []byte(form)), "%s has secret %d", place, i)
		}
	}
}
