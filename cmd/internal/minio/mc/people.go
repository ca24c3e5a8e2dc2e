package mc

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"catena/s3api/iam"
	"catena/s3api/s3err"
)

// LDAP is the directory of people. Its methods other than HasLDAP talk to it.
type LDAP interface {
	HasLDAP() bool
	// Enroll returns the user of the person with a login name or a DN, which it may create, or nil.
	Enroll(ctx context.Context, nameOrDN string) (*iam.Entity, error)
	HasGroup(ctx context.Context, dn string) (bool, error)
}

var errAsking = errors.New("the directory has not answered yet")

// ask returns the result of a question to the directory. No transaction may wait for that. So the first call fails, which undoes the
// batch, and the handler runs again after the answer. A handler asks one question, and only after it has authorized the caller.
func (c *call) ask(question func() (string, error)) (string, error) {
	if c.question == nil {
		c.question = question
		return "", errAsking
	}
	return c.answer, nil
}

func (c *call) requireLDAP() error {
	if !c.LDAP.HasLDAP() {
		return notSupported("this command without an LDAP directory", ldapAdvice)
	}
	if c.PeopleAccount() != c.account() {
		return invalid("People from LDAP belong to another account.")
	}
	return nil
}

// people returns those of the caller's account.
func (c *call) people() []*iam.Entity {
	return slices.DeleteFunc(c.People(), func(user *iam.Entity) bool { return user.Account != c.account() })
}

// isNamed reports whether a user is the person from LDAP with a login name or a DN.
func isNamed(user *iam.Entity, nameOrDN string) bool {
	if user.Person == nil || user.Person.Provider != iam.LDAP {
		return false
	}
	dn, err := iam.NormalizeDN(nameOrDN)
	return strings.EqualFold(user.Person.Name, nameOrDN) || err == nil && strings.EqualFold(user.Person.DN, dn)
}

// knownPerson returns the user of a person from LDAP, or nil. Somebody who has left yields to a successor with the same name or DN.
func (c *call) knownPerson(nameOrDN string) (found *iam.Entity) {
	for _, user := range c.people() {
		if isNamed(user, nameOrDN) && (found == nil || !found.Person.Left.IsZero()) {
			found = user
		}
	}
	return found
}

// authorizeOnPerson checks the right to an action on a person, whether or not they have a user. Its refusal does not tell which.
func (c *call) authorizeOnPerson(nameOrDN, action string, pairs ...string) error {
	user := c.knownPerson(nameOrDN)
	if user == nil {
		user = &iam.Entity{Kind: iam.KindUser, Name: c.NewPersonName(&iam.Person{Provider: iam.LDAP, Name: nameOrDN})}
	}
	switch err := c.on(user, action, pairs...); {
	case s3err.Is(err, s3err.AccessDenied):
		return accessDenied()
	case s3err.Is(err, iam.NoSuchEntity): // IAM says that only after it has authorized the caller
		return nil
	default:
		return err
	}
}

// findPerson returns a person who has a user. It does not ask the directory, so it also finds those who have left.
func (c *call) findPerson(nameOrDN string) (*iam.Entity, error) {
	if err := c.authorizeOnPerson(nameOrDN, "GetUser"); err != nil {
		return nil, err
	}
	if user := c.knownPerson(nameOrDN); user != nil {
		return user, nil
	}
	return nil, notFound(iam.KindUser)
}

// enroll returns the person who has a name or a DN in the directory now, if the caller may perform an action on them. It only tries the
// action, which the handler must still execute.
func (c *call) enroll(nameOrDN, action string, pairs ...string) (*iam.Entity, error) {
	if c.question == nil {
		if err := c.authorizeOnPerson(nameOrDN, action, pairs...); err != nil {
			return nil, err
		}
	}
	id, err := c.ask(func() (string, error) {
		user, err := c.LDAP.Enroll(c.ctx, nameOrDN)
		if err != nil || user == nil {
			return "", err
		}
		return user.ID, nil
	})
	if user := c.ByID(id); err != nil || user != nil {
		return user, err
	}
	return nil, notFound(iam.KindUser)
}

// addKeyOfPerson serves `mc idp ldap accesskey create`, for which a name is never that of a local user.
func addKeyOfPerson(c *call) (any, error) {
	if err := c.requireLDAP(); err != nil {
		return nil, err
	}
	return c.addKey(func(name string) (*iam.Entity, error) {
		switch self := c.selfIfNamed(name); {
		case self != nil && self.Person != nil && self.Person.Provider == iam.LDAP:
			return self, nil
		case name == "" || name == c.principal.AccessKey:
			return nil, failure(http.StatusNotFound, notFoundCode(iam.KindUser), "The caller is not a person from LDAP. Name the key's owner.")
		}
		return c.enroll(name, "CreateAccessKey")
	})
}

// listKeysOfPeople serves `mc idp ldap accesskey list`.
func listKeysOfPeople(c *call) (any, error) {
	if err := c.requireLDAP(); err != nil {
		return nil, err
	}
	owners, err := c.selectOwners("userDNs", func(name string) (*iam.Entity, error) {
		if self := c.selfIfNamed(name); self != nil {
			return self, nil
		}
		return c.findPerson(name)
	})
	if err != nil {
		return nil, err
	}
	return c.describeOwners(slices.DeleteFunc(owners, func(e *iam.Entity) bool { return e.Person == nil || e.Person.Provider != iam.LDAP }))
}

// configName returns MinIO's name for an OpenID provider.
func configName(provider string) string {
	_, name, _ := strings.Cut(provider, "-")
	return cmp.Or(name, "_")
}

// listKeysOfOpenID serves `mc idp openid accesskey list`. The query names people by their user or their subject.
func listKeysOfOpenID(c *call) (any, error) {
	owners, err := c.selectOwners("users", func(name string) (*iam.Entity, error) {
		people := c.people()
		if i := slices.IndexFunc(people, func(e *iam.Entity) bool { return e.Person.Subject == name }); i >= 0 && c.on(people[i], "GetUser") == nil {
			return people[i], nil
		}
		return c.findOwner(name)
	})
	if err != nil {
		return nil, err
	}
	users := map[string][]object{}
	for _, owner := range owners {
		p := owner.Person
		if p == nil || p.Issuer == "" || c.param("allConfigs") != "true" && !strings.EqualFold(configName(p.Provider), cmp.Or(c.param("configName"), "_")) {
			continue
		}
		out, err := c.describeOwner(owner)
		if err != nil {
			return nil, err
		}
		if out != nil {
			out["minioAccessKey"], out["ID"], out["readableName"] = owner.Name, p.Subject, p.Name
			users[configName(p.Provider)] = append(users[configName(p.Provider)], out)
		}
	}
	all := []object{}
	for _, name := range slices.Sorted(maps.Keys(users)) {
		all = append(all, object{"configName": name, "users": users[name]})
	}
	return all, nil
}
