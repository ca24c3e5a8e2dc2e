package kms

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"strings"
	"time"

	"catena/s3api/objects"
)

// The names sort in this order. A scan of several pages therefore sees no key without its version, and no head that is newer than the rest.
const (
	recordPrefix  = "kms/"
	headName      = recordPrefix + "head"
	keyPrefix     = recordPrefix + "key/"
	versionPrefix = recordPrefix + "version/"
)

const (
	formatVersion = 1
	idSize        = 8
)

// wrapping is a secret that a root key has sealed.
type wrapping struct {
	Root   string `json:"root"`
	Sealed []byte `json:"sealed"`
	// Epoch counts the changes of the root key.
	Epoch int `json:"epoch"`
}

// head names the root key for new versions. Its secret only proves that a gateway has that key.
type head struct {
	Format int `json:"format"`
	wrapping
	// Nonce changes with each transaction.
	Nonce string `json:"nonce"`
	// LostBefore is the epoch in which the operator gave up the earlier root keys.
	LostBefore int `json:"lost_before,omitempty"`
}

// namedKey is the mutable part of a key. Objects stay readable without it.
type namedKey struct {
	Format int `json:"format"`
	Key
	// Current is the id of the version for new objects, which was created in Epoch.
	Current  []byte    `json:"current"`
	Epoch    int       `json:"epoch"`
	Versions int       `json:"versions"`
	Created  time.Time `json:"created"`
	Rotated  time.Time `json:"rotated,omitzero"`
	Disabled bool      `json:"disabled,omitempty"`
}

// version is one secret of a key. Its id is random, so a lost version is never mistaken for a later one.
type version struct {
	Format int `json:"format"`
	Key
	ID []byte `json:"id"`
	wrapping
}

func (k Key) recordName() string { return keyPrefix + k.Account + "/" + k.Name }

func (h head) record() objects.Record {
	h.Format = formatVersion
	return objects.Record{Name: headName, Value: must(json.Marshal(h))}
}

func (k namedKey) record() objects.Record {
	k.Format = formatVersion
	return objects.Record{Name: k.recordName(), Value: must(json.Marshal(k))}
}

func (v version) record() objects.Record {
	v.Format = formatVersion
	return objects.Record{Name: versionPrefix + hex.EncodeToString(v.ID), Value: must(json.Marshal(v))}
}

// snapshot has all records. It is immutable once loaded.
type snapshot struct {
	head     head
	rawHead  []byte
	keys     map[Key]*namedKey
	versions map[string]*version // by id
	// undecodable has the names of records.
	undecodable []string
}

// add decodes a record, and reports whether it is valid. It ignores the kinds of later releases.
func (s *snapshot) add(r objects.Record) bool {
	switch {
	case r.Name == headName:
		var h head
		if s.rawHead = r.Value; json.Unmarshal(r.Value, &h) != nil || h.Format != formatVersion {
			return false
		}
		s.head = h
	case strings.HasPrefix(r.Name, keyPrefix):
		var k namedKey
		if json.Unmarshal(r.Value, &k) != nil || k.Format != formatVersion || k.recordName() != r.Name {
			return false
		}
		s.keys[k.Key] = &k
	case strings.HasPrefix(r.Name, versionPrefix):
		var v version
		if json.Unmarshal(r.Value, &v) != nil || v.Format != formatVersion || len(v.ID) != idSize || v.record().Name != r.Name {
			return false
		}
		s.versions[string(v.ID)] = &v
		if v.Epoch > s.head.Epoch { // a salvage has lost the head, or kept an older one
			s.head.wrapping = v.wrapping
		}
	}
	return true
}

// load reads all records.
func load(ctx context.Context, records objects.Records) (*snapshot, error) {
	s := &snapshot{keys: map[Key]*namedKey{}, versions: map[string]*version{}}
	for after := ""; ; {
		page, more, err := records.ScanRecords(ctx, recordPrefix, after)
		if err != nil {
			return nil, err
		}
		for _, r := range page {
			if after = r.Name; !s.add(r) {
				s.undecodable = append(s.undecodable, r.Name)
			}
		}
		if !more {
			return s, nil
		}
	}
}

// reload is like load, but returns old if no transaction has committed since. old may be nil.
func reload(ctx context.Context, records objects.Records, old *snapshot) (*snapshot, error) {
	if old != nil && old.rawHead != nil {
		page, _, err := records.ScanRecords(ctx, headName, "")
		if err != nil {
			return nil, err
		}
		if len(page) > 0 && bytes.Equal(page[0].Value, old.rawHead) {
			return old, nil
		}
	}
	return load(ctx, records)
}
