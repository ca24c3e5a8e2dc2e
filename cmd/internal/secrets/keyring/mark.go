package keyring

import (
	"encoding/json"

	"catena/chain"
	"catena/cmd/internal/secrets/keys"
)

// version names keys without revealing them.
type version struct {
	Generation uint64 `json:"generation"`
	Digest     string `json:"digest"`
}

func versionOf(k keys.Keys) version { return version{k.Generation, k.Digest()} }

// mark is the content of chain.Map.Keys. It is zero before the first replacement.
type mark struct {
	Current version `json:"current,omitzero"`
	// Next is announced, but not committed.
	Next version `json:"next,omitzero"`
}

// markOf returns the mark of a map, which may be nil.
func markOf(m *chain.Map) (out mark) {
	if m == nil || json.Unmarshal([]byte(m.Keys), &out) != nil {
		return mark{}
	}
	return out
}

func (m mark) encode() string {
	text, _ := json.Marshal(m) // numbers and strings cannot fail
	return string(text)
}
