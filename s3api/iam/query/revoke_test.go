package query

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/s3api/iam"
	"catena/s3api/s3err"
)

func (c client) disableAccountKeys() {
	require.NoError(c.t, c.service.dir.Update(c.t.Context(), nil, func(tx *iam.Tx) error { return tx.DisableAccountKeys(firstAccount) }))
}

// Regression: a thief evaded revocation by rotating the key.
func TestDisableKeysStopsARotatedAndRenamedUser(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		thief := root.addUser("thief", allow("*", "*"))
		id := thief.ok("GetUser").get("UserId")
		rotated, decoy := thief.using(thief.ok("CreateAccessKey")), thief.addUser("decoy")
		require.NoError(t, root.service.dir.Update(t.Context(), nil, func(tx *iam.Tx) error {
			e := tx.ByName(iam.KindUser, firstAccount, "decoy").Clone()
			e.Name = id // older releases allowed this name
			return tx.Put(e)
		}))
		session := rotated.using(rotated.ok("GetSessionToken"))
		thief.ok("UpdateUser", "UserName=thief", "NewUserName=other")
		require.NoError(t, root.service.dir.Update(t.Context(), nil, func(tx *iam.Tx) error {
			_, err := tx.DisableKeys(firstAccount, id)
			return err
		}))
		thief.fails(s3err.InvalidAccessKeyId, "CreateAccessKey")
		rotated.fails(s3err.InvalidAccessKeyId, "CreateAccessKey")
		session.fails(s3err.InvalidToken, "GetCallerIdentity")
		decoy.ok("GetCallerIdentity")
	})
}

func TestDisableAccountKeysEndsKeysAndSessions(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		user, second, tenant := root.addUser("ann"), root.using(root.ok("CreateAccessKey")), root.addAccount()
		for range 2 {
			session := user.using(user.ok("GetSessionToken"))
			root.disableAccountKeys()
			user.fails(s3err.InvalidAccessKeyId, "GetCallerIdentity")
			second.fails(s3err.InvalidAccessKeyId, "GetCallerIdentity")
			require.ElementsMatch(t, []string{"Active", "Inactive"}, root.ok("ListAccessKeys").all("Status"))
			root.ok("UpdateAccessKey", user.keyParam(), "Status=Active")
			session.fails(s3err.InvalidToken, "GetCallerIdentity")
		}
		tenant.ok("GetCallerIdentity")
		root.addUser("new").ok("GetCallerIdentity")
	})
}

// A web identity needs no key, and could create new ones.
func TestDisableAccountKeysDisablesRoles(t *testing.T) {
	withProvider(t, func(t *testing.T, root client, issuer *fakeIssuer) {
		token := issuer.token(nil)
		session := root.login(token)
		root.disableAccountKeys()
		root.loginFails(s3err.AccessDenied, token)
		root.ok("UpdateAssumeRolePolicy", "RoleName=web", "PolicyDocument="+doc(trust("Federated", arn("oidc-provider/id.example/Realm"), "sts:*")))
		root.login(token).ok("GetCallerIdentity")
		session.fails(s3err.InvalidToken, "GetCallerIdentity")
	})
}

// Regression: a thief took a victim's id as its name, so disabling it by name disabled the victim.
func TestNamesCannotLookLikeIDs(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		id := root.ok("CreateUser", "UserName=victim").get("UserId")
		root.ok("CreateUser", "UserName=AIDAN")
		root.fails(iam.ValidationError, "UpdateUser", "UserName=AIDAN", "NewUserName="+id)
		root.fails(iam.ValidationError, "CreateUser", "UserName="+id)
		root.fails(iam.ValidationError, "CreateUser", "UserName="+strings.ToLower(id))
	})
}

func TestDisableAccountKeysEndsSessionsOfTheConfiguredKey(t *testing.T) {
	withRoot(t, func(t *testing.T, root client) {
		tenant := root.addAccount()
		role := "RoleArn=" + tenant.ok("CreateRole", "RoleName=guest", "AssumeRolePolicyDocument="+trustAccount).get("Arn")
		for range 2 {
			session := root.using(root.ok("GetSessionToken"))
			guest := session.using(session.ok("AssumeRole", role, "RoleSessionName=test"))
			guest.ok("GetCallerIdentity")
			root.disableAccountKeys()
			session.fails(s3err.InvalidToken, "GetCallerIdentity")
			guest.fails(s3err.InvalidToken, "GetCallerIdentity")
		}
	})
}
