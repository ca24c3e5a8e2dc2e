package iam

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"math/rand/v2"
	"strings"
	"time"

	"catena/s3api/s3err"
)

// Arrival records that a migration has brought an entity or a key. It has no effect on rights.
type Arrival struct {
	Source string `json:"source"`
	// At is read from this cluster's clock. [Tx.Import] sets it if it is zero.
	At time.Time `json:"at,omitzero"`
}

// Portable is an entity in the form in which it moves between clusters. It has secrets in plaintext.
//
// It omits what has a meaning in only one cluster: ciphertexts, epochs and generations. So a key is active only if it works, and a
// role of an earlier generation trusts nobody. It also omits the quotas of buckets, which move with their buckets.
type Portable struct {
	Kind    Kind   `json:"kind"`
	Account string `json:"account"`
	ID      string `json:"id"`
	Entity  Entity `json:"entity"`
	// Secrets has the secret of each key that can be decrypted, by its id.
	Secrets map[string]string `json:"secrets,omitempty"`
	// IsDamaged is set if the record cannot be decoded.
	IsDamaged bool `json:"damaged,omitempty"`
	// Revision changes with the record. An import names the one that it replaces, or none.
	Revision string `json:"revision,omitempty"`
}

// sentEntity is the JSON of an Entity outside its record. A release without people would take one for a user whose keys never end.
// So a person is always sent as disabled, and only a release that knows IsEnabledPerson enables it again.
type sentEntity struct {
	entityFields
	IsEnabledPerson bool `json:"enabled_person,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (e Entity) MarshalJSON() ([]byte, error) {
	sent := sentEntity{entityFields: entityFields(e), IsEnabledPerson: e.Person != nil && !e.Disabled}
	sent.Disabled = e.Disabled || e.Person != nil
	return json.Marshal(sent)
}

// UnmarshalJSON implements json.Unmarshaler.
func (e *Entity) UnmarshalJSON(text []byte) error {
	var sent sentEntity
	err := json.Unmarshal(text, &sent)
	*e = Entity(sent.entityFields)
	e.Disabled = e.Disabled && !sent.IsEnabledPerson
	return err
}

// Export returns all accounts and their entities. Each account precedes its entities.
func (s *Snapshot) Export() (all []Portable) {
	for _, account := range s.List(KindAccount, "", "") {
		all = append(all, s.export(account))
		for _, e := range s.contents(account.ID) {
			all = append(all, s.export(e))
		}
	}
	return all
}

func (s *Snapshot) export(e *Entity) Portable {
	p := Portable{Kind: e.Kind, Account: e.Account, ID: e.ID, Entity: *e.Clone(), Secrets: map[string]string{}, Revision: revisionOf(e)}
	p.IsDamaged = s.accountOf(e) == nil
	generation := s.Generation(e.Account)
	if e.Kind == KindRole && e.Generation != generation {
		p.Entity.Trust = TrustNobody
	}
	p.Entity.Generation, p.Entity.BucketQuotas, p.Entity.Site = "", nil, Site{}
	for i, k := range e.Keys {
		secret, _, err := s.dir.openSecret(e, &k)
		if err == nil {
			p.Secrets[k.ID] = string(secret)
		}
		p.Entity.Keys[i] = AccessKey{ID: k.ID, Created: k.Created, Active: k.IsActive(generation), Imported: k.Imported, KeyOptions: k.KeyOptions}
	}
	return p
}

// revisionOf returns "" for nil.
func revisionOf(e *Entity) string {
	if e == nil {
		return ""
	}
	c := *e
	c.BucketQuotas = nil
	record, _ := c.encode() // it was decoded from JSON
	sum := sha256.Sum256(record)
	return hex.EncodeToString(sum[:12])
}

// replacedBy returns the entity that p replaces, or nil. It fails with OperationAborted if that has another revision.
func (tx *Tx) replacedBy(p *Portable) (*Entity, error) {
	old := tx.ByID(p.ID)
	if revisionOf(old) != p.Revision {
		return nil, s3err.NewMessage(s3err.OperationAborted, "An identity has changed during the import. Please try again.")
	}
	if p.Account == BuiltinAccount || old != nil && (old.Kind != p.Kind || old.Account != p.Account) {
		return nil, Errorf(InvalidInput, "The id %.64q belongs to another entity.", p.ID)
	}
	return old, nil
}

// checkPlace returns an error unless the fields that make up the name of p's record are valid.
func (tx *Tx) checkPlace(p *Portable) error {
	_, isKnown := kinds[p.Kind]
	switch account := tx.ByID(p.Account); {
	case p.Kind == KindAccount:
		if p.ID != p.Account || p.ID != AccountID(p.Entity.Canonical) || !accountName.MatchString(p.Entity.Name) {
			return Errorf(InvalidInput, "The account %.64q has an invalid name or id.", p.Entity.Name)
		}
	case !isKnown || !p.Kind.LooksLikeID(p.ID) || p.ID != strings.ToUpper(p.ID) || p.Entity.Name == "":
		return Errorf(InvalidInput, "The entity %.64q has an invalid kind, name or id.", p.ID)
	case account == nil || account.Kind != KindAccount:
		return Errorf(NoSuchEntity, "The account %.64s cannot be found.", p.Account)
	}
	return nil
}

// checkPerson returns an error if p is a person or admits people, and this cluster cannot store that.
func (tx *Tx) checkPerson(p *Portable) error {
	person := p.Entity.Person
	if person == nil && len(p.Entity.ProviderGroups) == 0 {
		return nil
	}
	if person != nil && p.Kind != KindUser || len(p.Entity.ProviderGroups) > 0 && p.Kind != KindGroup {
		return Errorf(InvalidInput, "The entity %.64q has fields of another kind.", p.ID)
	}
	if person != nil {
		same := *person
		same.Account = p.Account
		if other := tx.FindPerson(&same); other != nil && other.ID != p.ID && person.Subject != "" && other.Person.Subject == person.Subject {
			return Errorf(EntityAlreadyExists, "This person has already signed in here as the user %s.", other.Name)
		}
	}
	return tx.CheckPeople()
}

// Import creates or replaces an entity, which keeps its id. It may refer to groups and policies that do not exist yet, and is
// denied everything until they do. A key without a secret keeps the one that it has.
func (tx *Tx) Import(p Portable) error {
	if err := tx.CheckKeyOptions(); err != nil {
		return err
	}
	if err := tx.checkPlace(&p); err != nil {
		return err
	}
	if err := tx.checkPerson(&p); err != nil {
		return err
	}
	old, err := tx.replacedBy(&p)
	if err != nil {
		return err
	}
	if old == nil {
		old = &Entity{}
	}
	e := p.Entity.Clone()
	e.Kind, e.Account, e.ID = p.Kind, p.Account, p.ID
	e.Generation, e.BucketQuotas, e.Site = "", old.BucketQuotas, old.Site
	if e.Kind == KindAccount || e.Kind == KindRole {
		e.Generation = tx.Generation(e.Account)
	}
	tx.dateArrival(&e.Imported)
	for i := range e.Keys {
		if err := tx.importKey(e, old, &e.Keys[i], p.Secrets[e.Keys[i].ID]); err != nil {
			return err
		}
	}
	return tx.Put(e)
}

// importKey completes a key of e. Like the IAM API, it ends the key's sessions if it revokes the key or changes its secret.
func (tx *Tx) importKey(e, old *Entity, k *AccessKey, secret string) error {
	generation := tx.Generation(e.Account)
	tx.dateArrival(&k.Imported)
	k.Generation = generation
	i := old.KeyIndex(k.ID)
	if i >= 0 {
		stored := old.Keys[i]
		k.Sealed, k.Epoch = stored.Sealed, stored.Epoch
		if k.Active != stored.IsActive(generation) || e.isSuspended() != old.isSuspended() {
			k.Epoch++
		}
		if secret != "" {
			tx.SetSecret(e, k, secret)
		}
		return nil
	}
	if _, n := tx.keyOwners(k.ID); n > 0 {
		return Errorf(EntityAlreadyExists, "The access key %.128q already exists.", k.ID)
	}
	if k.ID == "" || secret == "" {
		return Errorf(InvalidInput, "The access key %.128q lacks its id or its secret.", k.ID)
	}
	// The sessions of a deleted key with the same id and secret must stay invalid.
	k.Sealed, k.Epoch = tx.dir.sealSecret(e, k.ID, []byte(secret)), 1+rand.N(1<<30)
	return nil
}

func (tx *Tx) dateArrival(a *Arrival) {
	if a.Source != "" && a.At.IsZero() {
		a.At = tx.dir.cfg.Now().UTC()
	}
}

// Withdraw deletes an entity that [Tx.Import] has created, if it still has the revision of p.
func (tx *Tx) Withdraw(p Portable) error {
	old, err := tx.replacedBy(&p)
	if err != nil || old == nil {
		return err
	}
	if old.Imported.Source == "" || tx.IsFirstAccount(old.ID) {
		return Errorf(UnmodifiableEntity, "The %s %s has not been imported.", old.Kind, old.Name)
	}
	if old.Kind == KindAccount && len(tx.contents(old.ID)) > 0 {
		return Errorf(DeleteConflict, "Cannot delete account %s, because it is not empty.", old.Name)
	}
	return tx.Delete(old)
}
