package client

import (
	"bytes"
	"encoding/json"
	"sync"

	"catena/chain"
)

// mapCodec converts maps to and from JSON, and remembers the last one. A voter sends each map to every node, and a node gets it
// from every voter. Without the codec, that work would delay each change of a chain, and the requests that wait for it.
// A client has one codec for each direction, so that a late or invalid map from a peer does not evict the one being sent.
// The zero value is ready for use.
type mapCodec struct {
	// mu is held during a conversion, so that a concurrent call for the same map gets its result.
	mu      sync.Mutex
	last    *chain.Map
	encoded []byte
}

// encode returns the JSON of a map, which may be nil. The caller must not change the result.
func (c *mapCodec) encode(m *chain.Map) ([]byte, error) {
	if m == nil {
		return json.Marshal(m)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if m != c.last {
		b, err := json.Marshal(m)
		if err != nil {
			return nil, err
		}
		c.last, c.encoded = m, b
	}
	return c.encoded, nil
}

// decode is the inverse of encode. It may keep b.
func (c *mapCodec) decode(b []byte) (m *chain.Map, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last != nil && bytes.Equal(b, c.encoded) {
		return c.last, nil
	}
	if err := json.Unmarshal(b, &m); err != nil || m == nil {
		return nil, err
	}
	c.last, c.encoded = m, b
	return m, nil
}
