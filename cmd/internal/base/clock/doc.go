// Package clock reads the system clocks for the state machines. Leases use a monotonic clock that
// includes suspended time, and tablet time uses the wall clock. The package also notices some pauses of a
// virtual machine.
//
// A build with the tag clockfaults adds an offset to the wall clock, for torture tests. It polls the file
// that CATENA_CLOCK_OFFSET_FILE names for a decimal number of milliseconds. A missing file means 0.
package clock
