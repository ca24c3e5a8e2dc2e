package query

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/iam"
	"catena/s3api/objects"
	"catena/s3api/policy"
	"catena/s3api/s3err"
)

func TestRightsFollowGroupsAndPolicyVersions(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		alice := root.addUser("alice")
		document := " \n" + doc(allow("s3:GetObject", "*"), allow("s3:*", "arn:aws:s3:::b/<a+b> & é"))
		p := "PolicyArn=" + root.ok("CreatePolicy", "PolicyName=read", "Path=/x/", "PolicyDocument="+document).get("Arn")
		returned, err := url.PathUnescape(root.ok("GetPolicyVersion", p, "VersionId=v1").get("Document"))
		require.NoError(t, err)
		require.Equal(t, document, returned)
		root.ok("CreateGroup", "GroupName=old")
		root.ok("AttachGroupPolicy", "GroupName=old", p)
		root.ok("AddUserToGroup", "GroupName=old", "UserName=alice")
		root.ok("UpdateGroup", "GroupName=old", "NewGroupName=new")
		root.ok("UpdateUser", "UserName=alice", "NewUserName=alicia")
		require.Equal(t, "alicia", root.ok("GetGroup", "GroupName=new").get("UserName"))
		require.Equal(t, "new", root.ok("ListEntitiesForPolicy", p).get("GroupName"))
		require.Equal(t, "1", root.ok("ListPolicies", "OnlyAttached=true").get("AttachmentCount"))

		root.ok("CreatePolicyVersion", p, "PolicyDocument="+allowAll)
		require.True(t, alice.may("s3:GetObject"))
		require.False(t, alice.may("s3:PutObject"))
		root.ok("SetDefaultPolicyVersion", p, "VersionId=v2")
		require.True(t, alice.may("s3:PutObject"))
		require.Equal(t, "v2,v1", root.ok("ListPolicyVersions", p).get("VersionId"))
		root.fails(iam.DeleteConflict, "DeletePolicyVersion", p, "VersionId=v2")
		root.ok("DeletePolicyVersion", p, "VersionId=v1")
		root.fails(iam.DeleteConflict, "DeletePolicy", p)
		root.ok("DetachGroupPolicy", "GroupName=new", p)
		require.False(t, alice.may("s3:GetObject"))

		root.ok("DeletePolicy", p)
		root.fails(iam.DeleteConflict, "DeleteGroup", "GroupName=new")
		root.ok("RemoveUserFromGroup", "GroupName=new", "UserName=alicia")
		root.ok("DeleteGroup", "GroupName=new")
		root.ok("DeleteAccessKey", "UserName=alicia", alice.keyParam())
		root.ok("DeleteUser", "UserName=alicia")
		require.Empty(t, root.stored())
	})
}

func TestRootKeys(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		root.beforeUpgrade = true
		root.startService()
		second := root.using(root.ok("CreateAccessKey"))
		require.Len(t, root.ok("ListAccessKeys").all("AccessKeyId"), 2)
		root.fails(iam.LimitExceeded, "CreateAccessKey")
		second.fails(iam.UnmodifiableEntity, "DeleteAccessKey", root.keyParam())
		second.fails(iam.UnmodifiableEntity, "UpdateAccessKey", root.keyParam(), "Status=Inactive")

		admin := root.addUser("admin", allow("*", "*"))
		admin.fails(iam.NoSuchEntity, "CreateAccessKey", "UserName=root")
		admin.fails(iam.NoSuchEntity, "DeleteAccessKey", second.keyParam())
		root.ok("DeleteAccessKey", second.keyParam())
		second.fails(s3err.InvalidAccessKeyId, "GetUser")

		tenant := root.addAccount()
		tenant.using(tenant.ok("CreateAccessKey")).ok("DeleteAccessKey", tenant.keyParam())
		tenant.fails(s3err.InvalidAccessKeyId, "GetUser")
	})
}

func TestAccountsShareOnlyBuiltinPolicies(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		root.populate()
		tenant := root.addAccount()
		tenant.addUser("alice")
		tenant.fails(iam.NoSuchEntity, "AttachUserPolicy", "UserName=alice", "PolicyArn="+arn("policy/victim"))
		root.fails(iam.NoSuchEntity, "AttachUserPolicy", "UserName=victim", "PolicyArn="+arn("role/victim"))
		require.Equal(t, "0", tenant.ok("GetPolicy", "PolicyArn="+adminARN).get("AttachmentCount"))
		require.NotContains(t, tenant.ok("ListEntitiesForPolicy", "PolicyArn="+adminARN), "victim")
		root.fails(s3err.AccessDenied, "CreatePolicyVersion", "PolicyArn="+adminARN, "PolicyDocument="+allowAll)
	})
}

func TestDelegatedAdministration(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		const readOnly = "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"
		team := arn("user/team/*")
		lead := root.addUser("lead", allow("iam:CreateUser", team), allow("iam:UpdateUser", team),
			allow("iam:AttachUserPolicy", team)+when("ArnNotEquals", "iam:PolicyARN", adminARN),
			allow("iam:TagUser", team)+when("StringEquals", "aws:RequestTag/team", "red"),
			allow("iam:GetUser", "*")+when("StringEquals", "iam:ResourceTag/team", "red"),
			allow("iam:ListUsers", "*")+when("IpAddress", "aws:SourceIp", "10.0.0.0/8"))
		lead.fails(s3err.AccessDenied, "CreateUser", "UserName=bob")
		lead.fails(s3err.AccessDenied, "CreateUser", "UserName=bob", "Path=/team/", "Tags.member.1.Key=team", "Tags.member.1.Value=blue")
		lead.ok("CreateUser", "UserName=bob", "Path=/team/", "Tags.member.1.Key=Team", "Tags.member.1.Value=red")
		lead.fails(s3err.AccessDenied, "UpdateUser", "UserName=bob", "NewPath=/admins/")
		lead.fails(s3err.AccessDenied, "AttachUserPolicy", "UserName=bob", "PolicyArn="+adminARN)
		lead.fails(iam.NoSuchEntity, "AttachUserPolicy", "UserName=bob", "PolicyArn="+strings.ToLower(adminARN))
		lead.ok("AttachUserPolicy", "UserName=bob", "PolicyArn="+readOnly)
		require.Equal(t, "red", lead.ok("GetUser", "UserName=bob").get("Value"))
		root.ok("UntagUser", "UserName=bob", "TagKeys.member.1=TEAM")
		lead.fails(s3err.AccessDenied, "GetUser", "UserName=bob")
		lead.fails(s3err.AccessDenied, "ListUsers")
		lead.call.Context = policy.Keys{"aws:SourceIp": {"10.1.2.3"}}
		lead.ok("ListUsers")
	})
}

func TestPagination(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		root.addRole("role", trustAccount)
		for _, name := range []string{"b", "a-", "AdministratorAccess", "a", "C"} {
			root.ok("CreateUser", "UserName="+name)
			root.ok("AttachUserPolicy", "UserName="+name, "PolicyArn="+adminARN)
			root.ok("CreatePolicy", "PolicyName="+name, "PolicyDocument="+allowAll)
			root.ok("AttachRolePolicy", "RoleName=role", "PolicyArn="+arn("policy/"+name))
			root.ok("TagRole", "RoleName=role", "Tags.member.1.Key="+name)
		}
		check := func(count int, field, action, param string) {
			page := root.ok(action, param, "MaxItems=1")
			got := page.all(field)
			for page.get("IsTruncated") == "true" {
				page = root.ok(action, param, "MaxItems=1", "Marker="+page.get("Marker"))
				got = append(got, page.all(field)...)
			}
			require.Len(t, got, count, action)
			require.Equal(t, root.ok(action, param).all(field), got, action)
		}
		check(5, "Arn", "ListUsers", "PathPrefix=/")
		check(0, "Arn", "ListUsers", "PathPrefix=/x")
		check(10, "Arn", "ListPolicies", "Scope=All")
		check(5, "Arn", "ListPolicies", "Scope=Local")
		check(6, "PolicyArn", "ListAttachedRolePolicies", "RoleName=role")
		check(5, "Key", "ListRoleTags", "RoleName=role")
		check(5, "UserName", "ListEntitiesForPolicy", "PolicyArn="+adminARN)
	})
}

func TestUnsupportedRestrictionsAreRefused(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		root.addRole("role", trustAccount)
		root.fails(iam.ValidationError, "CreateUser", "UserName=a", "PermissionsBoundary="+adminARN)
		root.fails(iam.ValidationError, "CreateRole", "RoleName=a", "AssumeRolePolicyDocument="+trustAccount, "PermissionsBoundary="+adminARN)
		root.fails(iam.InvalidAction, "PutRolePermissionsBoundary", "RoleName=role", "PermissionsBoundary="+adminARN)
		for _, param := range []string{"SerialNumber=1", "TokenCode=123456", "Policy=", "policy=" + allowAll,
			"PolicyArns=" + adminARN, "PolicyArns.member.2.arn=" + adminARN, "PolicyArns.member.1.Arn=" + adminARN} {
			root.fails(iam.ValidationError, "AssumeRole", roleParams("role", param)...)
			root.fails(iam.ValidationError, "GetSessionToken", param)
		}
	})
}

func TestBadInput(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		for _, name := range []string{"", "a/b", "a*", "a\n", "\xff", "\u212a", strings.Repeat("a", 65)} {
			root.fails(iam.ValidationError, "CreateUser", "UserName="+name)
		}
		root.fails(iam.ValidationError, "CreateUser")
		root.fails(iam.ValidationError, "CreateUser", "UserName=a", "UserName=b")
		root.fails(iam.ValidationError, "CreateUser", "UserName=a", "Path=/x")
		root.fails(iam.InvalidInput, "CreateUser", "UserName=a", "Tags.member.1.Key=k", "Tags.member.2.Key=K")
		root.fails(iam.ValidationError, "ListUsers", "MaxItems=0")
		root.fails(iam.ValidationError, "GetPolicy", "PolicyArn="+arn("root"))
		root.fails(iam.MalformedPolicyDocument, "CreatePolicy", "PolicyName=p", "PolicyDocument="+trustAccount)
		root.fails(iam.MalformedPolicyDocument, "CreateRole", "RoleName=r", "AssumeRolePolicyDocument="+allowAll)
		root.call.Service = "sts"
		root.fails(iam.InvalidAction, "CreateUser", "UserName=a")
		require.Empty(t, root.stored())
	})
}

func TestQuotas(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		root.ok("CreateUser", "UserName=u")
		for i := range MaxAttached + 1 {
			root.ok("CreateGroup", fmt.Sprint("GroupName=", i))
			root.ok("CreatePolicy", fmt.Sprint("PolicyName=", i), "PolicyDocument="+allowAll)
		}
		check := func(limit int, action, params string) {
			nth := func(i int) []string { return strings.Fields(strings.ReplaceAll(params, "%", fmt.Sprint(i))) }
			for i := range limit {
				root.ok(action, nth(i)...)
			}
			root.fails(iam.LimitExceeded, action, nth(limit)...)
		}
		check(200, "CreateAccessKey", "UserName=u")
		check(MaxGroupsPerUser, "AddUserToGroup", "UserName=u GroupName=%")
		check(MaxAttached, "AttachUserPolicy", "UserName=u PolicyArn="+arn("policy/%"))
		check(maxTags, "TagUser", "UserName=u Tags.member.1.Key=%")
		check(MaxPolicyVersions-1, "CreatePolicyVersion", "PolicyArn="+arn("policy/0")+" PolicyDocument="+allowAll)
		check(10, "PutUserPolicy", "UserName=u PolicyName=% PolicyDocument="+doc(allow("*", "arn:aws:s3:::"+strings.Repeat("x", 900))))
	})
}

func TestSpacesInStringsCountForQuotas(t *testing.T) {
	for document, want := range map[string]int{`[ "a b" ]`: 7, `[ "\" " ]`: 7, `[ "\\" ]`: 6} {
		require.Equal(t, want, documentSize(document), document)
	}
}

func TestPageEndsAtItsByteLimit(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		names := strings.Split("abcdefghij", "")
		for _, name := range names {
			root.addRole(name, trustAccount+strings.Repeat(" ", 16_000))
		}
		first := root.ok("ListRoles", "MaxItems=1000")
		require.Less(t, len(first), 320<<10)
		second := root.ok("ListRoles", "Marker="+first.get("Marker"))
		require.Equal(t, names, (first + second).all("RoleName"))
		require.Equal(t, "true,false", (first + second).get("IsTruncated"))
	})
}

// Regression: the thief of a key kept renaming its user, so the key could not be disabled.
func TestRootRevokesAKeyWithoutItsUsersName(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		thief, admin := root.addUser("thief", allow("*", "*")), root.addUser("admin", allow("*", "*"))
		admin.fails(iam.NoSuchEntity, "DeleteAccessKey", thief.keyParam())
		root.fails(iam.NoSuchEntity, "DeleteAccessKey", "UserName=admin", thief.keyParam())
		root.ok("UpdateAccessKey", thief.keyParam(), "Status=Inactive")
		thief.fails(s3err.InvalidAccessKeyId, "GetUser")
		root.ok("DeleteAccessKey", thief.keyParam())
	})
}

// Regression: after a salvage, a user was denied everything and could be neither repaired nor deleted.
func TestReferencesToLostRecordsCanBeRemoved(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		const group, managed = "AGPALOST", "ANPALOST"
		ann := root.addUser("ann", allow("*", "*"))
		require.NoError(t, root.service.dir.Update(t.Context(), nil, func(tx *iam.Tx) error {
			e := tx.ByName(iam.KindUser, firstAccount, "ann").Clone()
			e.Groups, e.Attached = []string{group}, []string{managed}
			return tx.Put(e)
		}))
		require.Equal(t, arn("policy/"+managed), root.ok("ListAttachedUserPolicies", "UserName=ann").get("PolicyArn"))
		require.Equal(t, group, root.ok("ListGroupsForUser", "UserName=ann").get("GroupName"))
		root.fails(iam.NoSuchEntity, "AddUserToGroup", "UserName=ann", "GroupName="+group)
		root.fails(iam.NoSuchEntity, "RemoveUserFromGroup", "UserName=ann", "GroupName="+managed)
		ann.fails(s3err.AccessDenied, "RemoveUserFromGroup", "UserName=ann", "GroupName="+group)

		root.ok("DetachUserPolicy", "UserName=ann", "PolicyArn="+arn("policy/"+managed))
		require.False(t, ann.may("s3:GetObject"))
		root.ok("RemoveUserFromGroup", "UserName=ann", "GroupName="+group)
		require.True(t, ann.may("s3:GetObject"))
		root.fails(iam.NoSuchEntity, "RemoveUserFromGroup", "UserName=ann", "GroupName="+group)
	})
}

// Regression: a Deny with the name of a group or policy did not match its placeholder.
func TestOnlyARootRemovesReferencesToPlaceholders(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		admin := root.addUser("admin", allow("*", "*"))
		ann := iam.Entity{Kind: iam.KindUser, Account: firstAccount, ID: "AIDAANN", Path: "/", Name: "ann"}
		ann.Groups, ann.Attached = []string{"AGPALOST"}, []string{"ANPALOST"}
		require.NoError(t, root.service.dir.Update(t.Context(), nil, func(tx *iam.Tx) error { return tx.Put(&ann) }))
		admin.fails(s3err.AccessDenied, "RemoveUserFromGroup", "UserName=ann", "GroupName=AGPALOST")
		admin.fails(s3err.AccessDenied, "DetachUserPolicy", "UserName=ann", "PolicyArn="+arn("policy/ANPALOST"))
	})
}

func TestOnlyARootDeletesAPlaceholder(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		admin := root.addUser("admin", allow("*", "*"))
		damaged := objects.Record{Name: "user/" + firstAccount + "/AIDAANN", Value: []byte("{")}
		require.NoError(t, root.store.CommitRecords(t.Context(), objects.Record{Name: "absent"}, []objects.Record{damaged}))
		root.startService()
		admin.service = root.service
		admin.fails(s3err.AccessDenied, "DeleteUser", "UserName=AIDAANN")
		root.ok("DeleteUser", "UserName=AIDAANN")
	})
}
