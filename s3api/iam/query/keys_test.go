package query

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/iam"
	"catena/s3api/s3err"
)

func (c client) addKey(params ...string) client {
	c.t.Helper()
	return c.using(c.ok("CreateAccessKey", params...))
}

// sessions returns a session of each kind. The role "admin" must exist.
func (c client) sessions() []client {
	role := c.assume("admin")
	return []client{c.using(c.ok("GetSessionToken")), c.using(c.ok("AssumeRole", "Policy="+allowAll)), role, role.assume("admin")}
}

func expiresIn(d time.Duration) string { return "Expiration=" + time.Now().Add(d).Format(time.RFC3339) }

func requireMay(t *testing.T, want bool, action string, clients ...client) {
	t.Helper()
	for i, c := range clients {
		require.Equal(t, want, c.may(action), "client %d, %s", i, action)
	}
}

// In MinIO, a key with a policy could create one without.
func TestEverythingDerivedFromAKeyHasItsPolicy(t *testing.T) {
	for _, owner := range [][]string{nil, {"UserName=alice"}} {
		withRoot(t, func(t *testing.T, root client) {
			root.addRole("admin", trustAccount)
			alice := root.addUser("alice", allow("*", "*"))
			key := root.addKey(append(owner, "KeyPolicy="+doc(allow("iam:*", "*"), allow("sts:*", "*"), allow("s3:Get*", "*")))...)
			sessions, child := key.sessions(), key.addKey("KeyPolicy="+allowAll)
			all := append(child.sessions(), key, child, child.addKey(), key.addKey("UserName=alice", "KeyPolicy="), sessions[3].addKey("UserName=alice"))
			all = append(all, sessions...)
			for _, change := range []string{"KeyPolicy=", "KeyPolicy=" + allowAll, "SecretAccessKey=taken-over", "Expiration="} {
				key.fails(s3err.AccessDenied, "UpdateAccessKey", key.keyParam(), change)
				sessions[2].fails(s3err.AccessDenied, "UpdateAccessKey", "UserName=alice", alice.keyParam(), change)
			}
			requireMay(t, true, "s3:GetObject", all...)
			requireMay(t, false, "s3:PutObject", all...)

			root.ok("UpdateAccessKey", key.keyParam(), "KeyPolicy="+doc(allow("s3:Put*", "*"), deny("sts:*")))
			requireMay(t, false, "s3:GetObject", append(sessions, key)...)
			key.fails(s3err.AccessDenied, "AssumeRole")
		})
	}
}

func TestKeyPolicyGrantsNothing(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		root.addUser("alice")
		requireMay(t, false, "s3:GetObject", root.addKey("UserName=alice", "KeyPolicy="+allowAll))
	})
}

func TestKeyExpires(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		root.addRole("admin", trustAccount)
		root.addUser("alice", allow("*", "*"))
		key, shortened := root.addKey(expiresIn(time.Minute)), root.addKey()
		all := append(key.sessions(), key, key.addKey(), key.addKey(expiresIn(time.Hour)))
		all = append(all, shortened.sessions()...)
		other := key.addKey("UserName=alice")
		key.fails(s3err.AccessDenied, "UpdateAccessKey", key.keyParam(), "Expiration=")
		root.ok("UpdateAccessKey", shortened.keyParam(), expiresIn(time.Minute))
		time.Sleep(time.Minute - time.Second)
		requireMay(t, true, "s3:GetObject", all...)
		time.Sleep(time.Second)
		requireMay(t, false, "s3:GetObject", all...)
		root.ok("UpdateAccessKey", key.keyParam(), "Expiration=")
		requireMay(t, true, "s3:GetObject", key, other)
		requireMay(t, false, "s3:GetObject", all[:4]...)
	})
}

func TestReplacedKeyEndsSessionsAndRequests(t *testing.T) {
	const user, id, secret = "UserName=alice", "AccessKeyId=app", "SecretAccessKey=app-secret"
	for _, calls := range [][][]string{
		{{"DeleteAccessKey", id}, {"CreateAccessKey", user, id, secret}},
		{{"DeleteAccessKey", id}, {"CreateAccessKey", id, secret}},
		{{"UpdateAccessKey", id, secret + "2"}, {"UpdateAccessKey", id, secret}},
		{{"SetUserStatus", user, "Status=Inactive"}, {"SetUserStatus", user, "Status=Active"}},
	} {
		withRoot(t, func(t *testing.T, root client) {
			root.addRole("admin", trustAccount)
			root.addUser("alice", allow("*", "*"))
			key := root.addKey(user, id, secret)
			verified, err := root.service.dir.Lookup("app", "")
			require.NoError(t, err)
			require.Equal(t, "app-secret", verified.SecretKey)
			old := append(key.sessions(), root.as(verified.Principal))
			root.ok("UpdateAccessKey", id, secret)
			requireMay(t, true, "s3:GetObject", old...)
			for _, call := range calls {
				root.ok(call[0], call[1:]...)
				requireMay(t, false, "s3:GetObject", old...)
			}
			requireMay(t, true, "s3:GetObject", key)
		})
	}
}

func TestKeyOptionsAreValidated(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		tenant := root.addAccount()
		for _, taken := range []client{root, tenant, root.addKey("AccessKeyId=" + strings.Repeat("k", 128))} {
			taken.ok("GetCallerIdentity")
			tenant.fails(iam.EntityAlreadyExists, "CreateAccessKey", taken.keyParam())
		}
		for _, bad := range []string{
			"AccessKeyId=ab", "AccessKeyId=a,b", "AccessKeyId=a:b", "SecretAccessKey=short", "SecretAccessKey=line\nbreak", "SecretAccessKey=",
			"Expiration=soon", expiresIn(0), "Expiration=0001-01-01T00:00:00Z", "Expiration=9999-12-31T23:00:00-05:00",
		} {
			root.fails(iam.ValidationError, "CreateAccessKey", bad)
		}
		root.fails(iam.MalformedPolicyDocument, "CreateAccessKey", "KeyPolicy={}")
		for range 199 {
			tenant.addKey()
		}
		tenant.fails(iam.LimitExceeded, "CreateAccessKey")
	})
}

func TestUpdateOfAKey(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		alice, operator := root.addUser("alice", allow("*", "*")), root
		operator.call = Call{AsRoot: firstAccount}
		change := []string{"UserName=alice", alice.keyParam(), "SecretAccessKey=new-secret"}
		root.addUser("guard", allow("iam:UpdateAccessKey", "*")).fails(s3err.AccessDenied, "UpdateAccessKey", change...)
		root.ok("UpdateAccessKey", alice.keyParam(), "Status=Inactive")
		require.Equal(t, "true", operator.ok("UpdateAccessKey", append(change, "DryRun=true")...).get("Changed"))
		require.Equal(t, "true", operator.ok("UpdateAccessKey", change...).get("Changed"))
		require.Equal(t, "false", operator.ok("UpdateAccessKey", change...).get("Changed"))
		require.Empty(t, root.ok("UpdateAccessKey", change...).get("Changed"))
		requireMay(t, false, "s3:GetObject", alice)
	})
}

func TestDisabledUsersAndGroups(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		member := root.addUser("same", allow("*", "*"))
		root.ok("CreateGroup", "GroupName=same")
		root.ok("AddUserToGroup", "GroupName=same", "UserName=same")
		for _, noun := range []string{"User", "Group"} {
			root.ok("Set"+noun+"Status", noun+"Name=same", "Status=Inactive")
			requireMay(t, false, "s3:GetObject", member, root.addKey("UserName=same"))
			require.Equal(t, "true", root.ok("List"+noun+"s").get("Disabled"))
			root.ok("Set"+noun+"Status", noun+"Name=same", "Status=Active")
			requireMay(t, true, "s3:GetObject", member)
		}
	})
}

func TestKeyOptionsNeedTheUpgrade(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		root.beforeUpgrade = true
		root.startService()
		alice := root.addUser("alice")
		before := root.stored()
		for _, option := range []string{"SecretAccessKey=app-secret", expiresIn(time.Hour), "KeyPolicy=" + allowAll, "KeyName=n", "Description=d"} {
			root.fails(s3err.NotImplemented, "CreateAccessKey", option)
			root.fails(s3err.NotImplemented, "UpdateAccessKey", alice.keyParam(), option)
		}
		root.fails(s3err.NotImplemented, "CreateAccessKey", "AccessKeyId=app")
		root.fails(s3err.NotImplemented, "SetUserStatus", "UserName=alice", "Status=Inactive")
		require.Equal(t, before, root.stored())
	})
}
