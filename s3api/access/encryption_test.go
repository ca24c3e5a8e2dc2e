package access_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/cluster/clustertest"
	"catena/s3api/internal/sse"
	"catena/s3api/kms"
	"catena/s3api/objects"
)

func defaultEncryption(algorithm, key string) string {
	return "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>" + algorithm + "</SSEAlgorithm><KMSMasterKeyID>" +
		key + "</KMSMasterKeyID></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"
}

func withKey(id string) []string { return []string{sse.Header, sse.KMS, sse.KeyIDHeader, id} }

var (
	ownKey          = kms.Key{Account: firstAccount, Name: "own"}
	withCustomerKey = []string{
		sse.CustomerAlgorithmHeader, sse.AES256, sse.CustomerKeyHeader, "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=", sse.CustomerMD5Header, "cLyPS3KoaSFGi/joRB3OUQ==",
	}
)

// newWorldWithKey returns a world with the bucket bkt and with ownKey.
func newWorldWithKey(t *testing.T) *world {
	backend, mem := clustertest.NewBackend(clustertest.Config{})
	_, err := mem.Keys.Create(t.Context(), ownKey)
	require.NoError(t, err)
	w := newGateway(t, backend)
	w.root.want("200", "PUT /bkt", "")
	return w
}

func TestAnAccountCannotUseTheKeyOfAnother(t *testing.T) {
	w := newWorldWithKey(t)
	guest, account := w.account("guest")
	w.root.want("204", "PUT /bkt?policy", document(allow("*", "bkt/*", everybody)))
	w.root.want("200", "PUT /bkt/shared", "x", sse.Header, sse.AES256)
	w.root.want("200", "PUT /bkt?encryption", defaultEncryption(sse.KMS, "own"))
	for _, c := range []caller{guest, w.anonymous} {
		c.want("200", "GET /bkt/shared", "")
		c.want(denied, "PUT /bkt/k", "x", withKey(ownKey.ARN("us-east-1"))...)
		require.Equal(t, ownKey.ARN("us-east-1"), c.want("200", "PUT /bkt/k", "x").Header.Get(sse.KeyIDHeader), "the owner has chosen the default")
		c.want("200", "HEAD /bkt/k", "")
		c.want("403", "HEAD /bkt/k", "", "x-amz-checksum-mode", "ENABLED")
		c.want(denied, "GET /bkt/k", "")
		c.want(denied, "GET /bkt/k?attributes", "", "x-amz-object-attributes", "Checksum")
	}
	w.root.user("user").want("200", "GET /bkt/k", "")
	w.anonymous.want(denied, "PUT /bkt/k", "x", withKey("own")...)
	guest.want("400 KMS.NotFoundException", "PUT /bkt/k", "x", withKey("own")...)

	guest.want("200", "PUT /theirs", "")
	guest.want(denied, "PUT /theirs?encryption", defaultEncryption(sse.KMS, ownKey.ARN("us-east-1")))
	upload := guest.want("200", "POST /theirs/k?uploads", "").element("UploadId")
	for _, line := range []string{"PUT /theirs/k", "PUT /theirs/k?partNumber=1&uploadId=" + upload} {
		guest.want(denied, line, "", "x-amz-copy-source", "bkt/k")
	}

	guest.want("200", "PUT /bkt/left", "x", sse.Header, sse.KMS)
	w.root.want(denied, "GET /bkt/left", "")
	require.NoError(t, w.target.Directory.DeleteAccount(t.Context(), account.ID))
	w.root.want("200", "GET /bkt/left", "")
	w.anonymous.want(denied, "GET /bkt/left", "")
}

func TestAContextLeavesAnonymousReadsToThePolicy(t *testing.T) {
	w := newWorldWithKey(t)
	guest, _ := w.account("guest")
	const stored = "eyJjYXRlbmE6YW5vbnltb3VzIjoiYnktcG9saWN5In0="
	for key, context := range map[string]string{"public/marked": stored, "public/other": "e30=", "private": stored} {
		w.root.want("200", "PUT /bkt/"+key, "x", append(withKey("own"), sse.ContextHeader, context)...)
	}
	w.anonymous.want(denied, "GET /bkt/public/marked", "")
	w.root.want("204", "PUT /bkt?policy", document(allow("GetObject", "bkt/public/*", everybody)))
	w.anonymous.want("200", "GET /bkt/public/marked", "")
	w.anonymous.want(denied, "GET /bkt/public/other", "")
	w.anonymous.want(denied, "GET /bkt/private", "")
	guest.want(denied, "GET /bkt/public/marked", "")
}

func TestAPolicyCanRequireAnEncryption(t *testing.T) {
	w := newWorldWithKey(t)
	for _, c := range []struct {
		key, value     string
		create, inPart []string
	}{
		{sse.Header, sse.AES256, []string{sse.Header, sse.AES256}, nil},
		{sse.CustomerAlgorithmHeader, sse.AES256, withCustomerKey, withCustomerKey},
		{sse.KeyIDHeader, "own", withKey(ownKey.ARN("elsewhere")), nil},
		{sse.KeyIDHeader, ownKey.ARN("us-east-1"), withKey("alias/own"), nil},
	} {
		w.root.want("204", "DELETE /bkt?policy", "")
		plain := w.root.want("200", "POST /bkt/k?uploads", "").element("UploadId")
		w.root.want("204", "PUT /bkt?policy", document(deny("PutObject", "bkt/*", everybody, when("StringNotEquals", "s3:"+c.key, c.value))))
		w.root.want(denied, "PUT /bkt/k", "x")
		w.root.want(denied, "PUT /bkt/k", "x", sse.Header, sse.KMS)
		w.root.want(denied, "PUT /bkt/k?partNumber=1&uploadId="+plain, "x", c.create...)
		w.root.want("200", "PUT /bkt/k", "x", c.create...)
		upload := w.root.want("200", "POST /bkt/k?uploads", "", c.create...).element("UploadId")
		w.root.want("200", "PUT /bkt/k?partNumber=1&uploadId="+upload, "x", c.inPart...)
	}
	w.root.want("200", "PUT /bkt?encryption", defaultEncryption(sse.KMS, "own"))
	w.root.want("200", "PUT /bkt/k", "x")
}

// RustFS GHSA-xrrf.
func TestNoWriteMissesTheDefaultEncryption(t *testing.T) {
	const retry = "503 ServiceUnavailable"
	w, backend := newInterrupted(t)
	second := newGateway(t, backend)
	encrypt := func(bucket string) {
		w.root.want("200", "PUT /"+bucket+"?encryption", defaultEncryption(sse.AES256, ""))
	}
	for _, bucket := range []string{"during", "replaced", "cached", "unreadable"} {
		second.root.want("200", "PUT /"+bucket, "")
		second.root.want("200", "GET /"+bucket, "")
	}
	require.Equal(t, retry, w.root.sendAfterContinue("PUT /during/k", "x", func() { encrypt("during") }).String())
	w.root.want("404 NoSuchKey", "GET /during/k", "")

	w.root.want("204", "DELETE /replaced", "")
	w.root.want("200", "PUT /replaced", "")
	encrypt("replaced")
	second.root.want(retry, "PUT /replaced/k", "x")

	encrypt("cached")
	second.advance(4 * time.Second)
	require.Equal(t, sse.AES256, second.root.want("200", "PUT /cached/k", "x").Header.Get(sse.Header))

	backend.isDown.Store(true)
	second.advance(time.Minute)
	second.root.want(retry, "PUT /unreadable/k", "x")
}

func TestStoredFormOfTheDefaultEncryption(t *testing.T) {
	const golden = `{"version":1,"ownership":"BucketOwnerEnforced","encryption":{"algorithm":"aws:kms","key_id":"own","bucket_key":true,"blocked":"SSE-C"}}`
	w := newWorldWithKey(t)
	require.NoError(t, w.backend.PutSetting(t.Context(), objects.PutSetting{Bucket: "bkt", Name: objects.AccessSetting, Value: []byte(golden)}))
	w.root.want("200", "PUT /bkt?ownershipControls", ownership("ObjectWriter"))
	got := w.root.want("200", "GET /bkt?encryption", "")
	for element, want := range map[string]string{"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "own", "BucketKeyEnabled": "true", "EncryptionType": "SSE-C"} {
		require.Equal(t, want, got.element(element))
	}
}
