package backup

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/secrets/pki"
	"catena/master/state"
)

// maxBody bounds the size of a body after decompression.
const maxBody = 512 << 20

func fileKind() dirfile.Kind { return dirfile.Kind{Name: "backup", Version: 2} }

// Backup has everything that masters need to start on empty directories. It is secret.
type Backup struct {
	Created time.Time
	State   *state.State
	Keys    keys.Keys
	// RootKey is the id of the outside root key that sealed the server's keys file, or "". The backup does not need that key.
	RootKey string
	// HasNetwork is set if the server had one. CA is nil if it had none, or ran with --insecure-dev.
	HasNetwork bool
	CA         *pki.CA
}

// publicPart is the JSON that needs no passphrase.
type publicPart struct {
	Created    time.Time `json:"created"`
	State      string    `json:"state"`
	HasNetwork bool      `json:"network,omitempty"`
	RootKey    string    `json:"root_key,omitempty"`
	AccessKey  string    `json:"access_key,omitempty"`
}

// secretPart is the JSON that is encrypted. Version 1 has the fields of both parts in one plain object.
type secretPart struct {
	Keys string  `json:"keys"`
	CA   *pki.CA `json:"ca,omitempty"`
}

// Encode returns the content of the file, in which the passphrase encrypts Keys and CA.
func (b *Backup) Encode(passphrase string) ([]byte, error) {
	snapshot, errState := b.State.EncodeSnapshot()
	p := publicPart{Created: b.Created, State: string(snapshot), HasNetwork: b.HasNetwork, RootKey: b.RootKey}
	if passphrase == b.Keys.Secret {
		p.AccessKey = b.Keys.Access
	}
	public, errPublic := json.Marshal(p)
	keysFile, errKeys := b.Keys.Marshal()
	secret, errSecret := json.Marshal(secretPart{Keys: string(keysFile), CA: b.CA})
	body, errSeal := seal(public, secret, passphrase)
	if err := errors.Join(errState, errPublic, errKeys, errSecret, errSeal); err != nil {
		return nil, fmt.Errorf("encode backup: %w", err)
	}
	if len(body) > maxBody {
		return nil, fmt.Errorf("encode backup: %d bytes, maximum is %d", len(body), maxBody)
	}
	return dirfile.Encode(fileKind(), compress(body))
}

// File is a backup before decryption. Its fields are not authenticated until Open succeeds.
type File struct {
	State *state.State
	// AccessKey is set if its secret key is the passphrase.
	AccessKey string

	public publicPart
	// envelope is nil for version 1, which has its secrets in body.
	envelope *envelope
	body     []byte
}

// Decode verifies the checksum of a file and parses it. Its errors wrap dirfile.ErrDamaged or dirfile.ErrNewer, and do not quote
// the file.
func Decode(data []byte) (*File, error) {
	version, body, err := dirfile.Decode(fileKind(), data)
	if err == nil {
		body, err = decompress(body)
	}
	if err != nil {
		return nil, err
	}
	f := &File{body: body}
	if version > 1 {
		if f.envelope, err = decodeEnvelope(body); err != nil {
			return nil, err
		}
		body = f.envelope.Public
	}
	if err := decodeJSON(body, &f.public); err != nil {
		return nil, err
	}
	if f.State, err = decodeState([]byte(f.public.State)); err != nil {
		return nil, err
	}
	f.AccessKey = f.public.AccessKey
	return f, nil
}

// Open decrypts the backup with one of the passphrases, or returns ErrPassphrase. Version 1 needs none.
func (f *File) Open(passphrases ...string) (*Backup, error) {
	if f.envelope == nil {
		return f.withSecrets(f.body)
	}
	for _, p := range passphrases {
		switch secret, err := f.envelope.open(p); {
		case err == nil:
			return f.withSecrets(secret)
		case !errors.Is(err, ErrPassphrase):
			return nil, err
		}
	}
	return nil, ErrPassphrase
}

func (f *File) withSecrets(secret []byte) (*Backup, error) {
	var s secretPart
	if err := decodeJSON(secret, &s); err != nil {
		return nil, err
	}
	k, err := keys.Unmarshal([]byte(s.Keys))
	if err != nil {
		return nil, err
	}
	return &Backup{Created: f.public.Created, State: f.State, Keys: k, RootKey: f.public.RootKey, HasNetwork: f.public.HasNetwork, CA: s.CA}, nil
}

// decodeJSON hides the error of json.Unmarshal, which may quote a secret.
func decodeJSON(data []byte, v any) error {
	if json.Unmarshal(data, v) != nil {
		return fmt.Errorf("%w: invalid JSON", dirfile.ErrDamaged)
	}
	return nil
}

// decodeState parses a snapshot. The file's checksum is valid, so a snapshot that does not parse must come from a newer release.
func decodeState(snapshot []byte) (*state.State, error) {
	st, err := state.DecodeSnapshot(snapshot)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %v", dirfile.ErrNewer, err)
	case st.Feature > chain.NewestFeature:
		return nil, fmt.Errorf("%w (feature level %d, this release supports %d)", dirfile.ErrNewer, st.Feature, chain.NewestFeature)
	}
	return st, nil
}

func compress(body []byte) []byte {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = z.Write(body) // a buffer does not fail
	_ = z.Close()
	return b.Bytes()
}

func decompress(body []byte) ([]byte, error) {
	data, err := input.Inflate(func() (io.ReadCloser, error) { return gzip.NewReader(bytes.NewReader(body)) }, maxBody)
	if err != nil {
		return nil, fmt.Errorf("%w: %v", dirfile.ErrDamaged, err)
	}
	return data, nil
}
