package backup

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"

	"catena/cmd/internal/base/dirfile"
)

const (
	// iterations is what OWASP recommends for PBKDF2 with SHA-256.
	iterations = 600_000
	// maxIterations bounds the work that a file can demand.
	maxIterations = 20_000_000
	saltSize      = 16
)

// ErrPassphrase is returned if a passphrase does not decrypt a backup.
var ErrPassphrase = errors.New("wrong passphrase, or the file was altered")

// envelope is the JSON body of version 2. It encrypts the secret part, and authenticates the exact bytes of the public one.
type envelope struct {
	Public     json.RawMessage `json:"public"`
	Iterations int             `json:"iterations"`
	Salt       []byte          `json:"salt"`
	Sealed     []byte          `json:"sealed"`
}

// seal returns an encoded envelope. public must come from json.Marshal, so that encoding it again changes no byte.
func seal(public, secret []byte, passphrase string) ([]byte, error) {
	e := envelope{Public: public, Iterations: iterations, Salt: make([]byte, saltSize)}
	_, _ = rand.Read(e.Salt) // never fails
	aead, err := e.newCipher(passphrase)
	if err != nil {
		return nil, err
	}
	e.Sealed = aead.Seal(nil, nil, secret, public)
	return json.Marshal(e)
}

func decodeEnvelope(body []byte) (*envelope, error) {
	var e envelope
	if err := decodeJSON(body, &e); err != nil {
		return nil, err
	}
	if e.Iterations < 1 || e.Iterations > maxIterations || len(e.Salt) != saltSize {
		return nil, fmt.Errorf("%w: invalid salt or number of iterations", dirfile.ErrDamaged)
	}
	return &e, nil
}

// open returns the secret part.
func (e *envelope) open(passphrase string) ([]byte, error) {
	aead, err := e.newCipher(passphrase)
	if err != nil {
		return nil, err
	}
	secret, err := aead.Open(nil, nil, e.Sealed, e.Public)
	if err != nil {
		return nil, ErrPassphrase
	}
	return secret, nil
}

func (e *envelope) newCipher(passphrase string) (cipher.AEAD, error) {
	key, err := pbkdf2.Key(sha256.New, passphrase, e.Salt, e.Iterations, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}
