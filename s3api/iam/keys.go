package iam

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"slices"
	"time"
)

// MaxKeys is how many access keys a user or root may have without Config.KeyOptionsAllowed.
const MaxKeys = 2

// Key is an access key with its secret in plaintext.
type Key struct{ ID, Secret string }

// AccessKey is an access key as it is stored.
type AccessKey struct {
	ID      string    `json:"id"`
	Sealed  []byte    `json:"sealed"`
	Created time.Time `json:"created"`
	// Active is omitted if false, so that no size quota can prevent a deactivation.
	Active bool `json:"active,omitempty"`
	// Epoch grows with each deactivation and new secret. Sessions of an earlier epoch stay invalid if the key is activated again.
	Epoch int `json:"epoch"`
	// Generation is that of the account when the key was created or last activated.
	Generation string `json:"generation,omitempty"`
	// Imported is set if a migration from another Catena has created the key.
	Imported Arrival `json:"imported,omitzero"`
	KeyOptions
}

// newKey returns an id of 20 characters and a secret of 40. The secret needs no quoting in a shell or URL.
func newKey(prefix string) Key {
	return Key{ID: prefix + rand.Text()[:16], Secret: rand.Text()[:20] + rand.Text()[:20]}
}

// IsConfiguredKey reports whether an access key is the one in Config.Root.
func (s *Snapshot) IsConfiguredKey(accessKey string) bool {
	return accessKey == s.dir.keys.Load().accessKey()
}

// AccessKeys returns the keys of a user or root, including the configured key of the first root.
func (s *Snapshot) AccessKeys(owner *Entity) []AccessKey {
	if !s.IsFirstAccount(owner.ID) {
		return owner.Keys
	}
	configured := AccessKey{ID: s.dir.keys.Load().accessKey(), Created: builtinCreated, Active: true, Generation: owner.Generation}
	return append([]AccessKey{configured}, owner.Keys...)
}

// KeyIndex returns the position of an access key in e.Keys, or -1.
func (e *Entity) KeyIndex(accessKey string) int {
	return slices.IndexFunc(e.Keys, func(k AccessKey) bool { return k.ID == accessKey })
}

// CreateKey adds an active access key to a user or account, and returns it. It does not modify owner.
func (tx *Tx) CreateKey(owner *Entity, now time.Time) (Key, error) {
	return tx.CreateKeyWith(owner, Key{}, KeyOptions{}, now)
}

func (d *Directory) tokenCipher(accessKey string) cipher.AEAD {
	return deriveCipher(d.keys.Load().master[0], "catena iam session "+accessKey)
}

// deriveCipher returns AES-256-GCM with a key that depends on the label. A ciphertext is therefore
// bound to its label, and no key encrypts enough messages for random nonces to collide.
func deriveCipher(masterKey [32]byte, label string) cipher.AEAD {
	key := must(hkdf.Key(sha256.New, masterKey[:], nil, label, 32))
	return must(cipher.NewGCMWithRandomNonce(must(aes.NewCipher(key))))
}

// must is for calls that fail only if a constant argument is wrong.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
