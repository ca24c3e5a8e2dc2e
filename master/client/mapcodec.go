package client

import (
	"bytes"
	"encoding/json"
	"fmt"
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
	// chains has the JSON of each chain of last, if that was decoded.
	chains map[chain.ChainID]json.RawMessage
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
		c.last, c.encoded, c.chains = m, b, nil
	}
	return c.encoded, nil
}

// splitMap is a map whose chains are still encoded.
type splitMap struct {
	chain.Map
	Chains map[chain.ChainID]json.RawMessage `json:"chains"`
}

// decode is the inverse of encode. It may keep b.
func (c *mapCodec) decode(b []byte) (m *chain.Map, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last != nil && bytes.Equal(b, c.encoded) {
		return c.last, nil
	}
	var split *splitMap
	if err := json.Unmarshal(b, &split); err != nil || split == nil {
		return nil, err
	}
	m = &split.Map
	if m.Chains, err = c.decodeChains(split.Chains); err != nil {
		return nil, err
	}
	c.last, c.encoded, c.chains = m, b, split.Chains
	return m, nil
}

// decodeChains decodes the chains that differ from the last map, and shares the others with it. Chains are most of a map,
// and a new version changes few of them.
func (c *mapCodec) decodeChains(encoded map[chain.ChainID]json.RawMessage) (map[chain.ChainID]chain.Config, error) {
	if encoded == nil {
		return nil, nil
	}
	chains := make(map[chain.ChainID]chain.Config, len(encoded))
	for id, b := range encoded {
		var cfg chain.Config
		if old, ok := c.chains[id]; ok && bytes.Equal(b, old) {
			cfg = c.last.Chains[id]
		} else if err := json.Unmarshal(b, &cfg); err != nil {
			return nil, fmt.Errorf("chain %d: %w", id, err)
		}
		chains[id] = cfg
	}
	return chains, nil
}
