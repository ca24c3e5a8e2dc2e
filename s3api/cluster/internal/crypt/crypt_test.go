package crypt

import (
	"bytes"
	"encoding/hex"
	"hash/crc32"
	"io"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
)

func text(n int) []byte { return bytes.Repeat([]byte("plaintext"), n/9+1)[:n] }

func encrypt(k *Key, plain []byte) []byte { return must(io.ReadAll(k.Encrypt(bytes.NewReader(plain)))) }

// decrypt passes the ciphertext in pieces that end within packages.
func decrypt(k *Key, stored []byte, offset, size int64) ([]byte, error) {
	plain, rest := make([]byte, size), bytes.NewBuffer(stored)
	return plain, k.Decrypt(plain, offset, func(max int64) ([]byte, error) {
		if rest.Len() == 0 {
			return nil, io.ErrUnexpectedEOF
		}
		return rest.Next(int(min(max, 100_000))), nil
	})
}

func TestStreamsOfEveryBoundarySize(t *testing.T) {
	const p = tablet.PackageSize
	for _, size := range []int64{0, 1, p - 1, p, p + 1, 2*p - 32, 2 * p, 3*p + 1} {
		k, plain := NewKey(), text(int(size))
		e := k.Encrypt(iotest.HalfReader(bytes.NewReader(plain)))
		stored := must(io.ReadAll(e))
		require.EqualValues(t, tablet.EncryptedSize(size), len(stored))
		require.Equal(t, size, PlainSize(int64(len(stored))))
		require.Equal(t, crc32.Checksum(stored, crc32.MakeTable(crc32.Castagnoli)), e.CRC())
		for from := int64(0); from < size; from += p {
			require.Equal(t, plain[from:], must(decrypt(k, stored[tablet.EncryptedSize(from):], from, size-from)))
			require.Equal(t, plain, must(k.DecryptAll(stored, size)))
		}
	}
}

func TestAlteredPackagesAreDetected(t *testing.T) {
	k, plain := NewKey(), text(3*tablet.PackageSize)
	p := slices.Collect(slices.Chunk(encrypt(k, plain), storedPackage))
	foreign := encrypt(NewKey(), plain)[storedPackage : 2*storedPackage]
	for name, packages := range map[string][][]byte{
		"reordered": {p[1], p[0], p[2]}, "repeated": {p[0], p[0], p[2]}, "swapped": {p[0], foreign, p[2]},
		"first cut": {p[1], p[2]}, "middle cut": {p[0], p[2]}, "bytes cut": {p[0], p[1], p[2][:100]}, "appended": {p[0], p[1], p[2], p[2]},
	} {
		stored := slices.Concat(packages...)
		size := PlainSize(int64(len(stored)))
		_, err := decrypt(k, stored, 0, size)
		require.ErrorIs(t, err, ErrNotAuthentic, name)
		_, err = k.DecryptAll(stored, size)
		require.ErrorIs(t, err, ErrNotAuthentic, name)
	}
}

func FuzzDecrypt(f *testing.F) {
	k, plain := &Key{1}, text(40)
	f.Add(encrypt(k, plain))
	f.Add([]byte{0x20})
	f.Fuzz(func(t *testing.T, stored []byte) {
		size := max(PlainSize(int64(len(stored))), 1)
		if got, err := decrypt(k, stored, 0, size); err == nil {
			require.Equal(t, plain, got)
		}
		if got, err := k.DecryptAll(stored, size); err == nil {
			require.Equal(t, plain, got)
		}
		_, err := k.OpenDataKey(stored, 1, size)
		require.Error(t, err)
	})
}

// Parts of an upload can come from two releases, and must get the same ETag from both.
func TestHiddenDigestNeverChanges(t *testing.T) {
	sum := (&Key{1}).HideDigest([]byte("0123456789abcdef"))
	require.Equal(t, "726c72b7c617a2a38da2e7c30290e754", hex.EncodeToString(sum[:]))
}
