package segment

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"catena/objectd/vfs"
)

// File is a segment file and its current use. The user of the segment reads and writes it, but
// not its header.
type File struct {
	vfs.File
	dir     *Dir // nil if the file is not part of a Dir, such as a view
	FileNum uint32
	// Kind and UseNum are the kind and the number of the current use. Only Dir changes them:
	// when the new header is durable, and while nobody uses the segment.
	Kind   Kind
	UseNum uint64

	// headerMu is held while the header is written, while the file is filled or shrunk, and while it is removed.
	headerMu sync.Mutex
	// first is the result of First.
	first uint64
	// floor, follows and begins are copied from the header.
	floor   uint64
	follows uint64
	begins  bool
	// taken is set if a free segment is reserved for a new use. Its kind changes only when
	// the new header is durable, so that it is not mistaken for an older one of that kind.
	taken bool
	// removing is set if the file is about to be removed, and changing during Dir.change.
	removing, changing bool
	// allocated is the result of Allocated.
	allocated uint32
	length    atomic.Uint32
	// thin is the size of the allocated beginning of the file, or 0 if all of it is allocated.
	thin atomic.Uint32
	// unconfirmed is set while the header is known only from the catalog.
	unconfirmed atomic.Bool
	// written is set after each write and sync, and cleared by Dir.TakeWritten.
	written atomic.Bool
}

// isStable reports whether the segment is not being created, reused or removed. The caller holds Dir.mu.
func (f *File) isStable() bool { return f.Kind != 0 && !f.taken && !f.removing }

func (f *File) noteWrite() {
	if f.dir != nil && !f.written.Swap(true) {
		f.dir.mu.Lock()
		defer f.dir.mu.Unlock()
		f.dir.written = append(f.dir.written, f)
	}
}

// PunchHole implements vfs.File.
func (f *File) PunchHole(off, n int64) error {
	err := f.File.PunchHole(off, n)
	if err == nil {
		_, _ = f.dir.stat(f) // Check repeats it
	}
	return err
}

// Allocated returns the disk space of the file when it was last measured. After a crash, the file may have newer holes.
func (f *File) Allocated() int64 {
	f.dir.mu.RLock()
	defer f.dir.mu.RUnlock()
	return int64(f.allocated)
}

// SetFirst records the number of the first record of a record segment, which must be durable. The catalog lists it from then on.
func (f *File) SetFirst(no uint64) {
	f.dir.mu.Lock()
	defer f.dir.mu.Unlock()
	if f.first != no {
		f.first, f.dir.outdated[pageOf(f.FileNum)] = no, true
	}
}

// First returns the number from SetFirst or from the catalog, or 0.
func (f *File) First() uint64 {
	f.dir.mu.RLock()
	defer f.dir.mu.RUnlock()
	return f.first
}

// WriteAt implements vfs.File.
func (f *File) WriteAt(b []byte, off int64) (int, error) {
	defer f.noteWrite()
	return f.File.WriteAt(b, off)
}

// WriteDirect implements vfs.File.
func (f *File) WriteDirect(bufs [][]byte, off int64) error {
	defer f.noteWrite()
	return f.File.WriteDirect(bufs, off)
}

// SyncData implements vfs.File. It counts as a write, because a chunk may be sealed long after its content was written.
func (f *File) SyncData() error {
	defer f.noteWrite()
	return f.File.SyncData()
}

// Length returns the length of the file. It is less than the segment size after Truncate.
func (f *File) Length() int64 { return int64(f.length.Load()) }

// Truncate shortens the file, durably. The file is then removed at the end of its use.
func (f *File) Truncate(length int64) error {
	f.headerMu.Lock()
	defer f.headerMu.Unlock()
	err := f.dir.change(f, func() error { return f.File.Truncate(length) }, func() {
		f.dir.unlink(f)
		f.length.Store(uint32(length))
		f.allocated = uint32(length)
		f.dir.link(f)
	})
	if err != nil {
		return err
	}
	return f.Sync()
}

// ReadBlocks reads n bytes, or fewer at the end of the file.
func (f *File) ReadBlocks(off, n int64) ([]byte, error) {
	n = min(n, f.Length()-off)
	if n <= 0 {
		return nil, nil
	}
	b := make([]byte, n)
	_, err := f.ReadAt(b, off)
	return b, err
}

// Name returns the name of the file with this number.
func Name(fileNum uint32) string { return fmt.Sprintf("%08d.seg", fileNum) }

func parseName(name string) (uint32, bool) {
	base, ok := strings.CutSuffix(name, ".seg")
	if !ok || len(base) != 8 {
		return 0, false
	}
	n, err := strconv.ParseUint(base, 10, 32)
	return uint32(n), err == nil && n <= math.MaxUint32
}

// Floor returns a replay position that the rows had durably reached before the current use began.
func (f *File) Floor() uint64 { return f.floor }
