package s3test

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/s3api"
	"catena/s3api/cluster"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/edge"
	"catena/s3api/iam"
	"catena/s3api/kms"
	"catena/s3api/s3test/model"
)

func encryptAll(c *s3api.Config) { c.EncryptAll = true }

func TestEncryptAll(t *testing.T) {
	s, all := newSuite(t, Serve(t, Options{Backend: model.New(model.Config{}), API: encryptAll})), encryptions()
	b := s.bucket(t)
	s.ok(t, call{method: "DELETE", bucket: b, query: "encryption"})
	require.Contains(t, s.ok(t, call{method: "GET", bucket: b, query: "encryption"}).text(), byDefault("AES256", ""))
	for _, c := range []call{
		objectCall("PUT", b, "k"), copyCall(b, "copy", b+"/k"), {method: "POST", bucket: b, key: "k", query: "uploads"}, formCall(b, s.signForm(b, h("key", "k")), "v"),
	} {
		all[1].shownBy(t, s.ok(t, c))
	}
	for _, e := range all[1:] {
		e.shownBy(t, s.put(t, b, "k", "v", e.write...))
	}
}

func TestCustomerKeysNeedASecureConnection(t *testing.T) {
	s := newSuite(t, Serve(t, Options{Backend: model.New(model.Config{}), Edge: func(c *edge.Config) {
		c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}
	}}))
	b, e := s.bucket(t), encryptions()[3]
	for _, c := range []call{
		objectCall("PUT", b, "k", e.write...), objectCall("GET", b, "k", e.read...), copyCall(b, "copy", b+"/k", e.source...),
		formCall(b, s.signForm(b, h(slices.Concat(pairs("key", "k"), e.write)...)), "v"),
	} {
		c.header["X-Forwarded-For"] = "192.0.2.1"
		require.Contains(t, s.fails(t, c, 400, "InvalidArgument").text(), "secure connection")
		c.header["X-Forwarded-Proto"] = "https"
		s.ok(t, c)
	}
}

func TestEncryptionNeedsAnUpgrade(t *testing.T) {
	backend, _ := clustertest.NewBackend(clustertest.Config{}, func(c *cluster.Config) {
		c.Feature = func() uint32 { return chain.FeatureEncryption - 1 }
	})
	s := newSuite(t, Serve(t, Options{Backend: backend, API: encryptAll}))
	b := s.bucket(t)
	calls := []call{encryptionCall(b, byDefault("AES256", ""))}
	for _, e := range encryptions() {
		calls = append(calls, objectCall("PUT", b, "k", e.write...), call{method: "POST", bucket: b, key: "k", query: "uploads", header: h(e.write...)})
	}
	for _, c := range calls {
		require.Contains(t, s.fails(t, c, 501, "NotImplemented").text(), "catena upgrade")
	}
	s.requireEmpty(t, b)
}

func TestNamedKeys(t *testing.T) {
	const keyID = sseHeader + "-aws-kms-key-id"
	backend, mem := clustertest.NewBackend(clustertest.Config{})
	s := newSuite(t, Serve(t, Options{Backend: backend, API: func(c *s3api.Config) { c.Keys = mem.Keys }}))
	b, key := s.bucket(t), kms.Key{Account: iam.AccountID(OwnerID), Name: "team"}
	refuses := func(code string, more ...call) {
		t.Helper()
		for _, c := range append(more, objectCall("PUT", b, "k", sseHeader, "aws:kms", keyID, "team"), encryptionCall(b, byDefault("aws:kms", "<KMSMasterKeyID>team</KMSMasterKeyID>"))) {
			require.Contains(t, s.fails(t, c, 400, code).text(), "team")
		}
	}
	refuses("KMS.NotFoundException")
	_, err := mem.Keys.Create(t.Context(), key)
	require.NoError(t, err)
	for _, id := range pairs("team", "alias/team", key.ARN(s.Region), "arn:aws:kms:team") {
		require.Equal(t, key.ARN(s.Region), s.put(t, b, "k", "v", sseHeader, "aws:kms", keyID, id).header.Get(keyID))
		s.ok(t, encryptionCall(b, byDefault("aws:kms", "<KMSMasterKeyID>"+id+"</KMSMasterKeyID>")))
		require.Equal(t, key.ARN(s.Region), s.put(t, b, "k", "v").header.Get(keyID))
	}
	_, err = mem.Keys.SetDisabled(t.Context(), key, true)
	require.NoError(t, err)
	refuses("KMS.DisabledException", objectCall("PUT", b, "k"), objectCall("GET", b, "k"), copyCall(b, "copy", b+"/k", sseHeader, "AES256"))
}
