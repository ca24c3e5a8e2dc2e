package remote

import (
	"context"
	"time"

	"catena/cmd/internal/copying/traffic"
	"catena/cmd/internal/copying/transfer"
)

const (
	// SmallBody is the size up to which a body does not count against maxStreams. Sending it costs little more than asking whether the
	// target has it.
	SmallBody = 256 << 10
	// maxStreams connections fill a long link, and bound the memory for reading ahead.
	maxStreams = 16
	// streamsPerObject leaves room for other objects beside a huge one.
	streamsPerObject = 8
	// partRetryTime is how long a part is repeated before all parts of its object are given up.
	partRetryTime = 30 * time.Second
)

// Streams bounds the large bodies that are on their way to one server.
type Streams struct {
	slots chan struct{}
	// Limiter is that of the transport. A body waits for it before its request is signed, because signatures expire.
	Limiter *traffic.Limiter
}

// NewStreams returns streams that are all free, without a limit. Copies share the streams.
func NewStreams() Streams {
	return Streams{slots: make(chan struct{}, maxStreams), Limiter: &traffic.Limiter{}}
}

// Sender returns a sender whose bodies wait for these streams.
func (s Streams) Sender() transfer.Sender {
	return transfer.Sender{Parallel: streamsPerObject, RetryFor: partRetryTime, Admit: s.Do}
}

// Do calls send once a body of the given size may start.
func (s Streams) Do(ctx context.Context, size int64, send func() error) error {
	end, err := s.Limiter.Admit(ctx, size)
	if err != nil {
		return err
	}
	defer end()
	if size <= SmallBody {
		return send()
	}
	select {
	case s.slots <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-s.slots }()
	return send()
}
