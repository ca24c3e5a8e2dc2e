package client

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"catena/chain"
	"catena/chain/coded"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/chain/transport"
	"catena/objectd/erasure"
)

// readCoded is Read for a coded extent. It reads each data shard that the range touches.
func (c *Client) readCoded(ctx context.Context, e tablet.Extent, p []byte, off uint32) ([]byte, error) {
	if end := uint64(e.Offset) + uint64(off) + uint64(len(p)); e.Code.Validate() != nil || end > uint64(e.Code.K)*uint64(e.ShardSize) {
		return nil, &chain.Refusal{Kind: chain.RefusedInvalid, Chain: e.Chain, Detail: "read beyond the data shards of chunk " + e.Chunk.String()}
	}
	for done := 0; done < len(p); {
		at := e.Offset + off + uint32(done)
		part := p[done:min(len(p), done+int(e.ShardSize-at%e.ShardSize))]
		b, err := c.readShard(ctx, shardRange{e: e, number: int(at / e.ShardSize), off: at % e.ShardSize, size: len(part)}, part)
		if err != nil {
			return nil, err
		}
		if &b[0] != &part[0] { // a late read may still write to p
			p = slices.Concat(p[:done], b, make([]byte, len(p)-done-len(b)))
		}
		done += len(b)
	}
	return p, nil
}

// shardRange is a range of one shard of a coded extent.
type shardRange struct {
	e      tablet.Extent
	number int
	off    uint32
	size   int
}

// readShard reads or decodes a range of a shard, with retries. The result is p or other memory, as for Read.
func (c *Client) readShard(ctx context.Context, want shardRange, p []byte) ([]byte, error) {
	// An outage belongs to the position. Reads of the group's other shards may succeed, and must not end it.
	retry, position := c.retries(false), want.e.Chain+chain.ChainID(want.number)
	for {
		d := shardRead{c: c, shardRange: want, free: p}
		b, err := d.run(ctx)
		if err == nil || isFinal(err) {
			retry.served(position)
			return b, err
		}
		if d.isGivenUp() {
			return nil, &chain.Refusal{Kind: chain.RefusedDamaged, Chain: want.e.Chain, Detail: "its coding group was given up: " + err.Error()}
		}
		isDamaged := d.gone+d.damaged > int(want.e.Code.M)
		switch {
		case isDamaged && blockRest(want.off) < want.size:
			return c.decodeBlocks(ctx, want)
		case isDamaged && !retry.retryUnreadable(ctx):
			return nil, c.errDamaged(want.e.Chain, err)
		case !isDamaged && !retry.next(ctx, position):
			return nil, retry.notDone(want.e.Chain, err)
		}
		p = d.free
	}
}

// decodeBlocks reads a range one block at a time, because the shards may be damaged in different blocks.
func (c *Client) decodeBlocks(ctx context.Context, want shardRange) ([]byte, error) {
	out := make([]byte, 0, want.size)
	for block := want; len(out) < want.size; block.off += uint32(block.size) {
		block.size = min(want.size-len(out), data.BlockSize-int(block.off%data.BlockSize))
		b, err := c.readShard(ctx, block, nil)
		if err != nil {
			return nil, err
		}
		out = append(out, b...)
	}
	return out, nil
}

// shardRead is one attempt to read a range of a shard. It asks the shard's own position first. If that is down, fails or is
// late, it reads the same range from K others.
type shardRead struct {
	c *Client
	shardRange
	m *chain.Map
	// free is the caller's memory, or nil while a read uses it.
	free []byte
	// order lists the positions that have not been asked yet.
	order []int
	// running counts the reads in progress. awaited lists the positions of those that are not late.
	running int
	awaited []int
	// results is buffered, so that a read that outlives run never blocks.
	results chan shardResult
	// shards holds the results of the other positions, and have counts them.
	shards [][]byte
	have   int
	// gone and damaged count the complete positions that lack the shard, and those whose shard is damaged.
	gone, damaged int
	last          error
}

// shardResult is a readResult from a position.
type shardResult struct {
	readResult
	number int
}

func (d *shardRead) run(ctx context.Context) ([]byte, error) {
	if d.m = d.c.node.Map(); d.m == nil {
		return nil, errNoMap()
	}
	if d.m.IsRetired(d.e.Chain) {
		return nil, &chain.Refusal{Kind: chain.RefusedGone, Chain: d.e.Chain, Detail: "the code " + d.e.Code.String() + " was retired"}
	}
	width := d.e.Code.Width()
	d.order, d.shards, d.results = d.readOrder(), make([][]byte, width), make(chan shardResult, 2*width)
	defer d.release()
	for d.askEnough(ctx); d.running > 0; d.askEnough(ctx) {
		select {
		case n := <-d.results:
			if n.number == d.number && !n.late && n.err == nil {
				return n.bytes, nil
			}
			if d.record(n); d.have == int(d.e.Code.K) {
				return d.decode()
			}
		case <-ctx.Done():
			return nil, errNotDone(d.e.Chain, ctx.Err())
		}
	}
	return nil, d.failure()
}

// isGivenUp reports whether a failed read was of a chunk from before the loss of its group, whose positions are not all back.
// Later, they witness that the chunk is gone.
func (d *shardRead) isGivenUp() bool {
	if d.m == nil {
		return false
	}
	loss := d.m.Losses.Of(d.e.Chain)
	return loss != nil && len(loss.Positions) > 0 && d.running == 0 && d.e.Generation < d.position(0).Shard.Generation
}

func (d *shardRead) position(number int) chain.Config {
	return d.m.Chains[d.e.Chain+chain.ChainID(number)]
}

// readOrder returns the positions in the order in which they are asked. Positions of equal cost are shuffled, so that they share the load.
func (d *shardRead) readOrder() []int {
	const own, complete, pending, late, absent = 0, 1, 2, 3, 4
	order := rand.Perm(d.e.Code.Width())
	costs := make([]int, len(order))
	for number := range costs {
		cfg := d.position(number)
		switch store := cfg.Tail().Store; {
		case !d.m.IsLive(store):
			costs[number] = absent
		case d.c.late.of(store).Load() > 0:
			costs[number] = late
		case number == d.number:
			costs[number] = own
		case d.m.Pending[cfg.Chain]:
			costs[number] = pending
		default:
			costs[number] = complete
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return costs[a] - costs[b] })
	return order
}

// askEnough starts reads until those that are not late can produce the result.
func (d *shardRead) askEnough(ctx context.Context) {
	for len(d.order) > 0 && !slices.Contains(d.awaited, d.number) && d.have+len(d.awaited) < int(d.e.Code.K) {
		number, results := d.order[0], d.results
		d.order, d.awaited, d.running = d.order[1:], append(d.awaited, number), d.running+1
		var b []byte
		if number == d.number {
			b, d.free = d.free, nil
		}
		if b == nil {
			b = transport.GetBuffer(d.size)
		}
		cfg := d.position(number)
		shard := tablet.Extent{Chain: d.e.Chain + chain.ChainID(number), Chunk: d.e.Chunk, Offset: d.off}
		d.c.startRead(ctx, cfg.Tail(), shard, b, func(n readResult) { results <- shardResult{n, number} })
	}
}

// record records a late read, a failed read, or the shard of another position.
func (d *shardRead) record(n shardResult) {
	d.awaited = slices.DeleteFunc(d.awaited, func(number int) bool { return number == n.number })
	if n.late {
		return
	}
	d.running--
	if n.number == d.number {
		d.free = n.bytes
	}
	switch {
	case n.err == nil:
		d.shards[n.number] = n.bytes
		d.have++
		return
	case isDamage(n.err):
		d.damaged++
	case coded.IsWitness(d.m, d.e, n.number, n.err):
		d.gone++
	}
	d.last = n.err
}

func (d *shardRead) decode() ([]byte, error) {
	p := d.free
	if p == nil {
		p = make([]byte, d.size)
	}
	if err := erasure.Decode(d.e.Code, d.shards, d.number, p); err != nil {
		return nil, &chain.Refusal{Kind: chain.RefusedInvalid, Chain: d.e.Chain, Detail: err.Error()}
	}
	return p, nil
}

func (d *shardRead) release() {
	for _, b := range d.shards {
		transport.PutBuffer(b)
	}
}

// failure returns the error of an attempt that got too few shards. An acknowledged chunk was at every position, so it is gone
// if more than M complete ones lack it.
func (d *shardRead) failure() error {
	kind := chain.RefusedNotReady
	if coded.IsGone(d.e.Code, d.gone) {
		kind = chain.RefusedGone
	}
	detail := fmt.Sprintf("only %d shards of chunk %s can be read, and the code %s needs %d: %v", d.have, d.e.Chunk, d.e.Code, d.e.Code.K, d.last)
	return &chain.Refusal{Kind: kind, Chain: d.e.Chain, Detail: detail}
}
