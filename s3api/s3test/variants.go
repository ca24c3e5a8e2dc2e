package s3test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// testEmptyHeaders sends the empty values that clients have for options that are not set.
func testEmptyHeaders(t *testing.T, s *suite) {
	b := s.name()
	s.ok(t, call{method: "PUT", bucket: b, header: h("x-amz-bucket-object-lock-enabled", "")})
	t.Cleanup(func() { s.remove(t, b) })
	s.put(t, b, "k", "v", classHeader, "", "x-amz-meta-a", "kept", "x-amz-tagging", "a=b")
	s.ok(t, copyCall(b, "copy", b+"/k", "x-amz-metadata-directive", "", "x-amz-tagging-directive", "", "x-amz-checksum-algorithm", ""))
	copied := s.head(t, b, "copy").header
	require.Equal(t, pairs("kept", "1"), pairs(copied.Get("x-amz-meta-a"), copied.Get("x-amz-tagging-count")))
	s.fails(t, copyCall(b, "k", b+"/k", classHeader, ""), 400, "InvalidRequest")
	require.Equal(t, "STANDARD", s.attributes(t, b, "k", "StorageClass,").StorageClass)

	id := s.initiate(t, b, "parts", "x-amz-checksum-algorithm", "", "x-amz-checksum-type", "")
	body := completeBody(s.part(t, b, "parts", id, 1, []byte("v")).etag())
	s.ok(t, completeCall(b, "parts", id, body, "x-amz-mp-object-size", "", "x-amz-checksum-type", "", "x-amz-checksum-crc32", ""))
	s.ok(t, objectCall("DELETE", b, "parts", bypassHeader, ""))

	// Without these headers, the request would lose a protection.
	for _, name := range pairs("If-Match", "If-None-Match", "x-amz-server-side-encryption", holdHeader) {
		require.Equal(t, 400, s.send(t, objectCall("PUT", b, "k", name, "")).status, name)
	}
	require.Equal(t, "v", s.get(t, b, "k").text())
}

// testLockVariants sends lock headers in lower case, and bodies whose only digest is x-amz-content-sha256.
func testLockVariants(t *testing.T, s *suite) {
	b, until := s.lockedBucket(t), inHours(1)
	put := objectCall("PUT", b, "k", modeHeader, "governance", untilHeader, until, holdHeader, "on")
	put.body = []byte("locked")
	v := s.ok(t, put).version()
	s.hasRetention(t, b, "k", v, "GOVERNANCE", until, 0)
	s.isProtected(t, b, "k", v, bypassHeader, "true")
	s.ok(t, call{method: "PUT", bucket: b, key: "k", query: "legal-hold", body: []byte("<LegalHold><Status>OFF</Status></LegalHold>")})
	s.ok(t, objectCall("PUT", b, "free", holdHeader, "OFF", payloadHeader, unsignedPayload))
	put.header[payloadHeader] = strings.Repeat("0", 64)
	s.fails(t, put, 400, "XAmzContentSHA256Mismatch")
}

// testUploadMarkers pages through uploads and common prefixes. Some clients keep the id of an earlier page.
func testUploadMarkers(t *testing.T, s *suite) {
	b := s.bucket(t)
	for _, key := range pairs("a", "a", "b/1", "b/2", "c/", "d", "e/1", "f/1") {
		s.initiate(t, b, key)
	}
	want := pairs("a", "a", "b/", "c/", "d", "e/", "f/")
	for _, keepsID := range []bool{false, true} {
		var got []string
		var key, id string
		for range want {
			query := "uploads&max-uploads=1&delimiter=%2F&key-marker=" + escape(key) + "&upload-id-marker=" + escape(id)
			doc := parse[uploadsDoc](t, s.ok(t, call{method: "GET", bucket: b, query: query}))
			got = append(got, doc.CommonPrefixes.all()...)
			for _, u := range doc.Uploads {
				got = append(got, u.Key)
			}
			require.Equal(t, len(got) < len(want), doc.IsTruncated, got)
			require.Equal(t, doc.IsTruncated, doc.NextKeyMarker != "" && doc.NextUploadIdMarker != "", got)
			if key = doc.NextKeyMarker; !keepsID || len(doc.Uploads) > 0 {
				id = doc.NextUploadIdMarker
			}
		}
		require.Equal(t, want, got)
	}
}
