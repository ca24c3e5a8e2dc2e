package iam

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A salvage can leave records that contradict each other. A load resolves that in memory. Transactions
// preserve the outcome, so gateways that replay the log agree with those that load later.

var (
	errDuplicateName  = errors.New("a newer entity has the same name")
	errLostGeneration = errors.New("the account has lost its generation")
)

// duplicatePrefix returns the index prefix of the entities that have lost e's name.
func duplicatePrefix(e *Entity) string {
	return "duplicate/" + namePrefix(e.Kind, e.Account) + strings.ToLower(e.Name) + "\x00" // a provider's name can contain slashes
}

// claimName returns the entity to index for e. If its name is taken, the older of the two becomes a placeholder.
func (s *Snapshot) claimName(e *Entity) *Entity {
	other := s.ByName(e.Kind, e.Account, e.Name)
	if other == nil {
		return e
	}
	if s.IsFirstAccount(other.ID) || cmp.Or(e.Created.Compare(other.Created), cmp.Compare(e.ID, other.ID)) < 0 {
		return s.newDuplicate(e)
	}
	s.reindex(other, -1)
	s.reindex(s.newDuplicate(other), +1)
	return e
}

// newDuplicate logs that e has lost its name, and returns its placeholder. An account's buckets still need its canonical id.
func (s *Snapshot) newDuplicate(e *Entity) *Entity {
	s.logDamage(e, errDuplicateName)
	return &Entity{
		Kind: e.Kind, Account: e.Account, ID: e.ID, Name: e.ID, Path: "/", Created: e.Created, Canonical: e.Canonical,
		size: e.size, policies: denyAll(e.ID), damage: errDuplicateName, placeholder: true, original: e,
	}
}

// checkNoDuplicate returns an error if e must keep its name, because the next load would otherwise enable a duplicate.
func (tx *Tx) checkNoDuplicate(e *Entity) error {
	for id := range tx.scan(duplicatePrefix(e), "") {
		return Errorf(DeleteConflict, "The damaged %s %s also has the name %s. Delete it first.", e.Kind, id, e.Name)
	}
	return nil
}

// deleteBatchSize is the number of entities that deletePlaceholderContents deletes in one transaction.
const deleteBatchSize = 500

// deletePlaceholderContents deletes the entities of an account if it is a placeholder, because its root cannot authenticate to do so.
func (d *Directory) deletePlaceholderContents(ctx context.Context, id string) (err error) {
	for more := true; more && err == nil; {
		err = d.Update(ctx, nil, func(tx *Tx) error {
			var left []*Entity
			if account := tx.ByID(id); account != nil && account.placeholder {
				left = tx.contents(id)
			}
			more = len(left) > deleteBatchSize
			for _, e := range left[:min(len(left), deleteBatchSize)] {
				tx.write(e.recordName(), nil)
			}
			return nil
		})
	}
	return err
}

// contents returns all entities in an account, ordered by kind, without the account itself.
func (s *Snapshot) contents(account string) (entities []*Entity) {
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		if kind == KindAccount {
			continue
		}
		for _, e := range s.List(kind, account, "") {
			entities = append(entities, e)
		}
	}
	return entities
}

// generationsInUse returns the sorted, non-empty generations of an account's roles and of its users' keys.
func (s *Snapshot) generationsInUse(account string) []string {
	seen := map[string]bool{}
	for _, e := range s.contents(account) {
		if e = cmp.Or(e.original, e); !e.placeholder { // an undecodable record has a derived generation
			seen[e.Generation] = true
		}
		for _, k := range e.Keys {
			seen[k.Generation] = true
		}
	}
	delete(seen, "")
	return slices.Sorted(maps.Keys(seen))
}

// replaceLostGeneration disables the first account's keys and roles if one of them proves that the account had a generation.
// It trusts none of theirs, because the lost one may have been newer.
func (s *Snapshot) replaceLostGeneration() {
	old := s.ByID(s.dir.first.ID)
	if old.Generation != "" {
		return
	}
	inUse := s.generationsInUse(old.ID)
	if len(inUse) == 0 {
		return
	}
	e := old.Clone()
	e.Generation, e.damage = damagedGeneration(fmt.Append(nil, inUse)), errLostGeneration
	s.logDamage(e, e.damage)
	s.reindex(old, -1)
	s.reindex(e, +1)
}

// saveReplacedGeneration stores the result of replaceLostGeneration, because the transaction may change what it was derived from.
func (tx *Tx) saveReplacedGeneration() error {
	if e := tx.ByID(tx.dir.first.ID); errors.Is(e.damage, errLostGeneration) {
		return tx.putUnchecked(e)
	}
	return nil
}
