package sink

import (
	"context"
	"errors"
	"slices"
	"time"

	"catena/cmd/internal/events/target"
)

// Message is one event, encoded for its target in Amazon's or MinIO's form.
type Message struct {
	// ID is the same for each repeat of the message. It has 32 hex digits.
	ID string
	// Bucket and Key are not escaped. A key may have control characters, so it must not go into a header as it is.
	Bucket, Key string
	// Event is the event's name in the target's form, with the prefix "s3:".
	Event string
	Time  time.Time
	// Sequencer orders the events of one key. It is empty for a read.
	Sequencer string
	// IsRemoval is set if an object or version was deleted, and not for a new delete marker.
	IsRemoval bool
	// IsTest marks Amazon's test message, which has no Key and no Record.
	IsTest bool
	// Body is the whole JSON document, and Record is the one element of its Records. Both are read-only.
	Body, Record []byte
	// Header has further headers for a webhook, which replace those of the sink. It is optional, and other sinks ignore it.
	Header map[string]string
}

// Sink is the connection to a target. It connects when it is used, and again after a failure. It is safe for concurrent use.
type Sink interface {
	// Send returns a result for each message. Nil means that the target has confirmed it. A batch has at most one message for
	// each key, so its order does not matter. Send returns soon after ctx ends.
	Send(ctx context.Context, batch []Message) []error
	// Check connects and authenticates as far as it can without sending a message.
	Check(ctx context.Context) error
	// Close releases the connections. Calls in progress may fail.
	Close() error
}

// Opener returns the sink of a normalized target. It does not connect.
type Opener func(target.Target) (Sink, error)

type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

// Refuse marks an error as the target's rejection of one message, for example for its size. Repeating that message would not help. An
// error that any other message would get too, such as a wrong password, is no refusal.
func Refuse(err error) error { return refusal{err} }

// IsRefused reports whether err comes from Refuse.
func IsRefused(err error) bool { return errors.As(err, new(refusal)) }

// FailAll returns the results of a batch of n messages that has failed as a whole.
func FailAll(n int, err error) []error { return slices.Repeat([]error{err}, n) }
