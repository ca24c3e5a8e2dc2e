package query

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/iam"
	"catena/s3api/s3err"
)

func TestChangePassword(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		const old, fresh = "OldPassword=old-password", "NewPassword=new-password"
		otherKey := root.addUser("ann", allow("s3:*", "*"))
		limit := "KeyPolicy=" + doc(allow("iam:*", "*"), allow("s3:GetObject", "*"))
		ann := root.using(root.ok("CreateAccessKey", "UserName=ann", "AccessKeyId=ann", "SecretAccessKey=old-password", limit))
		session := ann.using(ann.ok("GetSessionToken"))
		ann.fails(s3err.AccessDenied, "ChangePassword", old, fresh)

		root.ok("PutUserPolicy", "UserName=ann", "PolicyName=own", "PolicyDocument="+doc(allow("iam:ChangePassword", arn("user/ann"))))
		ann.fails(s3err.AccessDenied, "ChangePassword", "OldPassword=wrong", fresh)
		ann.fails(iam.ValidationError, "ChangePassword", old, "NewPassword=short")
		ann.fails(iam.ValidationError, "ChangePassword", old, "NewPassword=old-password")
		for _, guess := range []string{old, "OldPassword=wrong"} {
			otherKey.fails(iam.ValidationError, "ChangePassword", guess, fresh)
		}
		require.True(t, session.may("s3:GetObject"))

		ann.ok("ChangePassword", old, fresh)
		stored, err := root.service.dir.Lookup("ann", "")
		require.NoError(t, err)
		require.Equal(t, "new-password", stored.SecretKey)
		require.False(t, session.may("s3:GetObject"), "its sessions end")
		require.False(t, ann.may("s3:PutObject"), "its limits stay")
		require.True(t, otherKey.may("s3:PutObject"))
	})
}
