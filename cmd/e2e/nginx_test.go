package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"

	"github.com/stretchr/testify/require"
)

// TestBehindNginx runs a session through nginx with the settings that docs/networking.md recommends.
func TestBehindNginx(t *testing.T) {
	longtest.Skip(t)
	needClients(t, "aws")
	nginx, err := exec.LookPath("nginx")
	if err != nil {
		nginx = "/usr/sbin/nginx"
	}
	if _, err := os.Stat(nginx); err != nil {
		if required {
			t.Fatal("nginx is not installed")
		}
		t.Skip("nginx is not installed")
	}
	srv := serve(t, false, "--trusted-proxies", "127.0.0.1/32")
	addr := startNginx(t, nginx, srv.S3)
	f := front{name: "nginx", endpoint: "http://" + addr, srv: srv}
	f.aws(t, "s3", "mb", "s3://proxied")
	tree := goSource(t, "net")
	f.aws(t, "s3", "sync", "--only-show-errors", tree, "s3://proxied/net")
	big := randomFile(t, 30<<20)
	f.aws(t, "s3", "cp", "--only-show-errors", big, "s3://proxied/with space+plus/big")
	down := t.TempDir()
	f.aws(t, "s3", "sync", "--only-show-errors", "s3://proxied/net", filepath.Join(down, "net"))
	f.aws(t, "s3", "cp", "--only-show-errors", "s3://proxied/with space+plus/big", filepath.Join(down, "big"))
	sameTree(t, tree, filepath.Join(down, "net"))
	sameFile(t, big, filepath.Join(down, "big"))
	// Regression: nginx took large headers for a failure of the server.
	f.aws(t, "s3api", "get-object", "--bucket", "proxied", "--key", "net/net.go", "--response-content-disposition", strings.Repeat("a", 6000), filepath.Join(down, "one"))
	f.aws(t, "s3", "rb", "--force", "s3://proxied")
}

func startNginx(t *testing.T, nginx, upstream string) string {
	t.Helper()
	addr, err := harness.FreeAddr()
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.Chmod(dir, 0o755))
	conf := fmt.Sprintf(`daemon off; master_process off; pid %[1]s/pid; error_log %[1]s/error.log;
events {}
http {
  access_log off;
  client_body_temp_path %[1]s/body; proxy_temp_path %[1]s/proxy;
  fastcgi_temp_path %[1]s/f; uwsgi_temp_path %[1]s/u; scgi_temp_path %[1]s/s;
  server {
    listen %[2]s;
    %[4]s
    location / { proxy_pass http://%[3]s; }
  }
}
`, dir, addr, upstream, documentedNginxSettings(t))
	path := filepath.Join(dir, "nginx.conf")
	require.NoError(t, os.WriteFile(path, []byte(conf), 0o644))
	cmd := exec.Command(nginx, "-c", path, "-e", filepath.Join(dir, "error.log"))
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	require.Eventually(t, func() bool {
		return exec.Command("curl", "-s", "-o", "/dev/null", "http://"+addr+"/").Run() == nil
	}, time.Minute, 20*time.Millisecond)
	return addr
}

// documentedNginxSettings returns the block for nginx in docs/networking.md.
func documentedNginxSettings(t *testing.T) string {
	text, err := os.ReadFile("../../docs/networking.md")
	require.NoError(t, err)
	_, rest, found := strings.Cut(string(text), "```nginx\n")
	require.True(t, found)
	settings, _, _ := strings.Cut(rest, "```")
	return settings
}
