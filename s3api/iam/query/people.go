package query

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"catena/s3api/iam"
)

// maxProviderGroups limits the groups of providers whose people one group admits.
const maxProviderGroups = 50

// describePerson returns nothing for other users.
func (r *request) describePerson(user *iam.Entity) fragment {
	p := user.Person
	if p == nil {
		return ""
	}
	name := func(e *iam.Entity) fragment { return textMember(e.Name) }
	return element("Person",
		text("Provider", p.Provider), text("Name", p.Name), optionalText("Issuer", p.Issuer), optionalText("Subject", p.Subject), optionalText("DN", p.DN),
		list("ProviderGroups", p.ProviderGroups(), textMember),
		list("Groups", r.snapshot.GroupsOf(p), name), list("Policies", r.snapshot.AssignedPolicies(p), name),
		optionalTime("Confirmed", p.Confirmed), optionalTime("Lapses", p.Lapses), optionalTime("Left", p.Left), optionalTime("LastUsed", lastUse(p)),
		text("Keys", len(user.Keys)))
}

// lastUse returns the last use of any key or sign-in.
func lastUse(p *iam.Person) (last time.Time) {
	for _, used := range p.Used {
		if used.After(last) {
			last = used
		}
	}
	return last
}

func (r *request) requirePeopleAccount() error {
	if account := r.snapshot.PeopleAccount(); account != r.account() {
		return invalid("People from LDAP and OpenID belong to another account here%s.", r.nameForOperator(account))
	}
	return r.snapshot.CheckPeople()
}

// nameForOperator returns nothing for a tenant, who must not learn of other accounts.
func (r *request) nameForOperator(account string) string {
	if !r.snapshot.IsFirstAccount(r.account()) {
		return ""
	}
	return ": add --account " + account
}

// findProviderGroup returns the stored form of the parameter, and its position among the target's, or -1.
func (r *request) findProviderGroup() (string, int, error) {
	group, err := iam.ParseProviderGroup(r.params.Get("ProviderGroup"))
	if err != nil {
		return "", -1, invalid("Invalid ProviderGroup: %v.", err)
	}
	isSame := func(other string) bool { return iam.IsSameProviderGroup(group, other) }
	return group, slices.IndexFunc(r.target.ProviderGroups, isSame), nil
}

func addProviderGroup(r *request) error {
	if err := r.requirePeopleAccount(); err != nil {
		return err
	}
	group, i, err := r.findProviderGroup()
	switch {
	case err != nil || i >= 0:
		return err
	case len(r.target.ProviderGroups) >= maxProviderGroups:
		return overQuota("ProviderGroupsPerGroup", maxProviderGroups)
	}
	r.target.ProviderGroups = append(r.target.ProviderGroups, group)
	return r.save()
}

func removeProviderGroup(r *request) error {
	group, i, err := r.findProviderGroup()
	if err != nil {
		return err
	}
	if i < 0 {
		return notFound("provider's group", group)
	}
	r.target.ProviderGroups = slices.Delete(r.target.ProviderGroups, i, i+1)
	return r.save()
}

// importPerson creates the user of a person whom another store has known. Only the root may, because the record claims groups and
// policies. If the person has a user, it replaces those only until the provider has confirmed them.
func importPerson(r *request) error {
	if !r.caller.IsUnrestrictedRoot() {
		return r.refuse("only the root can import people")
	}
	if err := r.requirePeopleAccount(); err != nil {
		return err
	}
	var p iam.Person
	if json.Unmarshal([]byte(r.params.Get("Person")), &p) != nil || r.providers == nil {
		return invalid("Person must be a record in JSON, of a provider that this server has.")
	}
	if err := r.providers.Adopt(&p); err != nil {
		return err
	}
	name, user := r.params.Get("UserName"), r.snapshot.FindPerson(&p)
	isChanged, store := true, r.create
	switch {
	case user == nil:
		r.target = iam.NewEntity(iam.KindUser, r.account(), "/", cmp.Or(name, r.snapshot.NewPersonName(&p)), r.now())
		r.target.Person = &p
	case name != "" && name != user.Name:
		return iam.Errorf(iam.EntityAlreadyExists, "The person already has the user %s.", user.Name)
	default:
		r.target, store = user.Clone(), r.save
		isChanged = replaceUnconfirmed(r.target.Person, &p)
	}
	if isChanged && !r.params.isTrue("DryRun") {
		if err := store(); err != nil {
			return err
		}
	}
	r.out = element("User", r.describe(r.target), r.describeTags()) + text("Changed", isChanged)
	return nil
}

// replaceUnconfirmed gives a record that only an import has written the rights of a newer import. It reports whether they differed.
func replaceUnconfirmed(old, p *iam.Person) bool {
	isSame := slices.Equal(old.Groups, p.Groups) && slices.Equal(old.Policies, p.Policies) && maps.EqualFunc(old.Claims, p.Claims, slices.Equal)
	if isSame || !old.Confirmed.IsZero() {
		return false
	}
	old.Groups, old.Policies, old.Claims = p.Groups, p.Policies, p.Claims
	return true
}
