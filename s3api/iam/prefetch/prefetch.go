package prefetch

import "unsafe"

const lineSize = 64

// Value prefetches *p, but nothing that it points to. p may be nil.
func Value[T any](p *T) {
	for offset := uintptr(0); p != nil && offset < unsafe.Sizeof(*p); offset += lineSize {
		line(uintptr(unsafe.Pointer(p)) + offset)
	}
}
