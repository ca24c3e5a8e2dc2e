package crypt

import (
	"crypto/hkdf"
	"crypto/md5"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"

	"golang.org/x/crypto/chacha20poly1305"
)

// Key is an object key, a data key or a customer's key.
type Key [32]byte

// NewKey returns a random key.
func NewKey() *Key {
	var k Key
	rand.Read(k[:])
	return &k
}

// Overhead is the number of bytes that Seal adds.
const Overhead = nonceSize + chacha20poly1305.Overhead

const nonceSize = chacha20poly1305.NonceSizeX

// ErrNotAuthentic means that stored bytes have changed, or belong to another key or place.
var ErrNotAuthentic = errors.New("encrypted data is not authentic")

// Seal encrypts a short secret. Open needs the same binding. The nonce is random, and long enough for any number of secrets.
func (k *Key) Seal(secret, binding []byte) []byte {
	out := make([]byte, nonceSize, len(secret)+Overhead)
	rand.Read(out)
	return must(chacha20poly1305.NewX(k[:])).Seal(out, out, secret, binding)
}

// Open decrypts the result of Seal.
func (k *Key) Open(sealed, binding []byte) ([]byte, error) {
	if len(sealed) < Overhead {
		return nil, ErrNotAuthentic
	}
	secret, err := must(chacha20poly1305.NewX(k[:])).Open(nil, sealed[:nonceSize], sealed[nonceSize:], binding)
	if err != nil {
		return nil, ErrNotAuthentic
	}
	return secret, nil
}

// AsKey returns the key in the result of an Open.
func AsKey(secret []byte, err error) (*Key, error) {
	switch {
	case err != nil:
		return nil, err
	case len(secret) != len(Key{}):
		return nil, ErrNotAuthentic
	}
	return (*Key)(secret), nil
}

// SealDataKey seals the key of a stream with an object key. The result is bound to the stream's part number and size of plaintext, so
// parts cannot be swapped or cut. The number is 0 for a whole object.
func (k *Key) SealDataKey(data *Key, part uint32, size int64) []byte {
	return k.Seal(data[:], streamBinding(part, size))
}

// OpenDataKey decrypts the result of SealDataKey.
func (k *Key) OpenDataKey(sealed []byte, part uint32, size int64) (*Key, error) {
	return AsKey(k.Open(sealed, streamBinding(part, size)))
}

func streamBinding(part uint32, size int64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(make([]byte, 0, 12), part), uint64(size))
}

// HideDigest returns a replacement for an MD5. Equal digests have equal results, but only under the same key.
func (k *Key) HideDigest(digest []byte) [md5.Size]byte {
	return [md5.Size]byte(must(hkdf.Key(sha256.New, k[:], nil, "catena etag "+string(digest), md5.Size)))
}

// must is for calls that fail only if a constant argument is wrong.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
