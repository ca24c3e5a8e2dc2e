package clustersim

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// Disk is a disk of a Cluster.
type Disk struct {
	// Name is the path of its data directory.
	Name string
	// ID is the store on the disk, and Replaces the store that it has replaced, if any.
	ID       chain.StoreID
	Replaces chain.StoreID

	// incarnation is raised when the store fails. The cluster's mu guards it.
	incarnation uint64
	mem         *vfs.Mem
	fault       *vfs.Fault
	image       *vfs.Mem // image after a power cut
	frozen      atomic.Pointer[chan struct{}]
	// slowReads is the nanoseconds that each large read of a segment takes.
	slowReads atomic.Int64
	// syncTime is the nanoseconds that each sync of a log takes.
	syncTime atomic.Int64
	// spindle, if set, sees each call first.
	spindle atomic.Pointer[func(vfs.Op)]
	out     bool // pulled out
}

// plug uses m as the disk's memory, connected to the power and a fault injector.
func (d *Disk) plug(m *vfs.Mem, power *power) {
	d.mem = m
	d.fault = vfs.NewFault(&vfs.Hook{FS: &powered{FS: m, power: power}, Before: d.waitForThaw})
}

// Freeze makes the logs of the store and of the master on the disk hang until thaw, and probes of the disk.
func (d *Disk) Freeze() (thaw func()) {
	c := make(chan struct{})
	d.frozen.Store(&c)
	return func() { close(c) }
}

// waitForThaw delays only some syncs and reads. Other calls can hold a mutex, which stops the clock of a bubble.
func (d *Disk) waitForThaw(op vfs.Op) error {
	if spindle := d.spindle.Load(); spindle != nil {
		(*spindle)(op)
	}
	if op.Kind == vfs.OpRead && op.N >= data.BlockSize && strings.Contains(op.Name, "/seg/") {
		time.Sleep(time.Duration(d.slowReads.Load()))
	}
	hangs := op.Kind == vfs.OpSyncData && strings.Contains(op.Name, "/seg/") ||
		op.Kind&vfs.OpSyncs != 0 && (strings.Contains(op.Name, "/raft/") || strings.Contains(op.Name, store.ProbeFile))
	if !hangs {
		return nil
	}
	if c := d.frozen.Load(); c != nil {
		<-*c
	}
	time.Sleep(time.Duration(d.syncTime.Load()))
	return nil
}

// FailAfter simulates the failure of the disk. After i more calls that change the disk, all further
// ones fail with EIO.
func (d *Disk) FailAfter(i int) {
	d.fault.Fail(vfs.OpMutating, nil, i, true, vfs.ErrIO)
}

// FailOps makes a call fail with EIO: the i-th, counted from 0, that is of the given kinds and for
// which match returns true. If sticky is set, all later ones fail, too.
func (d *Disk) FailOps(kinds vfs.OpKind, match func(vfs.Op) bool, i int, sticky bool) {
	d.fault.Fail(kinds, match, i, sticky, vfs.ErrIO)
}

// Hits returns the number of failed calls.
func (d *Disk) Hits() int { return d.fault.Hits() }

// Fill limits the free space to the given number of bytes. A negative number removes the limit.
func (d *Disk) Fill(left int64) {
	capacity := int64(0)
	if left >= 0 {
		capacity = d.mem.Used() + left
	}
	d.mem.SetCapacity(capacity)
}

// power is the power supply of all disks during one process.
type power struct {
	// mu is read-locked by every call that changes a disk, so that a power cut happens between two
	// calls.
	mu sync.RWMutex
	// left is the number of calls until a scheduled power cut. cut then runs once, before the
	// call.
	left atomic.Int64
	cut  func()
}

// powered is a file system that depends on a power supply.
type powered struct {
	vfs.FS
	power *power
}

// on runs a call that changes the disk. If a power cut is scheduled for this call, it happens first.
func (p *powered) on(call func() error) error {
	if p.power.left.Add(-1) == 0 {
		p.power.cut()
	}
	p.power.mu.RLock()
	defer p.power.mu.RUnlock()
	return call()
}

func (p *powered) file(name string, open func(string) (vfs.File, error)) (f vfs.File, err error) {
	err = p.on(func() error { f, err = open(name); return err })
	if err != nil {
		return nil, err
	}
	return &poweredFile{File: f, p: p}, nil
}

func (p *powered) Create(name string) (vfs.File, error) {
	return p.file(name, p.FS.Create)
}

func (p *powered) OpenRW(name string) (vfs.File, error) {
	return p.file(name, p.FS.OpenRW)
}

func (p *powered) Remove(name string) error {
	return p.on(func() error { return p.FS.Remove(name) })
}

func (p *powered) RemoveAll(name string) error {
	return p.on(func() error { return p.FS.RemoveAll(name) })
}

func (p *powered) Rename(oldName, newName string) error {
	return p.on(func() error { return p.FS.Rename(oldName, newName) })
}

func (p *powered) MkdirAll(dir string) error {
	return p.on(func() error { return p.FS.MkdirAll(dir) })
}

func (p *powered) SyncDir(dir string) error {
	return p.on(func() error { return p.FS.SyncDir(dir) })
}

type poweredFile struct {
	vfs.File
	p *powered
}

func (f *poweredFile) WriteAt(b []byte, off int64) (n int, err error) {
	err = f.p.on(func() error { n, err = f.File.WriteAt(b, off); return err })
	return n, err
}

func (f *poweredFile) WriteDirect(bufs [][]byte, off int64) error {
	return f.p.on(func() error { return f.File.WriteDirect(bufs, off) })
}

func (f *poweredFile) Truncate(size int64) error {
	return f.p.on(func() error { return f.File.Truncate(size) })
}

func (f *poweredFile) Preallocate(size int64) error {
	return f.p.on(func() error { return f.File.Preallocate(size) })
}

func (f *poweredFile) PunchHole(off, n int64) error {
	return f.p.on(func() error { return f.File.PunchHole(off, n) })
}

func (f *poweredFile) Sync() error     { return f.p.on(f.File.Sync) }
func (f *poweredFile) SyncData() error { return f.p.on(f.File.SyncData) }
