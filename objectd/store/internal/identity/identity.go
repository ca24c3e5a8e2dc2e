package identity

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"

	"catena/chain"
	"catena/chain/codec"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

const (
	// FileName is the name of the file in the store's directory.
	FileName = "STORE"
	magic    = "CATENAST"
)

// Identity is the content of the file.
type Identity struct {
	Store       chain.StoreID
	SegmentSize int64
	// Refilled is Config.Refilled of the start that created the store.
	Refilled bool
	// HasShares is set before a replica first gets a share.
	HasShares bool
	// HasCatalog is set before the catalog of the segments is first written.
	HasCatalog bool
}

// flagShares is the incompatible flag for HasShares. An older release would drop the rows of a child with its parent.
const flagShares = 1

// flagCatalog is the incompatible flag for HasCatalog. An older release would change segments without revoking their entries.
const flagCatalog = 2

// Encode returns the bytes of the file.
func (id *Identity) Encode() []byte {
	var e codec.Encoder
	e.Uint(1, format.Version)
	var incompatible uint64
	if id.HasShares {
		incompatible |= flagShares
	}
	if id.HasCatalog {
		incompatible |= flagCatalog
	}
	e.Uint(3, incompatible)
	e.Bytes(4, id.Store[:])
	e.Uint(5, uint64(id.SegmentSize))
	e.Bool(6, id.Refilled)
	b := append([]byte(magic), make([]byte, 8)...)
	binary.LittleEndian.PutUint32(b[8:], uint32(len(e.B)))
	binary.LittleEndian.PutUint32(b[12:], format.Sum(0, e.B))
	return append(b, e.B...)
}

// Decode returns the identity in the bytes of a file.
func Decode(b []byte) (*Identity, error) {
	damaged := &storeerr.Error{Kind: storeerr.Damaged, Op: "read identity", Detail: FileName}
	if len(b) < 16 || string(b[:8]) != magic || int(binary.LittleEndian.Uint32(b[8:])) != len(b)-16 ||
		binary.LittleEndian.Uint32(b[12:]) != format.Sum(0, b[16:]) {
		return nil, damaged
	}
	id := &Identity{}
	var version, incompatible uint64
	err := format.Fields(b[16:], func(f codec.Field) error {
		switch f.Num {
		case 1:
			version = f.Value
		case 3:
			incompatible = f.Value
		case 4:
			return f.Fill(id.Store[:])
		case 5:
			id.SegmentSize = int64(f.Value)
		case 6:
			id.Refilled = f.Value != 0
		}
		return nil
	})
	if err != nil {
		damaged.Err = err
		return nil, damaged
	}
	id.HasShares, id.HasCatalog = incompatible&flagShares != 0, incompatible&flagCatalog != 0
	if version != format.Version || incompatible&^(flagShares|flagCatalog) != 0 {
		return nil, &storeerr.Error{Kind: storeerr.TooNew, Op: "read identity"}
	}
	if s := id.SegmentSize; s < segment.MinSize || s > segment.MaxSize || s%format.Block != 0 {
		return nil, damaged
	}
	return id, nil
}

// Read returns the identity of a directory, and false if it has none.
func Read(f vfs.FS, dir string) (*Identity, bool, error) {
	b, err := vfs.ReadFile(f, vfs.Join(dir, FileName), 4096)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	}
	if err != nil && !errors.Is(err, vfs.ErrTooLong) { // Decode reports that as damage
		return nil, false, err
	}
	id, err := Decode(b)
	return id, err == nil, err
}

// File is the identity file of an open store. Its methods are safe for concurrent use.
type File struct {
	fs  vfs.FS
	dir string
	mu  sync.Mutex // serializes the writes
	id  atomic.Pointer[Identity]
}

// NewFile returns the file in dir that should contain id. It does not use the disk.
func NewFile(files vfs.FS, dir string, id *Identity) *File {
	f := &File{fs: files, dir: dir}
	f.id.Store(id)
	return f
}

// Write durably replaces the file.
func (f *File) Write() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return vfs.WriteFile(f.fs, f.dir, FileName, f.id.Load().Encode())
}

// MarkShares makes older releases refuse the store.
func (f *File) MarkShares() error { return f.update(func(id *Identity) { id.HasShares = true }) }

// MarkCatalog makes releases without a catalog refuse the store.
func (f *File) MarkCatalog() error { return f.update(func(id *Identity) { id.HasCatalog = true }) }

// HasCatalog reports whether MarkCatalog has succeeded, now or before the start.
func (f *File) HasCatalog() bool { return f.id.Load().HasCatalog }

func (f *File) update(change func(*Identity)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	id := *f.id.Load()
	if change(&id); id == *f.id.Load() {
		return nil
	}
	err := vfs.WriteFile(f.fs, f.dir, FileName, id.Encode())
	if err == nil {
		f.id.Store(&id)
	}
	return err
}

// IsMissing reports whether the identity was removed or truncated. It reads nothing: a read from the cache would hide
// that other reads hang.
func (f *File) IsMissing() bool {
	info, err := f.fs.Stat(vfs.Join(f.dir, FileName))
	return errors.Is(err, fs.ErrNotExist) || err == nil && info.Size < int64(len(f.id.Load().Encode()))
}

// IsIntact reads the file from the disk, and reports whether it has the identity.
func (f *File) IsIntact() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	b, err := vfs.ReadFile(vfs.Uncached{FS: f.fs}, vfs.Join(f.dir, FileName), format.Block)
	return err == nil && bytes.Equal(b, f.id.Load().Encode())
}
