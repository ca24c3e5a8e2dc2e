package kms

import (
	"cmp"
	"context"
	"maps"
	"slices"
)

// moveBatch is the number of versions or keys that one transaction moves.
const moveBatch = 32

// MoveOptions are the options of Move.
type MoveOptions struct {
	// Again moves the keys even if the id of the root key is the same, as after a rotation inside Vault.
	Again bool
	// AcceptLoss moves although earlier root keys are unavailable. Their versions are kept, and follow if those keys return. It implies Again.
	AcceptLoss bool
}

// Move makes the first of Config.Roots the cluster's root key. All gateways must have it. The earlier one is needed until Rewrap has succeeded.
func (r *Keyring) Move(ctx context.Context, o MoveOptions) error {
	return r.update(ctx, func(t *tx) error { return t.move(ctx, r.cfg.Roots(), o) })
}

// RewrapLocal is for a new cluster secret. After it has succeeded, no local root key but the first in Config.Roots is needed.
// All gateways must list that one first. It never begins a move to or from an outside key.
func (r *Keyring) RewrapLocal(ctx context.Context) error {
	err := r.update(ctx, func(t *tx) error {
		roots := r.cfg.Roots()
		i := slices.IndexFunc(roots, func(root Root) bool { return IsLocal(root.ID()) })
		if i < 0 || len(t.old.versions) > 0 && !IsLocal(t.head.Root) {
			return nil
		}
		// Without versions, the new head makes a first key conflict that is being sealed by the old secret.
		return t.move(ctx, roots[i:], MoveOptions{})
	})
	if err != nil {
		return err
	}
	return r.Rewrap(ctx)
}

// move begins an epoch with the first of the roots.
func (t *tx) move(ctx context.Context, roots []Root, o MoveOptions) (err error) {
	switch {
	case len(roots) == 0:
		return unavailable("this node has no KMS root key yet")
	case o.AcceptLoss:
		t.head.LostBefore = t.head.Epoch + 1
	case !o.Again && t.head.Root == roots[0].ID():
		return nil
	case len(t.old.versions) > 0:
		if _, _, err := t.ring.unwrap(ctx, t.head.wrapping); err != nil {
			return err
		}
	}
	t.root = roots[0]
	t.head.wrapping, err = wrap(ctx, t.root, t.head.Epoch+1, []byte(headName))
	return err
}

// Rewrap completes a Move: it seals all versions with the cluster's root key. It also rotates each key, because logs and
// copies of disks still have the versions under the earlier root key. Any gateway can continue an interrupted call.
func (r *Keyring) Rewrap(ctx context.Context) error {
	s, err := r.latest(ctx)
	if err != nil {
		return err
	}
	keys := slices.DeleteFunc(slices.Collect(maps.Keys(s.keys)), func(k Key) bool { return s.keys[k].Epoch >= s.head.Epoch })
	err = inBatches(ctx, r, keys, func(t *tx, key Key) (err error) {
		if k := t.old.keys[key]; k != nil && k.Epoch < t.head.Epoch {
			_, err = t.addVersion(ctx, *k)
		}
		return err
	})
	if err != nil {
		return err
	}
	var unopened error // one such version must not hold up the others
	ids := slices.DeleteFunc(slices.Collect(maps.Keys(s.versions)), func(id string) bool { return s.versions[id].Epoch == s.head.Epoch })
	err = inBatches(ctx, r, ids, func(t *tx, id string) error {
		v := t.old.versions[id]
		if v == nil || v.Epoch == t.head.Epoch {
			return nil
		}
		secret, err := r.openVersion(ctx, v)
		if err == nil {
			return t.rewrap(ctx, *v, secret)
		}
		if v.Epoch >= t.head.LostBefore {
			unopened = err
		}
		return nil
	})
	return cmp.Or(err, unopened)
}

func (t *tx) rewrap(ctx context.Context, v version, secret []byte) (err error) {
	v.wrapping, err = t.wrap(ctx, secret)
	t.changes = append(t.changes, v.record())
	return err
}

// inBatches calls f for each item, in as many transactions as it takes.
func inBatches[T any](ctx context.Context, r *Keyring, items []T, f func(*tx, T) error) error {
	for batch := range slices.Chunk(items, moveBatch) {
		err := r.update(ctx, func(t *tx) error {
			for _, item := range batch {
				if err := f(t, item); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
