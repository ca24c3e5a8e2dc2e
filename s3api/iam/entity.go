package iam

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"catena/s3api/objects"
	"catena/s3api/policy"
)

// Kind is the kind of an entity, and the first part of its record's name.
type Kind string

// The kinds of entities.
const (
	KindAccount  Kind = "account"
	KindUser     Kind = "user"
	KindGroup    Kind = "group"
	KindRole     Kind = "role"
	KindPolicy   Kind = "policy"
	KindProvider Kind = "provider"
)

// kinds maps each kind to its id prefix and its per-account quota.
var kinds = map[Kind]struct {
	idPrefix string
	quota    int
}{
	KindAccount:  {"", 10_000}, // in the cluster
	KindUser:     {"AIDA", 20_000},
	KindGroup:    {"AGPA", 1_000},
	KindRole:     {"AROA", 5_000},
	KindPolicy:   {"ANPA", 5_000},
	KindProvider: {"AOPA", 100},
}

// Quota returns how many entities of the kind an account may have.
func (k Kind) Quota() int { return kinds[k].quota }

// formatVersion is the version of records, log entries and session tokens.
const formatVersion = 1

// Entity is an account, user, group, role, managed policy or provider. An entity in a snapshot is
// immutable; change a Clone and pass it to [Tx.Put].
type Entity struct {
	Kind    Kind   `json:"-"`
	Account string `json:"-"`
	// ID is never reused and survives a rename. For an account it equals Account.
	ID string `json:"-"`

	// Name is unique in its kind and account, ignoring case. For a provider it is the URL without the scheme.
	Name        string            `json:"name"`
	Path        string            `json:"path,omitempty"`
	Created     time.Time         `json:"created"`
	Description string            `json:"description,omitempty"`
	Tags        map[string]string `json:"tags,omitempty"`

	// Imported is set if a migration from another Catena has created the entity.
	Imported Arrival `json:"imported,omitzero"`

	Canonical string      `json:"canonical,omitempty"` // of an account
	Keys      []AccessKey `json:"keys,omitempty"`      // of a user or an account's root
	Groups    []string    `json:"groups,omitempty"`    // ids of a user's groups

	// Person is set if a user stands for somebody who signs in through LDAP or OpenID.
	Person *Person `json:"person,omitempty"`
	// ProviderGroups makes the people in these groups of their provider members of a group. See ParseProviderGroup.
	ProviderGroups []string `json:"provider_groups,omitempty"`

	// Disabled suspends all keys of a user, or all rights of a group's members.
	Disabled bool `json:"disabled,omitempty"`

	// Generation changes when all keys of an account are disabled. A role has that of its account when its trust policy was set.
	Generation string `json:"generation,omitempty"`

	// An account can have quotas in bytes: for all its buckets together, and for single ones by name.
	SpaceQuota   int64            `json:"space_quota,omitempty"`
	BucketQuotas map[string]int64 `json:"bucket_quotas,omitempty"`

	// Only the first account has a Site.
	Site Site `json:"site,omitzero"`

	// Users, groups and roles have policy documents by name, and ids of managed policies.
	Inline   map[string]string `json:"inline,omitempty"`
	Attached []string          `json:"attached,omitempty"`

	// Roles have a trust policy.
	Trust             string `json:"trust,omitempty"`
	MaxSessionSeconds int    `json:"max_session_seconds,omitempty"`
	// TrustsClaims is set if Trust was written by a release that evaluates all claims of a token. Otherwise those can only deny.
	TrustsClaims bool `json:"trusts_claims,omitempty"`

	// Managed policies have versions, oldest first. Their numbers are not reused.
	Versions       []Version `json:"versions,omitempty"`
	DefaultVersion int       `json:"default_version,omitempty"`
	LastVersion    int       `json:"last_version,omitempty"`

	// Providers issue tokens for clients.
	URL         string   `json:"url,omitempty"`
	ClientIDs   []string `json:"client_ids,omitempty"`
	Thumbprints []string `json:"thumbprints,omitempty"`

	policies    []policy.Named // the inline policies, or the default version
	trust       *policy.Policy
	size        int   // of the record
	parsedSize  int   // of its policies in memory
	damage      error // why the record or one of its policies is unusable
	placeholder bool  // see IsPlaceholder
	// original is the decoded record of a duplicate, which has lost its name to a newer entity.
	original *Entity
	// lostKeys has the ids of the keys that cannot be decrypted. The other keys work.
	lostKeys []string
	// keyPolicies has the policies of those keys that have any, by id.
	keyPolicies map[string][]policy.Named
}

// Version is a version of a managed policy.
type Version struct {
	Number   int       `json:"number"`
	Document string    `json:"document"`
	Created  time.Time `json:"created"`
}

// entityRecord is the value of an entity's record.
type entityRecord struct {
	Format int `json:"format"`
	*entityFields
}

// entityFields is an Entity without the methods that encode it for another cluster.
type entityFields Entity

// idRandomLength is the number of base32 digits after the prefix of an id.
const idRandomLength = 17

// LooksLikeID reports whether a name has the form of the kind's ids, ignoring case as the index of names does. Accounts have other ids.
func (k Kind) LooksLikeID(name string) bool {
	digits, ok := strings.CutPrefix(strings.ToUpper(name), kinds[k].idPrefix)
	return ok && len(digits) == idRandomLength && strings.Trim(digits, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
}

// NewEntity returns an entity with a new id.
func NewEntity(kind Kind, account, path, name string, now time.Time) *Entity {
	id := kinds[kind].idPrefix + rand.Text()[:idRandomLength]
	return &Entity{Kind: kind, Account: account, ID: id, Path: path, Name: name, Created: now.UTC()}
}

// ARN returns the entity's Amazon Resource Name. For an account, it is the name of its root.
func (e *Entity) ARN() string {
	prefix := "arn:aws:iam::" + e.Account + ":"
	switch e.Kind {
	case KindAccount:
		return prefix + "root"
	case KindProvider:
		return prefix + "oidc-provider/" + e.Name
	}
	return prefix + string(e.Kind) + e.Path + e.Name
}

// RootARN returns the ARN of an account's root, given its 12-digit id.
func RootARN(account string) string { return (&Entity{Kind: KindAccount, Account: account}).ARN() }

// ParseARN returns an entity with the kind, account, path and name in an ARN, or nil if it is malformed.
func ParseARN(arn string) *Entity {
	rest, ok := strings.CutPrefix(arn, "arn:aws:iam::")
	account, resource, _ := strings.Cut(rest, ":")
	if !ok || account != BuiltinAccount && (len(account) != 12 || strings.Trim(account, "0123456789") != "") {
		return nil
	}
	kind, name, _ := strings.Cut(resource, "/")
	switch k := Kind(kind); {
	case resource == "root":
		return &Entity{Kind: KindAccount, Account: account}
	case name == "":
		return nil
	case kind == "oidc-provider":
		return &Entity{Kind: KindProvider, Account: account, Name: name}
	case k == KindUser, k == KindGroup, k == KindRole, k == KindPolicy:
		i := strings.LastIndexByte(name, '/') + 1
		return &Entity{Kind: k, Account: account, Path: "/" + name[:i], Name: name[i:]}
	}
	return nil
}

// Clone returns a copy that may be changed. Its maps are not nil.
func (e *Entity) Clone() *Entity {
	c := *e
	c.Tags, c.Inline, c.BucketQuotas = map[string]string{}, map[string]string{}, map[string]int64{}
	maps.Copy(c.Tags, e.Tags)
	maps.Copy(c.Inline, e.Inline)
	maps.Copy(c.BucketQuotas, e.BucketQuotas)
	c.Keys, c.Groups, c.Attached = slices.Clone(e.Keys), slices.Clone(e.Groups), slices.Clone(e.Attached)
	c.Versions, c.ClientIDs, c.Thumbprints = slices.Clone(e.Versions), slices.Clone(e.ClientIDs), slices.Clone(e.Thumbprints)
	c.Person, c.ProviderGroups = e.Person.clone(), slices.Clone(e.ProviderGroups)
	return &c
}

// IsPlaceholder reports whether e stands for a lost, undecodable or duplicate record. Its name is then its id.
func (e *Entity) IsPlaceholder() bool { return e.placeholder }

// TrustPolicy returns the policy that decides who may assume a role. It allows nobody if the role
// is damaged or is not from a snapshot.
func (e *Entity) TrustPolicy() policy.Named {
	if e.trust == nil {
		return policy.Named{Name: "missing trust policy", Policy: trustNobody}
	}
	return policy.Named{Name: "trust policy of " + e.ARN(), Policy: e.trust}
}

func (e *Entity) recordName() string { return string(e.Kind) + "/" + e.Account + "/" + e.ID }

func (e *Entity) encode() ([]byte, error) {
	return json.Marshal(entityRecord{Format: formatVersion, entityFields: (*entityFields)(e)})
}

// decodeEntity returns the entity of a record. For an undecodable record it returns a placeholder
// that has no keys and denies everything. The placeholder's name is its id, so it can be deleted.
func decodeEntity(r objects.Record) *Entity {
	kind, rest, _ := strings.Cut(r.Name, "/")
	account, id, _ := strings.Cut(rest, "/")
	e := &Entity{}
	record := entityRecord{entityFields: (*entityFields)(e)}
	err := json.Unmarshal(r.Value, &record)
	if err == nil && record.Format != formatVersion {
		err = fmt.Errorf("unknown format %d", record.Format)
	}
	if err != nil {
		e = &Entity{Name: id, Path: "/", Generation: damagedGeneration(r.Value), damage: err, placeholder: true, policies: denyAll(id)}
	}
	e.Kind, e.Account, e.ID, e.size = Kind(kind), account, id, len(r.Value)
	if e.Person != nil {
		e.Person.Account = account
	}
	if err == nil {
		e.parsePolicies()
		e.parseKeyPolicies()
	}
	return e
}

// parsePolicies parses the documents that are in force. If one is invalid, the entity denies
// everything, because that document may have had a Deny statement.
func (e *Entity) parsePolicies() {
	add := func(name, document string) {
		p, err := policy.Parse(document, policy.IdentityPolicy)
		e.policies = append(e.policies, policy.Named{Name: name, Policy: p})
		e.damage = errors.Join(e.damage, err)
		e.parsedSize += p.Size()
	}
	switch e.Kind {
	case KindRole:
		e.trust, e.damage = policy.Parse(e.Trust, policy.TrustPolicy)
		e.parsedSize = e.trust.Size()
	case KindPolicy:
		add(e.ARN(), e.defaultDocument())
		e.parsedSize = max(e.parsedSize, e.largestOtherVersion())
	}
	for _, name := range slices.Sorted(maps.Keys(e.Inline)) {
		add(fmt.Sprintf(inlineName, name, e.Kind, e.Name), e.Inline[name])
	}
	if e.damage != nil {
		e.policies, e.trust = denyAll(e.ARN()), nil
	}
}

// inlineName is the format of an inline policy's name in a decision. It has no ARN, and none of the names has a space.
const inlineName = "inline policy %s of %s %s"

// ParseInlineName splits the name that an inline policy has in a decision, as ParseARN does for a managed one.
func ParseInlineName(text string) (name string, kind Kind, owner string, ok bool) {
	_, err := fmt.Sscanf(text, inlineName, &name, &kind, &owner)
	return name, kind, owner, err == nil
}

func (e *Entity) defaultDocument() string {
	for _, v := range e.Versions {
		if v.Number == e.DefaultVersion {
			return v.Document
		}
	}
	return ""
}
