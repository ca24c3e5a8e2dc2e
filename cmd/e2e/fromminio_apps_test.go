package e2e

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/chain/transport/retry"
	"catena/cmd/internal/rig/process/harness"
)

// minioApps are the programs that use one address before and after a migration, each with a key from MinIO.
type minioApps struct {
	t         *testing.T
	store     mcStore
	s3        *minio.Client
	tree      string
	registry  registry
	layer     []byte
	locked    string // a version of vault/report
	presigned string
}

func pairOf(name string) printedPair { return printedPair{name, name + "-secret"} }

func rcloneRemote(name, endpoint string, keys printedPair) (env []string) {
	for _, option := range []string{"TYPE=s3", "PROVIDER=Minio", "ENDPOINT=" + endpoint, "ACCESS_KEY_ID=" + keys.access, "SECRET_ACCESS_KEY=" + keys.secret} {
		env = append(env, "RCLONE_CONFIG_"+strings.ToUpper(name)+"_"+option)
	}
	return env
}

func fillMinIO(t *testing.T, s mcStore) *minioApps {
	for _, bucket := range []string{"backups", "images"} {
		writeText(t, s.home, bucket+".json", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::`+bucket+`/*"}]}`)
	}
	for line := range strings.Lines(`mb s/backups s/images s/photos s/sealed s/paused
		mb --with-lock s/vault
		retention set --default governance 1d s/vault
		ilm rule add s/vault --noncurrent-expire-days 30
		encrypt set sse-kms main-key s/sealed
		anonymous set download s/photos
		quota set s/backups --size 1GiB
		admin user add s app app-secret
		admin policy attach s readwrite --user app
		admin user add s restic restic-secret
		admin policy create s backups backups.json
		admin group add s hosts restic
		admin policy attach s backups --group hosts
		admin user svcacct add s admin --access-key registry --secret-key registry-secret --policy images.json
		admin user svcacct add s app --access-key sync --secret-key sync-secret
		admin user svcacct add s app --access-key leaked --secret-key leaked-secret`) {
		s.mc(line)
	}
	c, err := minio.New(strings.TrimPrefix(s.url, "http://"), &minio.Options{Creds: credentials.NewStaticV4("app", "app-secret", ""), TrailingHeaders: true})
	require.NoError(t, err)
	a := &minioApps{t: t, store: s, s3: c, tree: oddTree(t, 9*mib), layer: []byte(readText(t, randomFile(t, 6*mib)))}
	a.registry = startRegistry(t, s.url, "registry", "registry-secret", "images")
	a.registry.push(t, "first", a.layer)
	a.restic("init")
	a.restic("backup", goSource(t, "fmt"))
	require.Regexp(t, "(?s)upload: .*Copied", a.sync())
	a.putSamples()
	return a
}

func (a *minioApps) put(bucket, key, body string, o minio.PutObjectOptions) (version string) {
	a.t.Helper()
	o.PartSize = 5 * mib
	info, err := a.s3.PutObject(a.t.Context(), bucket, key, strings.NewReader(body), int64(len(body)), o)
	require.NoError(a.t, err, key)
	return info.VersionID
}

func (a *minioApps) putSamples() {
	t, ctx, plain := a.t, a.t.Context(), minio.PutObjectOptions{}
	a.locked = a.put("vault", "report", "first", minio.PutObjectOptions{
		Mode: minio.Compliance, RetainUntilDate: time.Now().Add(48 * time.Hour), UserTags: map[string]string{"a b": "c+d"},
		UserMetadata: map[string]string{"Author": "ann"}, ContentType: "text/plain", CacheControl: "no-store", ContentDisposition: "inline",
	})
	a.store.send(a.store.root, "DELETE /vault/report")
	a.put("vault", "report", "second", minio.PutObjectOptions{LegalHold: minio.LegalHoldEnabled})
	for _, key := range []string{"folder/", " spaces ", "a+b %2F", "tab\tline\n", "\x01", "日本/😀", `<&>"'`, "dir-x", "dir/x", "dir0", strings.Repeat("long/", 200) + "x"} {
		a.put("vault", key, strings.TrimSuffix(key, "folder/"), plain)
	}
	named, err := encrypt.NewSSEKMS("main-key", nil)
	require.NoError(t, err)
	for _, body := range []string{"small", string(a.layer)} {
		for name, o := range map[string]minio.PutObjectOptions{
			"crc32c": {Checksum: minio.ChecksumCRC32C}, "sha256": {Checksum: minio.ChecksumSHA256}, "full": {Checksum: minio.ChecksumFullObjectCRC32},
			"sse-s3": {ServerSideEncryption: encrypt.NewSSE()}, "sse-kms": {ServerSideEncryption: named},
		} {
			a.put("vault", name, body, o)
		}
	}
	a.put("sealed", "by-default", "secret", plain)
	a.put("paused", "k", "unversioned", plain)
	require.NoError(t, a.s3.EnableVersioning(ctx, "paused"))
	a.put("paused", "k", "versioned", plain)
	require.NoError(t, a.s3.SuspendVersioning(ctx, "paused"))
	u, err := a.s3.PresignedGetObject(ctx, "vault", "report", 24*time.Hour, url.Values{"versionId": {a.locked}})
	require.NoError(t, err)
	a.presigned = u.String()
}

func (a *minioApps) client(user, program string, args ...string) string {
	a.t.Helper()
	keys := pairOf(user)
	f := front{srv: &harness.Server{Options: harness.Options{AccessKey: keys.access, SecretKey: keys.secret}}}
	env := append(f.env(a.t), "RESTIC_PASSWORD=x", "RESTIC_REPOSITORY=s3:"+a.store.url+"/backups")
	return f.command(a.t, append(env, rcloneRemote("store", a.store.url, keys)...), program, args...)
}

func (a *minioApps) restic(args ...string) string { return a.client("restic", "restic", args...) }

// sync returns the lines in which the aws CLI and rclone report changes.
func (a *minioApps) sync() string {
	log := filepath.Join(a.t.TempDir(), "log")
	out := a.client("sync", "aws", "--endpoint-url", a.store.url, "s3", "sync", "--delete", "--no-progress", a.tree, "s3://photos/aws")
	out += a.client("sync", "aws", "--endpoint-url", a.store.url, "s3", "sync", "s3://photos/aws", filepath.Join(a.store.home, "copy"), "--no-progress")
	a.client("sync", "rclone", "sync", "-v", "--stats=0", "--log-file", log, "--s3-upload-cutoff=5M", a.tree, "store:photos/rclone")
	return out + strings.Join(regexp.MustCompile(`.*(Copied|Deleted|Updated).*\n`).FindAllString(readText(a.t, log), -1), "")
}

// keepWriting overwrites and deletes keys until the returned function is called.
func (a *minioApps) keepWriting() (stop func()) {
	ctx, cancel := context.WithCancel(a.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; retry.Pause(ctx, 100*time.Millisecond); i++ {
			path := fmt.Sprintf("/%s/busy/%d", []string{"photos", "vault", "paused"}[i%3], i%7)
			probe := fmt.Sprint("PUT ", path, " ", i)
			if i%5 == 0 {
				probe = "DELETE " + path
			}
			if status, body, err := a.store.try(pairOf("app"), probe); ctx.Err() == nil {
				assert.True(a.t, err == nil && status < 300, "%s: %v %s", probe, err, body)
			}
		}
	}()
	stop = func() { cancel(); <-done }
	a.t.Cleanup(stop)
	return stop
}

// work makes each program add and delete objects.
func (a *minioApps) work() {
	require.NoError(a.t, os.Rename(filepath.Join(a.tree, "plain"), filepath.Join(a.tree, "renamed")))
	a.restic("backup", a.tree)
	a.restic("forget", "--group-by=", "--keep-last=1", "--prune")
	a.registry.push(a.t, "second", a.layer[1:])
	require.Contains(a.t, a.sync(), "renamed")
}

// changeAttributes makes changes that a plain listing does not show.
func (a *minioApps) changeAttributes() {
	a.store.mc("tag set s/vault/report late=yes --version-id " + a.locked)
	a.store.mc("legalhold clear s/vault/report")
	a.store.mc("legalhold set s/vault/dir-x")
	a.store.mc("retention set governance 9d s/vault/dir0")
}

// describe returns what a client sees of each version, by key and position.
func (a *minioApps) describe() map[string]string {
	all := map[string]string{}
	for bucket := range strings.FieldsSeq("backups images photos sealed paused vault") {
		count := map[string]int{}
		for v := range a.s3.ListObjects(a.t.Context(), bucket, minio.ListObjectsOptions{Recursive: true, WithVersions: true}) {
			require.NoError(a.t, v.Err)
			text := fmt.Sprintln(v.VersionID, v.LastModified, v.IsLatest, v.IsDeleteMarker)
			if count[v.Key]++; !v.IsDeleteMarker {
				text += a.describeVersion(bucket, v)
			}
			all[fmt.Sprintf("%s/%s#%d", bucket, v.Key, count[v.Key])] = text
		}
	}
	return all
}

func (a *minioApps) describeVersion(bucket string, v minio.ObjectInfo) string {
	t, ctx := a.t, a.t.Context()
	body, info, h, err := minio.Core{Client: a.s3}.GetObject(ctx, bucket, v.Key, minio.GetObjectOptions{VersionID: v.VersionID, Checksum: true})
	require.NoError(t, err, v.Key)
	defer body.Close()
	content, err := io.ReadAll(body)
	require.NoError(t, err, v.Key)
	until, _ := time.Parse(time.RFC3339, h.Get("X-Amz-Object-Lock-Retain-Until-Date")) // zero without a retention
	isHeld := h.Get("X-Amz-Object-Lock-Legal-Hold") == "ON"                            // only MinIO reports a cleared hold
	text := fmt.Sprintf("%s %d %x %v %v %v", v.ETag, v.Size, sha256.Sum256(content), info.UserMetadata, until, isHeld)
	for name := range strings.FieldsSeq(`ETag Last-Modified Content-Type Cache-Control Content-Disposition X-Amz-Server-Side-Encryption
		X-Amz-Object-Lock-Mode X-Amz-Checksum-Crc32 X-Amz-Checksum-Crc32c X-Amz-Checksum-Sha256`) {
		text += "|" + h.Get(name)
	}
	if info.UserTagCount > 0 {
		tags, err := a.s3.GetObjectTagging(ctx, bucket, v.Key, minio.GetObjectTaggingOptions{VersionID: v.VersionID})
		require.NoError(t, err)
		text += tags.String()
	}
	if strings.Contains(v.ETag, "-") {
		part, err := a.s3.StatObject(ctx, bucket, v.Key, minio.StatObjectOptions{VersionID: v.VersionID, PartNumber: 1})
		require.NoError(t, err)
		text += fmt.Sprint(" first part: ", part.Size)
	}
	return text
}

// check requires that each program finds its data, and can go on.
func (a *minioApps) check() {
	t, s := a.t, a.store
	require.Contains(t, a.restic("check", "--read-data"), "no errors were found")
	a.restic("backup", goSource(t, "sort"))
	require.Empty(t, a.sync())
	a.registry.push(t, "third", a.layer[2:])
	for i, name := range []string{"first", "second", "third"} {
		require.Equal(t, sha256.Sum256(a.layer[i:]), sha256.Sum256(a.registry.pull(t, name)))
	}
	res, err := http.Get(a.presigned)
	require.NoError(t, err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	require.Equal(t, "Catena first", res.Header.Get("Server")+" "+string(body))

	require.Error(t, a.s3.RemoveObject(t.Context(), "vault", "report", minio.RemoveObjectOptions{VersionID: a.locked, GovernanceBypass: true}))
	require.True(t, s.accepts(printedPair{}, "GET /photos/aws/renamed"))
	for _, name := range []string{"restic", "registry", "leaked"} {
		require.False(t, s.accepts(pairOf(name), "GET /vault"), name)
	}
	a.put("sealed", "later", "secret", minio.PutObjectOptions{})
	for line, want := range map[string]string{
		"stat s/sealed/later": "main-key", "stat s/sealed/by-default": "main-key", "quota info s/backups": "1073741824",
		"retention info --default s/vault": "GOVERNANCE", "ilm rule list s/vault": ":30", "version info s/paused": "Suspended", "anonymous get s/photos": "download",
	} {
		require.Contains(t, s.mc("--json "+line), want)
	}
}
