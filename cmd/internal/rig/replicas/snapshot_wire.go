package replicas

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"fmt"

	"catena/chain"
	"catena/objectd/store"
)

// SnapshotPath is where the admin listener of a build with the tag census serves an encoded Snapshot. Each parameter "skip" names
// a store to omit. The map is omitted unless its version exceeds the parameter "known".
const SnapshotPath = "/v1/census"

// wireSnapshot is an encoded Snapshot. Map is JSON, or empty.
type wireSnapshot struct {
	Map      []byte
	Stores   []chain.StoreID
	Replicas []wireReplica
}

type wireReplica struct {
	Store  chain.StoreID
	Key    store.Key
	Chunks chunkSizes
}

// Encode serializes s. Merge decodes the result.
func (s *Snapshot) Encode() (body []byte, err error) {
	var w wireSnapshot
	if s.Map != nil {
		if w.Map, err = json.Marshal(s.Map); err != nil {
			return nil, err
		}
	}
	for id := range s.stores {
		w.Stores = append(w.Stores, id)
	}
	for at, chunks := range s.chunks {
		w.Replicas = append(w.Replicas, wireReplica{at.store, at.key, chunks})
	}
	var buf bytes.Buffer
	err = gob.NewEncoder(&buf).Encode(w)
	return buf.Bytes(), err
}

// Merge adds the stores of an encoded snapshot. Its map, if it has one, replaces s.Map.
func (s *Snapshot) Merge(body []byte) error {
	var w wireSnapshot
	err := gob.NewDecoder(bytes.NewReader(body)).Decode(&w)
	if err == nil && len(w.Map) > 0 {
		s.Map = new(chain.Map)
		err = json.Unmarshal(w.Map, s.Map)
	}
	if err != nil {
		return fmt.Errorf("replicas: decode snapshot: %w", err)
	}
	for _, id := range w.Stores {
		s.markListed(id)
	}
	for _, r := range w.Replicas {
		s.chunks[address{r.Store, r.Key}] = r.Chunks
	}
	return nil
}
