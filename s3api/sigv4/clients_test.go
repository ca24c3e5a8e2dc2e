package sigv4

import (
	"slices"
	"strings"
	"testing"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/s3err"

	"github.com/stretchr/testify/require"
)

// lines returns the header lines for pairs of names and values.
func lines(pairs ...string) (f head.Fields) {
	for i := 0; i < len(pairs); i += 2 {
		f = append(f, head.Field{Name: pairs[i], Value: pairs[i+1]})
	}
	return f
}

// signing returns a Signer for a list of headers.
func signing(list string) Signer {
	s := good
	s.SignedHeaders = slices.Sorted(strings.SplitSeq(list, ";"))
	return s
}

func TestProxyChangesASignedHeader(t *testing.T) {
	const mismatch = "SignatureDoesNotMatch"
	for _, c := range []struct {
		name, value string
		arrives     head.Fields
		want        string
	}{
		{"content-length", "0", nil, ""},
		{"content-length", "0", lines("content-length", "5"), mismatch},
		{"content-length", "0", lines("transfer-encoding", "chunked"), mismatch},
		{"content-length", "5", nil, mismatch},
		{"content-type", "", nil, ""},
		{"content-type", "image/png", nil, mismatch},
		{"accept-encoding", "identity", nil, ""},
		{"accept-encoding", "identity", lines("accept-encoding", "gzip, br"), ""},
		{"connection", "keep-alive", lines("connection", "close"), ""},
		{"expect", "100-continue", nil, ""},
		{"transfer-encoding", "", nil, ""},
		{"transfer-encoding", "chunked", lines("content-length", "5"), ""},
		{"range", "bytes=0-1", nil, mismatch},
		{"if-none-match", "*", nil, mismatch},
	} {
		signed := Unsigned{Method: "PUT", Target: "/bkt/k", Host: "h", Fields: lines(c.name, c.value)}
		f, _ := signing(c.name+";host;x-amz-date").Header(signed, emptySHA256)
		_, err := verifierAt(t, exampleTime).Verify(request(t, "PUT", "h", "/bkt/k", append(drop(c.name)(f), c.arrives...)))
		require.Equal(t, c.want, code(err), "%v", c)
	}
}

func TestMismatchNamesTheCause(t *testing.T) {
	require.Contains(t, s3err.From(verifyChanged(t, good, exampleTime, replaceAuth("host;", "host;range;"))).Message, "header range is missing")
	f, _ := good.Header(Unsigned{Method: "GET", Target: "/bkt/k", Host: "h:8080", Fields: lines("x-real-ip", "192.0.2.1")}, emptySHA256)
	_, err := verifierAt(t, exampleTime).Verify(request(t, "GET", "h", "/bkt/k", f))
	require.Contains(t, s3err.From(err).Message, "Host header, including its port")
}

func TestHeadersThatNeedNotBeListed(t *testing.T) {
	hostOnly := signing("host")
	require.NoError(t, verifyChanged(t, hostOnly, exampleTime, nil))
	require.NoError(t, verifyChanged(t, hostOnly, exampleTime, add("x-amz-cf-id", "a")))
	require.NoError(t, verifyChanged(t, hostOnly, exampleTime, add("x-amz-user-agent", "a")))
	for name, value := range map[string]string{"x-amz-date": "20130524T000001Z", "x-amz-content-sha256": "UNSIGNED-PAYLOAD"} {
		require.Equal(t, "SignatureDoesNotMatch", code(verifyChanged(t, hostOnly, exampleTime, set(name, value))), name)
	}
}

func TestNoPayloadHashWithoutABody(t *testing.T) {
	f, _ := signing("host;x-amz-date").Header(Unsigned{Method: "PUT", Target: "/bkt/k", Host: "h"}, emptySHA256)
	r, v := request(t, "PUT", "h", "/bkt/k", drop("x-amz-content-sha256")(f)), verifierAt(t, exampleTime)
	res, err := v.Verify(r)
	require.NoError(t, err)
	require.Equal(t, PayloadHash, res.Payload.Kind)
	r.ContentLength = 1
	_, err = v.Verify(r)
	require.Equal(t, "InvalidRequest", code(err))
}

func TestSpellingsOfTheSignedList(t *testing.T) {
	const list = "host;x-amz-content-sha256;x-amz-date"
	for _, sent := range []string{"x-amz-date;host;x-amz-content-sha256", "Host;X-Amz-Content-Sha256;X-Amz-Date", list + "; host"} {
		require.NoError(t, verifyChanged(t, good, exampleTime, replaceAuth(list, sent)), sent)
	}
	for _, sent := range []string{list + ";", list + ";a:b", "host;x-amz-date"} {
		require.Equal(t, "SignatureDoesNotMatch", code(verifyChanged(t, good, exampleTime, replaceAuth(list, sent))), sent)
	}
}

func TestEmptyRegion(t *testing.T) {
	s := good.withDefaults()
	s.Region = ""
	fields := lines("x-amz-content-sha256", emptySHA256, "x-amz-date", "20130524T000000Z")
	signature := s.sign("GET", "/bkt/k", "h", fields, []string{"host"}, "20130524T000000Z", emptySHA256, false)
	fields = append(fields, lines("authorization", algorithm+" Credential="+exampleKey+"/"+s.scope()+",SignedHeaders=host,Signature="+signature)...)
	_, err := verifierAt(t, exampleTime).Verify(request(t, "GET", "h", "/bkt/k", fields))
	require.NoError(t, err)
}

// A signed header whose value is in the query must take effect. Otherwise the holder of the URL could leave out a restriction.
func TestSignedHeaderOnlyInTheQuery(t *testing.T) {
	verify := func(query string, signed, sent head.Fields) (*Result, error) {
		list := "host"
		for _, f := range signed {
			list += ";" + f.Name
		}
		target := signing(list).Presign(Unsigned{Method: "PUT", Target: "/bkt/k?" + query, Host: "h", Fields: signed}, time.Hour)
		return verifierAt(t, exampleTime).Verify(request(t, "PUT", "h", target, sent))
	}
	for query, signed := range map[string]head.Fields{
		"x-amz-acl=private&x-amz-meta-a=b%20%20c": lines("x-amz-acl", "private", "x-amz-meta-a", "b  c"),
		"Cache-Control=no-cache&Content-MD5=a%3D": lines("cache-control", "no-cache", "content-md5", "a="),
		"content-type=a%2Fb":                      lines("content-type", "a/b"),
		"x-amz-checksum-crc32=AAAAAA%3D%3D":       lines("x-amz-checksum-crc32", "AAAAAA=="),
		"x-amz-meta-a%24b=":                       lines("x-amz-meta-a$b", ""),
		"x-amz-content-sha256=" + emptySHA256:     lines("x-amz-content-sha256", emptySHA256),
	} {
		res, err := verify(query, signed, nil)
		require.NoError(t, err, query)
		require.Equal(t, signed, res.FromQuery)
		require.Equal(t, signed.Has("x-amz-content-sha256"), res.Payload.Kind == PayloadHash, query)

		res, err = verify(query, signed, signed)
		require.NoError(t, err, query)
		require.Empty(t, res.FromQuery, query)

		_, err = verify(query, signed, lines(signed[0].Name, "UNSIGNED-PAYLOAD"))
		require.Error(t, err, "%s with another value in a header", query)
	}
	_, err := verify("content-length=5", lines("content-length", "5"), lines("transfer-encoding", "chunked"))
	require.Equal(t, "SignatureDoesNotMatch", code(err), "a parameter cannot frame the body")
	_, err = verify("x-amz-acl=private", nil, lines("x-amz-acl", "private"))
	require.NoError(t, err, "an unsigned header that repeats a parameter")
}
