package registry

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"

	"catena/s3api/objects"
)

const formatVersion = 1

var (
	errDamaged   = errors.New("its record is damaged, or comes from a later release")
	errNoSecret  = errors.New("no cluster secret opens its record")
	errNoSecrets = errors.New("the cluster secret is not available")
)

type envelope struct {
	Format int             `json:"format"`
	Public json.RawMessage `json:"public"`
	Sealed []byte          `json:"sealed"`
}

func seal(record string, e *Entry, secrets [][32]byte) ([]byte, error) {
	if len(secrets) == 0 {
		return nil, errNoSecrets
	}
	public := json.RawMessage("null")
	if len(e.Public) > 0 {
		var err error
		// The additional data must be spelled as the encoder will write it.
		if public, err = json.Marshal(json.RawMessage(e.Public)); err != nil {
			return nil, fmt.Errorf("record %s: %w", record, err)
		}
	}
	aead, err := newCipher(secrets[0], record)
	if err != nil {
		return nil, err
	}
	return json.Marshal(envelope{Format: formatVersion, Public: public, Sealed: aead.Seal(nil, nil, e.Secret, public)})
}

// open returns the entry of a record, and whether the first secret has sealed it.
func open(rec objects.Record, secrets [][32]byte) (e Entry, isCurrent bool) {
	e.Name = entryName(rec.Name)
	var env envelope
	if json.Unmarshal(rec.Value, &env) != nil || env.Format != formatVersion {
		e.Err = errDamaged
		return e, false
	}
	e.Public = env.Public
	for i, secret := range secrets {
		aead, err := newCipher(secret, rec.Name)
		if err != nil {
			e.Err = err
			return e, false
		}
		if e.Secret, err = aead.Open(nil, nil, env.Sealed, env.Public); err == nil {
			return e, i == 0
		}
	}
	e.Err = errNoSecret
	return e, false
}

func newCipher(secret [32]byte, record string) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, secret[:], nil, "catena registry "+record, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}
