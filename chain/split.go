package chain

import (
	"bytes"
	"slices"
)

// MaxKey is the maximum length of a user key, in bytes. It also limits the boundaries of tablets, which are the keys of
// commands that address a whole tablet.
const MaxKey = 1024

// CanSplitAt reports whether a key is an owner key that leaves some of the tablet's range on each side.
func (t *Tablet) CanSplitAt(key []byte) bool {
	userLen := len(key) - len(BucketID{})
	return userLen >= 0 && userLen <= MaxKey && t.Contains(key) && !bytes.Equal(key, t.Start)
}

// Child returns the tablet that takes over the keys from start on. Its id is that of its chain.
func (t *Tablet) Child(on ChainID, start []byte) Tablet {
	return Tablet{ID: TabletID(on), Chain: on, Generation: t.Generation + 1, Start: start, End: t.End}
}

// AfterSplit returns what remains of the tablet after a split.
func (t *Tablet) AfterSplit(child *Tablet) Tablet {
	return Tablet{ID: t.ID, Chain: t.Chain, Generation: child.Generation, Start: t.Start, End: child.Start}
}

// BeforeSplit reverses AfterSplit.
func (t *Tablet) BeforeSplit(child *Tablet) Tablet {
	return Tablet{ID: t.ID, Chain: t.Chain, Generation: child.Generation - 1, Start: t.Start, End: child.End}
}

// FirstKey returns the lowest bucket and user key of the tablet.
func (t *Tablet) FirstKey() (BucketID, string) { return ParseOwnerKey(t.Start) }

// FirstKeyOf returns the lowest key of a bucket that the tablet owns. ok is false if it owns none.
func (t *Tablet) FirstKeyOf(bucket BucketID) (key string, ok bool) {
	if rest, within := bytes.CutPrefix(t.Start, bucket[:]); within {
		return string(rest), true
	}
	return "", t.Contains(bucket[:])
}

// ParseOwnerKey reverses OwnerKey. It pads an owner key that is shorter than a bucketID with zeros.
func ParseOwnerKey(owner []byte) (bucket BucketID, key string) {
	n := copy(bucket[:], owner)
	return bucket, string(owner[n:])
}

// TabletOn returns the tablet that a chain serves, or nil.
func (m *Map) TabletOn(id ChainID) *Tablet {
	for i := range m.Tablets {
		if m.Tablets[i].Chain == id {
			return &m.Tablets[i]
		}
	}
	return nil
}

// TabletStats is what a replica has measured of its tablet. It is immutable.
type TabletStats struct {
	// Epoch and Generation did not change during the measurement.
	Epoch      Epoch  `json:"epoch"`
	Generation uint64 `json:"generation"`
	// Bytes is the size of the rows that a split would divide. SizeKey is near their middle, or nil. Only a head sets them.
	Bytes   int64  `json:"bytes,omitempty"`
	SizeKey []byte `json:"size_key,omitempty"`
	// Unscanned is set, and Bytes and SizeKey are zero, until the store has scanned its rows again.
	Unscanned bool `json:"unscanned,omitempty"`
	// Writes and Reads are requests per second. LoadKey is near their middle; it is nil unless that is steady.
	Writes  int64  `json:"writes,omitempty"`
	Reads   int64  `json:"reads,omitempty"`
	LoadKey []byte `json:"load_key,omitempty"`
}

// Child returns the first configuration of a child's chain. It has the serving members of c, except for those in without.
func (c *Config) Child(id ChainID, without []ReplicaID) Config {
	members := slices.DeleteFunc(slices.Clone(c.Serving), func(r ReplicaID) bool { return slices.Contains(without, r) })
	return Config{
		Chain: id, Kind: KindIndex, Epoch: Epoch{Recovery: c.Epoch.Recovery, N: 1},
		Serving: members, Settled: slices.Clone(members), Recoverable: slices.Clone(members), Factor: c.Factor, MinAck: c.MinAck,
	}
}
