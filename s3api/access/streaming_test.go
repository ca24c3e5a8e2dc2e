package access_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/edge/head"
	"catena/s3api/route"
	"catena/s3api/sigv4"
)

// stream sends the content "x" as a chunk without a signature, followed by a trailer.
func (c caller) stream(s sample, payload string) answer {
	header := append([]string{
		"content-encoding", "aws-chunked", "x-amz-decoded-content-length", "1", "x-amz-trailer", "x-amz-checksum-crc32",
	}, s.header...)
	method, target, _ := strings.Cut(s.line, " ")
	req, err := http.NewRequest(method, c.w.target.Endpoint+target, strings.NewReader("1\r\nx\r\n0\r\nx-amz-checksum-crc32:jNwWgw==\r\n\r\n"))
	require.NoError(c.w.t, err)
	r := sigv4.Unsigned{Method: method, Target: target, Host: req.Host}
	for i := 0; i < len(header); i += 2 {
		r.Fields = append(r.Fields, head.Field{Name: header[i], Value: header[i+1]})
	}
	signer := sigv4.Signer{AccessKey: c.key, SecretKey: c.secret, Time: time.Now()}
	fields, _ := signer.Header(r, payload)
	for _, f := range fields {
		req.Header.Add(f.Name, f.Value)
	}
	return c.w.send(req)
}

const unsignedTrailer = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"

// MinIO CVE-2026-40344.
func TestEveryRouteVerifiesTheSignatureOfAStream(t *testing.T) {
	w := newWorld(t)
	forger := caller{w: w, key: w.root.key, secret: "wrong"}
	for op, s := range samples() {
		if op == route.OptionsPreflight || op == route.PostObject || op == route.QueryAPI { // these have no streaming payload
			continue
		}
		for _, payload := range []string{unsignedTrailer, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"} {
			a := forger.stream(s, payload)
			require.Contains(t, []string{"403 SignatureDoesNotMatch", "403"}, a.String(), "%s with %s", op, payload)
		}
	}
}

// MinIO CVE-2025-31489.
func TestAnUnsignedTrailerNeedsTheSecret(t *testing.T) {
	w := newWorldWithBucket(t)
	forger := caller{w: w, key: w.root.key, secret: "wrong"}
	for _, header := range [][]string{nil, {"x-amz-meta-snowball-auto-extract", "true"}} {
		require.Equal(t, "403 SignatureDoesNotMatch", forger.stream(sample{"PUT /bkt/new", header}, unsignedTrailer).String())
	}
	w.root.want("404 NoSuchKey", "GET /bkt/new", "")
	require.Equal(t, "200", w.root.stream(sample{line: "PUT /bkt/new"}, unsignedTrailer).String())
}
