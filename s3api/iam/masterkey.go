package iam

import (
	"context"
	"errors"
	"slices"

	"catena/s3api/sigv4"
)

// A transaction of Reseal stays well within the limits of Tx.
const resealEntities, resealBytes = 200, 128 << 10

var errNoMasterKey = errors.New("no cluster secret fits")

// configuredKeys are the secrets that do not come from records. They are immutable.
type configuredKeys struct {
	root login
	// master[0] seals. The others only open secret keys, and no session tokens.
	master [][32]byte
}

// SetKeys replaces Config.Root and Config.MasterKey. The root must keep its account. Secret keys that one of the other master keys
// has sealed stay valid, but its sessions do not.
func (d *Directory) SetKeys(root sigv4.Credential, masterKey [32]byte, others ...[32]byte) {
	k := &configuredKeys{master: slices.Concat([][32]byte{masterKey}, others)}
	l := &k.root
	l.credential = root
	newSnapshot(d).initIdentity(&l.identity, d.first, d.first, nil, KeyLimits{})
	l.credential.Cache = &l.signingKey
	l.identity.origin = newOrigin(root.Principal.AccessKey, root.SecretKey, 0)
	l.credential.Principal.Origin = l.identity.originName()
	d.keys.Store(k)
}

func (k *configuredKeys) accessKey() string { return k.root.credential.Principal.AccessKey }

func secretLabel(owner *Entity, accessKey string) string {
	return "catena iam secret " + owner.recordName() + " " + accessKey
}

func (d *Directory) sealSecret(owner *Entity, accessKey string, secret []byte) []byte {
	return deriveCipher(d.keys.Load().master[0], secretLabel(owner, accessKey)).Seal(nil, nil, secret, nil)
}

// openSecret returns the secret of a key, and whether the current master key has sealed it.
func (d *Directory) openSecret(owner *Entity, k *AccessKey) (secret []byte, isCurrent bool, err error) {
	for i, master := range d.keys.Load().master {
		if secret, err := deriveCipher(master, secretLabel(owner, k.ID)).Open(nil, nil, k.Sealed, nil); err == nil {
			return secret, i == 0, nil
		}
	}
	return nil, false, errNoMasterKey
}

// Reseal seals all secret keys with the current master key. It skips those that it cannot open. It is safe to repeat, and to
// run on several gateways at once.
func (d *Directory) Reseal(ctx context.Context) error {
	for after := ""; ; {
		var last string
		err := d.Update(ctx, nil, func(tx *Tx) (err error) {
			last, err = tx.resealAfter(after)
			return err
		})
		if err != nil || last == "" {
			return err
		}
		after = last
	}
}

// resealAfter reseals some entities whose ids follow after. It returns the id of the last one, or "" if none is left.
func (tx *Tx) resealAfter(after string) (last string, err error) {
	size := 0
	for id, e := range tx.clone().scan("id/", after) {
		resealed := tx.dir.resealed(e)
		if resealed == nil {
			continue
		}
		if size += e.size; last != "" && (size > resealBytes || len(tx.changes) == resealEntities) {
			break
		}
		if err := tx.putUnchecked(resealed); err != nil {
			return "", err
		}
		last = id
	}
	return last, nil
}

// resealed returns a copy of e with its keys under the current master key, or nil if none changes.
func (d *Directory) resealed(e *Entity) (out *Entity) {
	for i, k := range e.Keys {
		if secret, isCurrent, err := d.openSecret(e, &k); err == nil && !isCurrent {
			if out == nil {
				out = e.Clone()
			}
			out.Keys[i].Sealed = d.sealSecret(e, k.ID, secret)
		}
	}
	return out
}
