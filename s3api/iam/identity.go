package iam

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"catena/s3api/policy"
)

// Identity is a caller with its policies in one snapshot. It is immutable.
type Identity struct {
	Principal policy.Principal
	Policies  []policy.Named
	// SessionPolicies restrict a session. If there are any, one of them must also allow a request.
	SessionPolicies []policy.Named
	KeyLimits

	// Entity is the account, user or role. It is nil for an anonymous caller.
	Entity *Entity
	// UserID is the value of aws:userid.
	UserID string
	// Session is nil for a long-term key.
	Session *Session
	// IsSummary is set if only Principal and UserID are valid: see Retainable.
	IsSummary bool

	summary *Identity
	origin  origin
	// keys has the tags and the keys of a session, in lower case. It is nil for most callers, which saves the garbage
	// collector a dozen objects for each.
	keys map[string][]string
	// fewPolicies backs Policies if they fit, which saves each request a cache miss.
	fewPolicies [3]policy.Named
}

// KeyLimits are the limits of the long-term key behind a caller.
type KeyLimits struct {
	// KeyPolicies must each allow a request, even that of a root.
	KeyPolicies []policy.Named
	// KeyExpires is zero if the key does not expire.
	KeyExpires time.Time

	owner     string   // id of the key's owner
	documents []string // of KeyPolicies
	person    *Person  // of the key's owner, or of the sign-in with which a session began
}

// LimitExpiry returns the earlier of t and KeyExpires. The zero time means never.
func (l KeyLimits) LimitExpiry(t time.Time) time.Time {
	if t.IsZero() || !l.KeyExpires.IsZero() && l.KeyExpires.Before(t) {
		return l.KeyExpires
	}
	return t
}

// LimitSession is like LimitExpiry, but also ends a session when its person lapses. A key only pauses then, and so keeps its expiry.
func (l KeyLimits) LimitSession(t time.Time) time.Time {
	if l.person != nil && l.person.HasLapsed(t) {
		t = l.person.Lapses
	}
	return l.LimitExpiry(t)
}

// PolicySet returns all policies of the caller.
func (id *Identity) PolicySet() policy.Set {
	return policy.Set{Identity: id.Policies, Session: id.SessionPolicies, SessionLimitsAll: id.HasOwnRights() || id.IsSignIn(), Key: id.KeyPolicies}
}

// IsRestricted reports whether the caller's key or session has policies.
func (id *Identity) IsRestricted() bool { return len(id.SessionPolicies)+len(id.KeyPolicies) > 0 }

// IsUnrestrictedRoot reports whether the caller has all rights of a root. It returns false for a summary.
func (id *Identity) IsUnrestrictedRoot() bool {
	return id.Principal.Root && !id.IsSummary && !id.IsRestricted()
}

var anonymous = &Identity{keys: map[string][]string{
	"aws:principaltype": {"Anonymous"}, "aws:principalaccount": {"anonymous"}, "aws:userid": {"anonymous"},
}}

// EntityID returns the id of Entity, also for a summary.
func (id *Identity) EntityID() string {
	entity, _, _ := strings.Cut(id.UserID, ":")
	return entity
}

// HasOwnRights reports whether the caller is a session with Session.OwnRights.
func (id *Identity) HasOwnRights() bool { return id.Session != nil && id.Session.OwnRights }

// Values implements policy.Context for the condition keys that describe the caller.
func (id *Identity) Values(key string) []string {
	key = strings.ToLower(key)
	if value := id.entityValue(key); value != "" {
		return []string{value}
	}
	if values := id.keys[key]; values != nil || id.Entity == nil || id.Entity.Person == nil {
		return values
	}
	return id.Entity.Person.values(key)
}

var principalTypes = map[Kind]string{KindAccount: "Account", KindUser: "User", KindRole: "AssumedRole"}

// entityValue returns the value of a condition key that describes the account, user or role, or "".
func (id *Identity) entityValue(key string) string {
	switch e := id.Entity; {
	case e == nil:
	case key == "aws:principaltype":
		return principalTypes[e.Kind]
	case key == "aws:username" && e.Kind == KindUser:
		return e.Name
	case key == "aws:userid":
		return id.UserID
	case key == "aws:principalaccount":
		return id.Principal.Account
	case key == "aws:principalarn":
		return cmp.Or(id.Principal.RoleARN, id.Principal.ARN)
	case key == "aws:principalisawsservice":
		return "false"
	case key == "catena:usespassword" && id.UsesPassword():
		return "true"
	}
	return ""
}

// IdentityOf returns the identity of a root or user, or of a role's session named "simulation".
func (s *Snapshot) IdentityOf(arn string) (*Identity, error) {
	e := s.ByARN(arn)
	account := s.accountOf(e)
	if account == nil || e.Kind != KindAccount && e.Kind != KindUser && e.Kind != KindRole {
		return nil, Errorf(NoSuchEntity, "There is no root, user or role with the ARN %s.", arn)
	}
	var session *Session
	if e.Kind == KindRole {
		session = &Session{Name: "simulation", Issued: s.dir.cfg.Now()}
	}
	id := new(Identity)
	s.initIdentity(id, account, e, session, KeyLimits{})
	switch p := e.Person; { // a real request fails before any policy is read
	case p == nil:
	case !p.Left.IsZero():
		id.Policies = []policy.Named{{Name: "user " + e.Name + ", who has left the directory", Policy: denyEverything}}
	case p.HasLapsed(s.dir.cfg.Now()):
		id.Policies = []policy.Named{{Name: "user " + e.Name + ", whose keys have lapsed", Policy: denyEverything}}
	}
	return id, nil
}

// accountOf returns the account of an entity, or nil if either is missing or a placeholder.
func (s *Snapshot) accountOf(e *Entity) *Entity {
	if e == nil || e.placeholder {
		return nil
	}
	if account := s.ByID(e.Account); account != nil && !account.placeholder {
		return account
	}
	return nil
}

// initIdentity sets id to the identity of an account, user or role. A role needs a session.
func (s *Snapshot) initIdentity(id *Identity, account, e *Entity, session *Session, limits KeyLimits) {
	*id = Identity{
		Principal: policy.Principal{Account: account.ID, Canonical: account.Canonical, ARN: e.ARN(), Root: e.Kind == KindAccount},
		Entity:    e, UserID: e.ID, Session: session, KeyLimits: limits,
	}
	id.Policies = slices.Clip(append(id.fewPolicies[:0], s.policiesOf(e.ID)...))
	if e.Kind == KindRole {
		id.Principal.RoleARN = e.ARN()
		id.Principal.ARN, id.UserID = e.AssumedAs(session.Name)
	}
	id.setTags(e.Tags)
	if session != nil {
		id.SessionPolicies = s.sessionPolicies(session)
		id.setSessionKeys(session)
	}
	if id.isLarge() {
		id.summary = &Identity{Principal: id.Principal, UserID: id.UserID, IsSummary: true, KeyLimits: KeyLimits{person: id.person.summary()}}
	}
}

// MaxRetained is the size of the largest identity or policy that a request may keep in memory while it waits for its client.
const MaxRetained = 32 << 10

func (id *Identity) isLarge() bool {
	size := id.Entity.size + id.Entity.trust.Size()
	if id.Entity.keyPolicies != nil {
		size += id.Entity.parsedSize // the entity retains the policies of its other keys
	}
	for _, p := range slices.Concat(id.Policies, id.SessionPolicies, id.KeyPolicies) {
		if size <= MaxRetained {
			size += p.Policy.Size()
		}
	}
	return size > MaxRetained
}

// Retainable returns id, or a summary if id exceeds MaxRetained. It always returns the same pointer.
func (id *Identity) Retainable() *Identity { return cmp.Or(id.summary, id) }

// AssumedAs returns the ARN and the user id of a role's session.
func (e *Entity) AssumedAs(session string) (arn, userID string) {
	return "arn:aws:sts::" + e.Account + ":assumed-role/" + e.Name + "/" + session, e.ID + ":" + session
}

func (id *Identity) set(key string, values ...string) {
	if id.keys == nil {
		id.keys = map[string][]string{}
	}
	id.keys[strings.ToLower(key)] = values
}

func (id *Identity) setTags(tags map[string]string) {
	for key, value := range tags {
		id.set("aws:PrincipalTag/"+key, value)
	}
}

func (id *Identity) setSessionKeys(session *Session) {
	id.set("aws:TokenIssueTime", session.Issued.UTC().Format(time.RFC3339))
	id.set("aws:MultiFactorAuthPresent", "false")
	if session.SourceIdentity != "" {
		id.set("aws:SourceIdentity", session.SourceIdentity)
	}
	id.setTags(session.Tags)
	for key, values := range session.Claims {
		id.set(key, values...)
	}
}

// PoliciesOf returns all policies that apply to a user, or to the members of a group.
func (s *Snapshot) PoliciesOf(e *Entity) []policy.Named { return s.policiesOf(e.ID) }

// policiesOf returns the policies of an entity, of the managed policies attached to it, and of its groups.
func (s *Snapshot) policiesOf(id string) []policy.Named {
	e := s.ByID(id)
	if e == nil {
		return denyAll(id)
	}
	if e.Disabled { // merely omitting a group's policies would lift its Deny statements
		return []policy.Named{{Name: "disabled " + string(e.Kind) + " " + e.Name, Policy: denyEverything}}
	}
	policies := slices.Clip(e.policies)
	for _, id := range s.SourcesOf(e) {
		policies = append(policies, s.policiesOf(id)...)
	}
	return policies
}

func (s *Snapshot) sessionPolicies(session *Session) (policies []policy.Named) {
	if len(session.Policy) > 0 {
		p, err := policy.Parse(string(session.Policy), policy.IdentityPolicy)
		if err != nil {
			return denyAll("session policy")
		}
		policies = append(policies, policy.Named{Name: "session policy", Policy: p})
	}
	for _, id := range session.ManagedPolicies {
		policies = append(policies, s.policiesOf(id)...)
	}
	return policies
}
