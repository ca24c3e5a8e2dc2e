package s3xml

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/website"
)

var indexDocument = el("IndexDocument", el("Suffix", "index.html"))

func withRoute(content ...string) string {
	return indexDocument + el("RoutingRules", el("RoutingRule", content...))
}

func TestAWrongWebsiteIsExplained(t *testing.T) {
	host := el("HostName", "a.test")
	for want, content := range map[string]string{
		"needs an index":     el("ErrorDocument", el("Key", "e")),
		"without a slash":    el("IndexDocument", el("Suffix", "a/index.html")),
		"can have no index":  indexDocument + el("RedirectAllRequestsTo", host),
		"without a protocol": el("RedirectAllRequestsTo", el("HostName", "https://a.test")),
		"is not a host name": el("RedirectAllRequestsTo", el("HostName", "a.test/&#10;b")),
		"neither http nor":   el("RedirectAllRequestsTo", host, el("Protocol", "ftp")),
		"the redirect needs": withRoute(el("Redirect")),
		"but not both":       withRoute(el("Redirect", el("ReplaceKeyWith"), el("ReplaceKeyPrefixWith"))),
		"code 200 is not":    withRoute(el("Redirect", el("HttpRedirectCode", "200"))),
		"between 400 and":    withRoute(el("Condition", el("HttpErrorCodeReturnedEquals", "304")), el("Redirect", host)),
		"the limit is 50":    indexDocument + el("RoutingRules", strings.Repeat(el("RoutingRule", el("Redirect", host)), 51)),
	} {
		_, err := DecodeWebsite(strings.NewReader(el("WebsiteConfiguration", content)))
		require.ErrorContains(t, err, want)
	}
}

// An accepted website reads back the same, and its redirects fit into a header.
func FuzzWebsite(f *testing.F) {
	for _, content := range []string{
		indexDocument + el("ErrorDocument", el("Key", " a&#13;")),
		el("RedirectAllRequestsTo", el("HostName", "a.test:1/b"), el("Protocol", "https")),
		withRoute(el("Redirect", el("ReplaceKeyWith", "a&#10;b"), el("HttpRedirectCode", "302"))),
		withRoute(el("Condition", el("KeyPrefixEquals", "a"), el("HttpErrorCodeReturnedEquals", "404")), el("Redirect", el("ReplaceKeyPrefixWith"))),
	} {
		f.Add(el("WebsiteConfiguration", content))
	}
	f.Fuzz(func(t *testing.T, text string) {
		first, err := DecodeWebsite(strings.NewReader(text))
		if err != nil {
			return
		}
		second, err := DecodeWebsite(bytes.NewReader(first.AppendXML(nil)))
		require.NoError(t, err)
		require.Equal(t, first, second)
		_, location := first.Route(website.Page{Key: "a"}, 0)
		require.Regexp(t, `^[!-~]*$`, location)
	})
}
