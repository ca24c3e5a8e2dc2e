package s3test

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	modeHeader   = "x-amz-object-lock-mode"
	untilHeader  = "x-amz-object-lock-retain-until-date"
	holdHeader   = "x-amz-object-lock-legal-hold"
	bypassHeader = "x-amz-bypass-governance-retention"
)

// inHours returns a date for a retention.
func inHours(n int) string {
	return time.Now().UTC().Add(time.Duration(n) * time.Hour).Format(time.RFC3339)
}

func parseDate(t testing.TB, text string) time.Time {
	t.Helper()
	date, err := time.Parse(time.RFC3339, text)
	require.NoError(t, err)
	return date
}

// retentionCall returns the call that sets a retention, or removes it if mode is empty.
func retentionCall(b, key, mode, until string, header ...string) call {
	if mode == "" {
		return documentCall(b, key, "retention", "<Retention></Retention>", header...)
	}
	return documentCall(b, key, "retention", "<Retention><Mode>"+mode+"</Mode><RetainUntilDate>"+until+"</RetainUntilDate></Retention>", header...)
}

func holdCall(b, key, status string) call {
	return documentCall(b, key, "legal-hold", "<LegalHold><Status>"+status+"</Status></LegalHold>")
}

// bucketLockCall returns the call that enables object lock. rule is the content of DefaultRetention, if there is one.
func bucketLockCall(b, rule string) call {
	if rule != "" {
		rule = "<Rule><DefaultRetention>" + rule + "</DefaultRetention></Rule>"
	}
	return documentCall(b, "", "object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>"+rule+"</ObjectLockConfiguration>")
}

// lockedBucket is like bucket, with object lock.
func (s *suite) lockedBucket(t testing.TB) string {
	t.Helper()
	b := s.name()
	s.ok(t, call{method: "PUT", bucket: b, header: h("x-amz-bucket-object-lock-enabled", "true")})
	t.Cleanup(func() { s.remove(t, b) })
	return b
}

// putLocked puts an object with the digest that Amazon requires in a bucket with object lock, and returns its version.
func (s *suite) putLocked(t testing.TB, b, key string, header ...string) string {
	t.Helper()
	return s.ok(t, documentCall(b, key, "", "locked", header...)).version()
}

// hasRetention checks the retention of a version, in its headers and in its document. Dates may differ by margin.
func (s *suite) hasRetention(t testing.TB, b, key, version, mode, until string, margin time.Duration) {
	t.Helper()
	head := s.ok(t, objectCall("HEAD", b, key).at(version)).header
	get := call{method: "GET", bucket: b, key: key, query: "retention"}.at(version)
	require.Equal(t, mode, head.Get(modeHeader))
	if mode == "" {
		s.fails(t, get, 404, "NoSuchObjectLockConfiguration")
		return
	}
	doc := parse[struct{ Mode, RetainUntilDate string }](t, s.ok(t, get))
	require.Equal(t, mode, doc.Mode)
	require.WithinDuration(t, parseDate(t, until), parseDate(t, doc.RetainUntilDate), margin)
	require.WithinDuration(t, parseDate(t, until), parseDate(t, head.Get(untilHeader)), margin)
}

// isProtected checks that both kinds of delete refuse to remove a version.
func (s *suite) isProtected(t testing.TB, b, key, version string, header ...string) {
	t.Helper()
	s.fails(t, objectCall("DELETE", b, key, header...).at(version), 403, "AccessDenied")
	many := s.deleteCall(b, deleteBody(t, false, deleteKey{Key: key, VersionId: version}, deleteKey{Key: "other", VersionId: "null"}))
	maps.Copy(many.header, h(header...))
	doc := parse[deleteDoc](t, s.ok(t, many))
	require.Len(t, doc.Deleted, 1)
	require.Len(t, doc.Error, 1)
	require.Equal(t, pairs(key, version, "AccessDenied"), pairs(doc.Error[0].Key, doc.Error[0].VersionId, doc.Error[0].Code))
	require.Equal(t, "locked", s.ok(t, objectCall("GET", b, key).at(version)).text())
}

func testBucketLock(t *testing.T, s *suite) {
	b := s.bucket(t)
	s.put(t, b, "before", "v")
	s.fails(t, bucketLockCall(b, ""), 409, "InvalidBucketState")
	s.ok(t, versioningCall(b, "Enabled"))
	for _, c := range []call{
		retentionCall(b, "before", "GOVERNANCE", inHours(1)), holdCall(b, "before", "ON"), documentCall(b, "k", "", "v", holdHeader, "ON"),
		copyCall(b, "k", b+"/before", holdHeader, "ON"), {method: "POST", bucket: b, key: "k", query: "uploads", header: h(holdHeader, "ON")},
	} {
		s.fails(t, c, 400, "InvalidRequest")
	}
	for _, rule := range pairs("<Mode>GOVERNANCE</Mode>", "<Mode>governance</Mode><Days>1</Days>", "<Mode>GOVERNANCE</Mode><Days>0</Days>",
		"<Mode>GOVERNANCE</Mode><Years>-1</Years>", "<Mode>GOVERNANCE</Mode><Years>101</Years>", "<Mode>GOVERNANCE</Mode><Days>1</Days><Years>1</Years>") {
		require.Equal(t, 400, s.send(t, bucketLockCall(b, rule)).status, rule)
	}
	const rule = "<Mode>GOVERNANCE</Mode><Days>2</Days>"
	s.ok(t, bucketLockCall(b, rule))
	require.Contains(t, s.ok(t, call{method: "GET", bucket: b, query: "object-lock"}).text(), rule)
	s.fails(t, versioningCall(b, "Suspended"), 409, "InvalidBucketState")

	// The default applies to each kind of write without a retention of its own, and to no older version.
	id := s.initiate(t, b, "upload")
	s.complete(t, b, "upload", id, s.ok(t, documentCall(b, "upload", "partNumber=1&uploadId="+escape(id), "locked")).etag())
	s.putLocked(t, b, "put")
	s.putLocked(t, b, "own", modeHeader, "GOVERNANCE", untilHeader, inHours(1))
	s.ok(t, copyCall(b, "copy", b+"/own"))
	s.ok(t, bucketLockCall(b, ""))
	s.putLocked(t, b, "after")
	for key, hours := range map[string]int{"upload": 48, "put": 48, "copy": 48, "own": 1} {
		s.hasRetention(t, b, key, "", "GOVERNANCE", inHours(hours), maxSkew)
		s.isProtected(t, b, key, s.head(t, b, key).version())
	}
	s.hasRetention(t, b, "before", "", "", "", 0)
	s.hasRetention(t, b, "after", "", "", "", 0)
}

// maxSkew is how far the endpoint's clock can be from ours without refusing signatures.
const maxSkew = 15 * time.Minute

func testGovernance(t *testing.T, s *suite) {
	b := s.lockedBucket(t)
	require.Contains(t, s.ok(t, call{method: "GET", bucket: b, query: "versioning"}).text(), "<Status>Enabled</Status>")
	early, middle, late := inHours(1), inHours(2), inHours(3)
	for _, header := range [][]string{
		{modeHeader, "GOVERNANCE"}, {untilHeader, late}, {modeHeader, "STRICT", untilHeader, late}, {holdHeader, "MAYBE"},
		{modeHeader, "GOVERNANCE", untilHeader, inHours(-1)}, {modeHeader, "GOVERNANCE", untilHeader, "tomorrow"},
	} {
		s.fails(t, documentCall(b, "k", "", "v", header...), 400, "InvalidArgument")
	}
	lock := pairs(modeHeader, "GOVERNANCE", untilHeader, middle)
	// A body with a lock needs a digest.
	s.fails(t, objectCall("PUT", b, "k", append(lock, payloadHeader, unsignedPayload)...), 400, "InvalidRequest")
	s.fails(t, partCall(b, "k", s.initiate(t, b, "k", lock...), 1, []byte("v"), payloadHeader, unsignedPayload), 400, "InvalidRequest")
	v := s.putLocked(t, b, "k", lock...)
	s.isProtected(t, b, "k", v)
	s.isProtected(t, b, "k", v, bypassHeader, "false")

	// A retention does not keep a version from being hidden.
	s.putLocked(t, b, "k")
	s.ok(t, objectCall("DELETE", b, "k"))
	s.isProtected(t, b, "k", v)
	s.ok(t, retentionCall(b, "k", "GOVERNANCE", late).at(v))
	for _, c := range []call{retentionCall(b, "k", "GOVERNANCE", early), retentionCall(b, "k", "", ""), retentionCall(b, "k", "COMPLIANCE", late)} {
		s.fails(t, c.at(v), 403, "AccessDenied")
	}
	s.hasRetention(t, b, "k", v, "GOVERNANCE", late, 0)
	s.ok(t, retentionCall(b, "k", "GOVERNANCE", early, bypassHeader, "true").at(v))
	s.hasRetention(t, b, "k", v, "GOVERNANCE", early, 0)
	s.ok(t, objectCall("DELETE", b, "k", bypassHeader, "true").at(v))
	s.fails(t, objectCall("GET", b, "k").at(v), 404, "NoSuchVersion")

	v = s.putLocked(t, b, "k", modeHeader, "GOVERNANCE", untilHeader, late)
	s.ok(t, retentionCall(b, "k", "", "", bypassHeader, "true"))
	s.ok(t, objectCall("DELETE", b, "k").at(v))
}

// testCompliance cannot remove its bucket, which stays locked for three hours.
func testCompliance(t *testing.T, s *suite) {
	b := s.name()
	s.ok(t, call{method: "PUT", bucket: b, header: h("x-amz-bucket-object-lock-enabled", "true")})
	early, middle, late := inHours(1), inHours(2), inHours(3)
	v := s.putLocked(t, b, "k", modeHeader, "COMPLIANCE", untilHeader, middle)
	for _, bypass := range pairs("false", "true") {
		s.isProtected(t, b, "k", v, bypassHeader, bypass)
		for mode, until := range map[string]string{"COMPLIANCE": early, "GOVERNANCE": late, "": ""} {
			s.fails(t, retentionCall(b, "k", mode, until, bypassHeader, bypass), 403, "AccessDenied")
		}
	}
	s.ok(t, retentionCall(b, "k", "COMPLIANCE", late))
	s.ok(t, taggingCall(b, "k", "a=1"))
	s.ok(t, holdCall(b, "k", "OFF"))
	s.ok(t, objectCall("DELETE", b, "k"))
	s.hasRetention(t, b, "k", v, "COMPLIANCE", late, 0)
	s.fails(t, call{method: "DELETE", bucket: b}, 409, "BucketNotEmpty")
}

func testLegalHold(t *testing.T, s *suite) {
	b := s.lockedBucket(t)
	get := call{method: "GET", bucket: b, key: "k", query: "legal-hold"}
	v := s.putLocked(t, b, "k")
	s.fails(t, get, 404, "NoSuchObjectLockConfiguration")
	s.fails(t, holdCall(b, "k", "MAYBE"), 400, "MalformedXML")
	s.ok(t, holdCall(b, "k", "ON"))
	require.Equal(t, "ON", s.head(t, b, "k").header.Get(holdHeader))
	s.isProtected(t, b, "k", v, bypassHeader, "true")

	copied := s.ok(t, copyCall(b, "copy", b+"/k")).version()
	s.ok(t, objectCall("DELETE", b, "copy").at(copied))
	s.isProtected(t, b, "copy", s.ok(t, copyCall(b, "copy", b+"/k", holdHeader, "ON")).version())

	s.putLocked(t, b, "k", holdHeader, "ON")
	s.ok(t, holdCall(b, "k", "OFF").at(v))
	require.Equal(t, "OFF", parse[struct{ Status string }](t, s.ok(t, get.at(v))).Status)
	require.Equal(t, "ON", parse[struct{ Status string }](t, s.ok(t, get)).Status)
	s.ok(t, objectCall("DELETE", b, "k").at(v))
}
