package vfs

import (
	"io"
	"net"
	"os"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// WriteDirect implements File. It opens a second descriptor for each call, which costs little beside a large
// write. The name in /proc refers to the open file, whatever has happened to its path. Without that descriptor, or
// if the file system needs a larger alignment, the data goes through the page cache.
func (f *osFile) WriteDirect(bufs [][]byte, off int64) error {
	page, ok := hugePages.Get().(*hugePage)
	if !ok {
		return writeEach(f, bufs, off)
	}
	defer hugePages.Put(page)
	fd, err := unix.Open("/proc/self/fd/"+strconv.Itoa(int(f.f.Fd())), unix.O_WRONLY|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	if err != nil {
		return writeEach(f, bufs, off)
	}
	defer unix.Close(fd)
	rest := net.Buffers(slices.Clone(bufs)) // a reader that consumes its slice
	for {
		n, _ := io.ReadFull(&rest, page.bytes) // fails only at the end of bufs
		if n == 0 {
			return nil
		}
		if err := f.writeAligned(fd, page.bytes[:n], off); err != nil {
			return err
		}
		off += int64(n)
	}
}

// writeAligned writes b to the direct descriptor fd. If that refuses the alignment, it falls back to a buffered write.
func (f *osFile) writeAligned(fd int, b []byte, off int64) error {
	for len(b) > 0 {
		n, err := unix.Pwrite(fd, b, off)
		switch {
		case err == syscall.EINTR:
		case err == syscall.EINVAL || err == nil && n == 0:
			_, err := f.WriteAt(b, off)
			return err
		case err != nil:
			return &os.PathError{Op: "write", Path: f.f.Name(), Err: err}
		default:
			b, off = b[n:], off+int64(n)
		}
	}
	return nil
}

// hugePage is the memory from which a direct write is made. The copy into it pays off: the disk gets one
// contiguous range instead of 512 scattered pages. That doubled the rate of a virtual disk.
type hugePage struct{ bytes []byte }

const hugePageSize = 2 << 20

// hugePages returns a *hugePage, or nil if there is no memory.
var hugePages = sync.Pool{New: func() any {
	mapped, err := unix.Mmap(-1, 0, 2*hugePageSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return nil
	}
	skip := -uintptr(unsafe.Pointer(&mapped[0])) % hugePageSize // up to the next multiple of the size
	page := &hugePage{mapped[skip:][:hugePageSize]}
	_ = unix.Madvise(page.bytes, unix.MADV_HUGEPAGE) // small pages work too
	runtime.AddCleanup(page, func(b []byte) { _ = unix.Munmap(b) }, mapped)
	return page
}}
