package disktest

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"catena/objectd/vfs"
)

// A disk moves bytesPerSecond. A seek or a flush takes as long as seekBytes, so the head passes over a shorter gap.
const (
	bytesPerSecond = 150e6
	seekBytes      = 1 << 20
)

// Counts is the work of a Disk.
type Counts struct {
	Seeks, Flushes int
	// SkippedBytes is the size of the gaps that the head has passed over without a seek.
	ReadBytes, WrittenBytes, SkippedBytes int64
}

// Busy returns how long the work takes a hard disk.
func (c Counts) Busy() time.Duration {
	bytes := c.ReadBytes + c.WrittenBytes + c.SkippedBytes + int64(c.Seeks+c.Flushes)*seekBytes
	return time.Duration(float64(bytes) / bytesPerSecond * float64(time.Second))
}

// Disk is a file system with one head. Each file is contiguous, and far from the others. Writes wait in a cache until the
// next sync, and are then written in the order of their positions.
type Disk struct {
	vfs.Hook
	// Ignore selects calls that cost nothing, such as reads that the page cache would serve. It may be nil.
	Ignore func(vfs.Op) bool

	mu     sync.Mutex
	counts Counts
	// last is the read or write that has moved the head last.
	last  vfs.Op
	dirty []vfs.Op
}

// New returns a Disk with the files of fs.
func New(fs vfs.FS) *Disk {
	d := &Disk{}
	d.Hook = vfs.Hook{FS: fs, Before: d.count}
	return d
}

// Take returns the work since the previous call.
func (d *Disk) Take() Counts {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.writeCache()
	counts := d.counts
	d.counts = Counts{}
	return counts
}

func (d *Disk) count(op vfs.Op) error {
	if d.Ignore != nil && d.Ignore(op) {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case op.Kind == vfs.OpRead:
		d.counts.ReadBytes += op.N
		d.move(op)
	case op.Kind == vfs.OpWrite:
		d.counts.WrittenBytes += op.N
		d.dirty = append(d.dirty, op)
	case op.Kind&vfs.OpSyncs != 0:
		d.counts.Flushes++
		d.writeCache()
	}
	return nil
}

func (d *Disk) writeCache() {
	slices.SortFunc(d.dirty, func(a, b vfs.Op) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Off, b.Off)) })
	for _, op := range d.dirty {
		d.move(op)
	}
	d.dirty = nil
}

// move brings the head to the end of op. A call that begins within the previous one finds those bytes in the disk's cache.
func (d *Disk) move(op vfs.Op) {
	gap := op.Off - (d.last.Off + d.last.N)
	if op.Name != d.last.Name || op.Off < d.last.Off || gap >= seekBytes {
		d.counts.Seeks++
	} else if gap > 0 {
		d.counts.SkippedBytes += gap
	}
	d.last = op
}
