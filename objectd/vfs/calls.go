package vfs

import (
	"sync"
	"time"
)

// Calls measures how long calls of one kind wait for the disk. The zero value is ready to use.
//
// The wait at any moment is the average age of the calls in flight, divided by their number: they
// share the disk, so a long queue alone does not make a disk look slow.
type Calls struct {
	mu sync.Mutex
	// n is the number of calls in flight, and ages the sum of their ages at the time updated.
	n, ages float64
	updated time.Time
	// ended is the number of calls that have ended.
	ended int64
	// batch identifies the calls that begin now. oldest is the number of calls in flight from the previous batch, and oldestEnded
	// counts all that have ended after their batch was closed.
	batch, oldest, oldestEnded int64
	// waited is the integral of the wait since taken, the time of the last Wait.
	waited float64
	taken  time.Time
}

// Begin adds a call. The caller must call end when the call has returned.
func (c *Calls) Begin() (end func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	began, batch := c.update(), c.batch
	c.n++
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.ages -= c.update().Sub(began).Seconds()
		c.n--
		c.ended++
		if batch != c.batch {
			c.oldest--
			c.oldestEnded++
		}
	}
}

// Ended returns the number of calls that have ended, and whether others are in flight.
func (c *Calls) Ended() (n int64, busy bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ended, c.n > 0
}

// OldestEnded is like Ended, but ignores newer calls until those that it has seen in flight have ended. So n stops growing if
// one call hangs while the page cache serves others. It keeps growing while a disk works through a queue, however long that is.
func (c *Calls) OldestEnded() (n int64, busy bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.oldest == 0 {
		c.batch++
		c.oldest = int64(c.n)
	}
	return c.oldestEnded, c.oldest > 0
}

// update brings ages and waited up to date, and returns the current time. The caller holds mu.
func (c *Calls) update() time.Time {
	now := time.Now()
	if c.n > 0 {
		dt := now.Sub(c.updated).Seconds()
		c.waited += (c.ages/c.n + dt/2) / c.n * dt
		c.ages += c.n * dt
	} else {
		c.ages = 0 // no rounding errors remain
	}
	c.updated = now
	return now
}

// Wait returns the average wait since its last call. It does not take samples: a disk that is limited
// to a number of calls per second could be in step with them.
func (c *Calls) Wait() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.update()
	average := c.waited / max(now.Sub(c.taken), 1).Seconds() // not 0, if the clock has not advanced
	c.waited, c.taken = 0, now
	return time.Duration(average * float64(time.Second))
}

// Watched is a file system that tracks the reads of its files.
type Watched struct {
	FS
	Reads *Calls
}

func (w Watched) watch(f File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return &watchedFile{f, w.Reads}, nil
}

// Create implements FS.
func (w Watched) Create(name string) (File, error) { return w.watch(w.FS.Create(name)) }

// Open implements FS.
func (w Watched) Open(name string) (File, error) { return w.watch(w.FS.Open(name)) }

// OpenRW implements FS.
func (w Watched) OpenRW(name string) (File, error) { return w.watch(w.FS.OpenRW(name)) }

type watchedFile struct {
	File
	reads *Calls
}

// ReadAt implements File.
func (f *watchedFile) ReadAt(p []byte, off int64) (int, error) {
	defer f.reads.Begin()()
	return f.File.ReadAt(p, off)
}

// ReadDirect implements File.
func (f *watchedFile) ReadDirect(p []byte, off int64) (int, error) {
	defer f.reads.Begin()()
	return f.File.ReadDirect(p, off)
}

// Fd returns the file descriptor. The Pebble adapter uses it.
func (f *watchedFile) Fd() uintptr { return descriptorOf(f.File) }
