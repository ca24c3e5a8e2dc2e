package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/target"
)

// closeTime is how long a broker may take to acknowledge the end of a connection.
const closeTime = time.Second

// StallError explains why the broker has not answered. After a deadline, the other errors of a Conn are dropped, because they only
// describe the reset of its sockets.
type StallError string

func (s StallError) Error() string { return string(s) }

// session is a connection with its sockets.
type session struct {
	target target.Target
	dialer *Dialer
	conn   Conn
}

func openSession(ctx context.Context, t target.Target, connect Connect) (*session, error) {
	s := &session{target: t, dialer: newDialer()}
	defer context.AfterFunc(ctx, s.dialer.reset)()
	conn, err := connect(ctx, t, s.dialer)
	if err != nil {
		err = s.explain(ctx, err)
		s.dialer.reset()
		return nil, err
	}
	s.conn = conn
	return s, nil
}

func (s *session) send(ctx context.Context, batch []sink.Message) []error {
	defer context.AfterFunc(ctx, s.dialer.reset)()
	s.dialer.failure.Store(nil)
	results := s.conn.Send(ctx, batch)
	for i, err := range results {
		results[i] = s.explain(ctx, err)
	}
	return results
}

func (s *session) check(ctx context.Context) error {
	defer context.AfterFunc(ctx, s.dialer.reset)()
	return s.explain(ctx, s.conn.Check(ctx))
}

func (s *session) close() {
	timer := time.AfterFunc(closeTime, s.dialer.reset)
	defer timer.Stop()
	s.conn.Close()
	s.dialer.reset()
}

// abort resets the sockets first, so that the library cannot flush its buffer.
func (s *session) abort() {
	s.dialer.reset()
	s.conn.Close()
}

// explain returns the error for operators. It adds the cause that a library may have hidden, and removes secrets.
func (s *session) explain(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if sink.IsRefused(err) {
		return sink.Refuse(errors.New(s.target.Scrub(err.Error())))
	}
	if ctx.Err() != nil && !errors.As(err, new(StallError)) {
		err = fmt.Errorf("no answer from %s: %w", s.target.Address(), context.Cause(ctx))
	}
	cause := s.dialer.lastFailure()
	if cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w (%w)", err, cause)
	}
	return scrubbed{text: s.target.Scrub(err.Error()), cause: err}
}

// scrubbed matches the errors that its cause matches, but does not reveal their text.
type scrubbed struct {
	text  string
	cause error
}

func (e scrubbed) Error() string       { return e.text }
func (e scrubbed) Is(other error) bool { return errors.Is(e.cause, other) }
