package iam

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
)

// damagedGeneration replaces the generation in an undecodable record, so that damage cannot undo a revocation.
// All gateways derive the same one, and different damage gives another.
func damagedGeneration(record []byte) string {
	sum := sha256.Sum256(record)
	return fmt.Sprintf("%x", sum[:6])
}

// Generation returns the generation of an account. Its keys, roles and role sessions work only if they have the same one.
func (s *Snapshot) Generation(account string) string {
	if e := s.ByID(account); e != nil {
		return e.Generation
	}
	return "" // the account is being created
}

// IsActive reports whether the key works in an account with the given generation.
func (k *AccessKey) IsActive(generation string) bool { return k.Active && k.Generation == generation }

// Deactivate disables the key, and ends its sessions permanently.
func (k *AccessKey) Deactivate() {
	if k.Active {
		k.Epoch++
	}
	k.Active = false
}

// Activate enables the key in an account with the given generation.
func (k *AccessKey) Activate(generation string) {
	if k.Generation != generation {
		k.Deactivate() // DisableAccountKeys has not advanced the epoch
	}
	k.Active, k.Generation = true, generation
}

// DisableKeys disables all stored keys of an owner: a user, by id or name, or the account's root if user is empty. It returns the owner.
// A person's sign-ins end too.
func (tx *Tx) DisableKeys(account, user string) (*Entity, error) {
	owner, err := tx.findOwner(account, user)
	if err != nil || len(owner.Keys) == 0 && owner.Person == nil {
		return owner, err
	}
	owner = owner.Clone()
	for i := range owner.Keys {
		owner.Keys[i].Deactivate()
	}
	if owner.Person != nil {
		owner.Person.Epoch++
	}
	return owner, tx.Put(owner)
}

// SetDisabled disables or enables a user or group. A user's sessions end permanently. It ignores quotas, which a thief could exhaust.
func (tx *Tx) SetDisabled(e *Entity, disabled bool) error {
	if e.Disabled == disabled || e.placeholder { // a damaged entity grants nothing
		return nil
	}
	if err := tx.CheckKeyOptions(); err != nil {
		return err
	}
	e = e.Clone()
	e.Disabled = disabled
	e.endSessions()
	return tx.putUnchecked(e)
}

// DisableAccountKeys disables all stored keys and all roles of an account. It changes only the account's generation, because the
// users may not fit into one transaction. It ignores quotas, which a thief could exhaust.
func (tx *Tx) DisableAccountKeys(account string) error {
	e, err := tx.findOwner(account, "")
	if err != nil || e.placeholder { // a damaged account has no valid identities
		return err
	}
	e = e.Clone()
	e.Generation = rand.Text()[:13]
	return tx.putUnchecked(e)
}

func (s *Snapshot) findOwner(account, user string) (*Entity, error) {
	if user == "" {
		if e := s.ByID(account); e != nil && e.Kind == KindAccount {
			return e, nil
		}
		return nil, Errorf(NoSuchEntity, "The account %s cannot be found.", account)
	}
	// The id comes first, because older releases let a thief give a decoy any name.
	if e := s.ByID(user); e != nil && e.Kind == KindUser && e.Account == account {
		return e, nil
	}
	if e := s.ByName(KindUser, account, user); e != nil {
		return e, nil
	}
	return nil, Errorf(NoSuchEntity, "The user %.64s cannot be found.", user)
}
