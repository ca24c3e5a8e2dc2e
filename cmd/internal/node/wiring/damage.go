package wiring

import (
	"context"
	"time"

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

// ReadCopy reads a range of a chunk or shard from this node, or from the nodes of its chain's members. Unlike a client's read, it
// does not wait for the chain, and finds a shard whose group has too few others. It reports whether there is an intact copy.
func (s *System) ReadCopy(ctx context.Context, on chain.ChainID, id chain.ChunkID, p []byte, off uint32) bool {
	q := wire.CopyRequest{Chunk: id, Offset: off, Length: uint32(len(p))}
	if s.Node != nil {
		if found, err := s.Node.ReadCopy(on, q); err == nil {
			return copy(p, found.Bytes) == len(p)
		}
	}
	m := s.Map()
	if s.router == nil || m == nil {
		return false
	}
	for _, r := range m.Chains[on].Serving {
		if s.router.IsLocal(r.Store) || !m.IsLive(r.Store) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, readCopyFor)
		found, err := s.router.ReadCopy(ctx, r.Store, on, q)
		cancel()
		if err == nil {
			return copy(p, found.Bytes) == len(p)
		}
	}
	return false
}

// readCopyFor is how long ReadCopy waits for another node.
const readCopyFor = 10 * time.Second
