package wiring

import (
	"context"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/chain/wire"
	"catena/objectd"
)

// markDamaged implements objectd.Config.MarkDamaged.
func (s *System) markDamaged(ctx context.Context, h data.Header) {
	c := s.index.Load()
	if c == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askOwnerFor)
	defer cancel()
	q := tablet.Query{Bucket: h.Bucket, Key: h.Key, Ask: tablet.AskMarkDamaged{Chunk: h.ID}}
	_, _ = c.Query(ctx, q.Owner(), q) // the store repeats it
}

// CheckCopies is objectd.CheckCopies for the replicas that this process reaches.
func (s *System) CheckCopies(ctx context.Context, c *chain.Config, q wire.CopyCheck) []objectd.CheckedCopy {
	return objectd.CheckCopies(ctx, s.replicas, c, q)
}
