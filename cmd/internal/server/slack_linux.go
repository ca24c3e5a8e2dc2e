package server

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// timerSlack is how long the kernel may delay the end of a thread's sleep. Go's timers are only accurate to a millisecond anyway.
//
// The slack is meant for the runtime's monitor thread. While a server uses its disks, that thread sleeps for only 20 µs at a time,
// plus the default slack of 50 µs. Its wake-ups took up to a tenth of a cluster's CPU time. The price is that the thread takes longer
// to notice a blocked system call, and to pass the caller's processor to another thread. An idle thread also waits longer before it
// steals a goroutine that a busy one has just woken.
const timerSlack = 400 * time.Microsecond

// defaultTimerSlack is the kernel's default. Any other value is the operator's choice, such as TimerSlackNSec of systemd.
const defaultTimerSlack = 50 * time.Microsecond

// raiseTimerSlack sets timerSlack for all threads. New threads inherit it. In a build with cgo, it has no effect.
func raiseTimerSlack() {
	if slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); err == nil && time.Duration(slack) == defaultTimerSlack {
		syscall.AllThreadsSyscall(syscall.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0)
	}
}
