package damage

import (
	"errors"
	"io/fs"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"

	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

// ReadsFile has the number of Reads as decimal text. It does not exist while that is 0.
const ReadsFile = "reads.damaged"

// Reads counts the reads that have found new damage since the store was created. Repairs do not reset it:
// a disk that had damage is likely to get more. Reads of data that is known to be
// damaged do not count: a client that asked for one lost object again and again made its disk seem the worst.
type Reads struct {
	Disk
	n atomic.Uint64
	// payloads has the damaged payloads that were counted since Open. Chunks has the chunks.
	payloads sync.Map // of wal.Place to bool
	// saved is the last number that was written to the file. After Load, only Save uses it.
	saved uint64
}

// Load reads the number from the file. If that is damaged itself, the number is 1.
func (d *Reads) Load() {
	b, err := vfs.ReadFile(d.FS, vfs.Join(d.Dir, ReadsFile), 64)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	n, perr := strconv.ParseUint(string(b), 10, 64)
	if err != nil || perr != nil {
		n = 1
	}
	d.n.Store(n)
	d.saved = n
}

// IsNew reports whether a damaged payload has not been counted since Open.
func (d *Reads) IsNew(p wal.Place) bool {
	_, known := d.payloads.LoadOrStore(p, true)
	return !known
}

// Add counts a read that found damaged data. The first one is saved at once, and others in the next
// round of maintenance.
func (d *Reads) Add() {
	if d.n.Add(1) == 1 {
		d.Wake()
	}
}

// Count returns the number of reads.
func (d *Reads) Count() uint64 { return d.n.Load() }

// Save writes the number of damaged reads if it has changed. An error does not fail the store. The next
// damaged read repeats the attempt. Calls must not overlap.
func (d *Reads) Save() {
	n := d.n.Load()
	if n == d.saved {
		return
	}
	d.saved = n
	if err := vfs.WriteFile(d.FS, d.Dir, ReadsFile, strconv.AppendUint(nil, n, 10)); err != nil {
		d.Logger.Error("failed to record the number of damaged reads", slog.Any("err", err))
	}
}
