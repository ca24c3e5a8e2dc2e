package query

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/iam"
	"catena/s3api/s3err"
)

func TestAssumeRoleFromAnotherAccount(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		tenant := root.addAccount()
		root.addRole("r", doc(trust("AWS", tenant.identity().Principal.ARN, "sts:AssumeRole")+when("StringEquals", "sts:ExternalId", "id")))
		alice := tenant.addUser("alice", allow("sts:*", "*"))
		root.fails(s3err.AccessDenied, "AssumeRole", roleParams("r", "ExternalId=id")...)
		tenant.addUser("bob").fails(s3err.AccessDenied, "AssumeRole", roleParams("r", "ExternalId=id")...)
		alice.fails(s3err.AccessDenied, "AssumeRole", roleParams("r", "ExternalId=other")...)
		alice.fails(s3err.AccessDenied, "AssumeRole", roleParams("r", "ExternalId=id", "Tags.member.1.Key=k")...)
		alice.fails(s3err.AccessDenied, "AssumeRole", roleParams("r", "ExternalId=id", "SourceIdentity=me")...)
		alice.fails(iam.ValidationError, "AssumeRole", roleParams("r", "ExternalId=id", "DurationSeconds=3601")...)

		session := alice.assume("r", "ExternalId=id")
		require.Equal(t, "arn:aws:sts::"+firstAccount+":assumed-role/r/test", session.ok("GetCallerIdentity").get("Arn"))
		require.True(t, session.may("s3:GetObject"))
		root.ok("DetachRolePolicy", "RoleName=r", "PolicyArn="+adminARN)
		require.False(t, session.may("s3:GetObject"))
	})
}

func TestRevocationEndsAChainOfSessions(t *testing.T) {
	recreate := func(role string) func(root, _ client) {
		return func(root, _ client) {
			root.ok("DetachRolePolicy", "RoleName="+role, "PolicyArn="+adminARN)
			root.ok("DeleteRole", "RoleName="+role)
			root.addRole(role, trustAccount)
		}
	}
	for name, revoke := range map[string]func(root, alice client){
		"first role recreated": recreate("first"),
		"last role recreated":  recreate("last"),
		"key deleted":          func(_, alice client) { alice.ok("DeleteAccessKey", alice.keyParam()) },
		"key reactivated": func(root, alice client) {
			alice.ok("UpdateAccessKey", alice.keyParam(), "Status=Inactive")
			root.ok("UpdateAccessKey", "UserName=alice", alice.keyParam(), "Status=Active")
			alice.assume("first").ok("GetCallerIdentity")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRoot(t, func(t *testing.T, root client) {
				root.addRole("first", trustAccount)
				root.addRole("last", trustAccount)
				alice := root.addUser("alice", allow("*", "*"))
				session := alice.using(alice.ok("GetSessionToken")).assume("first").assume("last")
				session.ok("GetCallerIdentity")
				revoke(root, alice)
				session.fails(s3err.InvalidToken, "GetCallerIdentity")
			})
		})
	}
}

func TestSessionTags(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		root.addRole("r", trustAccount)
		root.addRole("strict", doc(trust("AWS", arn("root"), "sts:*")+when("ForAllValues:StringEquals", "aws:TagKeys", "site")))
		root.ok("TagRole", "RoleName=r", "Tags.member.1.Key=SITE", "Tags.member.1.Value=north")
		first := root.assume("r", "Tags.member.1.Key=team", "Tags.member.1.Value=red", "Tags.member.2.Key=site", "Tags.member.2.Value=south",
			"TransitiveTagKeys.member.1=Team", "SourceIdentity=alice")
		require.Equal(t, []string{"south"}, first.identity().Values("aws:principaltag/site"))
		second := first.assume("r").identity()
		require.Equal(t, []string{"north"}, second.Values("aws:principaltag/site"))
		require.Equal(t, []string{"red"}, second.Values("aws:principaltag/team"))
		require.Equal(t, []string{"alice"}, second.Values("aws:sourceidentity"))
		first.fails(iam.ValidationError, "AssumeRole", roleParams("r", "Tags.member.1.Key=TEAM")...)
		first.fails(iam.ValidationError, "AssumeRole", roleParams("r", "SourceIdentity=bob")...)
		first.fails(s3err.AccessDenied, "AssumeRole", roleParams("strict")...)
	})
}

func TestSessionDurations(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		root.addRole("r", trustAccount)
		root.ok("UpdateRole", "RoleName=r", "MaxSessionDuration=7200")
		left := func(c client) time.Duration { return time.Until(c.identity().Session.Expires) }
		require.Equal(t, time.Hour, left(root.using(root.ok("GetSessionToken"))))
		require.Equal(t, 12*time.Hour, left(root.using(root.addUser("alice").ok("GetSessionToken"))))
		require.Equal(t, 2*time.Hour, left(root.assume("r", "DurationSeconds=7200")))
		root.assume("r").fails(iam.ValidationError, "AssumeRole", roleParams("r", "DurationSeconds=7200")...)
	})
}

func TestTokenSize(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		root.addRole("r", trustAccount)
		padded := func(n int) string { return doc(allow("s3:*", "arn:aws:s3:::"+strings.Repeat("x", n))) }
		room := maxSessionPolicySize - len(padded(0))
		require.Less(t, len(root.assume("r", "Policy="+padded(room)).call.Principal.Token), 3500)
		root.fails(iam.PackedPolicyTooLarge, "AssumeRole", roleParams("r", "Policy="+padded(room+1))...)
		var tags []string
		for i := range maxTags {
			tags = append(tags, fmt.Sprintf("Tags.member.%d.Key=%0100d", i+1, i))
		}
		root.fails(iam.PackedPolicyTooLarge, "AssumeRole", roleParams("r", tags...)...)
	})
}

func TestDeletedSessionPolicyDoesNotWidenASession(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		root.addRole("r", trustAccount)
		root.ok("CreatePolicy", "PolicyName=p", "PolicyDocument="+doc(deny("s3:PutObject")))
		session := root.assume("r", "Policy="+allowAll, "PolicyArns.member.1.arn="+arn("policy/p"))
		require.True(t, session.may("s3:GetObject"))
		require.False(t, session.may("s3:PutObject"))
		root.ok("DeletePolicy", "PolicyArn="+arn("policy/p"))
		require.False(t, session.may("s3:PutObject"))
	})
}

// In MinIO, a restricted session could create a key that had all rights of its parent.
func TestCVE_2025_62506_RestrictedSessionGetsNoOtherCredentials(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		root.addRole("r", doc(trust("AWS", "*", "sts:*")))
		alice := root.addUser("alice", allow("*", "*"))
		for _, restriction := range []string{doc(allow("s3:GetObject", "*")), doc(allow("*", "*"), deny("s3:PutObject"))} {
			session := alice.assume("r", "Policy="+restriction)
			require.True(t, session.may("s3:GetObject"))
			require.False(t, session.may("s3:PutObject"))
			session.fails(iam.ValidationError, "CreateAccessKey")
			session.fails(s3err.AccessDenied, "CreateAccessKey", "UserName=alice")
			session.fails(s3err.AccessDenied, "AssumeRole", roleParams("r")...)
			session.fails(s3err.AccessDenied, "GetSessionToken")
		}
	})
}

// For calls about the caller itself, RustFS checked only that no statement denied them.
func TestCVE_2026_22043_AbsenceOfADenyIsNotAnAllow(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		alice := root.addUser("alice", deny("s3:DeleteObject"))
		alice.fails(s3err.AccessDenied, "CreateAccessKey")
		alice.fails(s3err.AccessDenied, "CreateAccessKey", "UserName=alice")
		root.addRole("r", trustAccount)
		session := root.assume("r", "Policy="+doc(deny("s3:DeleteObject")))
		require.False(t, session.may("s3:GetObject"))
		session.fails(s3err.AccessDenied, "PutRolePolicy", "RoleName=r", "PolicyName=p", "PolicyDocument="+allowAll)
	})
}
