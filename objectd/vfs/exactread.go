package vfs

import (
	"runtime"
	"sync"
	"syscall"
	"time"
)

// The kernel splits a long read into windows, between which a hard disk serves others, and then reads on beyond its end. What follows
// a chunk belongs to another object. So on a slow disk, a long read first requests exactly its own range, all at once.
//
// Linux caches such a range in small pages, from which later reads take three times the CPU time. So fast disks keep the kernel's
// read-ahead. The time of the reads decides, because virtual disks claim to rotate.

const (
	// minExactRead is the length above which a read is long. A reader of shorter pieces depends on the kernel to read ahead.
	minExactRead = 64 << 10
	// fastDiskRate is in bytes per second. No hard disk reaches it.
	fastDiskRate = 300 << 20
	// A disk is slow while its long reads are slowLag behind that rate. maxLag limits how long it stays so once they are fast.
	slowLag = 20 * time.Millisecond
	maxLag  = 60 * time.Millisecond
	// maxLagStep limits what one read adds, so that a pause of the process does not make a disk slow.
	maxLagStep = 10 * time.Millisecond
	// cachedReadRate is the rate at which cached reads reduce the lag. They say little about the disk.
	cachedReadRate = 4 * fastDiskRate
)

// readPace tracks whether the long reads of a disk are slow. The zero value is a fast disk.
type readPace struct {
	mu      sync.Mutex
	lag     time.Duration
	lastEnd time.Time
}

// paces has a *readPace for each device that this process has read.
var paces sync.Map

// HasSlowDisk reports whether the recent long reads of this process have waited for a slow disk.
func HasSlowDisk() bool {
	for _, p := range paces.Range {
		if p.(*readPace).isSlow() {
			return true
		}
	}
	return false
}

func (p *readPace) isSlow() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lag > slowLag
}

// record adds a read of n bytes that has just ended. Time that it shared with an earlier read counts once, so a queue does not make
// a disk slow. The time of a cached read does not count, so busy processors do not either.
func (p *readPace) record(began time.Time, n int, wasCached bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	step := -time.Duration(n) * time.Second / cachedReadRate
	if now := time.Now(); !wasCached {
		took := min(now.Sub(began), now.Sub(p.lastEnd))
		step, p.lastEnd = min(took-time.Duration(n)*time.Second/fastDiskRate, maxLagStep), now
	}
	p.lag = min(max(p.lag+step, 0), maxLag)
}

// pace returns the readPace of the file's disk.
func (f *osFile) pace() *readPace {
	f.findPace.Do(func() {
		var st syscall.Stat_t
		_ = syscall.Fstat(int(f.f.Fd()), &st) // files whose device is unknown share a pace
		p, _ := paces.LoadOrStore(st.Dev, &readPace{})
		f.readPace = p.(*readPace)
	})
	return f.readPace
}

// ReadAt implements File.
func (f *osFile) ReadAt(p []byte, off int64) (int, error) {
	if len(p) <= minExactRead {
		if f.scan != nil {
			f.request(f.scan.next(off, int64(len(p))))
		}
		return f.f.ReadAt(p, off)
	}
	runtime.LockOSThread() // for blocksRead
	defer runtime.UnlockOSThread()
	pace, began, before := f.pace(), time.Now(), blocksRead()
	if pace.isSlow() {
		f.request(off, int64(len(p)))
	}
	n, err := f.f.ReadAt(p, off)
	pace.record(began, n, blocksRead() == before)
	return n, err
}
