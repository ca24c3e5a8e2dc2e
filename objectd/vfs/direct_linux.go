package vfs

import (
	"io"
	"net"
	"os"
	"runtime"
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
	fd, err := unix.Open("/proc/self/fd/"+strconv.Itoa(int(f.f.Fd())), unix.O_WRONLY|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	if err != nil {
		return writeEach(f, bufs, off)
	}
	defer unix.Close(fd)
	for rest := joinAdjacent(bufs); len(rest) > 0; {
		blocks, after, n := cutAligned(rest)
		if n >= minZeroCopy || len(after) == 0 {
			err = f.writeAligned(fd, blocks, off)
			rest = after
		} else {
			n, err = f.writeCopy(fd, &rest, off)
		}
		if err != nil {
			return err
		}
		off += int64(n)
	}
	return nil
}

// ReadDirect implements File. It uses a second descriptor, as WriteDirect does.
func (f *osFile) ReadDirect(p []byte, off int64) (n int, err error) {
	fd, err := unix.Open("/proc/self/fd/"+strconv.Itoa(int(f.f.Fd())), unix.O_RDONLY|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	if err != nil {
		return f.readEvicted(p, off, err)
	}
	defer unix.Close(fd)
	page := hugePages.Get().(*hugePage)
	defer hugePages.Put(page)
	for n < len(p) {
		skip := int((off + int64(n)) % BlockSize)
		blocks := page.bytes[:min(hugePageSize, (skip+len(p)-n+BlockSize-1)/BlockSize*BlockSize)]
		switch got, err := unix.Pread(fd, blocks, off+int64(n-skip)); {
		case err == syscall.EINTR:
		case err != nil && isUnsupported(err):
			return f.readEvicted(p, off, err)
		case err != nil:
			return n, &os.PathError{Op: "read", Path: f.f.Name(), Err: err}
		case got <= skip:
			return n, io.EOF
		default:
			n += copy(p[n:], blocks[skip:got])
		}
	}
	return n, nil
}

// readEvicted replaces a direct read that the file system refuses. Linux evicts only pages that lie wholly in the range.
func (f *osFile) readEvicted(p []byte, off int64, cause error) (int, error) {
	if IsRefused(cause) {
		f.fs.note("the file system does not support O_DIRECT: large objects pass through the page cache")
	}
	page := int64(os.Getpagesize())
	f.Uncache(off-off%page, int64(len(p))+2*page)
	return f.ReadAt(p, off)
}

const (
	// minZeroCopy is the length from which aligned buffers get a write of their own. Shorter runs are copied to form a longer write.
	minZeroCopy = 512 << 10
	// maxIovecs is the most buffers that one system call accepts (IOV_MAX).
	maxIovecs = 1024
)

// cutAligned returns the prefix of bufs that a direct write accepts without a copy, the remainder, and the prefix's length.
func cutAligned(bufs [][]byte) (blocks, after [][]byte, n int) {
	for _, b := range bufs[:min(len(bufs), maxIovecs)] {
		if !isAligned(b) {
			break
		}
		whole := len(b) / BlockSize * BlockSize
		blocks, n = append(blocks, b[:whole]), n+whole
		if whole < len(b) {
			break
		}
	}
	return blocks, skipBytes(bufs, n), n
}

// joinAdjacent returns bufs without empty ones, and with one buffer for each run of slices that follow each other in the
// same array.
func joinAdjacent(bufs [][]byte) (runs net.Buffers) {
	for _, b := range bufs {
		if len(b) == 0 {
			continue
		}
		if n := len(runs); n > 0 {
			if last := runs[n-1]; cap(last)-len(last) >= len(b) && &last[:len(last)+1][len(last)] == &b[0] {
				runs[n-1] = last[:len(last)+len(b)]
				continue
			}
		}
		runs = append(runs, b)
	}
	return runs
}

// isAligned reports whether b begins with a whole block at an address that direct writes accept.
func isAligned(b []byte) bool {
	return len(b) >= BlockSize && uintptr(unsafe.Pointer(&b[0]))%BlockSize == 0
}

// writeCopy consumes up to a huge page of rest, and writes it. It returns the number of bytes.
func (f *osFile) writeCopy(fd int, rest *net.Buffers, off int64) (int, error) {
	page := hugePages.Get().(*hugePage)
	defer hugePages.Put(page)
	n, _ := io.ReadFull(rest, page.bytes) // fails only at the end of rest
	return n, f.writeAligned(fd, [][]byte{page.bytes[:n]}, off)
}

// writeAligned writes bufs to the direct descriptor fd. If that refuses the alignment, it falls back to buffered writes.
func (f *osFile) writeAligned(fd int, bufs [][]byte, off int64) error {
	for len(bufs) > 0 {
		n, err := unix.Pwritev(fd, bufs, off)
		switch {
		case err == syscall.EINTR:
		case err != nil && isUnsupported(err) || err == nil && n == 0:
			return writeEach(f, bufs, off)
		case err != nil:
			return &os.PathError{Op: "write", Path: f.f.Name(), Err: err}
		default:
			bufs, off = skipBytes(bufs, n), off+int64(n)
		}
	}
	return nil
}

// skipBytes returns bufs without their first n bytes. It does not modify bufs.
func skipBytes(bufs [][]byte, n int) [][]byte {
	for len(bufs) > 0 && n >= len(bufs[0]) {
		bufs, n = bufs[1:], n-len(bufs[0])
	}
	if n > 0 {
		return append([][]byte{bufs[0][n:]}, bufs[1:]...)
	}
	return bufs
}

// hugePage is the memory for direct reads, and writes of short or unaligned buffers. The disk gets one contiguous range instead of
// 512 scattered pages.
type hugePage struct{ bytes []byte }

const hugePageSize = 2 << 20

// hugePages has *hugePage values.
var hugePages = sync.Pool{New: func() any {
	mapped, err := unix.Mmap(-1, 0, 2*hugePageSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return &hugePage{make([]byte, hugePageSize)}
	}
	skip := -uintptr(unsafe.Pointer(&mapped[0])) % hugePageSize // up to the next multiple of the size
	page := &hugePage{mapped[skip:][:hugePageSize]}
	_ = unix.Madvise(page.bytes, unix.MADV_HUGEPAGE) // small pages work too
	runtime.AddCleanup(page, func(b []byte) { _ = unix.Munmap(b) }, mapped)
	return page
}}
