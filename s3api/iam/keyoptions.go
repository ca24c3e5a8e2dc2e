package iam

import (
	"cmp"
	"crypto/subtle"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"catena/s3api/policy"
	"catena/s3api/s3err"
)

// KeyQuota replaces MaxKeys once Config.KeyOptionsAllowed holds.
const KeyQuota = 200

// KeyOptions are the optional properties of an access key. Its sessions and presigned URLs have the same limits.
type KeyOptions struct {
	Name        string    `json:"name,omitempty"`
	Description string    `json:"description,omitempty"`
	Expires     time.Time `json:"expires,omitzero"`
	// Policy limits the key to a part of its owner's rights.
	Policy string `json:"policy,omitempty"`
	// Inherited has the policies of the key that created this one. Each limits it like Policy.
	Inherited []string `json:"inherited,omitempty"`
}

// Equal reports whether two keys have the same options.
func (o KeyOptions) Equal(p KeyOptions) bool {
	return o.Name == p.Name && o.Description == p.Description && o.Expires.Equal(p.Expires) && o.Policy == p.Policy &&
		slices.Equal(o.Inherited, p.Inherited)
}

// documents returns all policies of the key.
func (o KeyOptions) documents() []string {
	if o.Policy == "" || slices.Contains(o.Inherited, o.Policy) {
		return o.Inherited
	}
	return append(slices.Clip(o.Inherited), o.Policy)
}

// parseKeyPolicies sets e.keyPolicies. An invalid document denies everything to its key alone.
func (e *Entity) parseKeyPolicies() {
	for _, k := range e.Keys {
		for _, document := range k.documents() {
			p, err := policy.Parse(document, policy.IdentityPolicy)
			if err != nil {
				p, e.damage = denyEverything, errors.Join(e.damage, err)
			}
			if e.keyPolicies == nil {
				e.keyPolicies = map[string][]policy.Named{}
			}
			e.keyPolicies[k.ID] = append(e.keyPolicies[k.ID], policy.Named{Name: "policy of key " + k.ID, Policy: p})
			e.parsedSize += p.Size()
		}
	}
}

// KeyQuota returns how many access keys a user or root may have.
func (s *Snapshot) KeyQuota() int {
	if s.CheckKeyOptions() != nil {
		return MaxKeys
	}
	return KeyQuota
}

// CheckKeyOptions returns an error unless Config.KeyOptionsAllowed holds.
func (s *Snapshot) CheckKeyOptions() error {
	if allowed := s.dir.cfg.KeyOptionsAllowed; allowed != nil && allowed() {
		return nil
	}
	return s3err.NewMessage(s3err.NotImplemented, "This cluster still has the data format of an earlier release, which has no chosen, expiring or "+
		"limited keys, and cannot disable users or groups. Its operator must update all servers and then run `catena upgrade`.")
}

// Inherit returns the options of a key that the caller creates for owner. The key gets the policies of the caller's key. If both have
// the same owner, it also expires no later. Keys of others outlive the administrator's.
func (l KeyLimits) Inherit(owner *Entity, o KeyOptions) KeyOptions {
	o.Inherited = l.documents
	if l.owner == owner.ID {
		o.Expires = l.LimitExpiry(o.Expires)
	}
	return o
}

// CreateKeyWith is like CreateKey, but generates only those fields of key that are empty.
func (tx *Tx) CreateKeyWith(owner *Entity, key Key, o KeyOptions, now time.Time) (Key, error) {
	if err := tx.CheckKeyOptions(); err != nil && (key != Key{} || !o.Equal(KeyOptions{})) {
		return Key{}, err
	}
	stored := AccessKey{Created: now.UTC(), Active: true, Generation: tx.Generation(owner.Account), KeyOptions: o}
	if key.ID != "" {
		// The sessions of a deleted key with the same id and secret must stay invalid.
		stored.Epoch = 1 + rand.N(1<<30)
	}
	generated := newKey("AKIA")
	key = Key{ID: cmp.Or(key.ID, generated.ID), Secret: cmp.Or(key.Secret, generated.Secret)}
	if _, n := tx.keyOwners(key.ID); n > 0 {
		return Key{}, Errorf(EntityAlreadyExists, "An access key with this id already exists. Ids are unique among all accounts.")
	}
	if quota := tx.KeyQuota(); len(tx.AccessKeys(owner)) >= quota {
		return Key{}, Errorf(LimitExceeded, "Cannot exceed quota for AccessKeysPerUser: %d.", quota)
	}
	stored.ID, stored.Sealed = key.ID, tx.dir.sealSecret(owner, key.ID, []byte(key.Secret))
	owner = owner.Clone()
	owner.Keys = append(owner.Keys, stored)
	return key, tx.Put(owner)
}

// HasSecret reports whether a key of owner has the secret.
func (tx *Tx) HasSecret(owner *Entity, k *AccessKey, secret string) bool {
	stored, _, err := tx.dir.openSecret(owner, k)
	return err == nil && subtle.ConstantTimeCompare(stored, []byte(secret)) == 1
}

// SetSecret changes the secret of a key in a cloned owner. If that differs from the old one, it ends the key's sessions and returns true.
func (tx *Tx) SetSecret(owner *Entity, k *AccessKey, secret string) bool {
	if tx.HasSecret(owner, k, secret) {
		return false
	}
	k.Sealed = tx.dir.sealSecret(owner, k.ID, []byte(secret))
	k.Epoch++
	return true
}
