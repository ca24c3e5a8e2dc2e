package clock

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// boottime returns CLOCK_BOOTTIME. Go's monotonic clock stops while the machine is suspended, and a
// resumed tail would then consider its expired lease valid.
//
// The call never blocks. unix.ClockGettime would wake the runtime's monitor thread, for each tick and message of an idle node.
func boottime() int64 {
	var ts unix.Timespec
	if _, _, err := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0); err != 0 {
		panic("clock: CLOCK_BOOTTIME: " + err.Error()) // in every kernel since 2.6.39
	}
	return ts.Nano()
}
