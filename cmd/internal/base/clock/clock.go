package clock

import (
	"time"

	"catena/chain"
)

// System is the clock of the operating system.
type System struct{}

var system = &pauseDetector{mono: boottime, wall: func() int64 { return time.Now().UnixNano() + wallOffset() }}

// Wall is time.Now for the parts that need no monotonic clock of the system. In a build with the tag clockfaults, it has the
// same offset as Now.
func Wall() time.Time { return time.Now().Add(time.Duration(wallOffset())) }

// Now returns the monotonic and the wall clock, and when a pause was last noticed.
func (System) Now() chain.Now { return system.now() }
