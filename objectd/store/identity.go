package store

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"

	"catena/chain"
	"catena/chain/codec"
	"catena/objectd/store/internal/format"
	"catena/objectd/vfs"
)

const (
	identityFile  = "STORE"
	identityMagic = "CATENAST"
	lockFile      = "LOCK"
	segDir        = "seg"
)

// ProbeFile is an empty file in a store's directory. It is written to see whether the disk responds.
const ProbeFile = "PROBE"

type identity struct {
	store       chain.StoreID
	segmentSize int64
	// refilled is Config.Refilled of the start that created the store.
	refilled bool
	// hasShares is set before a replica first gets a share.
	hasShares bool
}

// flagShares is the incompatible flag for hasShares. An older release would drop the rows of a child with its parent.
const flagShares = 1

func (id *identity) encode() []byte {
	var e codec.Encoder
	e.Uint(1, format.Version)
	if id.hasShares {
		e.Uint(3, flagShares)
	}
	e.Bytes(4, id.store[:])
	e.Uint(5, uint64(id.segmentSize))
	e.Bool(6, id.refilled)
	b := append([]byte(identityMagic), make([]byte, 8)...)
	binary.LittleEndian.PutUint32(b[8:], uint32(len(e.B)))
	binary.LittleEndian.PutUint32(b[12:], format.Sum(0, e.B))
	return append(b, e.B...)
}

func decodeIdentity(b []byte) (*identity, error) {
	damaged := &Error{Kind: ErrDamaged, Op: "read identity", Detail: identityFile}
	if len(b) < 16 || string(b[:8]) != identityMagic || int(binary.LittleEndian.Uint32(b[8:])) != len(b)-16 ||
		binary.LittleEndian.Uint32(b[12:]) != format.Sum(0, b[16:]) {
		return nil, damaged
	}
	id := &identity{}
	var version, incompatible uint64
	err := format.Fields(b[16:], func(f codec.Field) error {
		switch f.Num {
		case 1:
			version = f.Value
		case 3:
			incompatible = f.Value
		case 4:
			return f.Fill(id.store[:])
		case 5:
			id.segmentSize = int64(f.Value)
		case 6:
			id.refilled = f.Value != 0
		}
		return nil
	})
	if err != nil {
		damaged.Err = err
		return nil, damaged
	}
	id.hasShares = incompatible&flagShares != 0
	if version != format.Version || incompatible&^flagShares != 0 {
		return nil, &Error{Kind: ErrTooNew, Op: "read identity"}
	}
	if s := id.segmentSize; s < MinSegmentSize || s > MaxSegmentSize || s%format.Block != 0 {
		return nil, damaged
	}
	return id, nil
}

func readIdentity(f vfs.FS, dir string) (*identity, bool, error) {
	b, err := vfs.ReadFile(f, vfs.Join(dir, identityFile), 4096)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	}
	if err != nil && !errors.Is(err, vfs.ErrTooLong) { // decodeIdentity reports that as damage
		return nil, false, err
	}
	id, err := decodeIdentity(b)
	return id, err == nil, err
}

// Identity returns the id of the store that a directory belongs to. ok is false if the
// directory has no identity or does not exist.
func Identity(f vfs.FS, dir string) (id chain.StoreID, ok bool, err error) {
	i, ok, err := readIdentity(f, dir)
	if !ok {
		return id, false, err
	}
	return i.store, true, nil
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
	id, ok, err := readIdentity(s.cfg.FS, s.cfg.Dir)
	if err != nil {
		return err
	}
	if ok {
		if id.store != s.cfg.StoreID {
			return &Error{Kind: ErrIdentity, Op: "open", Detail: fmt.Sprintf("%s belongs to store %s, not %s", s.cfg.Dir, id.store, s.cfg.StoreID)}
		}
		s.cfg.SegmentSize, s.cfg.Refilled = id.segmentSize, id.refilled
		s.hasShares.Store(id.hasShares)
		return nil
	}
	for _, name := range []string{segDir, rowsDir} {
		if found, err := exists(s.cfg.FS, vfs.Join(s.cfg.Dir, name)); err != nil || found {
			return &Error{Kind: ErrIdentity, Op: "open", Detail: s.cfg.Dir + " has data but no identity", Err: cmp.Or[error](err, ErrDamaged)}
		}
	}
	return s.writeIdentity()
}

func (s *Store) identity() *identity {
	return &identity{store: s.cfg.StoreID, segmentSize: s.cfg.SegmentSize, refilled: s.cfg.Refilled, hasShares: s.hasShares.Load()}
}

func (s *Store) writeIdentity() error {
	s.identityMu.Lock()
	defer s.identityMu.Unlock()
	return vfs.WriteFile(s.cfg.FS, s.cfg.Dir, identityFile, s.identity().encode())
}

// markShares makes older releases refuse the store.
func (s *Store) markShares() error {
	s.identityMu.Lock()
	defer s.identityMu.Unlock()
	id := s.identity()
	if id.hasShares {
		return nil
	}
	id.hasShares = true
	err := vfs.WriteFile(s.cfg.FS, s.cfg.Dir, identityFile, id.encode())
	s.hasShares.Store(err == nil)
	return err
}
