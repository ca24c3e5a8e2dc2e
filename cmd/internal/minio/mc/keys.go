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

// ownerName returns MinIO's name for the owner of keys. That of a root is its first key, and that of a person from LDAP the DN.
func (c *call) ownerName(owner *iam.Entity) string {
	if keys := c.AccessKeys(owner); owner.Kind == iam.KindAccount && len(keys) > 0 {
		return keys[0].ID
	}
	if owner.Person != nil {
		return cmp.Or(owner.Person.DN, owner.Name)
	}
	return owner.Name
}

// selfIfNamed returns the caller if a name is empty or its own, and otherwise nil. After a sign-in, mc names it by its temporary key.
func (c *call) selfIfNamed(name string) *iam.Entity {
	self := c.ByID(c.Caller.Entity.ID)
	isOfSignIn := c.Caller.IsSignIn() && name == c.principal.AccessKey
	if self.Kind != iam.KindRole && (name == "" || name == c.ownerName(self) || isOfSignIn || isNamed(self, name)) {
		return self
	}
	return nil
}

// mayBeFromLDAP reports whether a name, which no user has, can be a login name or a DN.
func (c *call) mayBeFromLDAP(name string) bool {
	return c.named(iam.KindUser, name) == nil && c.requireLDAP() == nil
}

// findOwner returns a user, or the caller if the name is empty or its own. So only a root can manage the keys of a root.
func (c *call) findOwner(name string) (*iam.Entity, error) {
	if self := c.selfIfNamed(name); self != nil {
		return self, nil
	}
	if c.mayBeFromLDAP(name) {
		return c.findPerson(name)
	}
	user, err := c.find(iam.KindUser, name)
	if s3err.Is(err, s3err.AccessDenied) && c.LDAP.HasLDAP() { // as for a name that no user has
		return nil, accessDenied()
	}
	return user, err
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
	return c.addKey(func(name string) (*iam.Entity, error) {
		if c.selfIfNamed(name) == nil && c.mayBeFromLDAP(name) {
			return c.enroll(name, "CreateAccessKey")
		}
		return c.findOwner(name)
	})
}

func (c *call) addKey(findOwner func(name string) (*iam.Entity, error)) (any, error) {
	var in struct {
		keyChange
		TargetUser, AccessKey, Comment string
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	owner, err := findOwner(in.TargetUser)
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
	switch p := owner.Person; {
	case p == nil:
	case p.Provider == iam.LDAP:
		out["userProvider"], out["ldapSpecificInfo"] = iam.LDAP, object{"username": p.Name}
	default:
		out["userProvider"], out["openIDSpecificInfo"] = iam.OpenID, object{"configName": configName(p.Provider), "userID": p.Subject, "userIDClaim": "sub"}
	}
	if key.Expires.IsZero() {
		delete(out, "expiration")
	}
	return out, nil
}

// keysOf returns the service accounts of an owner.
func (c *call) keysOf(owner *iam.Entity) (keys []object, err error) {
	name := c.ownerName(owner)
	for _, k := range owner.Keys {
		if k.ID != name {
			keys = append(keys, c.describeKey(owner, k))
		}
	}
	return keys, c.on(owner, "ListAccessKeys")
}

func listKeys(c *call) (any, error) {
	owner, err := c.findOwner(c.param("user"))
	if err != nil {
		return nil, err
	}
	keys, err := c.keysOf(owner)
	return object{"accounts": keys}, err
}

func listKeysByOwner(c *call) (any, error) {
	owners, err := c.selectOwners("users", c.findOwner)
	if err != nil {
		return nil, err
	}
	return c.describeOwners(owners)
}

// describeOwners returns the results of describeOwner by name. A further person with the same DN appears under the name of the user.
func (c *call) describeOwners(owners []*iam.Entity) (map[string]object, error) {
	all := map[string]object{}
	for _, owner := range owners {
		out, err := c.describeOwner(owner)
		if err != nil {
			return nil, err
		}
		name := c.ownerName(owner)
		if all[name] != nil {
			name = owner.Name
		}
		if out != nil {
			all[name] = out
		}
	}
	return all, nil
}

// describeOwner returns what the query's listType selects of an owner, or nil.
func (c *call) describeOwner(owner *iam.Entity) (object, error) {
	switch keys, err := c.keysOf(owner); {
	case err != nil, c.param("listType") == "svcacc-only" && keys == nil:
		return nil, err
	case c.param("listType") == "users-only":
		return object{}, nil
	default:
		return object{"serviceAccounts": keys}, nil
	}
}

// selectOwners returns the owners that the query selects with a parameter, or else all, or else the caller. It refuses a list of
// temporary keys, which have no records.
func (c *call) selectOwners(param string, find func(name string) (*iam.Entity, error)) (owners []*iam.Entity, err error) {
	if !slices.Contains([]string{"all", "users-only", "svcacc-only"}, c.param("listType")) {
		return nil, notSupported("a list of only temporary keys", noSessionsAdvice)
	}
	names := c.params(param)
	if names == nil && c.param("all") == "true" {
		return c.allOwners()
	}
	if names == nil {
		names = []string{""}
	}
	for _, name := range names {
		owner, err := find(name)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(owners, owner) {
			owners = append(owners, owner)
		}
	}
	return owners, nil
}

func (c *call) allOwners() (owners []*iam.Entity, err error) {
	defer func(actions []string) { c.actions = actions }(c.actions)
	if c.actions = []string{"admin:ListUsers"}; c.Do("ListUsers") != nil {
		return nil, accessDenied()
	}
	if c.Caller.Principal.Root {
		owners = append(owners, c.selfIfNamed(""))
	}
	for _, user := range c.List(iam.KindUser, c.account(), "") {
		owners = append(owners, user)
	}
	return owners, nil
}
