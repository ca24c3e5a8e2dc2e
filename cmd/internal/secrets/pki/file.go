package pki

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"

	"catena/cmd/internal/base/dirfile"
)

// FileName is the name of the credentials file in a directory.
const FileName = "credentials"

func fileKind() dirfile.Kind { return dirfile.Kind{Name: "credentials", Version: 1} }

// fileBody is the JSON body of the credentials file.
type fileBody struct {
	Counter     uint64 `json:"counter"`
	Key         []byte `json:"key"`
	Certificate []byte `json:"certificate"`
	CA          []byte `json:"ca"`
	CAKey       []byte `json:"ca_key,omitempty"`
}

func (s *state) marshal() []byte {
	f := fileBody{Counter: s.counter, Key: s.key.Seed(), Certificate: s.cert.Raw, CA: s.ca.cert.Raw}
	if s.ca.key != nil {
		f.CAKey = s.ca.key.Seed()
	}
	return append(encode(f), '\n')
}

func (f fileBody) parse() (*state, error) {
	key, errKey := parseKey(f.Key)
	cert, errCert := x509.ParseCertificate(f.Certificate)
	caCert, errCA := x509.ParseCertificate(f.CA)
	ca := authority{cert: caCert}
	var errCAKey error
	if f.CAKey != nil {
		ca.key, errCAKey = parseKey(f.CAKey)
	}
	if err := errors.Join(errKey, errCert, errCA, errCAKey); err != nil {
		return nil, err
	}
	return newState(f.Counter, key, cert, ca)
}

func parseKey(seed []byte) (ed25519.PrivateKey, error) {
	if len(seed) != ed25519.SeedSize {
		return nil, fmt.Errorf("key has %d bytes, want %d", len(seed), ed25519.SeedSize)
	}
	return ed25519.NewKeyFromSeed(seed), nil
}

// readState reads the copy in a directory. Its errors do not quote the file, which is secret.
func readState(fsys dirfile.FS, dir string) (*state, error) {
	_, body, err := dirfile.Read(fsys, dir, FileName, fileKind())
	if err != nil {
		return nil, err
	}
	var f fileBody
	if json.Unmarshal(body, &f) != nil {
		return nil, fmt.Errorf("%w: invalid JSON", dirfile.ErrDamaged)
	}
	s, err := f.parse()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", dirfile.ErrDamaged, err)
	}
	return s, nil
}

// encode returns the JSON of one of this package's structs, for which encoding cannot fail.
func encode(v any) []byte {
	b, _ := json.Marshal(v)
	return b
}
