package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
)

// TestAWSCLIWebsite follows docs/websites.md, over TLS.
func TestAWSCLIWebsite(t *testing.T) {
	t.Parallel()
	needClients(t, "aws")
	listener, err := harness.FreeAddr()
	require.NoError(t, err)
	srv := serve(t, true, "--website-address", listener, "--website-domain", "Sites.Test", "--buckets", "blog:read")
	f := front{endpoint: srv.Endpoint(), srv: srv, insecure: true}
	visit := func(path string) string {
		out, err := harness.Output(exec.Command("curl", "-sSkL", "--noproxy", "*", "--connect-to", "::"+listener,
			"-w", " %{http_code} %{content_type}", "https://blog.sites.test/"+path))
		require.NoError(t, err)
		return out
	}
	site := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(site, "posts"), 0o700))
	for _, name := range []string{"index.html", "404.html", "posts/index.html"} {
		require.NoError(t, os.WriteFile(filepath.Join(site, name), []byte(name), 0o600))
	}
	f.aws(t, "s3", "sync", site, "s3://blog")
	f.aws(t, "s3", "website", "s3://blog", "--index-document", "index.html", "--error-document", "404.html")
	require.Equal(t, "index.html 200 text/html", visit(""))
	require.Equal(t, "posts/index.html 200 text/html", visit("posts"))
	require.Equal(t, "404.html 404 text/html", visit("news/"))

	const setting = `{"IndexDocument": {"Suffix": "index.html"}, "RoutingRules": [
		{"Condition": {"KeyPrefixEquals": "news/"}, "Redirect": {"ReplaceKeyPrefixWith": "posts/", "HostName": "blog.sites.test"}},
		{"Condition": {"KeyPrefixEquals": "v1/", "HttpErrorCodeReturnedEquals": "404"},
		 "Redirect": {"ReplaceKeyPrefixWith": "", "Protocol": "https", "HttpRedirectCode": "302"}}]}`
	f.aws(t, "s3api", "put-bucket-website", "--bucket", "blog", "--website-configuration", setting)
	require.JSONEq(t, setting, f.aws(t, "s3api", "get-bucket-website", "--bucket", "blog"))
	require.Equal(t, "posts/index.html 200 text/html", visit("v1/news/"))
	f.aws(t, "s3api", "delete-bucket-website", "--bucket", "blog")
	require.Contains(t, visit(""), "is not a website")
}
