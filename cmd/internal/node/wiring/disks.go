package wiring

import (
	"context"

	"catena/chain"
	"catena/master"
	"catena/master/state"
	"catena/objectd"
)

// NewDisk is a disk for AddDisk.
type NewDisk struct {
	Store state.NewStore
	// Replaces is the lost store whose place it takes, or zero.
	Replaces chain.StoreID
	Disk     objectd.DiskConfig
	// Voter is its directory for a voter. It is not used without the role of a master.
	Voter master.Dir
}

// AddDisk opens a new store and offers it to the masters. If it does not open, they get it as a failed store, as at a start.
func (s *System) AddDisk(d NewDisk) error {
	if s.Masters != nil {
		s.Masters.AddDir(d.Voter, d.Store)
	}
	err := s.Node.AddDisk(d.Disk)
	s.Offer(d.Store, d.Replaces)
	return err
}

// CloseDisk stops the store, the voter and the reports of a directory whose store was replaced or removed. It waits for
// the disk until ctx ends.
func (s *System) CloseDisk(ctx context.Context, id chain.StoreID) {
	if s.Masters != nil {
		s.Masters.RemoveDir(id)
	}
	s.Node.CloseDisk(ctx, id)
	if s.link != nil {
		s.link.ForgetStore(id)
	}
}

// ReopenDisk opens a store that was damaged or hung, and reports it to the masters again: see objectd.Node.ReopenDisk.
func (s *System) ReopenDisk(ctx context.Context, d objectd.DiskConfig) error {
	if s.link != nil {
		s.link.StoreRepaired(d.ID) // first, because the store may fail again at once
	}
	return s.Node.ReopenDisk(ctx, d)
}
