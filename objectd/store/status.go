package store

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain/transport/ticks"
	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// status tracks whether a store still works. It only moves forward: a store that has failed or is closed stays so.
type status struct {
	*storeerr.Failure
	// closingSoon is closed by beginClose. From then on nothing may wait for disk space.
	closingSoon chan struct{}
	once        sync.Once
	// closing is set when Close is called, or when Open has failed.
	closing atomic.Bool
}

// newStatus returns the status of the working store in dir. It calls onFail once, when the store fails.
func newStatus(dir string, onFail func(*Error)) *status {
	return &status{Failure: storeerr.NewFailure(dir, onFail), closingSoon: make(chan struct{})}
}

func (st *status) beginClose() { st.once.Do(func() { close(st.closingSoon) }) }

// usable returns an error if the store has failed or is closed. Every operation calls it
// first.
func (st *status) usable() error {
	if err := st.Err(); err != nil {
		return err
	}
	if st.closing.Load() {
		return &Error{Kind: ErrClosed, Op: "use"}
	}
	return nil
}

// ioError handles the error of a write or sync. It returns ErrFull if the disk is full. Any
// other error fails the store.
func (st *status) ioError(op string, err error) error {
	if errors.Is(err, ErrFull) {
		return err
	}
	if vfs.IsNoSpace(err) {
		return &Error{Kind: ErrFull, Op: op, Err: err}
	}
	return st.Fail(op, err)
}

// readError adds the operation and the replica to an error from reading the rows. A truncated table fails the store, as
// a bad checksum does: a new replica would meet the same table.
func (st *status) readError(op string, k Key, err error) error {
	var e *Error
	if errors.As(err, &e) {
		return err
	}
	if areRowsDamaged(err) {
		st.Fail("read rows", err)
	}
	return &Error{Kind: ErrDamaged, Op: op, Key: k, Err: err}
}

// pause waits for about d. It returns false if the store fails or quit is closed first.
func (st *status) pause(d time.Duration, quit <-chan struct{}) bool {
	select {
	case <-ticks.After(d):
		return true
	case <-st.Done():
	case <-quit:
	}
	return false
}

// tasks are the goroutines of an open store, apart from those of its lower layers. They end when quit is closed.
type tasks struct {
	quit    chan struct{}
	running sync.WaitGroup
}
