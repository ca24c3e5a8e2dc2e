package store

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"

	"catena/chain"
	"catena/objectd/store/internal/identity"
	"catena/objectd/vfs"
)

const (
	lockFile = "LOCK"
	segDir   = "seg"
)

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

func exists(f vfs.FS, name string) (bool, error) {
	_, err := f.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// claim checks the directory's identity against the Config. It writes one to an empty
// directory.
func (s *Store) claim() error {
	id, ok, err := identity.Read(s.cfg.FS, s.cfg.Dir)
	if err != nil {
		return err
	}
	if ok {
		if id.Store != s.cfg.StoreID {
			return &Error{Kind: ErrIdentity, Op: "open", Detail: fmt.Sprintf("%s belongs to store %s, not %s", s.cfg.Dir, id.Store, s.cfg.StoreID)}
		}
		s.cfg.SegmentSize, s.cfg.Refilled = id.SegmentSize, id.Refilled
		s.identity = identity.NewFile(s.cfg.FS, s.cfg.Dir, id)
		return nil
	}
	for _, name := range []string{segDir, rowsDir} {
		if found, err := exists(s.cfg.FS, vfs.Join(s.cfg.Dir, name)); err != nil || found {
			return &Error{Kind: ErrIdentity, Op: "open", Detail: s.cfg.Dir + " has data but no identity", Err: cmp.Or[error](err, ErrDamaged)}
		}
	}
	return s.createIdentity(false /* hasShares */)
}

// createIdentity writes the identity that the Config describes.
func (s *Store) createIdentity(hasShares bool) error {
	id := &identity.Identity{Store: s.cfg.StoreID, SegmentSize: s.cfg.SegmentSize, Refilled: s.cfg.Refilled, HasShares: hasShares}
	s.identity = identity.NewFile(s.cfg.FS, s.cfg.Dir, id)
	return s.identity.Write()
}
