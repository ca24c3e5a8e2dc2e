package containers

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
)

// An idiom says what a file in testdata must achieve. Its service store publishes S3 at port 9000. Its optional service
// setup must succeed. By default, the file creates the bucket files, keeps it private, and keeps its objects through `down`.
type idiom struct {
	file string
	// keys is "ACCESS:SECRET". The default is the pair in keys.env.
	keys string
	// keptThrough is the worst event that the objects survive.
	keptThrough event

	hasNoBucket, isPublic, hasTLS, hasConsole bool
}

type event int

const (
	down event = iota
	kill
	nothing
)

const (
	defaultKeys = "minioadmin:minioadmin"
	ownKeys     = "MINIO_ROOT_USER=admin\nMINIO_ROOT_PASSWORD=change-me-now\n"
)

var idioms = []idiom{
	{file: "mkdir-before-start"},
	{file: "directory-of-root", hasNoBucket: true, hasConsole: true},
	{file: "wait-loop", isPublic: true, keptThrough: kill},
	{file: "default-password", keys: defaultKeys},
	{file: "secrets", isPublic: true},
	{file: "users-and-files", keys: "app:app-password"},
	{file: "client-as-command"},
	{file: "aliases-in-home"},
	{file: "server-in-background"},
	{file: "folder-while-running"},
	{file: "certs-dir", keys: defaultKeys, hasNoBucket: true, hasTLS: true, keptThrough: kill},
	{file: "certs-in-home", hasTLS: true},
	{file: "no-command", isPublic: true, hasConsole: true},
	{file: "own-user", hasNoBucket: true},
	{file: "user-by-variables", hasNoBucket: true},
	{file: "in-memory", keptThrough: nothing},
}

func TestIdioms(t *testing.T) {
	for _, idiom := range idioms {
		t.Run(idiom.file, idiom.run)
	}
}

func (i idiom) run(t *testing.T) {
	p := newProject(t, filepath.Join("testdata", i.file+".yaml"))
	app := i.prepare(p)
	p.start()
	if i.hasNoBucket {
		app.makeBucket("files")
	}
	app.put("files", "first")
	if !i.hasTLS {
		isPublic := p.anonymousStatus("GET", "http://127.0.0.1:9000/files/first") == http.StatusOK
		require.Equal(t, i.isPublic, isPublic)
	}
	if i.hasConsole {
		require.Equal(t, http.StatusOK, p.anonymousStatus("GET", "http://127.0.0.1:9001/"))
	}

	p.compose("kill", "store")
	p.compose("start", "store")
	app.put("files", "second")
	if i.keptThrough == nothing {
		return
	}
	app.check("files", "first", "second")

	p.compose("down", "--timeout", "2")
	p.start()
	if i.keptThrough == down {
		app.check("files", "first", "second")
	} else if i.hasNoBucket {
		app.makeBucket("files")
	}
	app.put("files", "third")
}

// prepare creates the files that the idioms mount, and returns an application with the idiom's keys.
func (i idiom) prepare(p *project) application {
	p.write("keys.env", ownKeys)
	p.write("password.txt", "change-me-now\n")
	mine := filepath.Join(p.dir, "mine")
	require.NoError(p.t, os.Mkdir(mine, 0o755))
	require.NoError(p.t, os.Chown(mine, 1000, 1000))

	var transport http.RoundTripper
	if i.hasTLS {
		transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: p.createCertificate()}}
	}
	access, secret, isGiven := strings.Cut(i.keys, ":")
	if !isGiven {
		access, secret = "admin", "change-me-now"
	}
	return p.connect("127.0.0.1:9000", access, secret, transport)
}

func (p *project) createCertificate() *x509.CertPool {
	dir := filepath.Join(p.dir, "certs")
	require.NoError(p.t, os.Mkdir(dir, 0o755))
	_, err := harness.RunIn(p.t.Context(), dir, "openssl", strings.Fields("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "+
		"-subj /CN=store -addext subjectAltName=IP:127.0.0.1 -keyout private.key -out public.crt")...)
	require.NoError(p.t, err)
	pem, err := os.ReadFile(filepath.Join(dir, "public.crt"))
	require.NoError(p.t, err)
	pool := x509.NewCertPool()
	require.True(p.t, pool.AppendCertsFromPEM(pem))
	return pool
}

// start starts the services of an idiom, and requires that its setup succeeds and that its health check passes.
func (p *project) start() {
	p.t.Helper()
	p.up()
	config := p.compose("config")
	if strings.Contains(config, "\n  setup:") {
		require.Equal(p.t, "0", p.awaitExit("setup"))
	}
	if strings.Contains(config, " healthcheck:") {
		p.awaitHealthy("store")
	}
}

// A file of variables can get lost. The server must not open itself to the default password then.
func TestTheDefaultPasswordReplacesNoOther(t *testing.T) {
	const warning = "well-known default"
	p := newProject(t, "testdata/directory-of-root.yaml")
	byDefault, own := p.connect("127.0.0.1:9000", "minioadmin", "minioadmin", nil), idiom{}.prepare(p)
	restart := func(variables string) {
		p.write("keys.env", variables)
		p.compose("down")
		p.up()
	}
	restart("")
	byDefault.makeBucket("files")
	byDefault.put("files", "k")
	require.Contains(t, p.compose("logs"), warning)
	require.Contains(t, p.compose("logs"), "the state directory /state is not a volume")

	for _, variables := range []string{ownKeys, ""} {
		restart(variables)
		own.check("files", "k")
		_, err := byDefault.client.ListBuckets(t.Context())
		require.Equal(t, "InvalidAccessKeyId", minio.ToErrorResponse(err).Code)
		require.NotContains(t, p.compose("logs"), warning)
	}
}

func TestClusterByURLs(t *testing.T) {
	p := newProject(t, "testdata/cluster-by-urls.yaml")
	hosts := []string{"store3", "store1", "store4", "store2"}
	first, last := p.connect("127.0.0.1:9000", "minioadmin", "minioadmin", nil), p.connect("127.0.0.1:9030", "minioadmin", "minioadmin", nil)
	p.up()
	p.awaitHealthy(hosts...)
	p.awaitRedundancy("store1", 4, "--dir", "/disk1")
	first.makeBucket("files")
	first.put("files", "first")

	p.compose("kill", "store1")
	last.put("files", "without store1")

	// The containers get other addresses and host names, and lose their state directories.
	p.compose("down")
	for _, host := range hosts {
		p.up(host)
	}
	first.check("files", "first", "without store1")
	p.awaitRedundancy("store4", 4, "--dir", "/disk1")
	p.awaitHealthy(hosts...)
}
