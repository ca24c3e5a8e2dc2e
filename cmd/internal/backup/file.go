package backup

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"catena/cmd/internal/dirfile"
	"catena/cmd/internal/keys"
	"catena/cmd/internal/pki"
	"catena/master/state"
)

// maxBody bounds the size of a body after decompression.
const maxBody = 64 << 20

func fileKind() dirfile.Kind { return dirfile.Kind{Name: "backup", Version: 1} }

// Backup has everything that masters need to start on empty directories. It is secret.
type Backup struct {
	Created time.Time
	State   *state.State
	Keys    keys.Keys
	// HasNetwork is set if the server had one. CA is nil if it had none, or ran with --insecure-dev.
	HasNetwork bool
	CA         *pki.CA
}

// fileBody is the JSON body of a backup.
type fileBody struct {
	Created    time.Time `json:"created"`
	State      string    `json:"state"`
	Keys       string    `json:"keys"`
	HasNetwork bool      `json:"network,omitempty"`
	CA         *pki.CA   `json:"ca,omitempty"`
}

// Encode returns the content of the file.
func (b *Backup) Encode() ([]byte, error) {
	snapshot, errState := b.State.EncodeSnapshot()
	secrets, errKeys := b.Keys.Marshal()
	body, errBody := json.Marshal(fileBody{Created: b.Created, State: string(snapshot), Keys: string(secrets), HasNetwork: b.HasNetwork, CA: b.CA})
	if err := errors.Join(errState, errKeys, errBody); err != nil {
		return nil, fmt.Errorf("encode backup: %w", err)
	}
	return dirfile.Encode(fileKind(), compress(body))
}

// Decode verifies and parses the content of a file. Its errors wrap dirfile.ErrDamaged or dirfile.ErrNewer, and do not quote
// the file.
func Decode(data []byte) (*Backup, error) {
	_, body, err := dirfile.Decode(fileKind(), data)
	if err == nil {
		body, err = decompress(body)
	}
	if err != nil {
		return nil, err
	}
	var f fileBody
	if json.Unmarshal(body, &f) != nil {
		return nil, fmt.Errorf("%w: invalid JSON", dirfile.ErrDamaged)
	}
	b := &Backup{Created: f.Created, HasNetwork: f.HasNetwork, CA: f.CA}
	if b.State, err = decodeState([]byte(f.State)); err != nil {
		return nil, err
	}
	if b.Keys, err = keys.Unmarshal([]byte(f.Keys)); err != nil {
		return nil, err
	}
	return b, nil
}

// decodeState parses a snapshot. The file's checksum is valid, so a snapshot that does not parse must come from a newer release.
func decodeState(snapshot []byte) (*state.State, error) {
	st, err := state.DecodeSnapshot(snapshot)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %v", dirfile.ErrNewer, err)
	case st.Feature > state.NewestFeature:
		return nil, fmt.Errorf("%w (feature level %d, this release supports %d)", dirfile.ErrNewer, st.Feature, state.NewestFeature)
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
	z, err := gzip.NewReader(bytes.NewReader(body))
	if err == nil {
		body, err = io.ReadAll(io.LimitReader(z, maxBody))
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %v", dirfile.ErrDamaged, err)
	}
	return body, nil
}
