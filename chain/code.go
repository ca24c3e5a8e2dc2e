package chain

import (
	"fmt"
	"slices"
)

// MinCoded is the size of the smallest object or part that is coded, in a cluster or a row that has no Bound.
const MinCoded = 1 << 20

// Limits of a code. Tablets and replicated objects need M+1 copies, so each parity shard also slows small writes.
const (
	MinDataShards, MaxDataShards = 2, 16
	MaxParityShards              = 4
)

// maxParityBeforeCapacity is the limit on parity shards of the releases without FeatureCapacity.
const maxParityBeforeCapacity = 2

// Code is a Reed-Solomon code with K data shards and M parity shards. The zero value means replication.
type Code struct{ K, M uint8 }

// DefaultCode is the code that applies if the operator specifies none.
var DefaultCode = Code{K: 4, M: 2}

// IsZero reports whether the code is unset.
func (c Code) IsZero() bool { return c == Code{} }

// Width returns the number of shards.
func (c Code) Width() int { return int(c.K) + int(c.M) }

// String returns K+M, such as "4+2".
func (c Code) String() string { return fmt.Sprintf("%d+%d", c.K, c.M) }

// Validate returns an error unless the code is within the limits.
func (c Code) Validate() error {
	if c.K < MinDataShards || c.K > MaxDataShards || c.M < 1 || c.M > MaxParityShards {
		return fmt.Errorf("code %s: want %d to %d data shards and 1 to %d parity shards", c, MinDataShards, MaxDataShards, MaxParityShards)
	}
	if c.M > c.K { // a rebuild needs the lists of M complete positions, and only K may be left
		return fmt.Errorf("code %s: want no more parity shards than data shards", c)
	}
	return nil
}

// NeededFeature returns the feature level from which a cluster may use the code.
func (c Code) NeededFeature() uint32 {
	if c.M > maxParityBeforeCapacity {
		return FeatureCapacity
	}
	return FeatureCoding
}

// ParseCode parses the result of String, and validates it.
func ParseCode(s string) (Code, error) {
	var c Code
	if _, err := fmt.Sscanf(s, "%d+%d", &c.K, &c.M); err != nil || c.String() != s {
		return Code{}, fmt.Errorf("code %q: want the numbers of data and parity shards, such as %s", s, DefaultCode)
	}
	if err := c.Validate(); err != nil {
		return Code{}, err
	}
	return c, nil
}

// MarshalText implements encoding.TextMarshaler. The zero value is empty.
func (c Code) MarshalText() ([]byte, error) {
	if c.IsZero() {
		return nil, nil
	}
	return []byte(c.String()), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (c *Code) UnmarshalText(b []byte) (err error) {
	if *c = (Code{}); len(b) > 0 {
		*c, err = ParseCode(string(b))
	}
	return err
}

// shardAlign is the unit of a shard's size. Stores can write aligned shards without a copy.
const shardAlign = 4 << 10

// ShardSize returns the size of each shard of a chunk.
func (c Code) ShardSize(chunkSize int) uint32 {
	unit := int(c.K) * shardAlign
	return uint32((chunkSize + unit - 1) / unit * shardAlign)
}

// Coding holds the cluster's settings for erasure coding. It has no code until one is enabled.
type Coding struct {
	// Code applies to buckets without a code of their own. It is zero if no code is in use.
	Code Code `json:"code"`
	// IsDefault is set if objects are coded unless their request or their bucket names another class.
	IsDefault bool `json:"default,omitempty"`
	// IsStandard is set in a cluster that has chosen its first code itself. The storage class STANDARD then means the default,
	// and all objects report that class. It needs FeatureCapacity.
	IsStandard bool `json:"standard,omitempty"`
	// Wish is set until a new cluster has made that choice. It needs FeatureCapacity.
	Wish CodeWish `json:"wish,omitzero"`
	// MinCoded applies to new objects and uploads. Each keeps it in its row.
	MinCoded Bound `json:"min_coded,omitempty"`
	// Codes lists all codes with groups, including Code.
	Codes []Code `json:"codes"`
	// Leaving has those of Codes whose groups take no new chunks. They are retired once no row names them. It needs FeatureLayouts.
	Leaving []Code `json:"leaving,omitempty"`
	// Fence changes whenever rows may have begun to name a code in Leaving: it was in use, or a tablet has gone back to older rows.
	// It is 0 until the cluster first leaves a code.
	Fence uint64 `json:"fence,omitempty"`
	// Retired has the chains of the codes that were left. It needs FeatureLayouts.
	Retired Retired `json:"retired,omitempty"`
}

// CodeWish asks a new cluster to choose a code. Gateways serve nothing until it has, so no object misses the code.
type CodeWish struct {
	// Nodes is the number of nodes that must have joined.
	Nodes int `json:"nodes"`
	// Parity is the wanted number of parity shards, or 0 for the default.
	Parity uint8 `json:"parity,omitempty"`
}

// IsZero reports whether there is no choice to make.
func (w CodeWish) IsZero() bool { return w == CodeWish{} }

// IsZero reports whether the cluster has never had a code, and is not about to choose one. JSON omits such settings from maps and snapshots.
func (c Coding) IsZero() bool { return !c.IsEnabled() && c.Wish.IsZero() && c.Fence == 0 }

// IsEnabled reports whether the cluster has a code, even one that it is leaving.
func (c Coding) IsEnabled() bool { return len(c.Codes) > 0 }

// Has reports whether a code is enabled.
func (c Coding) Has(code Code) bool { return slices.Contains(c.Codes, code) }

// IsLeaving reports whether a code is being left.
func (c Coding) IsLeaving(code Code) bool { return slices.Contains(c.Leaving, code) }

// HasLeft reports whether the cluster is leaving a code, or has retired it. Until it first leaves one, a code that it lacks counts as
// newer than the map.
func (c Coding) HasLeft(code Code) bool {
	return c.IsLeaving(code) || c.Fence != 0 && !code.IsZero() && !c.Has(code)
}

// InUse returns the enabled codes that are not being left.
func (c Coding) InUse() []Code { return slices.DeleteFunc(slices.Clone(c.Codes), c.IsLeaving) }

// Parity returns the largest M of the codes in use, or 0.
func (c Coding) Parity() (m uint8) {
	for _, code := range c.InUse() {
		m = max(m, code.M)
	}
	return m
}

// Width returns the number of stores that the widest code in use needs, or 0.
func (c Coding) Width() (n int) {
	for _, code := range c.InUse() {
		n = max(n, code.Width())
	}
	return n
}

// Shard describes a position of a coding group. Each position is a chain of KindCoded with a factor of 1. The chains
// of a group have consecutive ids, and the first one names the group. See CODING.md.
type Shard struct {
	Code Code `json:"code"`
	// Number is the index of the shard that this position stores. The first K are data shards.
	Number uint8 `json:"number"`
	// Generation is the same at all positions. It grows whenever one of them is rebuilt.
	Generation uint64 `json:"generation"`
}

// Group returns the id of a position's group.
func (c *Config) Group() ChainID { return c.Chain - ChainID(c.Shard.Number) }

// Siblings returns the ids of the other positions of a chain's group. It is empty for a chain of another kind.
func (c *Config) Siblings() (ids []ChainID) {
	for i := range c.Shard.Code.Width() {
		if i != int(c.Shard.Number) {
			ids = append(ids, c.Group()+ChainID(i))
		}
	}
	return ids
}

// validateShard returns an error unless Shard suits the chain's kind.
func (c *Config) validateShard() error {
	switch s := c.Shard; {
	case c.Kind != KindCoded && s == Shard{}:
		return nil
	case c.Kind != KindCoded || int(s.Number) >= s.Code.Width() || ChainID(s.Number) >= c.Chain:
		return fmt.Errorf("shard %d of %s in a chain of kind %s", s.Number, s.Code, c.Kind)
	}
	return c.Shard.Code.Validate()
}

// IsLive reports whether the masters count a store as live.
func (m *Map) IsLive(id StoreID) bool {
	return slices.ContainsFunc(m.Stores, func(s Store) bool { return s.ID == id && s.State == StoreLive })
}

// IsAvailable reports whether a position is complete and on live stores. A position has two members at the end of a move.
func (m *Map) IsAvailable(position ChainID) bool {
	c := m.Chains[position]
	return !m.Pending[position] && m.IsLive(c.Head().Store) && m.IsLive(c.Tail().Store)
}

// Positions returns the configurations of a group in order, if it can take new chunks. All positions must then be available.
// They must also be of one generation: a router mixes configurations from maps and from refusals.
func (m *Map) Positions(group ChainID) (positions []Config, ok bool) {
	first := m.Chains[group]
	if first.Kind != KindCoded || first.Shard.Number != 0 || m.Coding.IsLeaving(first.Shard.Code) {
		return nil, false
	}
	for i := range first.Shard.Code.Width() {
		c := m.Chains[group+ChainID(i)]
		if c.Shard.Generation != first.Shard.Generation || !m.IsAvailable(c.Chain) {
			return nil, false
		}
		positions = append(positions, c)
	}
	return positions, true
}

// CheckFence returns a refusal if a store with this map must not take a new chunk or a clone that a gateway sends in an epoch. A map
// that is older than the epoch cannot show whether that is the epoch of a fence.
func (m *Map) CheckFence(id ChainID, epoch Epoch) error {
	switch c, isKnown := m.Chains[id]; {
	case isKnown && c.Kind != KindCoded:
		return nil
	case m.Coding.IsLeaving(c.Shard.Code):
		return &Refusal{Kind: RefusedBelowMinAck, Chain: id, Detail: "the cluster is leaving the code " + c.Shard.Code.String()}
	case !isKnown || c.Epoch.Less(epoch):
		return &Refusal{Kind: RefusedNotReady, Chain: id, Detail: "the node has no map of this epoch yet"}
	}
	return nil
}
