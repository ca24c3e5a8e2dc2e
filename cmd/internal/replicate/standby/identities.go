package standby

import (
	"context"
	"errors"
	"slices"
	"strings"

	"catena/cmd/internal/copying/accounts"
	"catena/cmd/internal/copying/protocol"
	"catena/s3api/iam"
)

// This file applies the identities of a catalog at a standby: accounts, users, groups, roles, policies and their keys. The
// standby's first account operates the site, so the source may change it only if inbound.FirstAccountFrom is set.

// applyIdentities makes the directory equal to the source's. Changes can wait for each other's names and keys, so it repeats those
// that fail while any succeeds. A user or role that still fails then, as in a swap of names, is removed and imported again.
func (a *applier) applyIdentities(ctx context.Context, entities []iam.Portable) error {
	snapshot, err := a.cfg.Directory.Latest(ctx)
	if err != nil {
		return err
	}
	sentKeys, err := a.sentAdminKeys(ctx)
	if err != nil {
		return err
	}
	for i := range entities { // this site's old admin credentials come back as keys, and must stay limited to S3
		limitKeys(&entities[i].Entity, sentKeys)
	}
	failed, reasons, err := a.commitAll(ctx, a.planIdentities(snapshot, entities))
	if err != nil {
		return err
	}
	var removals []protocol.Change
	for _, c := range failed {
		if !c.IsRemoval && (c.Kind == iam.KindUser || c.Kind == iam.KindRole) && snapshot.ByID(c.ID) != nil {
			removals = append(removals, protocol.Change{Portable: c.Portable, IsRemoval: true})
		}
	}
	if len(removals) > 0 {
		if failed, reasons, err = a.commitAll(ctx, append(removals, failed...)); err != nil {
			return err
		}
	}
	for i, c := range failed {
		a.problems.add("%s %s: %v", c.Kind, c.Entity.Name, reasons[i])
	}
	return nil
}

// planIdentities leaves out what belongs to this site: the users of pairings, and the first account unless it follows the source's.
func (a *applier) planIdentities(snapshot *iam.Snapshot, entities []iam.Portable) []protocol.Change {
	isOwn := func(e iam.Portable) bool { return !a.followsSource(e.Account) || isPairingUser(&e.Entity) }
	var wanted []iam.Portable
	for _, e := range entities {
		e = a.mapping().Entity(e)
		if !isOwn(e) && !slices.Contains(a.in.users(), e.ID) {
			a.localize(snapshot, &e)
			wanted = append(wanted, e)
		}
	}
	changes := accounts.Mirror(slices.DeleteFunc(snapshot.Export(), isOwn), wanted)
	return slices.DeleteFunc(changes, func(c protocol.Change) bool { return c.IsRemoval && snapshot.IsFirstAccount(c.ID) })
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

// commitAll commits changes in batches, and retries those that fail while any succeeds. It returns the rest with their errors.
func (a *applier) commitAll(ctx context.Context, changes []protocol.Change) (failed []protocol.Change, reasons []error, _ error) {
	for batch := range accounts.Batches(changes) {
		errs := make([]error, len(batch))
		err := a.update(ctx, func(tx *iam.Tx) error {
			for i, c := range batch {
				errs[i] = a.changeEntity(tx, c)
			}
			return nil
		})
		if err != nil {
			return nil, nil, err
		}
		for i, err := range errs {
			if err != nil {
				failed, reasons = append(failed, batch[i]), append(reasons, err)
			}
		}
	}
	if len(failed) == len(changes) {
		return failed, reasons, nil
	}
	return a.commitAll(ctx, failed)
}

// changeEntity writes nothing if it fails.
func (a *applier) changeEntity(tx *iam.Tx, c protocol.Change) error {
	if c.IsRemoval {
		return a.remove(tx, c.ID)
	}
	if tx.ByID(c.ID) == nil { // an earlier change may have removed it
		c.Revision = ""
	}
	return tx.Import(c.Portable)
}

var errNotRemovable = errors.New("it belongs to this site, or is not empty")

func (a *applier) remove(tx *iam.Tx, id string) error {
	e := tx.ByID(id)
	if e == nil {
		return nil
	}
	contents := []iam.Kind{iam.KindPolicy, iam.KindGroup, iam.KindProvider, iam.KindRole, iam.KindUser}
	hasContents := func(k iam.Kind) bool { return tx.Count(k, id) > 0 }
	if !a.followsSource(e.Account) || isPairingUser(e) || slices.ContainsFunc(contents, hasContents) {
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
		if !a.followsSource(account.ID) {
			continue
		}
		if err := a.update(ctx, func(tx *iam.Tx) error { return a.disableAccount(tx, account.ID) }); err != nil {
			return err
		}
	}
	return nil
}

// disableAccount disables all keys of an account but those of the pairing. All that they can still do is learn of the promotion,
// which makes the old site read-only.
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
