package kms

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"time"

	"catena/s3api/objects"
	"catena/s3api/stage"
)

// Info describes a named key.
type Info struct {
	Key
	Versions int
	// Rotated is zero while there is one version.
	Created, Rotated time.Time
	Disabled         bool
}

func (k namedKey) info() Info { return Info{k.Key, k.Versions, k.Created, k.Rotated, k.Disabled} }

// List returns the keys of all accounts, sorted by account and name. It needs no root key.
func (r *Keyring) List(ctx context.Context) ([]Info, error) {
	s, err := r.latest(ctx)
	if err != nil {
		return nil, err
	}
	var all []Info
	for _, k := range s.keys {
		all = append(all, k.info())
	}
	slices.SortFunc(all, func(a, b Info) int { return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.Name, b.Name)) })
	return all, nil
}

// Create creates a key. With ErrExists, it returns the existing one.
func (r *Keyring) Create(ctx context.Context, key Key) (info Info, err error) {
	if err := CheckName(key.Name); err != nil && !r.isImplicit(key) {
		return Info{}, err
	}
	err = r.update(ctx, func(t *tx) (err error) {
		if k := t.old.keys[key]; k != nil {
			info = k.info()
			return key.fail(ErrExists)
		}
		info, err = t.addVersion(ctx, namedKey{Key: key, Created: now()})
		return err
	})
	return info, err
}

// Rotate adds a version to a key. New objects use it, and existing ones keep theirs.
func (r *Keyring) Rotate(ctx context.Context, key Key) (Info, error) {
	return r.change(ctx, key, func(t *tx, k namedKey) (Info, error) { return t.addVersion(ctx, k) })
}

// SetDisabled disables or enables all versions of a key. It needs no root key.
func (r *Keyring) SetDisabled(ctx context.Context, key Key, disabled bool) (Info, error) {
	return r.change(ctx, key, func(t *tx, k namedKey) (Info, error) {
		k.Disabled = disabled
		t.changes = append(t.changes, k.record())
		return k.info(), nil
	})
}

// change runs a transaction on an existing key.
func (r *Keyring) change(ctx context.Context, key Key, f func(*tx, namedKey) (Info, error)) (info Info, err error) {
	err = r.update(ctx, func(t *tx) (err error) {
		k := t.old.keys[key]
		if k == nil {
			return key.fail(ErrNotFound)
		}
		info, err = f(t, *k)
		return err
	})
	return info, err
}

// tx is a transaction.
type tx struct {
	ring    *Keyring
	old     *snapshot
	head    head
	root    Root // that of head, once it is proven
	changes []objects.Record
}

// update commits the changes of f if no other transaction has committed meanwhile, and otherwise calls f again.
// A conflict means that another gateway has made progress, so only ctx limits the attempts.
func (r *Keyring) update(ctx context.Context, f func(*tx) error) error {
	if r.cfg.Allowed != nil && !r.cfg.Allowed() {
		return ErrNeedsUpgrade
	}
	end := stage.BeginWait(ctx)
	err := r.writing.Acquire(ctx, 1)
	if end(); err != nil {
		return err
	}
	defer r.writing.Release(1)
	for ctx.Err() == nil {
		if err := r.attempt(ctx, f); objects.KindOf(err) != objects.KindConflict {
			return err
		}
	}
	return ctx.Err()
}

func (r *Keyring) attempt(ctx context.Context, f func(*tx) error) error {
	s, err := r.latest(ctx)
	if err != nil {
		return err
	}
	t := &tx{ring: r, old: s, head: s.head}
	if err := f(t); err != nil || len(t.changes) == 0 && t.head.Epoch == s.head.Epoch {
		return err
	}
	t.head.Nonce = rand.Text()
	next := t.head.record()
	// A leaked key must be replaceable on a full store. Only the operator can add more than a few records to an account.
	err = r.cfg.Records.CommitRecordsInReserve(ctx, objects.Record{Name: headName, Value: s.rawHead}, append(t.changes, next))
	// The read applies the change on this gateway at once, and resolves an unknown outcome.
	if s, _ := r.latest(ctx); s != nil && bytes.Equal(s.rawHead, next.Value) {
		return nil
	}
	return err
}

// wrap seals a secret with the cluster's root key. A gateway that cannot open the head has another key, and must seal nothing.
func (t *tx) wrap(ctx context.Context, secret []byte) (w wrapping, err error) {
	switch {
	case t.root != nil:
	case len(t.old.versions) == 0:
		err = t.move(ctx, t.ring.cfg.Roots(), MoveOptions{Again: true})
	default:
		t.root, _, err = t.ring.unwrap(ctx, t.head.wrapping)
	}
	if err != nil {
		return w, err
	}
	return wrap(ctx, t.root, t.head.Epoch, secret)
}

func (t *tx) addVersion(ctx context.Context, k namedKey) (Info, error) {
	secret := make([]byte, idSize+keySize)
	rand.Read(secret)
	w, err := t.wrap(ctx, secret)
	if err != nil {
		return Info{}, err
	}
	k.Current, k.Epoch = secret[:idSize], w.Epoch
	if k.Versions++; k.Versions > 1 {
		k.Rotated = now()
	}
	t.changes = append(t.changes, k.record(), version{Key: k.Key, ID: k.Current, wrapping: w}.record())
	return k.info(), nil
}

func now() time.Time { return time.Now().UTC().Truncate(time.Second) }
