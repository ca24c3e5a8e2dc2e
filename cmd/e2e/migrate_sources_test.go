package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
)

// foreignStore is another S3 server on loopback.
type foreignStore struct {
	s3Side
	t            *testing.T
	program, dir string
	env          []string
	log          harness.Log
	// kill ends the process that was started last.
	kill func()
}

func newForeignStore(t *testing.T, program string) *foreignStore {
	longtest.Skip(t)
	if _, err := exec.LookPath(program); err != nil && os.Getenv("CATENA_E2E_SOURCES") == "" {
		t.Skipf("%s is not installed (see .ci/long migrate)", program)
	}
	s := &foreignStore{t: t, program: program, dir: t.TempDir()}
	s.s3Side = s3Side{addr: "127.0.0.1:" + s.freePort(), region: "us-east-1"}
	s.access, s.secret = "GK"+strings.Repeat("1", 24), strings.Repeat("2", 64) // Garage requires these forms
	return s
}

func (s *foreignStore) freePort() string {
	addr, err := harness.FreeAddr()
	require.NoError(s.t, err)
	return strings.TrimPrefix(addr, "127.0.0.1:")
}

func (s *foreignStore) command(line string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), s.program, strings.Fields(line)...)
	cmd.Dir, cmd.Env = s.dir, append([]string{"HOME=" + s.dir, "AWS_EC2_METADATA_DISABLED=true"}, s.env...)
	return cmd
}

func (s *foreignStore) start(line string) {
	cmd := s.command(line)
	cmd.Stdout, cmd.Stderr = &s.log, &s.log
	require.NoError(s.t, cmd.Start())
	s.kill = sync.OnceFunc(func() {
		_ = cmd.Process.Kill() // the end of the test may have done it
		_ = cmd.Wait()
	})
	s.t.Cleanup(s.kill)
}

func (s *foreignStore) poll(check func() error) {
	require.NoError(s.t, harness.Poll(s.t.Context(), s.program, 2*time.Minute, func(context.Context) error { return check() }), "%s", &s.log)
}

func (s *foreignStore) awaitReady() {
	s.poll(func() error {
		_, _, err := s.try("GET", "", "", "")
		return err
	})
}

func (s *foreignStore) rig() *moveRig {
	s.awaitReady()
	return newMoveRig(s.t, s.s3Side, serveKillable(s.t, harness.Options{}))
}

// fillPages writes more than two pages. The keys around the ends of the pages are those that SeaweedFS's own paging skips.
func (s s3Side) fillPages(t *testing.T, bucket string) []string {
	keys := []string{"a-1/x", "a.txt", "k", "z"}
	for i := range 1100 {
		keys = append(keys, fmt.Sprint("a/", i), fmt.Sprint("k-", i))
	}
	s.putAll(t, bucket, keys)
	return keys
}

// putAll writes each key as its own body. A folder stays empty.
func (s s3Side) putAll(t *testing.T, bucket string, keys []string) {
	var g errgroup.Group
	g.SetLimit(8)
	for _, key := range keys {
		g.Go(func() error {
			body := key
			if strings.HasSuffix(key, "/") {
				body = ""
			}
			_, _, err := s.try("PUT", bucket+"/"+key, "", body)
			return err
		})
	}
	require.NoError(t, g.Wait())
}

func (m *moveRig) requireKeys(t *testing.T, bucket string, want []string) {
	t.Helper()
	require.Equal(t, slices.Sorted(slices.Values(want)), m.to.keysOf(t, bucket))
}

// keysOf returns the key of each version, as an ordinary client lists them.
func (s s3Side) keysOf(t *testing.T, bucket string) (keys []string) {
	for o := range s.sdk(t).ListObjectsIter(t.Context(), bucket, minio.ListObjectsOptions{Recursive: true, WithVersions: true}) {
		require.NoError(t, o.Err)
		keys = append(keys, o.Key)
	}
	return keys
}

func (m *moveRig) requireCustomerKeyIsNamed(t *testing.T) {
	m.from.put(t, "secret", "")
	options := minio.PutObjectOptions{ServerSideEncryption: encrypt.DefaultPBKDF([]byte("a"), []byte("b")), DisableContentSha256: true}
	_, err := m.from.sdk(t).Client.PutObject(t.Context(), "secret", "sealed", strings.NewReader("x"), 1, options)
	require.NoError(t, err)
	m.run(t, "FROM secret --dry-run", 1, `"sealed"`, "SSE-C")
	m.run(t, "FROM secret", 1, `"sealed"`, "SSE-C")
}

func startSeaweedFS(t *testing.T) *foreignStore {
	s := newForeignStore(t, "weed")
	s.env = []string{"AWS_ACCESS_KEY_ID=" + s.access, "AWS_SECRET_ACCESS_KEY=" + s.secret}
	line := "server -dir . -ip 127.0.0.1 -master.telemetry=false -master.raftHashicorp -master.volumeSizeLimitMB 64 -volume.max 100 " +
		"-filer.localSocket filer.sock -s3 -s3.localSocket s3.sock -s3.port.iceberg 0 -s3.port " + strings.TrimPrefix(s.addr, "127.0.0.1:")
	for flag := range strings.FieldsSeq("master.port master.port.grpc volume.port volume.port.grpc filer.port filer.port.grpc s3.port.grpc") {
		line += " -" + flag + " " + s.freePort()
	}
	s.start(line)
	return s
}

func TestMigrateFromSeaweedFS(t *testing.T) {
	s := startSeaweedFS(t)
	m := s.rig()
	m.from.hidesLockedDates, m.to.hidesLockedDates = true, true
	m.moveEverything(t, true)

	s.put(t, "pages", "")
	keys := s.fillPages(t, "pages")
	require.NoError(t, s.sdk(t).EnableVersioning(t.Context(), "pages"))
	for _, key := range []string{"a.txt", "k"} { // only the listing of versions shows these now
		s.put(t, "pages/"+key, "second")
		s.do(t, "DELETE", "pages/"+key, "", "")
		keys = append(keys, key, key)
	}
	m.run(t, "FROM", 0, switchOffAdvice)
	m.requireKeys(t, "pages", keys)
	m.requireCustomerKeyIsNamed(t)
}

func startGarage(t *testing.T) *foreignStore {
	s := newForeignStore(t, "garage")
	s.region, s.env = "garage", []string{"GARAGE_CONFIG_FILE=garage.toml"}
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "garage.toml"), fmt.Appendf(nil, `
		metadata_dir = "meta"
		data_dir = "data"
		db_engine = "sqlite"
		replication_factor = 1
		rpc_bind_addr = "127.0.0.1:%[1]s"
		rpc_public_addr = "127.0.0.1:%[1]s"
		rpc_secret = %q
		s3_api = { s3_region = "garage", api_bind_addr = %q }`, s.freePort(), s.secret, s.addr), 0o600))
	s.start("server")
	garage := func(line string) (out string) {
		s.poll(func() (err error) {
			out, err = harness.Output(s.command(line))
			return err
		})
		return out
	}
	garage("layout assign -z a -c 1G " + garage("node id -q")[:16])
	garage("layout apply --version 1")
	garage("key import --yes " + s.access + " " + s.secret)
	garage("key allow --create-bucket " + s.access)
	return s
}

func TestMigrateFromGarage(t *testing.T) {
	s := startGarage(t)
	m := s.rig()
	m.moveEverything(t, false)

	s.put(t, "pages", "")
	keys := s.fillPages(t, "pages")
	m.run(t, "FROM", 0, switchOffAdvice)
	m.requireKeys(t, "pages", keys)
	m.requireCustomerKeyIsNamed(t)
	s.put(t, "secret/../outside", "x")
	m.run(t, "FROM secret --dry-run", 1, `"../outside"`)
	m.run(t, "finish", 1, `"../outside"`, "stay closed")
}

// startRegionalMinIO starts a MinIO with a KMS, and a region of its own.
func startRegionalMinIO(t *testing.T) *foreignStore {
	s := newForeignStore(t, "minio")
	s.env = []string{"MINIO_UPDATE=off", "MINIO_CI_CD=1", "MINIO_BROWSER=off", "MINIO_ROOT_USER=" + s.access, "MINIO_ROOT_PASSWORD=" + s.secret,
		"MINIO_SITE_REGION=eu-x", "MINIO_KMS_SECRET_KEY=old-key:" + strings.Repeat("A", 43) + "="}
	s.region = "eu-x"
	s.start("server data --address " + s.addr)
	return s
}

func TestMigrateObjectsOfMinIO(t *testing.T) {
	s := startRegionalMinIO(t)
	m := s.rig()
	m.moveEverything(t, true)

	s.put(t, "special", "")
	require.NoError(t, s.sdk(t).EnableVersioning(t.Context(), "special"))
	s.put(t, "special/folder/", "")
	s.put(t, "special/no-xml", "x", "X-Amz-Meta-A+b", "ü", "X-Amz-Meta-Empty", "")
	s.put(t, "special/kms", "x", "X-Amz-Server-Side-Encryption", "aws:kms")
	s.putParts(t, "special/kms-parts", "X-Amz-Server-Side-Encryption", "aws:kms")
	m.run(t, "FROM", 0, switchOffAdvice)
	m.requireSame(t, "special")

	s.put(t, "pages", "")
	keys := s.fillPages(t, "pages")
	var requests, censuses atomic.Int64
	m.inject(t, func(res *http.Response) {
		if u := res.Request.URL; strings.HasPrefix(u.Path, "/pages/") && u.Path != "/pages/" {
			requests.Add(1)
		} else if u.Query().Has("list-type") && strings.HasPrefix(u.Path, "/pages") {
			censuses.Add(1)
		}
	})
	m.catchUp(t, "pages")
	s.put(t, "pages/k-last", "x")
	censuses.Store(0)
	m.run(t, "finish", 0, switchOffAdvice)
	m.requireKeys(t, "pages", append(keys, "k-last"))
	require.InDelta(t, len(keys), requests.Load(), 50, "one request for each object")
	require.EqualValues(t, 1, censuses.Load(), "one whole pass while the writers pause")
}
