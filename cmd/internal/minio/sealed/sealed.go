package sealed

import (
	"bytes"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"runtime"

	"github.com/secure-io/sio-go"
	"golang.org/x/crypto/argon2"
)

const (
	saltSize   = 32
	headerSize = saltSize + 1 + 8
	keySize    = 32
)

// The algorithms.
const (
	argon2AES = iota
	argon2ChaCha
	pbkdf2AES
)

// Seal encrypts a body. It uses PBKDF2, which needs little memory. A costlier function would protect nothing, because guesses of the
// secret can also be tested against the request's signature.
func Seal(secret string, plaintext []byte) ([]byte, error) {
	header := make([]byte, headerSize)
	rand.Read(header)
	header[saltSize] = pbkdf2AES
	stream, err := newStream(secret, header)
	if err != nil {
		return nil, err
	}
	ciphertext, err := io.ReadAll(stream.EncryptReader(bytes.NewReader(plaintext), header[saltSize+1:], nil))
	return append(header, ciphertext...), err
}

// Open decrypts a body. It can take 64 MiB of memory, so a server must authenticate the sender first, and limit concurrent calls.
func Open(secret string, body []byte) ([]byte, error) {
	if len(body) <= headerSize {
		return nil, errors.New("encrypted body is too short")
	}
	stream, err := newStream(secret, body)
	if err != nil {
		return nil, err
	}
	plaintext, err := io.ReadAll(stream.DecryptReader(bytes.NewReader(body[headerSize:]), body[saltSize+1:headerSize], nil))
	if err != nil {
		return nil, fmt.Errorf("body is damaged or encrypted with another secret: %w", err)
	}
	return plaintext, nil
}

func newStream(secret string, header []byte) (*sio.Stream, error) {
	salt := header[:saltSize]
	argon2Key := func() []byte {
		defer runtime.GC() // lets the next call reuse the memory; a script would otherwise hold it three times
		return argon2.IDKey([]byte(secret), salt, 1, 64<<10, 4, keySize)
	}
	switch header[saltSize] {
	case argon2AES:
		return sio.AES_256_GCM.Stream(argon2Key())
	case argon2ChaCha:
		return sio.ChaCha20Poly1305.Stream(argon2Key())
	case pbkdf2AES:
		key, err := pbkdf2.Key(sha256.New, secret, salt, 8192, keySize)
		if err != nil {
			return nil, err
		}
		return sio.AES_256_GCM.Stream(key)
	}
	return nil, errors.New("body is not encrypted with a known algorithm")
}
