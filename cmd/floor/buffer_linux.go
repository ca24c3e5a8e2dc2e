package main

import "golang.org/x/sys/unix"

// adviseHugePages makes direct writes of b cheaper. Small pages work too, so it ignores errors.
func adviseHugePages(b []byte) { _ = unix.Madvise(b, unix.MADV_HUGEPAGE) }
