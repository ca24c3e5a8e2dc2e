package scrub

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// Arguments of ioprio_set(2). The idle class is unsuitable: a read could starve, and the disk would then count as hung.
const (
	ioprioWhoProcess = 1
	lowestBestEffort = 2<<13 | 7
)

// lowerPriority locks the calling goroutine to a thread with a low I/O priority. The thread ends with the goroutine.
func lowerPriority() error {
	runtime.LockOSThread()
	if _, _, errno := unix.Syscall(unix.SYS_IOPRIO_SET, ioprioWhoProcess, 0, lowestBestEffort); errno != 0 {
		return errno
	}
	return nil
}
