package objectd

import (
	"context"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/wire"
	"catena/objectd/internal/sched"
	"catena/objectd/store"
)

// Members repair each other through the protocol. But the last intact copy of a chunk or payload may be in quarantine,
// in a former member, or on a member that is not a neighbour. A repair that finds none on this node asks all other nodes.
// Reads of chunks never do, because clients try the other members themselves.

// Copy is a verified copy of a chunk or a payload. Chunk is zero for a payload.
type Copy struct {
	Chunk data.Chunk
	Bytes []byte
}

// ReadCopy returns a copy from any replica on this node's disks, or from quarantine. If there is none, it returns
// RefusedGone, which says nothing about other nodes.
func (n *Node) ReadCopy(on chain.ChainID, q wire.CopyRequest) (Copy, error) {
	return n.finder.readLocal(on, q)
}

func (f *copyFinder) readLocal(on chain.ChainID, q wire.CopyRequest) (Copy, error) {
	var found Copy
	var ok bool
	switch {
	case len(q.Row) > 0:
		found.Bytes, ok = f.findPayload(on, q.Row)
	case q.Length > 0:
		found, ok = f.findCopy(on, q.Chunk, true)
		if ok = ok && uint64(q.Offset)+uint64(q.Length) <= uint64(found.Chunk.Header.Size); ok && !q.NoBytes {
			if cfg := f.chainConfig(on); q.Urgency > 0 && f.IsLocal(cfg.Tail().Store) {
				defer f.disks()[cfg.Tail().Store].sched.Read(f.stop, sched.Urgency(q.Urgency), int(q.Length))()
			}
			found.Bytes = make([]byte, q.Length)
			ok = f.readCopy(on, found.Chunk, found.Bytes, q.Offset)
		}
	default:
		found, ok = f.findCopy(on, q.Chunk, q.NoBytes)
	}
	if !ok {
		return Copy{}, &chain.Refusal{Kind: chain.RefusedGone, Chain: on, Detail: "no copy on this node"}
	}
	if q.NoBytes {
		found.Bytes = nil
	}
	return found, nil
}

// rebuildTimeout is peerTimeout for the read of a rebuild, which waits for its turns at the disk and on the link.
const rebuildTimeout = 30 * time.Second

func (f *copyFinder) readRemote(at chain.StoreID, on chain.ChainID, q wire.CopyRequest) (Copy, error) {
	timeout := peerTimeout
	if q.Urgency > 0 {
		timeout = rebuildTimeout
	}
	return callPeer(f.background, f.nodeView, timeout, func(ctx context.Context, p Peers) (Copy, error) { return p.ReadCopy(ctx, at, on, q) })
}

// fetch returns the first copy from another node that accept allows. It asks who has one before it asks for bytes, so a
// node that is down delays it only briefly.
func (f *copyFinder) fetch(on chain.ChainID, q wire.CopyRequest, accept func(Copy) bool) (found Copy, ok bool) {
	locate := q
	locate.NoBytes = true
	broadcast(f.nodeView, func(ctx context.Context, p Peers, at chain.StoreID) (Copy, error) {
		return p.ReadCopy(ctx, at, on, locate)
	}, func(at chain.StoreID, _ Copy) bool {
		c, err := f.readRemote(at, on, q)
		if ok = err == nil && accept(c); ok {
			found = c
		}
		return !ok
	})
	return found, ok
}

// fetchChunk returns an intact copy of a chunk from another node. If want has more than the id, the copy matches it.
func (f *copyFinder) fetchChunk(on chain.ChainID, want data.Chunk) (Copy, bool) {
	id := want.Header.ID
	found, ok := f.fetch(on, wire.CopyRequest{Chunk: id}, func(c Copy) bool {
		h := c.Chunk.Header
		intact := h.ID == id && len(c.Bytes) == int(h.Size) && slices.Equal(store.Sums(c.Bytes), c.Chunk.Sums)
		sameHeader := want.Header == data.Header{ID: id} || want.Header == h
		return intact && sameHeader && (len(want.Sums) == 0 || slices.Equal(want.Sums, c.Chunk.Sums))
	})
	found.Chunk.Content, found.Chunk.Offset = data.ContentID{}, 0 // they are valid only on the other store
	return found, ok
}

// assembleChunk returns the bytes of a chunk, with each block from readAnyBlock.
func (f *copyFinder) assembleChunk(on chain.ChainID, c data.Chunk) ([]byte, bool) {
	b := make([]byte, c.Header.Size)
	for off := uint32(0); off < c.Header.Size; off += data.BlockSize {
		block := b[off:min(off+data.BlockSize, c.Header.Size)]
		if !f.readAnyBlock(on, c, block, off) {
			return nil, false
		}
	}
	return b, true
}

// readAnyBlock reads a block of a chunk from this node or another one. It decodes a block of a shard that this node lacks.
func (f *copyFinder) readAnyBlock(on chain.ChainID, c data.Chunk, p []byte, off uint32) bool {
	return f.readCopy(on, c, p, off) || f.decodeBlock(on, c, p, off) || f.fetchBlock(on, c, p, off)
}

// fetchBlock reads a block of a chunk from another node. It fails if the block's checksum is unknown.
func (f *copyFinder) fetchBlock(on chain.ChainID, c data.Chunk, p []byte, off uint32) bool {
	i := int(off / data.BlockSize)
	if i >= len(c.Sums) {
		return false
	}
	found, ok := f.fetch(on, wire.CopyRequest{Chunk: c.Header.ID, Offset: off, Length: uint32(len(p))}, func(found Copy) bool {
		return found.Chunk.Header == c.Header && len(found.Bytes) == len(p) && store.Sums(found.Bytes)[0] == c.Sums[i]
	})
	copy(p, found.Bytes)
	return ok
}

// fetchPayload returns the payload of a row from another node.
func (f *copyFinder) fetchPayload(on chain.ChainID, row []byte) ([]byte, bool) {
	c, ok := f.fetch(on, wire.CopyRequest{Row: row}, func(Copy) bool { return true })
	return c.Bytes, ok
}
