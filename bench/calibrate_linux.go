package bench

import (
	"os"

	"golang.org/x/sys/unix"
)

func openDirect(name string) *os.File {
	f, err := os.OpenFile(name, os.O_WRONLY|unix.O_DIRECT, 0)
	if err != nil {
		return nil
	}
	return f
}

func syncData(f *os.File) error { return unix.Fdatasync(int(f.Fd())) }

// preferHugePages makes direct writes from b cheaper. Small pages work too, so errors are ignored.
func preferHugePages(b []byte) { _ = unix.Madvise(b, unix.MADV_HUGEPAGE) }
