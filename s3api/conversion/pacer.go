package conversion

import (
	"context"
	"time"

	"catena/chain/transport/retry"
)

const defaultRate = 32 << 20

// maxCredit limits the unused time that the rate limit carries over.
const maxCredit = 10 * time.Millisecond

// pacer limits a rate of bytes. It is safe for concurrent use.
type pacer struct {
	bytesPerSecond int64
	turns          retry.Pacer
}

// wait waits until n more bytes are within the rate.
func (p *pacer) wait(ctx context.Context, n int) error {
	end := p.turns.Reserve(time.Duration(n)*time.Second/time.Duration(p.bytesPerSecond), maxCredit)
	retry.Pause(ctx, time.Until(end))
	return ctx.Err()
}
