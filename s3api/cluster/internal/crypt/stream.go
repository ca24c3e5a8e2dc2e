package crypt

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/minio/sio"

	"catena/chain/tablet"
)

// storedPackage is the size of a full package of ciphertext.
const storedPackage = tablet.PackageSize + tablet.PackageOverhead

// PlainSize is the inverse of tablet.EncryptedSize. For a size that no stream has, it rounds down.
func PlainSize(stored int64) int64 {
	return stored/storedPackage*tablet.PackageSize + max(stored%storedPackage-tablet.PackageOverhead, 0)
}

// config lets sio choose AES-256-GCM if the processor has instructions for it, and otherwise ChaCha20-Poly1305. It decrypts both.
func (k *Key) config(offset int64) sio.Config {
	return sio.Config{MinVersion: sio.Version20, MaxVersion: sio.Version20, Key: k[:], SequenceNumber: uint32(offset / tablet.PackageSize)}
}

// Encrypter reads the ciphertext of a stream.
type Encrypter struct {
	from io.Reader
	size int64
	crc  uint32
}

// Encrypt returns the ciphertext of plain. A key must encrypt only one stream. Errors of plain are returned unchanged, except
// that io.ErrUnexpectedEOF ends the stream.
func (k *Key) Encrypt(plain io.Reader) *Encrypter {
	return &Encrypter{from: must(sio.EncryptReader(plain, k.config(0)))}
}

// Read implements io.Reader. It stops at the end of a package, because sio would wait for a slow client until p is full.
func (e *Encrypter) Read(p []byte) (int, error) {
	n, err := e.from.Read(p[:min(int64(len(p)), storedPackage-e.size%storedPackage)])
	e.size, e.crc = e.size+int64(n), crc32.Update(e.crc, crc32.MakeTable(crc32.Castagnoli), p[:n])
	if err == io.EOF {
		_, err = e.from.Read(nil) // makes sio reuse its buffer
	}
	return n, err
}

// CRC returns the CRC32C of the bytes that were read.
func (e *Encrypter) CRC() uint32 { return e.crc }

// Decrypt fills plain with whole packages of a stream, from an offset in its plaintext on. It calls next for their ciphertext, which
// returns between 1 and max bytes. Errors of next are returned unchanged. After any error, plain must not be used.
// If next returns all ciphertext at once, plain may be a prefix of it.
func (k *Key) Decrypt(plain []byte, offset int64, next func(max int64) ([]byte, error)) error {
	out := bytes.NewBuffer(plain[:0:len(plain)])
	w := must(sio.DecryptWriter(out, k.config(offset)))
	var readErr, err error
	for left := tablet.EncryptedSize(int64(len(plain))); left > 0 && readErr == nil && err == nil; {
		var b []byte
		if b, readErr = next(left); readErr == nil {
			_, err = w.Write(b)
			left -= int64(len(b))
		}
	}
	return cmp.Or(readErr, notAuthentic(cmp.Or(err, w.Close())))
}

// DecryptAll returns the plaintext of a whole stream, which must have the given size. It needs no buffer for a package.
func (k *Key) DecryptAll(stored []byte, size int64) ([]byte, error) {
	if int64(len(stored)) != tablet.EncryptedSize(size) { // sio panics if a package is shorter than its header
		return nil, ErrNotAuthentic
	}
	plain, err := sio.DecryptBuffer(make([]byte, 0, size), stored, k.config(0))
	return plain, notAuthentic(err)
}

func notAuthentic(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrNotAuthentic, err)
}
