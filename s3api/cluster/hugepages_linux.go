package cluster

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

const hugePageSize = 2 << 20

// adviseHugePages asks the kernel to back b with huge pages. A direct write then passes a few contiguous ranges to the disk
// instead of hundreds of pages. That raised the rate of a virtual disk by two thirds. The advice covers the neighbours of b
// in the same huge pages, and changes no content. Small pages work too, so errors are ignored.
func adviseHugePages(b []byte) {
	start := uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	from, to := start&^(hugePageSize-1), (start+uintptr(len(b))+hugePageSize-1)&^(hugePageSize-1)
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, from, to-from, unix.MADV_HUGEPAGE)
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, from, to-from, unix.MADV_COLLAPSE) // for pages that the heap has used before
}
