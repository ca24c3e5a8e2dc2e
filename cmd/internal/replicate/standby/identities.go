package standby

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"catena/s3api/iam"
)

// A transaction has at most batchChanges changes and batchBytes, or else one change.
const (
	batchChanges = 200
	batchBytes   = 150 << 10
)

// importOrder has the kinds in the order of their import. An entity that refers to a missing group or policy is denied everything,
// so no order grants too much. Removals come in the opposite order. It is read-only.
var importOrder = []iam.Kind{iam.KindAccount, iam.KindPolicy, iam.KindGroup, iam.KindProvider, iam.KindRole, iam.KindUser}

// entityChange imports or removes an entity.
type entityChange struct {
	iam.Portable
	isRemoval bool
	size      int
	// err is why the last attempt has failed.
	err error
}

// applyIdentities makes the directory equal to the source's. Changes can wait for each other's names and keys, so it repeats those
// that fail while any succeeds. A user or role that is still stuck then, as in a swap of names, is removed and imported again.
func (a *applier) applyIdentities(ctx context.Context, entities []iam.Portable) error {
	snapshot, err := a.cfg.Directory.Latest(ctx)
	if err != nil {
		return err
	}
	changes := a.planIdentities(snapshot, entities)
	if changes, err = a.commitAll(ctx, changes); err != nil {
		return err
	}
	var stuck []*entityChange
	for _, c := range changes {
		if !c.isRemoval && (c.Kind == iam.KindUser || c.Kind == iam.KindRole) && snapshot.ByID(c.ID) != nil {
			stuck = append(stuck, &entityChange{Portable: c.Portable, isRemoval: true})
		}
	}
	if len(stuck) > 0 {
		if changes, err = a.commitAll(ctx, append(stuck, changes...)); err != nil {
			return err
		}
	}
	for _, c := range changes {
		a.problems.add("%s %s: %v", c.Kind, c.Entity.Name, c.err)
	}
	return nil
}

func (a *applier) planIdentities(snapshot *iam.Snapshot, entities []iam.Portable) []*entityChange {
	have := map[string]iam.Portable{}
	for _, e := range snapshot.Export() {
		if a.isFollowed(e.Account) && !isPairingUser(&e.Entity) {
			have[e.ID] = e
		}
	}
	var imports, removals []*entityChange
	for _, e := range entities {
		e = a.mapping().Entity(e)
		if !a.isFollowed(e.Account) || slices.Contains(a.in.users(), e.ID) || isPairingUser(&e.Entity) {
			continue
		}
		old, exists := have[e.ID]
		if exists && (old.Kind != e.Kind || old.Account != e.Account) {
			exists = false // so it is removed first
		} else {
			delete(have, e.ID)
		}
		if e.IsDamaged { // the copy is the better one
			continue
		}
		a.localize(snapshot, &e)
		e.Revision = old.Revision
		if text := textOf(e); !exists || !bytes.Equal(text, textOf(old)) {
			imports = append(imports, &entityChange{Portable: e, size: len(text)})
		}
	}
	for _, id := range slices.Sorted(maps.Keys(have)) {
		if !snapshot.IsFirstAccount(id) {
			removals = append(removals, &entityChange{Portable: have[id], isRemoval: true})
		}
	}
	byKind := func(x, y *entityChange) int {
		return cmp.Compare(slices.Index(importOrder, x.Kind), slices.Index(importOrder, y.Kind))
	}
	slices.SortStableFunc(imports, byKind)
	slices.SortStableFunc(removals, byKind)
	slices.Reverse(removals)
	return append(removals, imports...)
}

// localize changes what cannot be the same at both sites: the first account's name and id, and the admin credentials.
func (a *applier) localize(snapshot *iam.Snapshot, e *iam.Portable) {
	first := snapshot.ByID(iam.AccountID(a.cfg.FirstAccount))
	switch {
	case e.ID == first.ID:
		e.Entity.Name, e.Entity.Canonical = first.Name, first.Canonical
	case e.Kind == iam.KindAccount && strings.EqualFold(e.Entity.Name, first.Name):
		e.Entity.Name += "-" + e.ID
	}
	secrets := map[string]string{}
	e.Entity.Keys = slices.DeleteFunc(e.Entity.Keys, func(k iam.AccessKey) bool {
		return snapshot.IsConfiguredKey(k.ID) || e.Secrets[k.ID] == ""
	})
	for _, k := range e.Entity.Keys {
		secrets[k.ID] = e.Secrets[k.ID]
	}
	e.Secrets = secrets
}

// textOf returns the form in which entities are compared.
func textOf(e iam.Portable) []byte {
	e.Revision = ""
	text, _ := json.Marshal(e) // it was decoded from JSON
	return text
}

// commitAll returns the changes that fail although no other one succeeds any more.
func (a *applier) commitAll(ctx context.Context, changes []*entityChange) ([]*entityChange, error) {
	for before := len(changes) + 1; len(changes) < before; {
		before = len(changes)
		for rest := changes; len(rest) > 0; {
			n, size := 1, rest[0].size
			for ; n < min(len(rest), batchChanges) && size+rest[n].size <= batchBytes; n++ {
				size += rest[n].size
			}
			if err := a.commit(ctx, rest[:n]); err != nil {
				return nil, err
			}
			rest = rest[n:]
		}
		changes = slices.DeleteFunc(changes, func(c *entityChange) bool { return c.err == nil })
	}
	return changes, nil
}

// commit sets the error of each change. One that fails has not written anything.
func (a *applier) commit(ctx context.Context, changes []*entityChange) error {
	return a.update(ctx, func(tx *iam.Tx) error {
		for _, c := range changes {
			if c.isRemoval {
				c.err = a.remove(tx, c.ID)
			} else {
				c.err = replace(tx, c.Portable)
			}
		}
		return nil
	})
}

// replace imports an entity, whose earlier state the same plan may have removed.
func replace(tx *iam.Tx, e iam.Portable) error {
	if tx.ByID(e.ID) == nil {
		e.Revision = ""
	}
	return tx.Import(e)
}

var errNotRemovable = errors.New("it belongs to this site, or is not empty")

func (a *applier) remove(tx *iam.Tx, id string) error {
	e := tx.ByID(id)
	if e == nil {
		return nil
	}
	hasContents := func(k iam.Kind) bool { return k != iam.KindAccount && tx.Count(k, id) > 0 }
	if !a.isFollowed(e.Account) || isPairingUser(e) || slices.ContainsFunc(importOrder, hasContents) {
		return errNotRemovable
	}
	return tx.Delete(e)
}

// disableKeys disables all keys and roles that the source may know.
func (a *applier) disableKeys(ctx context.Context) error {
	all, err := a.cfg.Directory.Accounts(ctx)
	if err != nil {
		return err
	}
	for _, account := range all {
		if !a.isFollowed(account.ID) {
			continue
		}
		if err := a.update(ctx, func(tx *iam.Tx) error { return a.disableAccount(tx, account.ID) }); err != nil {
			return err
		}
	}
	return nil
}

// disableAccount spares the keys of the pairing. All that they can still do is learn of the promotion, which makes the old site read-only.
func (a *applier) disableAccount(tx *iam.Tx, account string) error {
	if err := tx.DisableAccountKeys(account); err != nil {
		return err
	}
	for _, id := range a.in.users() {
		user := tx.ByID(id)
		if user == nil || user.Account != account || !isPairingUser(user) {
			continue
		}
		user = user.Clone()
		for i := range user.Keys {
			user.Keys[i].Generation = tx.Generation(account)
		}
		if err := tx.Put(user); err != nil {
			return err
		}
	}
	return nil
}
