package clock

import "golang.org/x/sys/unix"

// boottime returns CLOCK_BOOTTIME. Go's monotonic clock stops while the machine is suspended, and a
// resumed tail would then consider its expired lease valid.
func boottime() int64 {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		panic("clock: CLOCK_BOOTTIME: " + err.Error()) // in every kernel since 2.6.39
	}
	return ts.Nano()
}
