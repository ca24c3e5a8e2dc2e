//go:build !linux

package clock

import "golang.org/x/sys/unix"

// boottime returns CLOCK_MONOTONIC, which includes suspended time on darwin.
func boottime() int64 {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts); err != nil {
		panic("clock: CLOCK_MONOTONIC: " + err.Error())
	}
	return ts.Nano()
}
