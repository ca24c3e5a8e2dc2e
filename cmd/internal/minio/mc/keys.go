package mc

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"catena/cmd/internal/minio/dialect"
	"catena/s3api/iam"
	"catena/s3api/s3err"
)

// never is MinIO's expiry of a key that has none.
var never = time.Unix(0, 0).UTC()

// accessDenied has the exact message on which `mc admin accesskey list` falls back to the caller's own keys.
func accessDenied() error { return failure(http.StatusForbidden, s3err.AccessDenied, "Access Denied.") }

// ownerName returns MinIO's name for the owner of keys. That of a root is its first key.
func (c *call) ownerName(owner *iam.Entity) string {
	if keys := c.AccessKeys(owner); owner.Kind == iam.KindAccount && len(keys) > 0 {
		return keys[0].ID
	}
	return owner.Name
}

// findOwner returns a user, or the caller if the name is empty or its own. So only a root can manage the keys of a root.
func (c *call) findOwner(name string) (*iam.Entity, error) {
	if self := c.ByID(c.Caller.Entity.ID); self.Kind != iam.KindRole && (name == "" || name == c.ownerName(self)) {
		return self, nil
	}
	return c.find(iam.KindUser, name)
}

// missingKeyText is exactly MinIO's message for a read. Terraform's provider compares it to notice that a key was deleted.
const missingKeyText = "The specified service account is not found (Specified service account does not exist)"

// findKey returns the service account in the query. Only a caller who may list users learns that it is missing.
func (c *call) findKey() (*iam.Entity, iam.AccessKey, error) {
	id := c.param("accessKey")
	owner := c.ByKey(id)
	if owner == nil || owner.Account != c.account() || id == c.ownerName(owner) || owner.Kind == iam.KindAccount && !c.Caller.Principal.Root {
		if c.Do("ListUsers") == nil {
			return nil, iam.AccessKey{}, failure(http.StatusNotFound, "XMinioInvalidIAMCredentials", missingKeyText)
		}
	} else if c.on(owner, "ListAccessKeys") == nil {
		return owner, owner.Keys[owner.KeyIndex(id)], nil
	}
	return nil, iam.AccessKey{}, accessDenied()
}

// keyChange has the fields that requests can set. Zero values change nothing.
type keyChange struct {
	SecretKey, Name, Description string
	Policy                       *json.RawMessage
	Expiration                   *time.Time
}

// params returns the parameters for IAM.
func (k keyChange) params(id string) ([]string, error) {
	pairs := []string{"AccessKeyId", id}
	for name, value := range map[string]string{"SecretAccessKey": k.SecretKey, "KeyName": k.Name, "Description": k.Description} {
		if value != "" {
			pairs = append(pairs, name, value)
		}
	}
	switch t := k.Expiration; {
	case t == nil || t.IsZero():
	case t.Equal(never):
		pairs = append(pairs, "Expiration", "")
	default:
		pairs = append(pairs, "Expiration", t.Format(time.RFC3339))
	}
	if k.Policy == nil {
		return pairs, nil
	}
	document, err := dialect.TranslateForKey(string(*k.Policy))
	if err != nil {
		return nil, malformedPolicy(err)
	}
	return append(pairs, "KeyPolicy", document), nil
}

func addKey(c *call) (any, error) {
	var in struct {
		keyChange
		TargetUser, AccessKey, Comment string
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	owner, err := c.findOwner(in.TargetUser)
	if err != nil {
		return nil, err
	}
	id := cmp.Or(in.AccessKey, rand.Text()[:20])
	in.SecretKey, in.Description = cmp.Or(in.SecretKey, rand.Text()[:20]+rand.Text()[:20]), cmp.Or(in.Description, in.Comment)
	pairs, err := in.params(id)
	if err != nil {
		return nil, err
	}
	if err := c.on(owner, "CreateAccessKey", pairs...); err != nil {
		return nil, err
	}
	if c.named(iam.KindUser, id) != nil {
		return nil, invalid("A service account cannot have the name of a user.")
	}
	if owner.Kind == iam.KindAccount && c.named(iam.KindUser, in.TargetUser) != nil { // it may be meant to have the user's rights
		return nil, invalid("%s is both a user and the access key of the admin credentials. Add the key with `catena key add`.", in.TargetUser)
	}
	c.warnOfWeakSecret(id, in.SecretKey)
	owner = c.ByID(owner.ID)
	expires := owner.Keys[owner.KeyIndex(id)].Expires // it may be inherited
	return object{"credentials": object{"accessKey": id, "secretKey": in.SecretKey, "expiration": cmp.Or(expires, never)}}, nil
}

func updateKey(c *call) (any, error) {
	var in struct {
		NewSecretKey, NewName, NewDescription, NewStatus string
		NewPolicy                                        *json.RawMessage
		NewExpiration                                    *time.Time
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	owner, key, err := c.findKey()
	if err != nil {
		return nil, err
	}
	pairs, err := keyChange{in.NewSecretKey, in.NewName, in.NewDescription, in.NewPolicy, in.NewExpiration}.params(key.ID)
	if err != nil {
		return nil, err
	}
	status, err := parseStatus(cmp.Or(in.NewStatus, c.keyStatus(key)))
	if err != nil {
		return nil, err
	}
	if err := c.on(owner, "UpdateAccessKey", append(pairs, "Status", status)...); err != nil {
		return nil, err
	}
	c.warnOfWeakSecret(key.ID, in.NewSecretKey)
	return nil, nil
}

func removeKey(c *call) (any, error) {
	owner, key, err := c.findKey()
	if err != nil {
		return nil, err
	}
	return nil, c.on(owner, "DeleteAccessKey", "AccessKeyId", key.ID)
}

func (c *call) keyStatus(k iam.AccessKey) string {
	if k.IsActive(c.Generation(c.account())) {
		return "on"
	}
	return "off"
}

func (c *call) describeKey(owner *iam.Entity, k iam.AccessKey) object {
	return object{
		"accessKey": k.ID, "parentUser": c.ownerName(owner), "accountStatus": c.keyStatus(k), "name": k.Name, "description": k.Description,
		"impliedPolicy": k.Policy == "" && len(k.Inherited) == 0, "expiration": cmp.Or(k.Expires, never),
	}
}

func showKey(c *call) (any, error) {
	owner, key, err := c.findKey()
	if err != nil {
		return nil, err
	}
	out := c.describeKey(owner, key)
	out["policy"], out["userType"], out["userProvider"] = dialect.Source(cmp.Or(key.Policy, cmp.Or(key.Inherited...))), "Service Account", "builtin"
	if key.Expires.IsZero() {
		delete(out, "expiration")
	}
	return out, nil
}

// keysOf returns the name of an owner and its service accounts.
func (c *call) keysOf(name string) (_ string, keys []object, err error) {
	owner, err := c.findOwner(name)
	if err != nil {
		return "", nil, err
	}
	name = c.ownerName(owner)
	for _, k := range owner.Keys {
		if k.ID != name {
			keys = append(keys, c.describeKey(owner, k))
		}
	}
	return name, keys, c.on(owner, "ListAccessKeys")
}

func listKeys(c *call) (any, error) {
	_, keys, err := c.keysOf(c.param("user"))
	return object{"accounts": keys}, err
}

// listKeysByOwner never lists temporary keys, which have no records.
func listKeysByOwner(c *call) (any, error) {
	if !slices.Contains([]string{"all", "users-only", "svcacc-only"}, c.param("listType")) {
		return nil, notSupported("a list of only temporary keys", noSessionsAdvice)
	}
	names, err := c.selectOwners()
	if err != nil {
		return nil, err
	}
	out := object{}
	for _, name := range names {
		switch name, keys, err := c.keysOf(name); {
		case err != nil:
			return nil, err
		case c.param("listType") == "users-only":
			out[name] = object{}
		case c.param("listType") == "all", c.param("listType") == "svcacc-only" && keys != nil:
			out[name] = object{"serviceAccounts": keys}
		}
	}
	return out, nil
}

// selectOwners returns the names that the query selects. The empty one stands for the caller.
func (c *call) selectOwners() (names []string, err error) {
	if names = c.params("users"); names != nil {
		return names, nil
	}
	if c.param("all") != "true" {
		return []string{""}, nil
	}
	defer func(actions []string) { c.actions = actions }(c.actions)
	if c.actions = []string{"admin:ListUsers"}; c.Do("ListUsers") != nil {
		return nil, accessDenied()
	}
	if c.Caller.Principal.Root {
		names = []string{""}
	}
	for _, user := range c.List(iam.KindUser, c.account(), "") {
		names = append(names, user.Name)
	}
	return names, nil
}
