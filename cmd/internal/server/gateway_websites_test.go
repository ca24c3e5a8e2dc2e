package server_test

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/rig/process/harness"
)

const sitesFile = `
buckets:
  - name: blog
    versioned: true
    cors: {origins: ["https://app.test"], methods: [GET]}
    website:
      error: 404.html
      rules:
        - {prefix: news/, new-prefix: posts/}
        - {prefix: v1/, new-prefix: "", status: 302}
        - {prefix: thumbs/, on-error: 404, redirect-to: "https://resize.test", new-prefix: "make?key=", status: 307}
        - {prefix: app/, on-error: 404, new-key: index.html, status: 200}
        - {prefix: leak/, on-error: 404, new-key: drafts/index.html, status: 200}
  - {name: closed, website: {error: index.html}}
  - {name: amazon, public: true, website: {error: index.html}}
  - {name: plain, public: true, website: false}
  - {name: console, public: true, website: true}
  - {name: localhost, public: true, website: true}
  - {name: www.own.test, public: true, website: true}
  - {name: own.test, website: {redirect-to: www.own.test}}
`

const blog = "http://blog.sites.test/"

type sites struct{ *consoletest.Server }

func (s sites) get(t *testing.T, url string, headers ...string) consoletest.Page {
	return consoletest.Visit(t, s.Config.Website.Address, "GET", url, headers...)
}

func TestWebsites(t *testing.T) {
	file := filepath.Join(t.TempDir(), "sites.yaml")
	require.NoError(t, os.WriteFile(file, []byte(sitesFile), 0o600))
	address, err := harness.FreeAddr()
	require.NoError(t, err)
	s := sites{consoletest.Start(t, func(c *config.Config) {
		c.Provision, c.ConsoleURL = file, "http://console.sites.test"
		c.Website = config.Website{Address: address, Domains: []string{"sites.test"}}
	})}
	s.Call(t, "PUT", "blog?policy", `{"Statement":[
		{"Effect":"Allow","Principal":"*","Action":["s3:GetObject","s3:GetObjectTagging","s3:PutObject","s3:DeleteObject"],"Resource":"arn:aws:s3:::blog/*"},
		{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::blog/drafts/*"},
		{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::blog/*","Condition":{"StringLike":{"aws:Referer":"*other*"}}}]}`)
	for _, path := range strings.Fields(`blog/index.html blog/404.html blog/posts/index.html blog/drafts/index.html blog/thumbs/a blog/gone blog/%C3%BC%20%3F/index.html
		blog/minio/health/live closed/index.html amazon/index.html plain/index.html console/index.html localhost/index.html www.own.test/index.html`) {
		s.Call(t, "PUT", path, path, "Content-Type", "text/html")
	}
	s.Call(t, "DELETE", "blog/gone", "")
	s.Call(t, "PUT", "blog/sealed", "secret", "X-Amz-Server-Side-Encryption", "aws:kms")
	for _, path := range []string{"blog/moved", "blog/drafts/moved"} {
		s.Call(t, "PUT", path, "", "X-Amz-Website-Redirect-Location", "/posts/")
	}
	t.Run("addresses", s.testAddresses)
	t.Run("headers", s.testHeaders)
	t.Run("only anonymous reads", s.testOnlyAnonymousReads)
	t.Run("the console has other hosts", s.testConsoleHosts)
	t.Run("a visit is one request in the trace", s.testTrace)
	t.Run("large pages for many visitors", s.testLargePages)
	t.Run("changes apply at once", s.testChanges)
}

func (s sites) testAddresses(t *testing.T) {
	const errorPage = "blog/404.html"
	for address, want := range map[string]struct {
		status         int
		body, location string
	}{
		blog:                           {status: 200, body: "blog/index.html"},
		blog + "?list-type=2&%zz":      {status: 200, body: "blog/index.html"},
		blog + "index.html?tagging":    {status: 200, body: "blog/index.html"},
		blog + "posts/?versionId=null": {status: 200, body: "blog/posts/index.html"},
		blog + "minio/health/live":     {status: 200, body: "blog/minio/health/live"},
		blog + "posts?page=2":          {status: 302, location: "/posts/?page=2"},
		blog + "%C3%BC%20%3F":          {status: 302, location: "/%C3%BC%20%3F/"},
		blog + "missing":               {status: 404, body: errorPage},
		blog + "missing/":              {status: 404, body: errorPage},
		blog + "app/orders/7":          {status: 200, body: "blog/index.html"},
		blog + "leak/a":                {status: 404, body: "<h1>404 Not Found"},
		"http://amazon.sites.test/a":   {status: 404, body: "amazon/index.html"},
		blog + "gone":                  {status: 404, body: errorPage},
		blog + "drafts":                {status: 404, body: errorPage},
		blog + "drafts/":               {status: 403, body: errorPage},
		blog + "drafts/missing":        {status: 403, body: errorPage},
		blog + "drafts/moved":          {status: 403, body: errorPage},
		blog + "sealed":                {status: 403, body: errorPage},
		blog + "../plain/index.html":   {status: 400, body: "InvalidURI"},
		blog + "%00":                   {status: 400, body: "InvalidURI"},
		blog + "moved":                 {status: 301, location: "/posts/"},
		blog + "news/a?b=c":            {status: 301, location: "/posts/a?b=c"},
		blog + "v1//other.test":        {status: 302, location: "/%2Fother.test"},
		blog + "thumbs/a":              {status: 200, body: "blog/thumbs/a"},
		blog + "thumbs/b&c?d":          {status: 307, location: "https://resize.test/make?key=b%26c"},
		"http://BLOG.web.localhost.:1": {status: 200, body: "blog/index.html"},
		"http://www.own.test":          {status: 200, body: "www.own.test/index.html"},
		"http://www.own.test/missing":  {status: 404, body: "<h1>404 Not Found"},
		"http://own.test/a/b?c":        {status: 301, location: "http://www.own.test/a/b?c"},
		"http://closed.sites.test":     {status: 403, body: "<h1>403 Forbidden"},
		"http://plain.sites.test":      {status: 404, body: "does not exist, or is not a website"},
		"http://unborn.sites.test":     {status: 404, body: "does not exist, or is not a website"},
		"http://127.0.0.1/blog/":       {status: 404, body: "BUCKET.sites.test"},
	} {
		got := s.get(t, address)
		assert.Contains(t, got.Body, want.body, address)
		for _, page := range []consoletest.Page{got, consoletest.Visit(t, s.Config.Website.Address, "HEAD", address)} {
			assert.Equal(t, want.status, page.Status, address)
			assert.Equal(t, want.location, page.Header.Get("Location"), address)
		}
	}
	require.Equal(t, 403, consoletest.Visit(t, s.Config.S3[0], "GET", "http://127.0.0.1/blog/missing").Status, "S3 still conceals a missing key")
	require.Equal(t, 200, consoletest.Visit(t, s.Config.S3[0], "GET", "http://127.0.0.1/blog/moved").Status, "S3 follows no redirect")
}

func (s sites) testHeaders(t *testing.T) {
	require.Equal(t, "index", s.get(t, blog, "Range", "bytes=5-9").Body)
	require.Equal(t, 416, s.get(t, blog, "Range", "bytes=500-").Status)
	require.Equal(t, 304, s.get(t, blog, "If-None-Match", s.get(t, blog).Header.Get("ETag")).Status)
	require.Equal(t, 412, s.get(t, blog, "If-Match", `"other"`).Status)
	require.Equal(t, 403, s.get(t, blog, "Referer", "https://other.test").Status)
	require.Equal(t, 301, s.get(t, blog+"moved", "If-None-Match", "*").Status)

	const origin, allowed = "https://app.test", "Access-Control-Allow-Origin"
	missing := s.get(t, blog+"missing", "Range", "bytes=1-2", "If-None-Match", "*", "Origin", origin)
	require.Equal(t, "blog/404.html", missing.Body)
	require.Empty(t, missing.Header.Get("ETag"))
	preflight := consoletest.Visit(t, s.Config.Website.Address, "OPTIONS", blog, "Origin", origin, "Access-Control-Request-Method", "GET")
	for _, page := range []consoletest.Page{missing, preflight, s.get(t, blog, "Origin", origin), s.get(t, blog+"news/", "Origin", origin)} {
		require.Equal(t, origin, page.Header.Get(allowed))
	}
	require.Empty(t, s.get(t, blog, "Origin", "https://other.test").Header.Get(allowed))
}

func (s sites) testOnlyAnonymousReads(t *testing.T) {
	for _, method := range []string{"PUT", "POST", "DELETE"} {
		require.Equal(t, 405, consoletest.Visit(t, s.Config.Website.Address, method, blog+"index.html").Status)
	}
	require.Equal(t, "blog/index.html", s.get(t, blog+"?X-Amz-Signature=1", "Authorization", "Basic YTpi").Body)
	req, err := http.NewRequest("GET", "http://closed.sites.test/index.html", nil)
	require.NoError(t, err)
	signed := signer.PreSignV4(*req, consoletest.Root.Access, consoletest.Root.Secret, "", s.Config.Region, 600)
	require.Equal(t, "AccessDenied", s.get(t, signed.URL.String()).Header.Get("X-Amz-Error-Code"))
}

func (s sites) testConsoleHosts(t *testing.T) {
	for host, isConsole := range map[string]bool{"console.sites.test": true, "localhost": true, "blog.sites.test": false, "blog.web.localhost": false} {
		require.Equal(t, isConsole, consoletest.Visit(t, s.Config.ConsoleAddress, "GET", "http://"+host+"/sign-in").Status == 200, host)
		require.Equal(t, !isConsole, s.get(t, "http://"+host).Status == 200, host)
	}
	console, err := url.Parse(s.URL)
	require.NoError(t, err)
	cookie := s.SignIn(t, consoletest.Root).Jar.Cookies(console)[0]
	require.Contains(t, s.get(t, "http://www.own.test", "Cookie", cookie.String()).Body, "signed in to the console")
	require.Equal(t, 200, s.get(t, "http://www.own.test", "Cookie", "theme=dark").Status)
}

func (s sites) testTrace(t *testing.T) {
	var seen []string
	poll := func() bool {
		out, err := adminapi.OpTrace.Call(t.Context(), s.Admin, adminapi.Poll{ID: "sites", Limit: 10, TraceFilter: adminapi.TraceFilter{Bucket: "blog"}})
		assert.NoError(t, err)
		for _, r := range out.Requests {
			seen = append(seen, strings.Join([]string{r.Via, r.Principal, r.Operation, r.Path(), r.Error}, " "))
		}
		return len(seen) > 0
	}
	poll()
	s.get(t, blog+"missing")
	require.Eventually(t, poll, time.Minute, 10*time.Millisecond)
	require.Equal(t, []string{"website anonymous GetObject blog/missing NoSuchKey"}, seen)
}

func (s sites) testLargePages(t *testing.T) {
	for _, size := range []int{100 << 10, 3 << 20} {
		content := strings.Repeat("x", size)
		s.Call(t, "PUT", "blog/404.html", content)
		var visitors sync.WaitGroup
		for range 4 {
			for _, key := range []string{"404.html", "missing"} {
				visitors.Go(func() { assert.True(t, s.get(t, blog+key).Body == content, key) })
			}
		}
		visitors.Wait()
	}
}

func (s sites) testChanges(t *testing.T) {
	s.Call(t, "PUT", "blog?publicAccessBlock", "<PublicAccessBlockConfiguration><RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>")
	require.Contains(t, s.get(t, blog).Body, "403 Forbidden")
	s.Call(t, "DELETE", "blog?website", "")
	require.Contains(t, s.get(t, blog).Body, "is not a website")
}
