package keys

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/secrets/rootkey"
)

// This file seals the keys with an outside root key.

// envelope is the body of a sealed file. Its other fields let a node start, and choose among its files, without the root key.
type envelope struct {
	Counter      uint64   `json:"counter"`
	Generation   uint64   `json:"generation,omitempty"`
	Access       string   `json:"access_key"`
	FirstAccount string   `json:"first_account"`
	Edition      int      `json:"edition,omitempty"`
	SecretIDs    []string `json:"secret_ids"`
	GossipKey    []byte   `json:"gossip_key"`
	// Sealed has the body of an unsealed file.
	Sealed []byte `json:"sealed"`
}

func unmarshalSealed(body []byte) (Keys, error) {
	var e envelope
	if json.Unmarshal(body, &e) != nil || e.Counter == 0 || e.FirstAccount == "" || len(e.SecretIDs) == 0 || len(e.GossipKey) != 32 || sealerOf(e.Sealed) == "" {
		return Keys{}, fmt.Errorf("%w: malformed sealed keys", dirfile.ErrDamaged)
	}
	return Keys{
		Pair: Pair{Access: e.Access}, Counter: e.Counter, Edition: e.Edition, History: History{Generation: e.Generation},
		firstAccount: e.FirstAccount, envelope: &e,
	}, nil
}

// IsLocked reports whether the keys are sealed and not opened yet. They then lack the secret key and the cluster secrets.
func (k Keys) IsLocked() bool { return k.envelope != nil && k.Secret == "" }

// SealedBy returns the id of the root key that seals the result of Marshal, or "".
func (k Keys) SealedBy() string {
	if k.envelope == nil {
		return ""
	}
	return sealerOf(k.envelope.Sealed)
}

// sealerOf returns the id in a result of rootkey.Set.Seal.
func sealerOf(sealed []byte) string {
	id, _, _ := bytes.Cut(sealed, []byte("\n"))
	return string(id)
}

// sealerIn returns the id of the key with which root seals, or "".
func sealerIn(root rootkey.Set) string {
	if !root.IsOutside() {
		return ""
	}
	return root.Roots()[0].ID()
}

// Unsealed returns open keys that Marshal writes in plaintext.
func (k Keys) Unsealed() Keys {
	k.envelope = nil
	return k
}

// Open returns keys that are not locked. Marshal still writes them sealed. An error does not mean damage, and a later call may succeed.
func (k Keys) Open(ctx context.Context, root rootkey.Set) (Keys, error) {
	if !k.IsLocked() {
		return k, nil
	}
	body, err := root.Open(ctx, k.envelope.Sealed)
	if err != nil {
		return Keys{}, fmt.Errorf("the keys file is sealed: %w", err)
	}
	open, err := Unmarshal(body)
	if err != nil || open.IsLocked() {
		return Keys{}, errors.New("the keys file is sealed, and the KMS root key has returned something else than keys")
	}
	open.Counter, open.envelope = k.Counter, k.envelope
	return open, nil
}

// CheckSeal returns an error if k is open, but root could not open it again. Vault may have retired that version of its key.
func (k Keys) CheckSeal(ctx context.Context, root rootkey.Set) error {
	if k.envelope == nil || k.IsLocked() {
		return nil
	}
	if _, err := root.Open(ctx, k.envelope.Sealed); err != nil {
		return fmt.Errorf("a restart could not open the keys file, so run `catena kms rewrap` first: %w", err)
	}
	return nil
}

// Seal returns open keys that Marshal writes under the current key of root, or in plaintext if root has none. A change raises the counter.
func (k Keys) Seal(ctx context.Context, root rootkey.Set) (Keys, error) {
	if k.SealedBy() == sealerIn(root) {
		return k, nil
	}
	k = k.Unsealed()
	k.Counter++
	if !root.IsOutside() {
		return k, nil
	}
	body, err := k.Marshal()
	if err == nil {
		body, err = root.Seal(ctx, body)
	}
	if err != nil {
		return Keys{}, fmt.Errorf("cannot seal the keys file: %w", err)
	}
	k.envelope = &envelope{
		Generation: k.Generation, Access: k.Access, FirstAccount: k.FirstAccount(), Edition: k.Edition,
		SecretIDs: k.secretIDs(), GossipKey: new(k.GossipKey())[:], Sealed: body,
	}
	return k, nil
}

// Reseal is like Seal, but always encrypts again. Vault keeps the id of a key when it rotates it.
func (k Keys) Reseal(ctx context.Context, root rootkey.Set) (Keys, error) {
	if root.IsOutside() {
		k = k.Unsealed()
	}
	return k.Seal(ctx, root)
}

// damagedPrefix begins a sealed OldFileName that has the bytes of a damaged file.
const damagedPrefix = "catena-sealed-damaged-keys\n"

// SealOld does for the OldFileName of a DIR what Reseal does for keys.
func SealOld(ctx context.Context, root rootkey.Set, fsys dirfile.FS, dir string) error {
	old, err := fsys.ReadFile(filepath.Join(dir, OldFileName), dirfile.MaxSize)
	if errors.Is(err, fs.ErrNotExist) || err != nil && !root.IsOutside() {
		return nil
	} else if err != nil {
		return err
	}
	data, err := resealFile(ctx, root, old)
	if err != nil || bytes.Equal(data, old) {
		return err
	}
	return dirfile.Replace(fsys, dir, OldFileName, data, 0o600)
}

// resealFile returns a file under the current key of root. One that root cannot open stays as it is, because it reveals nothing.
func resealFile(ctx context.Context, root rootkey.Set, data []byte) ([]byte, error) {
	if k, err := decode(data); err == nil {
		if k, err = k.Open(ctx, root); err != nil {
			return data, nil
		}
		if k, err = k.Reseal(ctx, root); err != nil {
			return nil, err
		}
		return k.encode()
	}
	if sealed, ok := bytes.CutPrefix(data, []byte(damagedPrefix)); ok {
		plain, err := root.Open(ctx, sealed)
		if err != nil {
			return data, nil
		}
		data = plain
	}
	if !root.IsOutside() {
		return data, nil
	}
	sealed, err := root.Seal(ctx, data)
	return append([]byte(damagedPrefix), sealed...), err
}
