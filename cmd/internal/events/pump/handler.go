package pump

import (
	"context"
	"errors"

	"catena/chain/tablet"
)

// Route describes how the changes of a feed, which is one subscriber of one bucket, are handled.
type Route struct {
	Handle Handler
	// BatchSize is the maximum number of keys in one call; default 1.
	BatchSize int
	// Parallel is the maximum number of concurrent calls for each feed and tablet; default 1. No two of them have the same key.
	Parallel int
	// WholeKeys passes all known changes of a key, adjacent and in order. Otherwise a call has one change of each key.
	WholeKeys bool
}

// Handler handles changes. It returns one result for each, or nil if all have succeeded. A change whose result is nil is removed. See
// SetAside and Unavailable for special results. After any other error, the change and the later ones of its key are tried again with backoff.
//
// A call may take as long as it needs. ctx ends if the pump gives up the tablet, or if the subscriber is removed. The handler must not
// modify its arguments.
type Handler func(ctx context.Context, feed *tablet.Feed, changes []tablet.Change) []error

// SetAside returns the result for a change that the target has refused permanently. The tablet keeps its row, with the text of cause,
// until an operator retries or discards it. Later changes of the key go on.
func SetAside(cause error) error { return &asideError{cause} }

// Unavailable returns the result for a change that has failed because the whole target is unavailable. The pump then pauses the feed, and
// tries one batch from time to time.
func Unavailable(cause error) error { return &unavailableError{cause} }

type (
	asideError       struct{ error }
	unavailableError struct{ error }
)

func (e *asideError) Unwrap() error       { return e.error }
func (e *unavailableError) Unwrap() error { return e.error }

func isAside(err error) bool {
	_, ok := errors.AsType[*asideError](err)
	return ok
}

func isUnavailable(err error) bool {
	_, ok := errors.AsType[*unavailableError](err)
	return ok
}
