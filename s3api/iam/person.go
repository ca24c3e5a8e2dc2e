package iam

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"catena/s3api/policy"
	"catena/s3api/s3err"
)

// LapseWarning is how long before their keys lapse a person is warned.
const LapseWarning = 7 * 24 * time.Hour

// Person is what a provider has last confirmed about somebody who signs in through it. A user that has a Person stands
// for that somebody. Requests are decided from this record alone, so they never wait for the provider.
type Person struct {
	// Account is that of the user. In a confirmation it may be empty, for Snapshot.PeopleAccount.
	Account string `json:"-"`
	// Provider, Issuer and Subject identify the person, and are never given to another one. Only OpenID has an Issuer.
	Provider string `json:"provider"`
	Issuer   string `json:"issuer,omitempty"`
	// Subject is empty if only the DN is known, as after a migration. The first confirmation of that DN then sets it.
	Subject string `json:"subject,omitempty"`

	// Name is the name at the provider. It can change, unlike the name of the user.
	Name string `json:"name"`
	// DN is the entry in LDAP, as NormalizeDN returns it.
	DN     string   `json:"dn,omitempty"`
	Groups []string `json:"groups,omitempty"`
	// Policies has names of managed policies that the provider assigns. A name without a policy has no effect.
	Policies []string `json:"policies,omitempty"`
	// Claims has the values of the condition keys of jwt:, without that prefix.
	Claims map[string][]string `json:"claims,omitempty"`

	// Confirmed is when the provider gave these values. An unchanged confirmation is stored at most once a day.
	Confirmed time.Time `json:"confirmed,omitzero"`
	// Lapses is when the person loses access without a new confirmation, or zero for never.
	Lapses time.Time `json:"lapses,omitzero"`
	// Left is when the provider was found not to have the person any more. A new confirmation clears it.
	Left time.Time `json:"left,omitzero"`
	// IsDoubtful is set if the last token was refused, because it lacked a claim from which the person has rights.
	IsDoubtful bool `json:"doubtful,omitempty"`
	// Epoch grows whenever the person's sign-ins must end.
	Epoch int `json:"epoch,omitempty"`
	// Used has the last use of each key by its id, and that of any sign-in under "". It can be an hour early.
	Used map[string]time.Time `json:"used,omitempty"`
}

// clone returns nil for nil. Only the map Used of the copy may be changed in place.
func (p *Person) clone() *Person {
	if p == nil {
		return nil
	}
	c := *p
	c.Used = map[string]time.Time{}
	maps.Copy(c.Used, p.Used)
	return &c
}

// summary returns the small part of a record that a waiting request may keep in memory. It returns nil for nil.
func (p *Person) summary() *Person {
	if p == nil {
		return nil
	}
	return &Person{Provider: p.Provider, Lapses: p.Lapses}
}

// HasLapsed reports whether the provider has not confirmed the person in time.
func (p *Person) HasLapsed(now time.Time) bool { return !p.Lapses.IsZero() && !now.Before(p.Lapses) }

// LapsesSoon reports whether the person is to be warned.
func (p *Person) LapsesSoon(now time.Time) bool {
	return !p.HasLapsed(now) && p.HasLapsed(now.Add(LapseWarning))
}

// ProviderGroups returns the person's groups as Entity.ProviderGroups names them.
func (p *Person) ProviderGroups() (groups []string) {
	for _, group := range p.Groups {
		groups = append(groups, p.Provider+":"+group)
	}
	return groups
}

// values returns a condition key of ldap: or jwt:, which is in lower case.
func (p *Person) values(key string) []string {
	values := p.storedValues(key)
	if slices.Contains(folderKeys, key) && slices.ContainsFunc(values, func(name string) bool { return strings.Contains(name, "/") }) {
		return nil
	}
	return values
}

// folderKeys name the folders of people. With a slash, such as in ann/private, one would lead into the folder of somebody else.
var folderKeys = []string{"ldap:username", "jwt:preferred_username", "jwt:email", "jwt:upn"}

func (p *Person) storedValues(key string) []string {
	if claim, ok := strings.CutPrefix(key, "jwt:"); ok {
		return p.Claims[claim]
	}
	switch {
	case p.Provider != LDAP:
	case key == "ldap:username":
		return []string{p.Name}
	case key == "ldap:user":
		return []string{p.DN}
	case key == "ldap:groups":
		return p.Groups
	}
	return nil
}

// isSuspended reports whether no key or session of a user works.
func (e *Entity) isSuspended() bool {
	return e.Disabled || e.Person != nil && !e.Person.Left.IsZero()
}

// endSessions permanently ends the sessions of a cloned user: those from its keys, and the sign-ins of a person.
func (e *Entity) endSessions() {
	for i := range e.Keys {
		e.Keys[i].Epoch++
	}
	if e.Person != nil {
		e.Person.Epoch++
	}
}

// CheckPeople returns an error unless Config.PeopleAllowed holds.
func (s *Snapshot) CheckPeople() error {
	if allowed := s.dir.cfg.PeopleAllowed; allowed != nil && allowed() {
		return nil
	}
	return s3err.NewMessage(s3err.NotImplemented, "This cluster still has the data format of an earlier release, which has no people from "+
		"LDAP or OpenID. Its operator must update all servers and then run `catena upgrade`.")
}

const peoplePrefix = "people/"

func subjectPrefix(account string, p *Person) string {
	return anyProviderPrefix(p.Issuer, p.Subject) + account + "/" + p.Provider + "\x00"
}

func anyProviderPrefix(issuer, subject string) string {
	return "person/" + strconv.Quote(issuer) + strconv.Quote(subject)
}

func dnPrefix(account, dn string) string { return "dn/" + account + "/" + strings.ToLower(dn) + "\x00" }

func admitsPrefix(account, group string) string {
	return "admits/" + account + "/" + foldProviderGroup(group) + "\x00"
}

// personKeys returns the index keys by which people and their groups are found.
func (e *Entity) personKeys() (keys []string) {
	if e.Person != nil || len(e.ProviderGroups) > 0 {
		keys = append(keys, peoplePrefix+e.Account+"/"+e.ID)
	}
	if p := e.Person; p != nil && p.Subject != "" {
		keys = append(keys, subjectPrefix(e.Account, p)+e.ID)
	}
	if p := e.Person; p != nil && p.DN != "" {
		keys = append(keys, dnPrefix(e.Account, p.DN)+e.ID)
	}
	for _, group := range e.ProviderGroups {
		keys = append(keys, admitsPrefix(e.Account, group)+e.ID)
	}
	if e.Kind == KindGroup && e.placeholder { // its members are unknown, and it may have had a Deny for any of them
		keys = append(keys, admitsPrefix(e.Account, "")+e.ID)
	}
	return keys
}

// PeopleAccount returns the id of the account to which people sign in. That is the first account, unless only another one has people
// or groups for them. A standby has the first account of its source as such another one, also after its promotion.
func (s *Snapshot) PeopleAccount() string {
	for _, prefix := range []string{peoplePrefix + s.dir.first.ID + "/", peoplePrefix} {
		for _, e := range s.scan(prefix, "") {
			return e.Account
		}
	}
	return s.dir.first.ID
}

func (s *Snapshot) accountOfPerson(p *Person) string {
	if p.Account == "" {
		return s.PeopleAccount()
	}
	return p.Account
}

// People returns the users of all accounts that stand for people, sorted by name.
func (s *Snapshot) People() (users []*Entity) {
	for _, e := range s.scan(peoplePrefix, "") {
		if e.Person != nil {
			users = append(users, e)
		}
	}
	slices.SortStableFunc(users, func(a, b *Entity) int { return strings.Compare(a.Name, b.Name) })
	return users
}

// FindPerson returns the user that stands for p, or nil. The DN counts only if one side has no Subject. A record that was found to
// have left then does not match a Subject, because its DN may have been given to somebody else.
func (s *Snapshot) FindPerson(p *Person) (user *Entity) {
	account := s.accountOfPerson(p)
	for _, e := range s.scan(subjectPrefix(account, p), "") {
		return e
	}
	for _, e := range s.scan(dnPrefix(account, p.DN), "") {
		isPresent := e.Person.Left.IsZero()
		switch {
		case isPresent && (p.Subject == "" || e.Person.Subject == ""):
			return e
		case p.Subject == "" && e.Person.Subject == "":
			user = e
		}
	}
	return user
}

// OwnersOfToken returns the users that stand for the subject of an OpenID token. Each client at the issuer has its own.
func (s *Snapshot) OwnersOfToken(issuer, subject string) (users []*Entity) {
	for _, e := range s.scan(anyProviderPrefix(issuer, subject), "") {
		users = append(users, e)
	}
	return users
}

// Requirement returns an item of Session.Requires that ends a session together with the sign-ins of a person's user.
func (e *Entity) Requirement() string { return e.ID + "/" + strconv.Itoa(e.Person.Epoch) }

// GroupsOf returns the groups that a person is in because of the provider's groups, sorted by id.
func (s *Snapshot) GroupsOf(p *Person) (groups []*Entity) {
	account := s.accountOfPerson(p)
	for _, name := range append(p.ProviderGroups(), "") {
		for _, group := range s.scan(admitsPrefix(account, name), "") {
			groups = append(groups, group)
		}
	}
	slices.SortFunc(groups, func(a, b *Entity) int { return strings.Compare(a.ID, b.ID) })
	return slices.Compact(groups)
}

// AssignedPolicies returns the managed policies that the provider assigns to a person. It ignores the built-in ones, whose names may
// mean something else at the provider.
func (s *Snapshot) AssignedPolicies(p *Person) (policies []*Entity) {
	for _, name := range p.Policies {
		if e := s.ByName(KindPolicy, s.accountOfPerson(p), name); e != nil && e.Name == name {
			policies = append(policies, e)
		}
	}
	return policies
}

// SourcesOf returns the ids of all groups and managed policies from which an entity has rights.
func (s *Snapshot) SourcesOf(e *Entity) []string {
	ids := slices.Concat(e.Attached, e.Groups)
	if e.Person == nil {
		return ids
	}
	for _, source := range slices.Concat(s.AssignedPolicies(e.Person), s.GroupsOf(e.Person)) {
		ids = append(ids, source.ID)
	}
	return ids
}

// ownKeys lets people manage their keys after a sign-in. A key does not get it, so a stolen one cannot create the next.
var ownKeys = policy.Named{Name: "rights of people to their own keys", Policy: must(policy.Parse(singleStatement(
	`"Effect":"Allow","Action":["iam:GetUser","iam:CreateAccessKey","iam:ListAccessKeys","iam:UpdateAccessKey","iam:DeleteAccessKey"],`+
		`"Resource":["arn:aws:iam::*:user/${aws:username}","arn:aws:iam::*:user/*/${aws:username}"]`), policy.IdentityPolicy))}

// IsSignIn reports whether the caller is a person's session that began at the provider, and not with a key.
func (id *Identity) IsSignIn() bool {
	return id.origin.Person != "" && id.origin.Person == id.EntityID()
}

// Person returns the person that the caller is or has begun as, or nil. That of a summary has only Provider and Lapses.
func (id *Identity) Person() *Person { return id.person }

// SignIn returns the identity from which Directory.Issue makes a session for a person whom the provider has just confirmed.
func (s *Snapshot) SignIn(user *Entity) (*Identity, error) {
	o := s.signInOrigin(user)
	limits, ok := s.limitsOf(o)
	if !ok || user.Person.HasLapsed(s.dir.cfg.Now()) {
		return nil, Errorf(s3err.AccessDenied, "The access of %s to this store is disabled.", user.Name)
	}
	id := new(Identity)
	s.initIdentity(id, s.accountOf(user), user, nil, limits)
	id.origin = o
	return id, nil
}
