package census

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"

	"catena/chain"
	"catena/objectd/store"
)

// Path is where the admin listener serves an encoded Report. Each parameter "skip" names a store to omit.
// The map is omitted unless its version exceeds the parameter "known".
const Path = "/v1/census"

// Report has the chunks of some stores, and perhaps the map.
type Report struct {
	Map    *chain.Map
	Stores map[chain.StoreID]Replicas
}

// Replicas has the data replicas of a store, except those without chunks.
type Replicas map[store.Key]Sizes

// Sizes has the size of each chunk of a replica.
type Sizes map[chain.ChunkID]uint32

// List lists the chunks of an open store, which may be in use. It reads the store's index, not the counters behind the status.
func List(st *store.Store) (Replicas, error) {
	replicas := Replicas{}
	for key := range st.Contents() {
		sizes, err := listReplica(st, key)
		if errors.Is(err, store.ErrGone) {
			continue // the replica has just been dropped, or belongs to a tablet
		}
		if err != nil {
			return nil, fmt.Errorf("census: list %s: %w", key, err)
		}
		if len(sizes) > 0 {
			replicas[key] = sizes
		}
	}
	return replicas, nil
}

func listReplica(st *store.Store, key store.Key) (Sizes, error) {
	sizes := Sizes{}
	var after chain.ChunkID
	for {
		chunks, more, err := st.List(key, after, 128)
		if err != nil {
			return nil, err
		}
		for _, chunk := range chunks {
			after = chunk.Header.ID
			sizes[after] = chunk.Header.Size
		}
		if !more || len(chunks) == 0 {
			return sizes, nil
		}
	}
}

// encoded is a Report whose map is JSON.
type encoded struct {
	Map    []byte
	Stores map[chain.StoreID]Replicas
}

// Encode serializes r.
func (r Report) Encode() ([]byte, error) {
	m, err := json.Marshal(r.Map)
	if err != nil {
		return nil, err
	}
	var buf bytes.Buffer
	err = gob.NewEncoder(&buf).Encode(encoded{Map: m, Stores: r.Stores})
	return buf.Bytes(), err
}

// Decode is the inverse of Encode.
func Decode(body []byte) (Report, error) {
	var e encoded
	if err := gob.NewDecoder(bytes.NewReader(body)).Decode(&e); err != nil {
		return Report{}, fmt.Errorf("census: decode the stores: %w", err)
	}
	r := Report{Stores: e.Stores}
	if err := json.Unmarshal(e.Map, &r.Map); err != nil {
		return Report{}, fmt.Errorf("census: decode the map: %w", err)
	}
	return r, nil
}
