// Package rawio reads and writes TCP connections without notifying Go's scheduler.
//
// An ordinary system call wakes the runtime's monitor thread, which then polls every 20 µs and hands the caller's processor
// to another thread. That costs more than a small message does. It is not needed here: a socket never blocks, and the work
// of one call is limited. Waiting, deadlines and Close still go through the runtime's poller.
package rawio
