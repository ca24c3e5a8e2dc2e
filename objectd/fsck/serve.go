package fsck

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/objectd/erasure"
	"catena/objectd/store"
)

// pageBytes is a soft limit on the bytes that one request reads to verify payloads or chunks.
const pageBytes = 32 << 20

func (q *Request) limit() int { return min(max(q.Limit, 1), maxLimit) }

// ServeRows answers a request from a snapshot of an index replica.
func ServeRows(ctx context.Context, rd *store.Reader, q *Request) (reply Reply, err error) {
	switch q.Op {
	case OpDigest, OpRows:
		reply.Page, err = readPage(rd, q)
	case OpAudit:
		err = rd.WithOrdered(func(ordered store.OrderedReader) (err error) {
			reply.Audit, err = tablet.Audit(cancelableReader{ordered, ctx}, &q.Tablet, q.Rows.From, q.limit())
			return err
		})
	case OpClaims:
		reply.Claims, err = readClaims(cancelableReader{rd, ctx}, q.Chunks)
	default:
		err = fmt.Errorf("unknown operation %q for an index replica", q.Op)
	}
	return reply, err
}

// cancelableReader aborts a scan when ctx is canceled, because it may cover a whole tablet.
type cancelableReader struct {
	tablet.Reader
	ctx context.Context
}

// Scan implements tablet.Reader.
func (r cancelableReader) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	err := r.Reader.Scan(from, to, func(key, value []byte) bool { return r.ctx.Err() == nil && fn(key, value) })
	return errors.Join(err, r.ctx.Err())
}

func readPage(rd *store.Reader, q *Request) (p RowPage, err error) {
	p.Seq = rd.Applied().Seq
	var addErr error
	for _, s := range tablet.SpansWithin(&q.Tablet, q.Rows) {
		err = rd.ScanSums(s.From, s.To, func(row store.RowSum) bool {
			row.Key = bytes.Clone(row.Key)
			if p.Count >= int64(q.limit()) || p.Bytes >= pageBytes {
				p.Next = row.Key
				return false
			}
			addErr = p.add(rd, q, row)
			return addErr == nil
		})
		if err = errors.Join(err, addErr); err != nil || p.Next != nil {
			break
		}
	}
	return p, err
}

func (p *RowPage) add(rd *store.Reader, q *Request, row store.RowSum) error {
	p.Count++
	p.Bytes += int64(row.Size)
	p.Digest = hashOf(p.Digest, xxhash.Sum64(row.Key), row.Sum)
	if q.Op == OpRows {
		p.Rows = append(p.Rows, row)
	}
	if !q.Verify || row.Payload == 0 {
		return nil
	}
	p.Bytes += int64(row.Payload)
	_, _, err := rd.Payload(row.Key) // uses the page cache; Store.CheckRow would leave the snapshot, and may write
	if isCopyDamaged(err) {
		p.Damaged, err = append(p.Damaged, row.Key), nil
	}
	return err
}

// isCopyDamaged reports whether err means a damaged copy rather than a failed store.
func isCopyDamaged(err error) bool {
	return errors.Is(err, store.ErrDamaged) && !errors.Is(err, store.ErrFailed)
}

func hashOf(values ...uint64) uint64 {
	b := make([]byte, 0, 32)
	for _, v := range values {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return xxhash.Sum64(b)
}

// readClaims reads the rows of an owner once for all its consecutive chunks.
func readClaims(rd tablet.Reader, chunks []Chunk) (all []tablet.Claim, err error) {
	for len(chunks) > 0 {
		var ids []chain.ChunkID
		owner := chunks[0].Owner
		for ; len(chunks) > 0 && bytes.Equal(chunks[0].Owner, owner); chunks = chunks[1:] {
			ids = append(ids, chunks[0].ID)
		}
		claims, err := tablet.Claims(rd, owner, ids)
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			all = append(all, claims[id])
		}
	}
	return all, nil
}

// ServeChunks answers a request from a data replica.
func ServeChunks(ctx context.Context, st *store.Store, k store.Key, q *Request) (reply Reply, err error) {
	switch q.Op {
	case OpList:
		var chunks []data.Chunk
		chunks, reply.More, err = st.List(k, q.After, q.limit())
		for i := range chunks {
			reply.Copies = append(reply.Copies, describeCopy(&chunks[i]))
		}
	case OpCopies:
		reply.Copies, err = readCopies(ctx, st, k, q)
	default:
		err = fmt.Errorf("unknown operation %q for a data replica", q.Op)
	}
	return reply, err
}

func readCopies(ctx context.Context, st *store.Store, k store.Key, q *Request) ([]Copy, error) {
	copies := make([]Copy, len(q.Chunks))
	for i, c := range q.Chunks {
		info, err := st.Chunk(k, c.ID)
		var shard Copy
		switch {
		case err != nil:
		case q.Shards && (q.Verify || st.IsDamaged(k, c.ID)):
			shard, err = readShard(st, k, &info.Header)
		case q.Verify:
			_, err = st.CheckChunk(k, c.ID, true)
		}
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err == nil || isCopyDamaged(err):
			copies[i] = describeCopy(&info.Chunk)
			copies[i].Damaged = err != nil || st.IsDamaged(k, c.ID)
			copies[i].BadBlocks, copies[i].Signature = shard.BadBlocks, shard.Signature
		case !errors.Is(err, store.ErrGone):
			return nil, err
		}
	}
	return copies, nil
}

// readShard reads a shard from the disk, and returns its Signature, or its BadBlocks and their error.
func readShard(st *store.Store, k store.Key, h *data.Header) (shard Copy, damage error) {
	b := make([]byte, h.Size)
	if damage = st.ReadChunkDirect(k, h.ID, b, 0); damage == nil {
		return Copy{Signature: erasure.Signature(b)}, nil
	}
	for block := range data.Blocks(h.Size) {
		off := block * data.BlockSize
		switch err := st.ReadChunkDirect(k, h.ID, b[off:min(off+data.BlockSize, len(b))], uint32(off)); {
		case isCopyDamaged(err):
			shard.BadBlocks = append(shard.BadBlocks, block)
		case err != nil:
			return Copy{}, err
		}
	}
	return shard, damage
}

func describeCopy(c *data.Chunk) Copy {
	h := &c.Header
	owner := chain.OwnerKey(h.Bucket, h.Key)
	sum := hashOf(xxhash.Sum64(owner), uint64(h.Size), uint64(h.Stamp))
	for _, block := range c.Sums {
		sum = hashOf(sum, uint64(block))
	}
	return Copy{Chunk: Chunk{h.ID, owner}, Size: h.Size, Stamp: h.Stamp, Sum: sum}
}
