package mc

import (
	"cmp"
	"strings"

	"catena/cmd/internal/base/password"
	"catena/cmd/internal/minio/dialect"
	"catena/s3api/iam"
	"catena/s3api/s3err"
)

// addUser also sets the secret and the status of an existing user, as MinIO does. It does not reactivate a key, which may have leaked.
func addUser(c *call) (any, error) {
	var in struct{ SecretKey, Status, Policy string }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	if in.Policy != "" {
		return nil, invalid("Attach policies with `mc admin policy attach`.")
	}
	user, isNew, err := c.findOrCreate(iam.KindUser, c.param("accessKey"))
	if err != nil {
		return nil, err
	}
	if isNew { // the user works without this policy, so the caller need not be allowed to add it
		err := c.on(user, "PutUserPolicy", "PolicyName", dialect.OwnKeysName, "PolicyDocument", dialect.OwnKeys)
		if err != nil && !s3err.Is(err, s3err.AccessDenied) {
			return nil, err
		}
	}
	if status := cmp.Or(in.Status, "enabled"); status != formatStatus(user.Disabled) {
		if err := c.setStatus(user, status); err != nil {
			return nil, err
		}
	}
	action := "CreateAccessKey"
	if user.KeyIndex(user.Name) >= 0 {
		action = "UpdateAccessKey"
	}
	if err := c.on(user, action, "AccessKeyId", user.Name, "SecretAccessKey", in.SecretKey); err != nil {
		return nil, err
	}
	c.warnOfWeakSecret(user.Name, in.SecretKey)
	return nil, nil
}

// warnOfWeakSecret uses the log, because mc shows no warnings.
func (c *call) warnOfWeakSecret(accessKey, secret string) {
	if secret != "" && password.IsWeak(secret, accessKey) {
		c.logger.Warn("mc has set a secret key that is easy to guess", "access_key", accessKey)
	}
}

// hasInactiveKey reports whether the key with the user's name has been disabled through IAM.
func (c *call) hasInactiveKey(user *iam.Entity) bool {
	i := user.KeyIndex(user.Name)
	return i >= 0 && !user.Keys[i].IsActive(c.Generation(user.Account))
}

func (c *call) describeUser(user *iam.Entity) (object, error) {
	policies, err := c.policiesOf(user)
	if err != nil {
		return nil, err
	}
	return object{
		"status":     formatStatus(user.Disabled || c.hasInactiveKey(user)),
		"policyName": strings.Join(policies, ","), "memberOf": c.describe(user.Groups, nameOf), "updatedAt": user.Created,
	}, c.on(user, "ListGroupsForUser")
}

func showUser(c *call) (any, error) {
	user, err := c.find(iam.KindUser, c.param("accessKey"))
	if err != nil {
		return nil, err
	}
	return c.describeUser(user)
}

func listUsers(c *call) (_ any, err error) {
	if err := c.Do("ListUsers"); err != nil {
		return nil, err
	}
	users := object{}
	for _, user := range c.List(iam.KindUser, c.account(), "") {
		if users[user.Name], err = c.describeUser(user); err != nil {
			return nil, err
		}
	}
	return users, nil
}

// findOtherUser keeps callers from locking themselves out, as MinIO does.
func (c *call) findOtherUser() (*iam.Entity, error) {
	user, err := c.find(iam.KindUser, c.param("accessKey"))
	if err == nil && user.ID == c.Caller.Entity.ID {
		return nil, invalid("Users cannot disable, enable or remove themselves.")
	}
	return user, err
}

func setUserStatus(c *call) (any, error) {
	user, err := c.findOtherUser()
	if err != nil {
		return nil, err
	}
	if err := c.setStatus(user, c.param("status")); err != nil || c.ByID(user.ID).Disabled || !c.hasInactiveKey(user) {
		return nil, err
	}
	return nil, c.on(user, "UpdateAccessKey", "AccessKeyId", user.Name, "Status", "Active")
}

func removeUser(c *call) (any, error) {
	user, err := c.findOtherUser()
	if err != nil {
		return nil, err
	}
	for _, k := range user.Keys {
		if err := c.on(user, "DeleteAccessKey", "AccessKeyId", k.ID); err != nil {
			return nil, err
		}
	}
	if err := c.onEach(user, "RemoveUserFromGroup", "GroupName", c.describe(user.Groups, nameOf)); err != nil {
		return nil, err
	}
	return nil, c.remove(user)
}
