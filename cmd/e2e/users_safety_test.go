package e2e

import (
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// This file contains the parts of TestUserCommands that guard against silent mistakes.

func checkPresetsExcludeOtherAccounts(t *testing.T, c console) {
	user, squatter := c.pair("user add victim --policy readwrite --bucket taken"), c.client(c.pair("account add squatter"))
	require.NoError(t, squatter.MakeBucket(t.Context(), "taken", minio.MakeBucketOptions{}))
	require.NoError(t, squatter.SetBucketPolicy(t.Context(), "taken",
		`{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::taken*"}}`))
	require.Equal(t, "AccessDenied", c.write(user, "taken"))
}

func checkReadWriteCannotShare(t *testing.T, c console) {
	s3 := c.client(c.pair("user add sharer --policy readwrite --bucket one"))
	fields := strings.Fields(c.run("account list"))
	own, other := "id="+fields[6], "id="+strings.Repeat("a", 64) // the first row follows a header of four words
	put := func(headers map[string]string) string {
		_, err := s3.PutObject(t.Context(), "one", "shared", strings.NewReader("data"), 4, minio.PutObjectOptions{UserMetadata: headers})
		return codeOrText(err)
	}
	const full = "x-amz-grant-full-control"
	c.run("policy simulate s3:PutObjectAcl one/shared --user sharer --context s3:" + full + "=" + own)
	require.Equal(t, "AccessDenied", put(map[string]string{"x-amz-acl": "public-read-write"}))
	require.Equal(t, "AccessControlListNotSupported", put(map[string]string{"x-amz-acl": "public-read"}), "no policy makes the object public")
	require.Equal(t, "AccessDenied", put(map[string]string{full: own + "," + other}))
	for _, permission := range []string{"read", "write", "read-acp", "write-acp"} {
		require.Equal(t, "AccessDenied", put(map[string]string{full: own, "x-amz-grant-" + permission: other}), permission)
	}
}

func checkKeyAloneSuffices(t *testing.T, c console) {
	root, user := c.pair("account add leaky"), c.pair("user add eve --account leaky")
	for owner, p := range map[string]printedPair{":root": root, ":user/eve": user} {
		require.Contains(t, c.run("key disable "+p.access), owner+" in account leaky")
		require.Equal(t, "InvalidAccessKeyId", c.write(p, "one"))
	}
	c.fails(1, "key remove eve "+root.access, "not to eve")
	c.fails(1, "key remove --account root "+root.access, "NoSuchEntity")
	c.run("key remove " + user.access)
	c.fails(1, "key enable "+user.access, "No user or root has")
	c.fails(1, "key disable "+c.srv.AccessKey, "configuration")
}

func checkDisablingAllKeys(t *testing.T, c console) {
	root, ann, bob := c.pair("account add robbed"), c.pair("user add ann --account robbed"), c.pair("user add bob --account robbed")
	disables := func(command string, p printedPair) {
		require.Equal(t, "AccessDenied", c.write(p, "one"), command)
		c.run(command)
		require.Equal(t, "InvalidAccessKeyId", c.write(p, "one"), command)
	}
	disables("key disable-all --root --account robbed", root)
	disables("key disable-all ann --account robbed", ann)
	disables("account disable-keys robbed --json", bob)
	c.fails(1, "key disable-all absent", "NoSuchEntity")
	c.fails(2, "key disable-all --root", "needs --account")
}

func checkRootKeys(t *testing.T, c console) {
	c.fails(2, "key add --root", "needs --account")
	require.Regexp(t, `to arn:aws:iam::\d{12}:root`, c.run("key add --root --account root"))
	require.Regexp(t, c.srv.AccessKey+` +Active +\(configured\)`, c.run("key list --root"))
}

func checkPolicyWarnings(t *testing.T, c console) {
	file := c.policyFile(`{"Effect": "Deny", "Action": "s3:DeleteObjekt", "Resource": "*"}`)
	require.Contains(t, c.run("policy add typo "+file), "warning: statement 1: unknown action")
	require.Contains(t, c.run("policy update typo "+file), "warning: statement 1: unknown action")
}

func checkSimulationMistakes(t *testing.T, c console) {
	c.fails(2, "policy simulate s3:ListBucket one --root --context prefix=ann/", "s3:prefix")
	c.fails(2, "policy simulate s3:AbortMultipartUpload one --root", "needs a bucket and a key")
	c.fails(2, "policy simulate s3:GetLifecycleConfiguration one/key --root", "takes no key")
	require.Contains(t, c.run("policy simulate s3:ListBucket absent --root"), "bucket absent does not exist")
	require.NotContains(t, c.run("policy simulate s3:ListBucket one --root"), "does not exist")
}

func checkInlinePolicies(t *testing.T, c console) {
	c.run("user add reader --policy readonly --bucket two")
	require.Contains(t, c.run("policy show readonly --user reader"), "arn:aws:s3:::two/*")
	require.Contains(t, c.run("policy detach readonly --user reader"), "deleted the inline policy")
}
