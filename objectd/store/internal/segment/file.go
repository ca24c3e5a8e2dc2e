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
	Slot uint32
	// Kind and Inc are the kind and the incarnation of the current use. Only Dir changes them:
	// when the new header is durable, and while nobody uses the segment.
	Kind Kind
	Inc  uint64

	// headerMu is held while the header is written, and while the file is removed.
	headerMu sync.Mutex
	// floor, follows and begins are copied from the header.
	floor   uint64
	follows uint64
	begins  bool
	// taken is set if a free segment is reserved for a new use. Its kind changes only when
	// the new header is durable, so that it is not mistaken for an older one of that kind.
	taken bool
	// removing is set if the file is about to be removed.
	removing bool
	length   atomic.Int64
	// thin is set while only the beginning of the file is allocated.
	thin atomic.Bool
	// written is set after each write and sync, and cleared by Dir.TakeWritten.
	written atomic.Bool
}

// WriteAt implements vfs.File.
func (f *File) WriteAt(b []byte, off int64) (int, error) {
	defer f.written.Store(true)
	return f.File.WriteAt(b, off)
}

// WriteDirect implements vfs.File.
func (f *File) WriteDirect(bufs [][]byte, off int64) error {
	defer f.written.Store(true)
	return f.File.WriteDirect(bufs, off)
}

// SyncData implements vfs.File. It counts as a write, because a chunk may be sealed long after its content was written.
func (f *File) SyncData() error {
	defer f.written.Store(true)
	return f.File.SyncData()
}

// Length returns the length of the file. It is less than the segment size after Truncate.
func (f *File) Length() int64 { return f.length.Load() }

// Truncate shortens the file, durably. The file is then removed at the end of its use.
func (f *File) Truncate(length int64) error {
	if err := f.File.Truncate(length); err != nil {
		return err
	}
	f.length.Store(length)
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

// Name returns the name of the file with this slot.
func Name(slot uint32) string { return fmt.Sprintf("%08d.seg", slot) }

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
