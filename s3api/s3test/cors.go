package s3test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	appOrigin = "https://app.test"
	appRule   = "<ID>app</ID><AllowedOrigin>" + appOrigin + "</AllowedOrigin>" +
		"<AllowedMethod>GET</AllowedMethod><AllowedMethod>PUT</AllowedMethod><AllowedMethod>POST</AllowedMethod>" +
		"<AllowedHeader>x-amz-*</AllowedHeader><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>0</MaxAgeSeconds>"
	allowOrigin = "Access-Control-Allow-Origin"
	// expiredQuery is the query of a presigned URL that has expired.
	expiredQuery = "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=K%2F20200101%2Fus-east-1%2Fs3%2Faws4_request" +
		"&X-Amz-Date=20200101T000000Z&X-Amz-Expires=1&X-Amz-SignedHeaders=host&X-Amz-Signature=0"
)

func putCORSCall(bucket, rule string) call {
	return call{method: "PUT", bucket: bucket, query: "cors", body: []byte("<CORSConfiguration><CORSRule>" + rule + "</CORSRule></CORSConfiguration>")}
}

func preflightCall(bucket, query, origin, method string) call {
	return call{method: "OPTIONS", bucket: bucket, key: "k", query: query, anonymous: true,
		header: h("Origin", origin, "Access-Control-Request-Method", method, "Access-Control-Request-Headers", "X-Amz-Date,x-amz-acl")}
}

func testCORSRules(t *testing.T, s *suite) {
	b := s.bucket(t)
	get, preflight := call{method: "GET", bucket: b, query: "cors"}, preflightCall(b, "", appOrigin, "PUT")
	s.fails(t, putCORSCall(s.name(), appRule), 404, "NoSuchBucket")
	s.fails(t, preflight, 403, "AccessForbidden")
	s.ok(t, putCORSCall(b, appRule))
	s.ok(t, preflight)
	for _, c := range [][2]string{
		{"", "MalformedXML"}, {appRule + "<Other/>", "MalformedXML"}, {strings.Replace(appRule, ">0<", ">-1<", 1), "MalformedXML"},
		{appRule + "<AllowedMethod>PATCH</AllowedMethod>", "InvalidRequest"},
		{appRule + strings.Repeat("<AllowedOrigin>a</AllowedOrigin>", 3000), "MaxMessageLengthExceeded"},
		{appRule + strings.Repeat("<AllowedOrigin>"+strings.Repeat(">", 1000)+"</AllowedOrigin>", 30), "MaxMessageLengthExceeded"},
	} {
		s.fails(t, putCORSCall(b, c[0]), 400, c[1])
	}
	require.Contains(t, s.ok(t, get).text(), "<CORSRule>"+appRule+"</CORSRule>")

	require.Equal(t, 204, s.ok(t, call{method: "DELETE", bucket: b, query: "cors"}).status)
	s.fails(t, get, 404, "NoSuchCORSConfiguration")
	s.fails(t, preflight, 403, "AccessForbidden")

	s.ok(t, putCORSCall(b, appRule))
	s.ok(t, preflight)
	s.ok(t, call{method: "DELETE", bucket: b})
	s.ok(t, call{method: "PUT", bucket: b})
	s.fails(t, preflight, 403, "AccessForbidden")
}

func testPreflight(t *testing.T, s *suite) {
	b := s.bucket(t)
	s.ok(t, putCORSCall(b, appRule))
	for _, query := range []string{"", expiredQuery, "versionId=null", "uploadId=1&partNumber=1", "response-content-type=a"} {
		a := s.ok(t, preflightCall(b, query, appOrigin, "PUT"))
		for name, want := range h(allowOrigin, appOrigin, "Access-Control-Allow-Methods", "GET, PUT, POST",
			"Access-Control-Allow-Headers", "x-amz-date, x-amz-acl", "Access-Control-Max-Age", "0") {
			require.Equal(t, want, a.header.Get(name))
		}
	}
	s.fails(t, preflightCall(b, "", "", "PUT"), 400, "BadRequest")
	s.fails(t, preflightCall(b, "", appOrigin, ""), 400, "BadRequest")
	refusals := map[string]bool{}
	for _, c := range []call{
		preflightCall(b, "", "https://evil.test", "PUT"), preflightCall(s.bucket(t), "", appOrigin, "PUT"), preflightCall(s.name(), "", appOrigin, "PUT"),
	} {
		a := s.fails(t, c, 403, "AccessForbidden")
		require.Empty(t, a.header.Get(allowOrigin))
		refusals[strings.NewReplacer(c.bucket, "", a.header.Get("x-amz-request-id"), "").Replace(a.text())] = true
	}
	require.Len(t, refusals, 1, "a refusal does not reveal whether the bucket exists")
}

func testCORSHeaders(t *testing.T, s *suite) {
	b := s.bucket(t)
	s.ok(t, putCORSCall(b, appRule))
	s.put(t, b, "k", "v")
	require.Equal(t, "Origin", s.get(t, b, "k").header.Get("Vary"))
	for code, c := range map[string]call{
		"":                {key: "k"},
		"NoSuchKey":       {key: "none"},
		"AccessDenied":    {key: "k", query: expiredQuery, anonymous: true},
		"KeyTooLongError": {key: strings.Repeat("k", 1025)},
		"NotImplemented":  {key: "k", query: "torrent"},

		"SignatureDoesNotMatch": {key: "k", query: "AWSAccessKeyId=" + s.AccessKey + "&Expires=9999999999&Signature=AAAA", anonymous: true},
	} {
		for origin, want := range h(appOrigin, appOrigin, "https://evil.test", "", appOrigin+"\nhttps://evil.test", "") {
			c.method, c.bucket, c.header = "GET", b, h("Origin", origin)
			a := s.send(t, c)
			require.Equal(t, code, a.code)
			require.Equal(t, want, a.header.Get(allowOrigin), code)
			require.Contains(t, a.header.Get("Vary"), "Origin")
		}
	}
	a := s.send(t, call{method: "GET", bucket: b, key: "k", header: h("Origin", appOrigin, "If-None-Match", "*")})
	require.Equal(t, 304, a.status)
	require.Equal(t, "ETag", a.header.Get("Access-Control-Expose-Headers"))
}
