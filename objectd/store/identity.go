package store

import (
	"catena/chain"
	"catena/objectd/store/internal/identity"
	"catena/objectd/vfs"
)

const segDir = "seg"

// ProbeFile is an empty file in a store's directory. It is written to see whether the disk responds.
const ProbeFile = "PROBE"

// Identity returns the id of the store that a directory belongs to. ok is false if the
// directory has no identity or does not exist.
func Identity(f vfs.FS, dir string) (id chain.StoreID, ok bool, err error) {
	i, ok, err := identity.Read(f, dir)
	if !ok {
		return id, false, err
	}
	return i.Store, true, nil
}

// identity returns the identity of a new store.
func (c *Config) identity() identity.Identity {
	return identity.Identity{Store: c.StoreID, SegmentSize: c.SegmentSize, Refilled: c.Refilled}
}
