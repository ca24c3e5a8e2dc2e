package access_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/s3test"
)

const noACLs = "400 AccessControlListNotSupported"

func TestTheGrantWriteCoversOnlyOwnUploads(t *testing.T) {
	w := newWorldWithBucket(t, "x-amz-object-ownership", "ObjectWriter", "x-amz-acl", "public-read-write")
	guest, _ := w.account("guest")
	begin := func(c caller) string {
		return " /bkt/k?uploadId=" + c.want("200", "POST /bkt/k?uploads", "").element("UploadId")
	}
	owners, guests := begin(w.root), begin(guest)
	for _, method := range []string{"GET", "DELETE"} {
		guest.want(denied, method+owners, "")
		w.anonymous.want(denied, method+owners, "")
		w.anonymous.want(denied, method+guests, "")
	}
	guest.want("200", "GET"+guests, "")
	guest.want("204", "DELETE"+guests, "")
	guest.want("404 NoSuchUpload", "GET"+guests, "")
	w.root.want("204", "DELETE"+begin(guest), "")

	w.root.want("204", "PUT /bkt?policy", document(allow("AbortMultipartUpload", "bkt/*", everybody)))
	w.anonymous.want("204", "DELETE"+owners, "")
}

func TestNoPolicyLetsAnAnonymousCallerSetABucketsACL(t *testing.T) {
	w := newWorldWithBucket(t, "x-amz-object-ownership", "ObjectWriter")
	guest, _ := w.account("guest")
	w.root.want("204", "PUT /bkt?policy", document(allow("*", "bkt", everybody)))
	w.anonymous.want(denied, "PUT /bkt?acl", "", "x-amz-acl", "public-read-write")
	guest.want("200", "PUT /bkt?acl", "", "x-amz-grant-write-acp", `uri="http://acs.amazonaws.com/groups/global/AllUsers"`)
	w.anonymous.want("200", "PUT /bkt?acl", "", "x-amz-acl", "private")
}

func TestAGrantToTheBucketsOwnerNeedsNoPermission(t *testing.T) {
	const grant = "x-amz-grant-full-control"
	toOwner := "id=" + s3test.OwnerID
	for _, name := range []string{"ObjectWriter", "BucketOwnerEnforced"} {
		w := newWorldWithBucket(t, "x-amz-object-ownership", name)
		guest, account := w.account("guest")
		dave, upload := guest.user("dave", allow("PutObject", "bkt/*")), allow("PutObject", "bkt/*", `"Principal":{"AWS":"`+account.ID+`"}`)
		w.root.want("204", "PUT /bkt?policy", document(upload))
		dave.want("200", "PUT /bkt/k", "x", grant, toOwner)
		dave.want("200", "POST /bkt/k?uploads", "", grant, toOwner)
		w.root.want("200", "GET /bkt/k", "")
		dave.want(denied, "PUT /bkt/k", "x", grant, toOwner+",id="+account.Canonical)
		dave.want(denied, "PUT /bkt/k", "x", grant, toOwner, "x-amz-grant-read", "uri=http://acs.amazonaws.com/groups/global/AllUsers")
		dave.want(denied, "PUT /bkt/k?acl", "", grant, toOwner)
		w.root.want("204", "PUT /bkt?policy", document(upload, deny("PutObjectAcl", "bkt/*", everybody)))
		dave.want(denied, "PUT /bkt/k", "x", grant, toOwner)
	}
}

func TestPublicReadWithoutACLsNeedsAPublicObject(t *testing.T) {
	w := newWorldWithBucket(t)
	user := w.root.user("user", allow("*Object", "bkt/*"))
	acl := []string{"x-amz-acl", "public-read"}
	message := user.want(noACLs, "PUT /bkt/public/b", "x", acl...).element("Message")
	require.Contains(t, message, "put-bucket-policy --bucket bkt")
	require.Contains(t, message, "put-bucket-ownership-controls --bucket bkt")

	public := allow("GetObject", "bkt/public/*", everybody)
	for policy, want := range map[string]string{
		document(public, deny("*", "bkt/*", everybody, when("StringEquals", "s3:ExistingObjectTag/k", "secret"))): noACLs,
		document(public, deny("GetObject", "bkt/*", everybody, when("Bool", "aws:SecureTransport", "false"))):     "200",
		document(allow("GetObject", "bkt/*", everybody, when("IpAddress", "aws:SourceIp", "127.0.0.1"))):          noACLs,
		document(allow("GetObject", "bkt/*", `"Principal":{"AWS":"`+firstAccount+`"}`)):                           noACLs,
		document(public, deny("PutObjectAcl", "bkt/*", everybody)):                                                denied,
		document(public, deny("PutObject", "bkt/*", everybody, when("StringEquals", "s3:x-amz-acl", acl[1]))):     denied,
	} {
		w.root.want("204", "PUT /bkt?policy", policy)
		w.root.want(want, "PUT /bkt/public/tagged", "x", "x-amz-acl", "Public-Read", "x-amz-tagging", "k=secret")
	}

	w.root.want("204", "PUT /bkt?policy", document(public))
	for folder, want := range map[string]string{"public": "200", "private": noACLs} {
		user.want(want, "PUT /bkt/"+folder+"/put", "x", acl...)
		user.want(want, "PUT /bkt/"+folder+"/copy", "", append(acl, "x-amz-copy-source", "bkt/public/a")...)
		user.want(want, "POST /bkt/"+folder+"/parts?uploads", "", acl...)
		w.root.want(want, "PUT /bkt/"+folder+"/a?acl", "", acl...)
	}
	w.root.want(noACLs, "PUT /bkt/public/b", "x", "x-amz-acl", "public-read-write")
	for _, setting := range []string{"RestrictPublicBuckets", "BlockPublicAcls"} {
		w.root.want("200", "PUT /bkt?publicAccessBlock", block(setting))
		w.root.want(map[bool]string{true: denied, false: noACLs}[setting == "BlockPublicAcls"], "PUT /bkt/public/b", "x", acl...)
	}

	w.root.want("204", "DELETE /bkt?publicAccessBlock", "")
	w.root.want("204", "DELETE /bkt?policy", "")
	w.root.want("200", "PUT /bkt?ownershipControls", ownership("ObjectWriter"))
	for _, key := range []string{"put", "copy", "a"} {
		w.anonymous.want(denied, "GET /bkt/public/"+key, "") // the ACL was not stored
	}
	user.want(denied, "PUT /bkt/public/b", "x", acl...)
}

func TestEmptyACLHeadersAreAbsent(t *testing.T) {
	w := newWorldWithBucket(t, "x-amz-acl", "")
	w.root.want("200", "PUT /bkt/k", "x", "x-amz-acl", "", "x-amz-grant-read", "")
}

func TestABucketPolicyIsStoredInAmazonsGrammar(t *testing.T) {
	w := newWorldWithBucket(t)
	rest := document(allow("GetObject", "bkt/*", everybody))[1:]
	w.root.want("204", "PUT /bkt?policy", "\ufeff"+`{"ID":"downloads",`+rest)
	w.anonymous.want("200", "GET /bkt/public/a", "")
	require.JSONEq(t, `{"Id":"downloads",`+rest, w.root.want("200", "GET /bkt?policy", "").body)
}

func TestASessionWithoutARoleHasOnlyWhatBothAllow(t *testing.T) {
	w := newWorldWithBucket(t)
	user := w.root.user("user", allow("*Object", "bkt/*"))
	named := when("StringEquals", "aws:PrincipalAccount", firstAccount)
	w.root.want("204", "PUT /bkt?policy", document(allow("GetObject", "bkt/*", everybody, named), deny("DeleteObject", "bkt/*", everybody, named)))
	limit := document(allow("*", "bkt/public/*"))
	for _, c := range []caller{user, w.root} {
		session := w.credentials(c.iam("AssumeRole", "Policy", limit))
		session.want("200", "PUT /bkt/public/b", "x")
		session.want(denied, "DELETE /bkt/public/b", "")
		session.want(denied, "GET /bkt/private/a", "")
		for _, line := range []string{"GET /", "PUT /other", "GET /bkt?policy", "DELETE /bkt?policy"} {
			session.want(denied, line, "")
		}
		w.credentials(c.iam("AssumeRole")).want("200", "GET /bkt/private/a", "")
	}
	w.credentials(user.iam("AssumeRole", "Policy", limit)).want(denied, "GET /bkt/public/a?tagging", "")
}
