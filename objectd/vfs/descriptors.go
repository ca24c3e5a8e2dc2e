package vfs

import (
	"errors"
	"sync/atomic"
	"syscall"
	"time"

	"catena/chain/transport/retry"
)

// EMFILE and ENFILE are not disk failures: the same call succeeds once another file
// or connection is closed. So calls that open something wait for a descriptor.

// descriptors counts the waits of the whole process, because the limit applies to
// the whole process.
var descriptors struct {
	waits   atomic.Uint64
	waiting atomic.Int64
}

// Bounds of the backoff between two attempts to get a file descriptor.
const (
	minDescriptorBackoff = time.Millisecond
	maxDescriptorBackoff = 50 * time.Millisecond
)

// IsNoDescriptor reports whether a call failed because the process or the
// system has no free file descriptor.
func IsNoDescriptor(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// WithDescriptor calls open, and retries it while it fails for lack of a file
// descriptor. open must be safe to retry after that, and the caller must hold no lock
// that closing a file needs.
func WithDescriptor(open func() error) error {
	err := open()
	if !IsNoDescriptor(err) {
		return err
	}
	descriptors.waits.Add(1)
	for backoff := minDescriptorBackoff; IsNoDescriptor(err); backoff = retry.Backoff(backoff, minDescriptorBackoff, maxDescriptorBackoff) {
		// Only the pause counts as waiting for a descriptor. The call itself may hang because
		// of a broken disk, which would not be detected while a call counts as waiting.
		descriptors.waiting.Add(1)
		time.Sleep(backoff)
		descriptors.waiting.Add(-1)
		err = open()
	}
	return err
}

// DescriptorWaits returns how many calls had to wait for a file descriptor since the process
// started, and how many are waiting now. A call that is retrying its operation does not count
// as waiting.
func DescriptorWaits() (total uint64, now int64) {
	return descriptors.waits.Load(), descriptors.waiting.Load()
}
