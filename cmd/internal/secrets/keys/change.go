package keys

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"time"
)

// This file derives new keys from those of a running cluster.

// History is what the replacements in a running cluster have added to the keys. It is zero before the first one.
type History struct {
	// Generation rises with each replacement. Unlike Keys.Counter, it is the same on all nodes.
	Generation     uint64    `json:"generation,omitempty"`
	PairReplaced   time.Time `json:"pair_replaced,omitzero"`
	SecretReplaced time.Time `json:"secret_replaced,omitzero"`
	// Former has the earlier cluster secrets, newest first. None is dropped, because a salvage can bring back what it has sealed.
	Former [][]byte `json:"former_secrets,omitempty"`
	// Retired has a MAC of each earlier pair.
	Retired []string `json:"retired_pairs,omitempty"`
	// Salt keeps the holder of earlier keys from testing guesses of a chosen pair against Digest.
	Salt string `json:"salt,omitempty"`
}

// WithPair returns open keys with another pair, unsealed.
func (k Keys) WithPair(p Pair, generation uint64, now time.Time) (Keys, error) {
	if k.HasRetired(p) {
		return Keys{}, errors.New("these admin credentials were replaced earlier, and cannot be used again")
	}
	if err := k.checkLetters(p); err != nil {
		return Keys{}, err
	}
	k = k.successor(generation)
	k.Retired = append(slices.Clip(k.Retired), k.pairMAC(k.Pair))
	k.Pair, k.PairReplaced = p, now
	return k, p.Validate()
}

// WithNewSecret returns open keys with a random cluster secret, unsealed.
func (k Keys) WithNewSecret(generation uint64, now time.Time) Keys {
	next := k.successor(generation)
	next.Former = slices.Concat([][]byte{k.ClusterSecret[:]}, k.Former)
	next.ClusterSecret, next.SecretReplaced, next.firstAccount = newClusterSecret(), now, k.FirstAccount()
	return next
}

func (k Keys) successor(generation uint64) Keys {
	k.Generation, k.Salt = generation, rand.Text()
	return k.Unsealed()
}

// HasRetired reports whether WithPair has replaced p.
func (k Keys) HasRetired(p Pair) bool { return slices.Contains(k.Retired, k.pairMAC(p)) }

func (k Keys) pairMAC(p Pair) string {
	return hex.EncodeToString(derive(k.FirstSecret(), "catena retired pair\x00"+p.Access+"\x00"+p.Secret))
}

// Secrets returns the cluster secret, followed by the earlier ones.
func (k Keys) Secrets() [][32]byte {
	all := [][32]byte{k.ClusterSecret}
	for _, s := range k.Former {
		all = append(all, [32]byte(s))
	}
	return all
}

// FirstSecret returns the oldest of Secrets. It never changes, so it must protect nothing that matters after a leak.
func (k Keys) FirstSecret() [32]byte { return k.Secrets()[len(k.Former)] }

// secretIDs returns a public name for each of Secrets, even if k is locked.
func (k Keys) secretIDs() (ids []string) {
	if k.IsLocked() {
		return k.envelope.SecretIDs
	}
	for _, s := range k.Secrets() {
		ids = append(ids, hex.EncodeToString(derive(s, "catena secret id")[:8]))
	}
	return ids
}

// HasSecretOf reports whether the cluster secret of o is one of k.Secrets. Both may be locked.
func (k Keys) HasSecretOf(o Keys) bool { return slices.Contains(k.secretIDs(), o.secretIDs()[0]) }

// Supersedes reports whether k has replaced o in a running cluster. Both may be locked.
func (k Keys) Supersedes(o Keys) bool { return k.Generation > o.Generation && k.HasSecretOf(o) }

// Digest identifies open keys on all nodes, and reveals nothing about them.
func (k Keys) Digest() string {
	k.Counter = 0
	body, _ := k.Unsealed().Marshal() // cannot fail, since unknown fields were unmarshaled
	sum := sha256.Sum256(body)
	return hex.EncodeToString(sum[:])
}

func derive(secret [32]byte, label string) []byte {
	mac := hmac.New(sha256.New, secret[:])
	mac.Write([]byte(label))
	return mac.Sum(nil)
}
