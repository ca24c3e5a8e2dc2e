package kms

import (
	"context"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/chacha20poly1305"
)

// Root is a root key. Its methods are safe for concurrent use. Clients may see its id and its errors.
type Root interface {
	// ID returns KIND:NAME, which is the same on all hosts that have this key.
	ID() string
	Seal(ctx context.Context, plain []byte) ([]byte, error)
	Open(ctx context.Context, sealed []byte) ([]byte, error)
}

// FindRoot returns the root key with an id, or an error that names the others.
func FindRoot(roots []Root, id string) (Root, error) {
	var have []string
	for _, r := range roots {
		if r.ID() == id {
			return r, nil
		}
		have = append(have, r.ID())
	}
	if len(have) == 0 {
		return nil, fmt.Errorf("the KMS root key %s is needed, but none is configured", id)
	}
	return nil, fmt.Errorf("the KMS root key %s is needed, but this node has only %s", id, strings.Join(have, ", "))
}

const localKind = "local"

// LocalRoot returns the root key that is derived from a cluster secret.
func LocalRoot(secret [32]byte) Root { return StaticRoot(localKind, secret) }

// IsLocal reports whether id is that of a LocalRoot.
func IsLocal(id string) bool { return strings.HasPrefix(id, localKind+":") }

// StaticRoot returns a root key that is derived from a secret. Its id has the kind and a fingerprint.
func StaticRoot(kind string, secret [32]byte) Root {
	derive := func(label string, n int) []byte { return must(hkdf.Key(sha256.New, secret[:], nil, label, n)) }
	return staticRoot{id: kind + ":" + hex.EncodeToString(derive("catena kms root id", 6)), box: newBox(derive("catena kms root", keySize))}
}

type staticRoot struct {
	id  string
	box box
}

func (r staticRoot) ID() string { return r.id }

func (r staticRoot) Seal(_ context.Context, plain []byte) ([]byte, error) {
	return r.box.seal(nil, plain, nil), nil
}

func (r staticRoot) Open(_ context.Context, sealed []byte) ([]byte, error) {
	return r.box.open(sealed, nil)
}

const (
	keySize   = chacha20poly1305.KeySize
	nonceSize = chacha20poly1305.NonceSizeX
)

// box is XChaCha20-Poly1305 with random nonces. They have 192 bits, so one key can seal any number of data keys.
// AES-GCM would be limited to 2^32.
type box struct{ aead cipher.AEAD }

func newBox(key []byte) box { return box{must(chacha20poly1305.NewX(key))} }

// seal returns a new slice with the header, the nonce, the ciphertext and the tag.
func (b box) seal(header, plain, binding []byte) []byte {
	out := slices.Grow(slices.Clip(header), nonceSize+len(plain)+b.aead.Overhead())[:len(header)+nonceSize]
	nonce := out[len(header):]
	rand.Read(nonce)
	return b.aead.Seal(out, nonce, plain, binding)
}

// open takes the result of seal without its header.
func (b box) open(sealed, binding []byte) ([]byte, error) {
	if len(sealed) < nonceSize {
		return nil, errors.New("truncated ciphertext")
	}
	return b.aead.Open(nil, sealed[:nonceSize], sealed[nonceSize:], binding)
}

// must is for calls that fail only if a constant argument is wrong.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
