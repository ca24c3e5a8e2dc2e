package access_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/audit"
	"catena/s3api/objects"
	"catena/s3api/s3test"
)

// newWorldWithBucket returns a world with the objects bkt/public/a and bkt/private/a.
func newWorldWithBucket(t *testing.T, header ...string) *world {
	w := newWorld(t)
	w.root.want("200", "PUT /bkt", "", header...)
	w.root.want("200", "PUT /bkt/public/a", "x")
	w.root.want("200", "PUT /bkt/private/a", "secret")
	return w
}

// RustFS CVE-2026-39360, versitygw 67aaa80d.
func TestACopyNeedsTheRightToReadItsSource(t *testing.T) {
	w := newWorldWithBucket(t)
	user := w.root.user("user", allow("*Object", "bkt/public/*"))
	upload := user.want("200", "POST /bkt/public/b?uploads", "").element("UploadId")
	for _, line := range []string{"PUT /bkt/public/b", "PUT /bkt/public/b?partNumber=1&uploadId=" + upload} {
		user.want("200", line, "", "x-amz-copy-source", "bkt/public/a")
		for _, source := range []string{"bkt/private/a", "/bkt/%70rivate%2Fa", "bkt%2Fprivate%2Fa", "bkt/public/../private/a", "bkt/public/a?versionId=null", "bkt/public/a%3FversionId%3Dnull", "none/a"} {
			user.want(denied, line, "", "x-amz-copy-source", source)
		}
	}
}

// versitygw cd0b4e6d, s3-proxy CVE-2026-42882, SeaweedFS CVE-2026-54917.
func TestThePolicySeesTheKeyThatIsRead(t *testing.T) {
	w := newWorldWithBucket(t)
	w.root.want("204", "PUT /bkt?policy", document(allow("GetObject", "bkt/*", everybody), deny("GetObject", "bkt/private/*", everybody)))
	w.anonymous.want("200", "GET /bkt/public%2Fa", "")
	for _, key := range []string{"private/a", "%70rivate%2fa", "public/../private/a", "./private/a", "/private/a", "private%252Fa", "private%5Ca"} {
		w.anonymous.want(denied, "GET /bkt/"+key, "")
	}
}

// RustFS CVE-2026-21862, SeaweedFS 9120.
func TestHeadersCannotForgeConditionKeys(t *testing.T) {
	w := newWorldWithBucket(t)
	user := w.root.user("user")
	for condition, want := range map[string]string{
		when("IpAddress", "aws:SourceIp", "127.0.0.0/8"): "200",
		when("IpAddress", "aws:SourceIp", "10.0.0.0/8"):  denied,
		when("Bool", "aws:SecureTransport", "true"):      denied,
		when("StringEquals", "aws:username", "admin"):    denied,
		when("StringEquals", "s3:prefix", "public/"):     denied,
	} {
		w.root.setRights("user", allow("GetObject", "*", condition))
		user.want(want, "GET /bkt/private/a?prefix=public%2F", "", "x-forwarded-for", "10.0.0.1", "x-real-ip", "10.0.0.1", "x-forwarded-proto", "https", "username", "admin")
	}
}

// MinIO CVE-2023-25812.
func TestBypassingGovernanceNeedsItsRight(t *testing.T) {
	const bypass = "x-amz-bypass-governance-retention"
	w := newWorldWithBucket(t, "x-amz-bucket-object-lock-enabled", "true")
	version := w.root.want("200", "PUT /bkt/public/a?retention", retention("GOVERNANCE")).Header.Get("x-amz-version-id")
	user := w.root.user("user", allow("*", "*"), deny("BypassGovernanceRetention", "*"))
	for _, value := range []string{"true", "TRUE"} {
		user.want(denied, "DELETE /bkt/public/a?versionId="+version, "", bypass, value)
		user.want(denied, "PUT /bkt/public/a?retention", "<Retention/>", bypass, value)
		user.want("200 AccessDenied", "POST /bkt?delete", "<Delete><Object><Key>public/a</Key><VersionId>"+version+"</VersionId></Object></Delete>", bypass, value)
	}
	w.root.setRights("user", allow("*", "*"))
	user.want("204", "DELETE /bkt/public/a?versionId="+version, "", bypass, "true")
}

// RustFS GHSA-j548.
func TestAnUnreadablePolicyAllowsOnlyItsReplacement(t *testing.T) {
	w := newWorldWithBucket(t)
	setting := objects.PutSetting{Bucket: "bkt", Name: objects.AccessSetting, Value: []byte(`{"version":1,"ownership":"ObjectWriter","policy":"{"}`)}
	require.NoError(t, w.backend.PutSetting(t.Context(), setting))
	w = newGateway(t, w.backend)
	w.root.want("500 InternalError", "DELETE /bkt/public/a", "")
	w.root.want("204", "DELETE /bkt?policy", "")
	w.root.want("200", "GET /bkt/public/a", "")
}

func TestHeadersAndVersionsNeedTheirOwnRights(t *testing.T) {
	w := newWorldWithBucket(t, "x-amz-bucket-object-lock-enabled", "true", "x-amz-object-ownership", "ObjectWriter")
	version := w.root.want("200", "PUT /bkt/tagged", "x", "x-amz-tagging", "a=b").Header.Get("x-amz-version-id")
	user := w.root.user("user")
	for _, c := range [][]string{
		{"PutObjectAcl", "200", "PUT /bkt/k", "x", "x-amz-acl", "public-read"},
		{"PutObjectTagging", "200", "PUT /bkt/k", "x", "x-amz-tagging", "a=b"},
		{"PutObjectTagging", "200", "PUT /bkt/k", "", "x-amz-copy-source", "bkt/tagged"},
		{"GetObjectTagging", "200", "PUT /bkt/k", "", "x-amz-copy-source", "bkt/tagged"},
		{"PutObjectLegalHold", "200", "POST /bkt/k?uploads", "", "x-amz-object-lock-legal-hold", "ON"},
		{"PutObjectRetention", "200", "PUT /bkt/k", "x", "x-amz-object-lock-mode", "COMPLIANCE", "x-amz-object-lock-retain-until-date", "2999-01-01T00:00:00Z"},
		{"GetObject", "412 PreconditionFailed", "PUT /bkt/k", "x", "if-match", "guess"},
		{"GetObjectVersion", "200", "GET /bkt/tagged?versionId=" + version, ""},
		{"DeleteObjectVersion", "204", "DELETE /bkt/tagged?versionId=" + version, ""},
		{"ListBucket", "404 NoSuchKey", "GET /bkt/missing", ""},
		{"ListBucket", "404 NoSuchKey", "DELETE /bkt/missing?tagging", ""},
		{"PutBucketVersioning", "200", "PUT /new", "", "x-amz-bucket-object-lock-enabled", "true"},
	} {
		w.root.setRights("user", allow("*", "*"), deny(c[0], "*"))
		user.want(denied, c[2], c[3], c[4:]...)
		w.root.setRights("user", allow("*", "*"))
		user.want(c[1], c[2], c[3], c[4:]...)
	}
	require.NotEmpty(t, user.want("200", "GET /bkt/k", "").Header.Get("x-amz-object-lock-mode"))
	w.root.setRights("user", allow("GetObject", "*"))
	require.Empty(t, user.want("200", "GET /bkt/k", "").Header.Get("x-amz-object-lock-mode"))
}

func TestConditionKeys(t *testing.T) {
	w := newWorldWithBucket(t, "x-amz-bucket-object-lock-enabled", "true")
	upload := w.root.want("200", "POST /bkt/k?uploads", "", "x-amz-acl", "bucket-owner-full-control", "x-amz-tagging", "a=b").element("UploadId")
	user := w.root.user("user")
	for _, c := range [][]string{
		{"s3:prefix", "a/", "GET /bkt?prefix=a%2F", ""},
		{"s3:delimiter", "/", "GET /bkt?delimiter=%2F&versions", ""},
		{"s3:max-keys", "5", "GET /bkt?max-keys=05", ""},
		{"s3:authType", "REST-HEADER", "GET /", ""},
		{"s3:signatureversion", "AWS4-HMAC-SHA256", "GET /", ""},
		{"s3:ResourceAccount", firstAccount, "GET /bkt", ""},
		{"aws:Referer", "http://a.example/", "GET /bkt", "", "referer", "http://a.example/"},
		{"aws:username", "user", "GET /bkt", ""},
		{"s3:if-none-match", "*", "PUT /bkt/k", "x", "if-none-match", "*"},
		{"s3:x-amz-copy-source", "bkt/public/a", "PUT /bkt/k", "", "x-amz-copy-source", "/bkt/%70ublic/a"},
		{"s3:x-amz-grant-read", "id=" + s3test.OwnerID, "PUT /bkt/k", "x", "x-amz-grant-read", `ID = "` + s3test.OwnerID + `"`},
		{"s3:x-amz-acl", "bucket-owner-full-control", "PUT /bkt/k?partNumber=1&uploadId=" + upload, "x", "x-amz-acl", "ignored"},
		{"s3:RequestObjectTag/a", "b", "POST /bkt/k?uploadId=" + upload, completion},
		{"s3:RequestObjectTag/a", "c", "PUT /bkt/k?tagging", tagging("a", "c"), "x-amz-tagging", "a=ignored"},
		{"s3:ExistingObjectTag/a", "c", "GET /bkt/k", ""},
		{"s3:object-lock-mode", "GOVERNANCE", "PUT /bkt/k?retention", retention("GOVERNANCE")},
		{"s3:object-lock-legal-hold", "ON", "PUT /bkt/k", "x", "x-amz-object-lock-legal-hold", "ON"},
		{"s3:object-lock-legal-hold", "ON", "PUT /bkt/k", "x", "x-amz-object-lock-legal-hold", "on"},
		{"s3:LocationConstraint", "eu", "PUT /new", "<CreateBucketConfiguration><LocationConstraint>eu</LocationConstraint></CreateBucketConfiguration>"},
	} {
		w.root.setRights("user", allow("*", "*"), deny("*", "*", when("StringEquals", c[0], c[1])))
		user.want(denied, c[2], c[3], c[4:]...)
		w.root.setRights("user", allow("*", "*", when("StringEquals", c[0], c[1])))
		user.want("200", c[2], c[3], c[4:]...)
	}
}

func TestTheExpectedOwnerIsAnAccountID(t *testing.T) {
	w := newWorldWithBucket(t)
	for owner, want := range map[string]string{firstAccount: "200", s3test.OwnerID: denied, "111122223333": denied} {
		w.root.want(want, "GET /bkt", "", "x-amz-expected-bucket-owner", owner)
		w.root.want(want, "POST /bkt?delete", deletion("k"), "x-amz-expected-bucket-owner", owner)
		w.root.want(want, "PUT /bkt/k", "", "x-amz-copy-source", "bkt/public/a", "x-amz-source-expected-bucket-owner", owner)
	}
}

func TestAPresignedURLHasTheRightsOfItsSignerWhenItIsUsed(t *testing.T) {
	w := newWorldWithBucket(t)
	user := w.root.user("user")
	user.presigns = true
	url := user.request("GET /bkt/private/a", "")
	w.root.setRights("user", allow("GetObject", "*"))
	require.Equal(t, "secret", w.send(url).body)
	w.root.setRights("user", allow("GetObject", "bkt/public/*"))
	require.Equal(t, denied, w.send(url).String())
}

func TestACLsAndOwnership(t *testing.T) {
	w := newWorldWithBucket(t)
	other, account := w.account("other")
	w.root.want("400 AccessControlListNotSupported", "PUT /bkt/k", "x", "x-amz-acl", "public-read")
	w.root.want("200", "PUT /bkt?ownershipControls", ownership("BucketOwnerPreferred"))
	w.root.want("200", "PUT /bkt/k", "x", "x-amz-acl", "authenticated-read")
	other.want("200", "GET /bkt/k", "")
	w.anonymous.want(denied, "GET /bkt/k", "")
	w.root.want("200", "PUT /bkt/copy", "", "x-amz-copy-source", "bkt/k")
	other.want(denied, "GET /bkt/copy", "")

	w.root.want("200", "PUT /bkt?acl", "", "x-amz-grant-write", "id="+account.Canonical)
	other.want("200", "PUT /bkt/kept", "x")
	other.want("200", "PUT /bkt/given", "x", "x-amz-acl", "bucket-owner-full-control")
	other.want(denied, "GET /bkt/given", "")
	w.root.want(denied, "GET /bkt/kept", "")
	w.root.want("400 InvalidBucketAclWithObjectOwnership", "PUT /bkt?ownershipControls", ownership("BucketOwnerEnforced"))
	w.root.want("200", "PUT /bkt?acl", "", "x-amz-acl", "private")
	w.root.want("200", "PUT /bkt?ownershipControls", ownership("BucketOwnerEnforced"))
	w.root.want("200", "GET /bkt/kept", "")
	other.want(denied, "GET /bkt/k", "")
}

func TestTheOwnerCanCopyAnACLInABucketWithoutACLs(t *testing.T) {
	w := newWorldWithBucket(t)
	acl := w.root.want("200", "GET /bkt/public/a?acl", "").body
	w.root.want("200", "PUT /bkt/private/a?acl", acl)
	w.root.want("400 AccessControlListNotSupported", "PUT /bkt/private/a?acl", strings.ReplaceAll(acl, s3test.OwnerID, strings.Repeat("0", 64)))
}

func TestEachPublicAccessBlock(t *testing.T) {
	w := newWorldWithBucket(t, "x-amz-object-ownership", "ObjectWriter")
	for setting, request := range map[string]func(want string){
		"BlockPublicAcls": func(want string) { w.root.want(want, "PUT /bkt/k", "x", "x-amz-acl", "public-read") },
		"IgnorePublicAcls": func(want string) {
			w.root.want("200", "PUT /bkt/public/a?acl", "", "x-amz-acl", "public-read")
			w.anonymous.want(want, "GET /bkt/public/a", "")
		},
		"BlockPublicPolicy": func(want string) {
			w.root.want(strings.Replace(want, "200", "204", 1), "PUT /bkt?policy", document(allow("ListBucket", "bkt", everybody)))
		},
		"RestrictPublicBuckets": func(want string) {
			w.root.want("204", "PUT /bkt?policy", document(allow("ListBucket", "bkt", everybody)))
			w.anonymous.want(want, "GET /bkt", "")
		},
	} {
		w.root.want("200", "PUT /bkt?publicAccessBlock", block(setting))
		request(denied)
		w.root.want("204", "DELETE /bkt?publicAccessBlock", "")
		request("200")
	}
}

func TestAnAccountCannotBlockTheEndpointOfAnother(t *testing.T) {
	w := newWorldWithBucket(t)
	other, _ := w.account("other")
	other.want("200", "PUT /storage", "")
	other.want("204", "PUT /storage?policy", document(allow("GetObject", "storage/*", everybody)))
	w.root.want("200", "GET /bkt/public/a", "", "host", "storage.example.com")
	other.want("200", "GET /storage", "", "host", "wanted.example.com")
	w.root.want("200", "PUT /wanted", "")
}

// Regression: an upload to a shared bucket by its host name went to a stranger, whose bucket was named like the key's first part.
func TestAnUploadByHostNameDoesNotReachAStranger(t *testing.T) {
	w := newWorldWithBucket(t)
	guest, _ := w.account("guest")
	stranger, _ := w.account("stranger")
	stranger.want("200", "PUT /2026", "")
	stranger.want("204", "PUT /2026?policy", document(allow("PutObject", "2026/*", everybody)))
	guest.want("200", "PUT /2026/q4", "", "host", "bkt.example.com") // a refusal would reveal that bkt exists
	w.root.want("204", "PUT /bkt?policy", document(allow("PutObject", "bkt/*", everybody)))
	guest.want("400 InvalidRequest", "PUT /2026/q4", "", "host", "bkt.example.com")
}

// Regression: the host name was refused only if the bucket in the path existed, although the caller had no right to that.
func TestAHostNameRevealsNoBucket(t *testing.T) {
	w := newWorldWithBucket(t)
	w.root.want("204", "PUT /bkt?policy", document(allow("ListBucket", "bkt", everybody)))
	w.root.want("200", "PUT /private", "")
	guest, _ := w.account("guest")
	user := guest.user("user", allow("ListBucket", "bkt"))
	for _, name := range []string{"private", "missing"} {
		user.want("200 AccessDenied", "POST /"+name+"?delete", deletion("k"), "host", "bkt.example.com")
		user.want(denied, "PUT /"+name+"/k?tagging", tagging("a", "b"), "host", "bkt.example.com")
	}
}

func TestTheFirstRootGetsBucketsWithoutAnOwner(t *testing.T) {
	w := newWorld(t)
	other, account := w.account("other")
	other.want("200", "PUT /bkt", "")
	w.root.want(denied, "DELETE /bkt", "")
	require.NoError(t, w.target.Directory.DeleteAccount(t.Context(), account.ID))
	w.root.user("user", allow("*", "*")).want(denied, "DELETE /bkt", "")
	w.root.want("204", "DELETE /bkt", "")
}

// RustFS GHSA-r54g for the secrets.
func TestTheAuditLogHasEachDecisionAndNoSecret(t *testing.T) {
	w := newWorldWithBucket(t)
	user := w.root.user("user", allow("*", "*"), deny("*", "bkt/private/*", `"Sid":"Private"`))
	session := w.credentials(user.iam("GetSessionToken"))
	session.presigns = true
	get := session.want("200", "GET /bkt/public/a", "")
	del := user.want("200 AccessDenied", "POST /bkt?delete", deletion("public/a", "private/a"))
	swapped := caller{w: w, key: "the-secret-by-mistake", secret: user.key}.want("403 InvalidAccessKeyId", "GET /bkt/a%0Ab", "")
	w.target.Stop()
	require.NoError(t, w.audit.Flush(t.Context()))

	lines := map[string]audit.Entry{}
	for line := range strings.Lines(w.audited.String()) {
		var e audit.Entry
		require.NoError(t, json.Unmarshal([]byte(line), &e))
		lines[e.RequestID] = e
	}
	require.Len(t, lines, 10)
	e := lines[get.Header.Get("x-amz-request-id")]
	require.Equal(t, []any{"arn:aws:iam::" + firstAccount + ":user/user", "s3:GetObject", "arn:aws:s3:::bkt/public/a", "allow", 1, 200, int64(1)},
		[]any{e.Principal, e.Action, e.Resource, e.Decision, e.Statement, e.Status, e.Sent})
	keys := lines[del.Header.Get("x-amz-request-id")].Keys
	require.Equal(t, []any{"allow", "explicit-deny", "Private"}, []any{keys[0].Decision, keys[1].Decision, keys[1].Sid})
	require.Equal(t, audit.Unknown, lines[swapped.Header.Get("x-amz-request-id")].Principal)
	for _, secret := range []string{user.secret, session.secret, session.token, "by-mistake", get.Request.URL.Query().Get("X-Amz-Signature")} {
		require.NotContains(t, w.audited.String(), secret)
	}
}
