package website

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// No path makes a rule without a host leave the site, or change the rest of the key.
func FuzzRedirectsStayOnTheSite(f *testing.F) {
	for _, key := range []string{"", "/other.test", `\other.test`, "a b?#%ü\r\n"} {
		f.Add(key, "a=b c")
	}
	site := Config{Rules: []Rule{{Prefix: "old/", Redirect: Redirect{NewPrefix: new("")}}}}
	f.Fuzz(func(t *testing.T, key, query string) {
		_, location := site.Route(Page{Key: "old/" + key, RawQuery: query}, 0)
		require.Regexp(t, `^/([^/\\][!-~]*)?$`, location)
		path, _, _ := strings.Cut(location, "?")
		u, err := url.Parse(path)
		require.NoError(t, err)
		require.Equal(t, "/"+key, u.Path)
	})
}

var hosts = Hosts{Domains: []string{"a.test", "sites.a.test"}, Reserved: []string{"console.a.test"}}

var bucketsOfHosts = map[string]string{
	"blog.a.test": "blog", "Blog.Sites.A.Test.:80": "blog", "www.b.test": "www.b.test", "www.b.test.a.test": "www.b.test", "bloga.test": "bloga.test",
	"CONSOLE.a.test.:1": "", "nas": "", "192.0.2.1:80": "", "[::1]:80": "", ".a.test": "", "": "",
}

func TestHostsNameBuckets(t *testing.T) {
	for host, want := range bucketsOfHosts {
		got, _ := hosts.Bucket(host)
		require.Equal(t, want, got, host)
	}
}

func FuzzHosts(f *testing.F) {
	for host := range bucketsOfHosts {
		f.Add(host)
	}
	f.Fuzz(func(t *testing.T, host string) {
		bucket, _ := hosts.Bucket(host)
		require.Regexp(t, `^[a-z0-9.-]*$`, bucket, "it becomes a part of a path")
		require.True(t, strings.HasPrefix(HostName(host), bucket))
	})
}

func FuzzAValidRedirectKeepsItsAddress(f *testing.F) {
	for _, address := range []string{"a.test", "HTTPS://a.test:8443/", "://", "a.test/b?c"} {
		f.Add(address)
	}
	f.Fuzz(func(t *testing.T, address string) {
		site := Config{RedirectAll: new(RedirectTo(address))}
		if site.Validate() != nil {
			return
		}
		_, location := site.Route(Page{Protocol: "http", Key: "k"}, 0)
		require.Regexp(t, `^https?://[!-~]+/k$`, location)
		require.Contains(t, location, site.RedirectAll.Address())
	})
}
