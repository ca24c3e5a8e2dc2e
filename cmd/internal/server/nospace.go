package server

import (
	"errors"
	"fmt"

	"catena/cmd/internal/node/datadir"
	"catena/master"
	"catena/objectd/vfs"
)

// explainNoSpace adds what to do to an error with which a full disk has stopped a start. It returns other errors as they are.
// Most file systems let a start overwrite the blocks that its files have, but those that copy on write need new ones.
func explainNoSpace(err error) error {
	if !vfs.IsNoSpace(err) {
		return err
	}
	return fmt.Errorf("%w\na full disk has stopped this start, and nothing is lost by that: leave the data directories as they are"+
		"\nfree some space on each full disk, and start again: delete files of other programs, or raise the quota"+
		"\nZFS and btrfs need free space for every write, and a snapshot keeps deleted files: delete a snapshot there", err)
}

// fullVoters returns the errors of the voters that cannot run because their disks are full, or nil if there are none.
func fullVoters(e *master.QuorumError, stores []datadir.Store) error {
	var errs []error
	for _, s := range stores {
		if err := e.Unusable[s.ID]; err != nil && vfs.IsNoSpace(err) {
			errs = append(errs, fmt.Errorf("the master in %s cannot write its log: %w", s.Path, err))
		}
	}
	return errors.Join(errs...)
}
