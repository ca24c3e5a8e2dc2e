package s3test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/edge"
	"catena/s3api/s3test/model"
)

// browserSuite starts a server and creates a bucket.
func browserSuite(t *testing.T, change func(*edge.Config)) (*suite, string) {
	s := newSuite(t, Serve(t, Options{Backend: model.New(model.Config{}), Edge: change}))
	return s, s.bucket(t)
}

// MinIO wrote to its internal bucket if the Content-Type only resembled that of a form.
func TestCVE202328434FormCannotReachAnInternalBucket(t *testing.T) {
	s, b := browserSuite(t, nil)
	for _, name := range []string{".minio.sys", "..", "_system"} {
		s.fails(t, formCall(name, s.signForm(name, h("key", "k")), "v"), 400, "InvalidBucketName")
	}
	c := formCall(b, s.signForm(b, h("key", "k")), "v")
	c.header["Content-Type"] = "multipart/form-datax; boundary=boundary"
	s.fails(t, c, 400, "MalformedPOSTRequest")
	s.requireEmpty(t, b)
}

// MinIO took a backslash in a key for a separator of directories.
func TestCVE202328433BackslashInFormKeyIsLiteral(t *testing.T) {
	s, b := browserSuite(t, nil)
	other := s.bucket(t)
	key := `..\` + other + `\k`
	s.ok(t, formCall(b, s.signForm(b, h("key", key)), "v"))
	require.Equal(t, "v", s.get(t, b, key).text())
	s.requireEmpty(t, other)
}

// Before its commit eecc1a77, versitygw did not check the keys of forms.
func TestVersitygwFormKeyTraversal(t *testing.T) {
	s, b := browserSuite(t, nil)
	for key, code := range h("../x", "InvalidURI", "a/../../${filename}", "InvalidURI", "a\x00", "InvalidURI", "\xff", "InvalidURI",
		strings.Repeat("k", 1025), "KeyTooLongError") {
		s.fails(t, formCall(b, s.signForm(b, h("key", key)), "v"), 400, code)
	}
	s.requireEmpty(t, b)
	for _, key := range []string{"mine/../yours", "mine/%2e%2e/yours"} {
		s.ok(t, formCall(b, s.signForm(b, h("key", key), `["starts-with", "$key", "mine/"]`), "v"))
		s.get(t, b, key)
	}
	s.fails(t, call{method: "GET", bucket: b, key: "yours"}, 404, "NoSuchKey")
}

// Ceph copied line breaks from ExposeHeader (also CVE-2020-10753) and from response-* (CVE-2020-1760) to its responses.
func TestCVE20213524NoLineBreakReachesAHeader(t *testing.T) {
	s, b := browserSuite(t, nil)
	for text, entity := range h("\r", "&#13;", "\n", "&#10;", "\r\n", "&#13;&#10;") {
		for _, name := range []string{"ExposeHeader", "AllowedHeader", "AllowedOrigin", "AllowedMethod"} {
			s.fails(t, putCORSCall(b, appRule+"<"+name+">GET"+entity+"Injected</"+name+">"), 400, "InvalidRequest")
		}
		text = "a" + text + "Injected: 1"
		s.fails(t, call{method: "GET", bucket: b, key: "k", query: "response-content-type=" + escape(text)}, 400, "InvalidArgument")
		for _, name := range []string{"Content-Type", "Content-Disposition", "x-amz-meta-a"} {
			s.fails(t, formCall(b, s.signForm(b, h("key", "k", name, text)), "v"), 400, "InvalidArgument")
		}
		for _, redirect := range []string{"", appOrigin, appOrigin + "/?" + text, appOrigin + "/#" + text} {
			a := s.send(t, formCall(b, s.signForm(b, h("key", text, "success_action_redirect", redirect)), "v"))
			require.Contains(t, a.header.Get("Location"), "a%0")
			require.Empty(t, a.header.Get("Injected"))
		}
	}
}

// Ceph checked the policy against the field "bucket", but wrote to the bucket in the URL.
func TestCVE202343040FormIsValidOnlyForItsBucket(t *testing.T) {
	s, b := browserSuite(t, nil)
	victim := s.bucket(t)
	for _, fields := range []map[string]string{h("key", "k"), h("key", "k", "bucket", b), h("key", "k", "bucket", victim)} {
		s.fails(t, formCall(victim, s.signForm(b, fields), "v"), 403, "AccessDenied")
	}
	s.fails(t, formCall(b, s.signForm(b, h("key", "k", "bucket", victim)), "v"), 403, "AccessDenied")
	s.requireEmpty(t, victim)
	s.requireEmpty(t, b)
}

func TestFormsObeyTheServersOptions(t *testing.T) {
	s, b := browserSuite(t, func(c *edge.Config) { c.RefuseSigV2, c.MaxObjectSize = true, 3 })
	s.fails(t, formCall(b, s.signFormV2(b, h("key", "k")), "v"), 400, "InvalidRequest")
	s.fails(t, formCall(b, s.signForm(b, h("key", "k"), `["content-length-range", 0, 9]`), "four"), 400, "EntityTooLarge")
	s, b = browserSuite(t, func(c *edge.Config) { c.RequireSignedPayload = true })
	s.fails(t, formCall(b, s.signForm(b, h("key", "k")), "v"), 400, "InvalidRequest")
}

func TestFormWithBucketInHostName(t *testing.T) {
	s, b := browserSuite(t, nil)
	s.ok(t, putCORSCall(b, appRule))
	c := formCall("", s.signForm(b, h("key", "k")), "v")
	c.host, c.header["Origin"] = b+".localhost", appOrigin
	a := s.ok(t, c)
	require.Equal(t, "http://"+b+".localhost/k", a.header.Get("Location"))
	require.Equal(t, appOrigin, a.header.Get(allowOrigin))
}

// A form does not sign the host name, so its holder must not find out with it which buckets exist.
func TestFormIgnoresForeignHostName(t *testing.T) {
	s, b := browserSuite(t, nil)
	c := formCall(b, s.signForm(b, h("key", "k")), "v")
	c.host = s.bucket(t) + ".example.com"
	s.ok(t, c)
}
