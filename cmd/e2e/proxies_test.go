package e2e

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
)

// proxySite describes a reverse proxy. With tls, dir has the files crt and key.
type proxySite struct {
	dir, addr, upstream string
	tls                 bool
}

// proxyArgs writes a proxy's configuration around the lines in docs/networking.md, and returns its arguments.
type proxyArgs func(*testing.T, proxySite) []string

func caddyArgs(t *testing.T, s proxySite) []string {
	const options = "{\n admin off\n auto_https off\n ocsp_stapling off\n persist_config off\n default_bind 127.0.0.1\n}\n"
	head := "http://" + s.addr + " {"
	if s.tls {
		head = fmt.Sprintf("https://%s {\n tls %[2]s/crt %[2]s/key", s.addr, s.dir)
	}
	site := replaced(t, documented(t, "docs/networking.md", "Caddy"), "127.0.0.1:9000", s.upstream)
	return []string{"run", "--config", writeText(t, s.dir, "Caddyfile", options+replaced(t, site, "s3.example.com {", head))}
}

func nginxArgs(t *testing.T, s proxySite) []string {
	listen := s.addr
	if s.tls {
		listen += " ssl; ssl_certificate crt; ssl_certificate_key key"
	}
	conf := fmt.Sprintf(`daemon off; master_process off; pid pid; error_log stderr;
events {}
http {
  access_log off;
  client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path f; uwsgi_temp_path u; scgi_temp_path s;
  server {
    listen %s;
    %s
    location / { proxy_pass http://%s; }
  }
}
`, listen, documented(t, "docs/networking.md", "nginx"), s.upstream)
	return []string{"-p", s.dir, "-e", "stderr", "-c", writeText(t, s.dir, "nginx.conf", conf)}
}

// behind starts a proxy, and returns the way to the server through it.
func (f front) behind(t *testing.T, program string, args proxyArgs, scheme string) front {
	addr, err := harness.FreeAddr()
	require.NoError(t, err)
	site, log := proxySite{dir: t.TempDir(), addr: addr, upstream: f.srv.S3, tls: scheme == "https"}, &harness.Log{}
	if site.tls {
		output(t, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=proxy",
			"-addext", "subjectAltName=IP:127.0.0.1", "-out", filepath.Join(site.dir, "crt"), "-keyout", filepath.Join(site.dir, "key"))
	}
	cmd := exec.CommandContext(t.Context(), filepath.Join(clients, "bin", program), args(t, site)...)
	cmd.Env, cmd.Stdout, cmd.Stderr = []string{"HOME=" + site.dir}, log, log
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // the end of the test has killed it
		if t.Failed() {
			t.Logf("%s log:\n%s", program, log)
		}
	})
	require.NoError(t, harness.Poll(t.Context(), program+" to listen", time.Minute, func(context.Context) error {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			return err
		}
		return conn.Close()
	}))
	return front{name: program + "-" + scheme, endpoint: scheme + "://" + addr, srv: f.srv, insecure: site.tls}
}

// checkProxy runs a session of the aws CLI through a proxy. Only over TLS does the CLI send chunked bodies with trailers.
func (f front) checkProxy(t *testing.T, program string, args proxyArgs) {
	needClients(t, program)
	for _, scheme := range []string{"http", "https"} {
		t.Run(scheme, func(t *testing.T) {
			f := f.behind(t, program, args, scheme)
			bucket, tree, down := "s3://"+f.name, oddTree(t, 30*mib), t.TempDir()
			f.aws(t, "s3", "mb", bucket)
			f.aws(t, "s3", "sync", tree, bucket+"/tree")
			f.aws(t, "s3", "sync", bucket+"/tree", bucket+"/copy")
			f.holdsTree(t, f.name, "copy/", tree)
			f.aws(t, "s3", "sync", bucket+"/copy", down)
			sameTree(t, tree, down)
			f.checkProxyChangesNothing(t, f.name)
			f.aws(t, "s3", "rb", "--force", bucket)
		})
	}
}

// checkProxyChangesNothing reads an object whose path a proxy might clean, and whose body it might unpack.
func (f front) checkProxyChangesNothing(t *testing.T, bucket string) {
	const key = "a//b/./c/../d e+f%2F.gz"
	packed, got := randomFile(t, 1000), filepath.Join(t.TempDir(), "got")
	output(t, "gzip", packed)
	packed += ".gz"
	f.aws(t, "s3api", "put-object", "--bucket", bucket, "--key", key, "--body", packed, "--content-encoding", "gzip")
	fetched(t, clientOf(t, f.srv), bucket, key, packed)

	// Regression: nginx took large headers for a failure of the server.
	f.aws(t, "s3api", "get-object", "--bucket", bucket, "--key", key, "--response-content-disposition", strings.Repeat("a", 6000), got)
	sameFile(t, packed, got)

	curl := func(args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "curl", append([]string{"-sSfk", "--path-as-is", "-o", got}, args...)...)
		cmd.Env = f.env(t)
		_, err := harness.Output(cmd)
		require.NoError(t, err)
	}
	for parameter, settings := range map[string]string{"AWSAccessKeyId=": "", "X-Amz-Signature=": "s3 =\n  signature_version = s3v4\n"} {
		config := writeText(t, t.TempDir(), "config", "[default]\n"+settings)
		url := f.command(t, append(f.env(t), "AWS_CONFIG_FILE="+config), "aws", "--endpoint-url", f.endpoint, "s3", "presign", bucket+"/"+key)
		require.Contains(t, url, parameter)
		curl(strings.TrimSpace(url))
		sameFile(t, packed, got)
	}

	// Some clients sign the length of a GET, and Caddy drops that header.
	curl("--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f.srv.AccessKey+":"+f.srv.SecretKey,
		"-H", "Content-Length: 0", "-H", "X-Amz-Content-Sha256: UNSIGNED-PAYLOAD", f.endpoint+"/"+bucket+"/tree/plain")
	require.Equal(t, "content of plain", readText(t, got))
}
