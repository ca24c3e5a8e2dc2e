package access_test

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/audit"
)

// This file tests that a restriction either holds or is refused, and that hostile policies cost little.

const allUsers = "http://acs.amazonaws.com/groups/global/AllUsers"

// newBucketWithACLs returns a world with the bucket "bkt" and the object "key".
func newBucketWithACLs(t *testing.T) *world {
	w := newWorld(t)
	w.root.want("200", "PUT /bkt", "", "x-amz-object-ownership", "ObjectWriter")
	w.root.want("200", "PUT /bkt/key", "x")
	return w
}

func TestADenyOfAGrantCoversEachSpelling(t *testing.T) {
	w := newBucketWithACLs(t)
	grant := func(permission string) string {
		return "<AccessControlPolicy><AccessControlList><Grant><Grantee><URI>" + allUsers + "</URI></Grantee><Permission>" + permission +
			"</Permission></Grant></AccessControlList></AccessControlPolicy>"
	}
	spellings := []string{"uri=" + allUsers, `uri="` + allUsers + `"`}
	for _, inPolicy := range spellings {
		w.root.want("204", "PUT /bkt?policy", document(deny("Put*Acl", "bkt*", everybody, when("StringEquals", "s3:x-amz-grant-read", inPolicy))))
		for _, line := range []string{"PUT /bkt?acl", "PUT /bkt/key?acl"} {
			for _, header := range spellings {
				w.root.want(denied, line, "", "x-amz-grant-read", header)
			}
			w.root.want(denied, line, grant("READ"))
			w.root.want("200", line, grant("READ_ACP"))
		}
	}
}

func TestAnEmptyHeaderEscapesNoDeny(t *testing.T) {
	w := newBucketWithACLs(t)
	for _, name := range []string{"x-amz-storage-class", "x-amz-metadata-directive", "x-amz-website-redirect-location", "x-amz-acl", "x-amz-grant-read"} {
		w.root.want("204", "PUT /bkt?policy", document(deny("PutObject", "bkt/*", everybody, when("Null", "s3:"+name, "true"))))
		w.root.want(denied, "PUT /bkt/copy", "", "x-amz-copy-source", "bkt/key", name, "")
	}
}

func TestAnIgnoredStorageClassEscapesNoDeny(t *testing.T) {
	const header = "x-amz-storage-class"
	w := newBucketWithACLs(t)
	for _, class := range []string{"REDUCED_REDUNDANCY", "ONEZONE_IA", "INTELLIGENT_TIERING", "GLACIER_IR"} {
		for condition, want := range map[string]string{
			when("StringEquals", "s3:"+header, class):              denied,
			when("StringEqualsIfExists", "s3:"+header, "STANDARD"): denied,
			when("StringNotEquals", "s3:"+header, class):           denied, // at once, and not at the first part
			when("StringEquals", "s3:"+header, "STANDARD_IA"):      "200",
		} {
			w.root.want("204", "PUT /bkt?policy", document(deny("PutObject", "bkt/*", everybody, condition)))
			w.root.want(want, "PUT /bkt/new", "x", header, class)
			w.root.want(want, "PUT /bkt/new", "", header, class, "x-amz-copy-source", "bkt/key")
			w.root.want(want, "POST /bkt/new?uploads", "", header, class)
		}
	}
}

func TestNoPlaceholderEscapesADenyOfAllRoles(t *testing.T) {
	w := newWorld(t)
	user := w.root.user("user")
	for resource, want := range map[string]string{
		"*": denied, "arn:*": denied, "arn:aws:iam::*:role/*": denied, "arn:aws:iam::" + firstAccount + ":role/*": denied,
		"arn:aws:iam::*:role/admin*": "200",
	} {
		w.root.setRights("user", `{"Effect":"Deny","Action":"sts:AssumeRole","Resource":"`+resource+`"}`)
		for _, role := range []string{"", "&RoleArn=x", "&RoleArn=arn:aws:iam::000000000000:role/x"} {
			call := "Action=AssumeRole&Policy=" + url.QueryEscape(document(allow("*", "*"))) + role
			user.want(want, "POST /", call, "content-type", "application/x-www-form-urlencoded")
		}
	}
}

func TestADenyThatWouldProtectNothingIsRefused(t *testing.T) {
	w := newBucketWithACLs(t)
	w.root.user("ann")
	user := func(account, name string) string {
		return `"Principal":{"AWS":"arn:aws:iam::` + account + `:user/` + name + `"}`
	}
	const refused = "400 MalformedPolicy"
	for statement, want := range map[string]string{
		deny("DeleteObject", "bkt/*", everybody, when("StringEquals", "s3:ExistingObjectTag/keep", "yes")): refused,
		deny("GetObject", "bkt/*", everybody, when("StringEquals", "s3:ExistingObjectTag/keep", "yes")):    "204",
		deny("GetObject", "bkt/*", everybody, when("StringLike", "s3:prefix", "secret/*")):                 refused,
		deny("GetObject", "bkt/*", everybody, when("StringNotLike", "s3:prefix", "public/*")):              "204",
		deny("*", "bkt/*", everybody, when("StringEquals", "aws:ResourceTag/env", "prod")):                 refused,
		deny("*", "bkt/*", user(firstAccount, "Ann")):                                                      refused,
		deny("*", "bkt/*", user(firstAccount, "ann")):                                                      "204",
		deny("*", "bkt/*", user("123456789012", "nobody")):                                                 "204",
	} {
		w.root.want(want, "PUT /bkt?policy", document(statement))
	}
}

func TestASignatureOfVersion2ExceedsEveryAge(t *testing.T) {
	w := newBucketWithACLs(t)
	expires, mac := time.Now().Add(time.Hour).Unix(), hmac.New(sha1.New, []byte(w.root.secret))
	fmt.Fprintf(mac, "GET\n\n\n%d\n/bkt/key", expires)
	line := fmt.Sprintf("GET /bkt/key?AWSAccessKeyId=%s&Expires=%d&Signature=%s", w.root.key, expires, url.QueryEscape(base64.StdEncoding.EncodeToString(mac.Sum(nil))))
	w.anonymous.want("200", line, "")
	w.root.want("204", "PUT /bkt?policy", document(deny("*", "bkt/*", everybody, when("NumericGreaterThan", "s3:signatureAge", "600000"))))
	w.anonymous.want(denied, line, "")
}

func TestADenyOfGetObjectAttributesApplies(t *testing.T) {
	w := newBucketWithACLs(t)
	w.root.user("a", allow("GetObject", "*")).want("200", "GET /bkt/key?attributes", "", "x-amz-object-attributes", "ETag")
	w.root.user("b", allow("*", "*"), deny("GetObjectAttributes", "*")).want(denied, "GET /bkt/key?attributes", "", "x-amz-object-attributes", "ETag")
}

func TestDeleteObjectsHasTheConditionOfEachKey(t *testing.T) {
	w := newBucketWithACLs(t)
	user := w.root.user("user", allow("DeleteObject", "*", when("Null", "s3:if-match", "false")))
	user.want("200 AccessDenied", "POST /bkt?delete", deletion("key"))
	user.want("200", "POST /bkt?delete", "<Delete><Object><Key>key</Key><ETag>*</ETag></Object></Delete>")
}

func TestAPublicUploadDoesNotCompleteAfterABlock(t *testing.T) {
	w := newBucketWithACLs(t)
	id := w.root.want("200", "POST /bkt/key?uploads", "", "x-amz-acl", "public-read").element("UploadId")
	w.root.want("200", "PUT /bkt/key?partNumber=1&uploadId="+id, "x")
	w.root.want("200", "PUT /bkt?publicAccessBlock", block("BlockPublicAcls"))
	w.root.want(denied, "POST /bkt/key?uploadId="+id, completion)
}

func TestAPublicBucketIsNotConfirmedAsPrivate(t *testing.T) {
	w := newBucketWithACLs(t)
	w.root.want("200", "PUT /bkt", "", "x-amz-acl", "private")
	w.root.want("200", "PUT /bkt?acl", "", "x-amz-acl", "public-read")
	w.root.want("409 BucketAlreadyOwnedByYou", "PUT /bkt", "", "x-amz-acl", "private")
}

func TestIgnoredGrantsAreNotReported(t *testing.T) {
	w := newBucketWithACLs(t)
	w.root.want("200", "PUT /bkt?acl", "", "x-amz-acl", "public-read")
	w.root.want("200", "PUT /bkt?publicAccessBlock", block("IgnorePublicAcls"))
	require.NotContains(t, w.root.want("200", "GET /bkt?acl", "").body, allUsers)
	require.Equal(t, "false", w.root.want("200", "GET /bkt?policyStatus", "").element("IsPublic"))
}

func TestAnonymousCallersCannotCopyOrBeginUploads(t *testing.T) {
	w := newBucketWithACLs(t)
	w.root.want("204", "PUT /bkt?policy", document(allow("*", "bkt/*", everybody)))
	w.anonymous.want(denied, "POST /bkt/new?uploads", "")
	w.anonymous.want(denied, "PUT /bkt/new", "", "x-amz-copy-source", "bkt/key")
	w.anonymous.want("200", "POST /bkt?delete", deletion("key"))
}

func TestACallerWhoMayOnlyListLearnsThatAKeyIsMissing(t *testing.T) {
	w := newWorld(t)
	w.root.want("200", "PUT /bkt", "")
	w.root.want("200", "PUT /bkt/public/key", "x")
	user := w.root.user("user", allow("ListBucket", "bkt", when("StringLike", "s3:prefix", "public/*")))
	user.want("404 NoSuchKey", "GET /bkt/public/missing", "")
	user.want(denied, "GET /bkt/public/key", "")
	user.want(denied, "GET /bkt/private/missing", "")
}

func TestWhiteSpaceDoesNotCountAgainstTheSizeOfAPolicy(t *testing.T) {
	w, spaces := newBucketWithACLs(t), strings.Repeat(" ", 21<<10)
	w.root.want("204", "PUT /bkt?policy", document(spaces+allow("GetObject", "bkt/*", everybody)))
	w.root.want("400 MalformedPolicy", "PUT /bkt?policy", document(allow("GetObject", "bkt/"+spaces, everybody)))
}

func TestContinueDoesNotRevealABucketWithAPolicy(t *testing.T) {
	w := newBucketWithACLs(t)
	w.root.want("204", "PUT /bkt?policy", document(deny("*", "bkt/secret", everybody)))
	got := w.anonymous.sendAfterContinue("POST /bkt?delete", deletion("key"), func() { t.Error("the server asked for the body") })
	require.Equal(t, denied, got.String())
}

func TestTheKeysOfADeleteObjectsShareOneBudget(t *testing.T) {
	w := newBucketWithACLs(t)
	w.root.want("204", "PUT /bkt?policy", document(deny("*", "bkt/*", everybody, when("StringLike", "aws:UserAgent", "*"+strings.Repeat("?", 100)+"b"))))
	keys := deletion(slices.Repeat([]string{"key"}, 1000)...)
	got := w.root.want("200 AccessDenied", "POST /bkt?delete", keys, "user-agent", strings.Repeat("a", 2000))
	require.InDelta(t, 50, strings.Count(got.body, "<Deleted>"), 25)
	w.root.want("200", "POST /bkt?delete", keys)
}

func TestTagsAreNotParsedForEachLookup(t *testing.T) {
	w := newBucketWithACLs(t)
	w.root.want("204", "PUT /bkt?policy", document(allow("*", "bkt/*", everybody,
		`"Condition":{"StringEquals":{"aws:UserAgent":[`+strings.Repeat(`"${aws:TagKeys}",`, 100)+`"x"]}}`)))
	allocations := testing.AllocsPerRun(1, func() { w.anonymous.want(denied, "PUT /bkt/key", "", "x-amz-tagging", strings.Repeat("%61&", 1000)) })
	require.Less(t, allocations, 20_000.0)
}

func TestDeniedKeysDoNotFloodTheAuditLog(t *testing.T) {
	w := newWorld(t)
	w.root.user("user").want("200 AccessDenied", "POST /bkt?delete", deletion(slices.Repeat([]string{"key"}, 1000)...))
	w.target.Stop()
	require.NoError(t, w.audit.Flush(t.Context()))
	var e audit.Entry
	for d := json.NewDecoder(&w.audited); e.Operation != "DeleteObjects"; {
		require.NoError(t, d.Decode(&e))
	}
	require.Equal(t, 1000, e.DeniedKeys)
	require.Len(t, e.Keys, 10)
}

func TestContinueDoesNotRevealTags(t *testing.T) {
	w := newBucketWithACLs(t)
	w.root.want("200", "PUT /bkt/key", "x", "x-amz-tagging", "patient=smith")
	for _, guess := range []string{"smith", "jones"} {
		user := w.root.user(guess, allow("*", "*", `"Condition":{"StringLike":{"s3:ExistingObjectTag/patient":"`+guess+`","s3:RequestObjectTag/z":"z"}}`))
		asked := false
		require.Equal(t, denied, user.sendAfterContinue("PUT /bkt/key?tagging", tagging("a", "b"), func() { asked = true }).String())
		require.True(t, asked, guess)
	}
}

func TestPoliciesOfTheCallerDoNotSeeAForbiddenObject(t *testing.T) {
	w, backend := newInterrupted(t)
	w.root.want("200", "PUT /bkt", "")
	probe := allow("GetObject", "*", when("StringLike", "s3:ExistingObjectTag/patient", "s*"))
	other, _ := w.account("other")
	stranger := other.user("user", probe)
	role := w.root.iam("CreateRole", "RoleName", "role", "AssumeRolePolicyDocument", document(`{"Effect":"Allow","Principal":{"AWS":"*"},"Action":"sts:AssumeRole"}`))
	session := w.credentials(w.root.user("user").iam("AssumeRole", "RoleArn", role.element("Arn"), "RoleSessionName", "probe", "Policy", document(probe)))
	stranger.want(denied, "GET /bkt/key", "")
	session.want(denied, "GET /bkt/key", "")
	require.Zero(t, backend.heads.Load())
	w.root.user("granted", probe).want(denied, "GET /bkt/key", "")
	require.NotZero(t, backend.heads.Load())
}

func TestTheErrorOfACopyDoesNotRevealTags(t *testing.T) {
	w := newBucketWithACLs(t)
	w.root.want("200", "PUT /bkt/tagged", "x", "x-amz-tagging", "patient=smith")
	for _, guess := range []string{"smith", "jones"} {
		user := w.root.user(guess, allow("*Object", "*"), deny("PutObject", "*", when("StringLike", "s3:RequestObjectTag/patient", guess)))
		require.Contains(t, user.want(denied, "PUT /bkt/copy", "", "x-amz-copy-source", "bkt/tagged").body, "s3:GetObjectTagging")
		user.want("200", "PUT /bkt/copy", "", "x-amz-copy-source", "bkt/key")
	}
}

// Regression: a malformed body is refused before the decision. Server-Timing then had an index read only for a missing bucket.
func TestAMalformedBodyDoesNotRevealABucket(t *testing.T) {
	w := newWorldWithBucket(t)
	user := w.root.user("user")
	for _, bucket := range []string{"bkt", "missing"} {
		got := user.want("400 MalformedXML", "PUT /"+bucket+"/key?tagging", "<")
		require.Empty(t, got.Header.Get("Server-Timing"))
	}
	require.NotEmpty(t, w.root.want("404 NoSuchKey", "GET /bkt/absent", "").Header.Get("Server-Timing"))
}
