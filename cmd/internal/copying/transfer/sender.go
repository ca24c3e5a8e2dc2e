package transfer

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/chain/transport/retry"
	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/plan"
)

// abortTime bounds the attempt to free the parts of a failed upload.
const abortTime = 5 * time.Second

// Sender decides when bodies are sent. The zero value sends the parts of an upload one after the other, and each only once.
type Sender struct {
	// Parallel is the number of parts of one upload that may always be on their way.
	Parallel int
	// Shared is optional, and has an element for each transfer in flight. An upload sends more parts at once while it has room.
	Shared chan struct{}
	// RetryFor is how long a part is repeated after imports.ErrRetry.
	RetryFor time.Duration
	// Admit is optional. It calls send once a body of the given size may start.
	Admit func(ctx context.Context, size int64, send func() error) error
}

// Upload is a multipart upload that has been created.
type Upload struct {
	Parts []plan.Part
	// Put sends the part with the index i, which begins at offset.
	Put             func(ctx context.Context, i int, offset int64) error
	Complete, Abort func(context.Context) error
}

// Cut divides a size into parts of at most the given size.
func Cut(size, partSize int64) []plan.Part {
	var parts []plan.Part
	for offset := int64(0); offset < size; offset += partSize {
		parts = append(parts, plan.Part{Number: len(parts) + 1, Size: min(partSize, size-offset)})
	}
	return parts
}

// Send calls send once a body of the given size may start.
func (s Sender) Send(ctx context.Context, size int64, send func() error) error {
	if s.Admit == nil {
		return send()
	}
	return s.Admit(ctx, size, send)
}

// SendParts sends all parts, and completes the upload. It aborts the upload after any failure, also if ctx has ended.
func (s Sender) SendParts(ctx context.Context, u Upload) error {
	err := s.putAll(ctx, u)
	if err == nil {
		err = u.Complete(ctx)
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTime)
		defer cancel()
		_ = u.Abort(ctx) // a later attempt or the store itself aborts what is left
	}
	return err
}

func (s Sender) putAll(ctx context.Context, u Upload) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var g errgroup.Group
	own := make(chan struct{}, max(s.Parallel, 1))
	var end int64
	for i, part := range u.Parts {
		slots, offset := s.takeSlot(own), end
		end += part.Size
		g.Go(func() error {
			defer func() { <-slots }()
			err := context.Cause(ctx)
			if err == nil {
				err = s.put(ctx, u, i, offset)
			}
			if err != nil {
				cancel(err) // before the slot is free, so that no later part begins
			}
			return err
		})
	}
	if g.Wait() != nil {
		return context.Cause(ctx)
	}
	return nil
}

// takeSlot adds an element to own, or to Shared if only that has room, and returns the channel.
func (s Sender) takeSlot(own chan struct{}) chan struct{} {
	select {
	case own <- struct{}{}:
		return own
	default:
	}
	select {
	case own <- struct{}{}:
		return own
	case s.Shared <- struct{}{}:
		return s.Shared
	}
}

func (s Sender) put(ctx context.Context, u Upload, i int, offset int64) error {
	isTemporary := func(err error) bool { return errors.Is(err, imports.ErrRetry) }
	return retry.Do(ctx, s.RetryFor, isTemporary, func() error {
		return s.Send(ctx, u.Parts[i].Size, func() error { return u.Put(ctx, i, offset) })
	})
}
