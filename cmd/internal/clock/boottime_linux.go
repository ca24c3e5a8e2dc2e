package clock

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// boottime returns CLOCK_BOOTTIME. Go's monotonic clock stops while the machine is suspended, and a
// resumed tail would then consider its expired lease valid.
func boottime() int64 {
	var ts unix.Timespec
	// The call never blocks, so the scheduler need not be told. That halves its cost.
	if _, _, err := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0); err != 0 {
		panic("clock: CLOCK_BOOTTIME: " + err.Error()) // in every kernel since 2.6.39
	}
	return ts.Nano()
}
