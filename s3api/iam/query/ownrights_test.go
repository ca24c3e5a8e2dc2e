package query

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/iam"
	"catena/s3api/s3err"
)

func TestAssumeRoleWithoutARole(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		alice := root.addUser("alice", allow("s3:Get*", "*"), allow("s3:PutObject", "*"), deny("s3:GetObjectAcl"))
		limit := "Policy=" + doc(allow("s3:Get*", "*"), allow("s3:DeleteObject", "*"))
		for _, role := range []string{"arn:aws:iam::000000000000:role/unused", "arn:xxx:xxx:xxx:xxxx", "arn:minio:iam:::role/x", "x", ""} {
			alice.fails(s3err.AccessDenied, "AssumeRole", "RoleArn="+role, "RoleSessionName=test")
			session := alice.using(alice.ok("AssumeRole", "RoleArn="+role, "RoleSessionName=test", limit))
			require.True(t, session.may("s3:GetObject"))
			require.False(t, session.may("s3:PutObject") || session.may("s3:DeleteObject") || session.may("s3:GetObjectAcl"))
		}
		managed := alice.using(alice.ok("AssumeRole", "RoleArn=x", "PolicyArns.member.1.arn=arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"))
		require.True(t, managed.may("s3:GetObject") && !managed.may("s3:PutObject"))

		// An ARN in this store is never a placeholder.
		alice.fails(s3err.AccessDenied, "AssumeRole", roleParams("absent", limit)...)
		alice.fails(iam.ValidationError, "AssumeRole", "RoleArn="+arn("roles/r"), "RoleSessionName=test", limit)
		alice.fails(iam.ValidationError, "AssumeRole", "RoleArn="+arn("role/r"), limit)
		for _, param := range []string{"Policy=", "Tags.member.1.Key=k", "SourceIdentity=me"} {
			alice.fails(iam.ValidationError, "AssumeRole", param)
		}

		session := alice.using(alice.ok("AssumeRole", "DurationSeconds=604800"))
		require.True(t, session.may("s3:PutObject"))
		root.ok("UpdateAccessKey", "UserName=alice", alice.keyParam(), "Status=Inactive")
		require.False(t, session.may("s3:PutObject"))
	})
}

func TestWhoMayAssumeNoRole(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		root.addRole("r", trustAccount)
		own := root.using(root.ok("AssumeRole"))
		for _, c := range []client{
			root.anonymous(), root.assume("r"), root.using(root.ok("GetSessionToken")), own, root.addUser("alice", allow("*", "*"), deny("sts:*")),
		} {
			c.fails(s3err.AccessDenied, "AssumeRole")
			c.fails(s3err.AccessDenied, "AssumeRole", "RoleArn=x", "Policy="+allowAll)
		}
		for _, action := range []string{"ListUsers", "CreateAccessKey", "GetSessionToken", "GetCallerIdentity"} {
			own.fails(s3err.AccessDenied, action)
		}
		own.fails(s3err.AccessDenied, "AssumeRole", roleParams("r")...)
	})
}
