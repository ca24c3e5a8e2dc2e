package client

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/chain/transport"
	"catena/objectd/erasure"
)

// A coded chunk is written to all positions of one group, or not at all. There is one attempt: the caller can always store
// the chunk on a data chain instead. chain/CODING.md has the rules.

// avoidGroupFor is the time after a failed attempt during which a group gets no chunks. It is shorter than avoidFor, because
// all groups of a small cluster share the same stores.
const avoidGroupFor = 5 * time.Second

// CanCode reports whether some group of a code can take a chunk now.
func (c *Client) CanCode(code chain.Code) bool {
	_, ok := c.pickGroup(code, nil)
	return ok
}

// pickGroup returns the positions of a random group that can take a chunk, and is not in avoid.
func (c *Client) pickGroup(code chain.Code, avoid []chain.ChainID) ([]chain.Config, bool) {
	m := c.node.Map()
	if m == nil {
		return nil, false
	}
	for group := range c.targets(m, code) {
		if positions, ok := c.positions(m, group); ok && !slices.Contains(avoid, group) {
			return positions, true
		}
	}
	return nil, false
}

// positions is like Map.Positions, but also rejects a group with a recent failure.
func (c *Client) positions(m *chain.Map, group chain.ChainID) ([]chain.Config, bool) {
	positions, ok := m.Positions(group)
	ok = ok && time.Since(c.fullGroups.find(service{group, true}).last) >= avoidGroupFor
	return positions, ok && !slices.ContainsFunc(positions, func(p chain.Config) bool {
		return time.Since(c.outages.find(service{p.Chain, true}).last) < avoidGroupFor
	})
}

func errNoGroup(group chain.ChainID) error {
	return &chain.Refusal{Kind: chain.RefusedBelowMinAck, Chain: group, Detail: "a position of the coding group does not serve"}
}

// WriteCoded stores p as a coded chunk, and returns when all shards are durable. It calls admit before each frame, and the
// function that admit returns after it. After an error it discards the shards, h.ID must not be used again, and replicas may still read p.
func (c *Client) WriteCoded(ctx context.Context, code chain.Code, h data.Header, p []byte, admit func(context.Context) func()) (tablet.Extent, error) {
	endTurn := c.admitCoded(ctx, c.codedFlow, len(p))
	defer endTurn()
	positions, ok := c.pickGroup(code, avoided(ctx))
	if !ok {
		return tablet.Extent{}, errNoGroup(0)
	}
	var borrowed [][]byte
	shards, err := erasure.Encode(code, p, func(size int) []byte {
		borrowed = append(borrowed, transport.GetBuffer(size))
		return borrowed[len(borrowed)-1]
	})
	if err != nil {
		return tablet.Extent{}, &chain.Refusal{Kind: chain.RefusedInvalid, Detail: err.Error()}
	}
	h.Size = uint32(len(shards[0]))
	e := tablet.Extent{Chain: positions[0].Chain, Chunk: h.ID, Length: uint32(len(p)), Code: code, ShardSize: h.Size, Generation: positions[0].Shard.Generation}
	var arrived atomic.Int32
	noteArrival := func() {
		if int(arrived.Add(1)) == len(positions) {
			endTurn()
		}
	}
	err = eachPosition(ctx, positions, func(ctx context.Context, cfg chain.Config) error {
		return c.writeShard(ctx, cfg, h, shards[cfg.Shard.Number], admit, noteArrival)
	})
	if chain.IsRefusal(err, chain.RefusedFull) { // otherwise the caller's few attempts could all miss the groups with room
		c.fullGroups.failed(service{e.Chain, true}, time.Now())
	}
	if err != nil {
		c.Discard(ctx, []tablet.Extent{e})
		return tablet.Extent{}, err
	}
	for _, b := range borrowed {
		transport.PutBuffer(b)
	}
	return e, nil
}

// eachPosition calls f for all positions in parallel. It returns the first error, which cancels the other calls.
func eachPosition(ctx context.Context, positions []chain.Config, f func(context.Context, chain.Config) error) error {
	calls, ctx := errgroup.WithContext(ctx)
	for _, cfg := range positions {
		calls.Go(func() error { return f(ctx, cfg) })
	}
	return calls.Wait()
}

func (c *Client) writeShard(ctx context.Context, cfg chain.Config, h data.Header, shard []byte, admit func(context.Context) func(), noteArrival func()) error {
	if c.canPut(cfg, len(shard)) {
		release := admit(ctx)
		release() // the call includes two syncs, for which others must not wait
		return c.put(ctx, cfg, h, shard)
	}
	endTurn := func() {}
	if to := cfg.Head().Store; len(shard) >= longShard && c.node.IsLocal(to) {
		endTurn = c.shardTurns.await(ctx, to)
	}
	defer endTurn()
	w, err := c.open(ctx, cfg, h)
	if err != nil {
		return err
	}
	defer w.Abort()
	for frame := range slices.Chunk(shard, chain.MaxFrame) {
		release := admit(ctx)
		err := w.Write(ctx, frame)
		if release(); err != nil {
			return err
		}
	}
	endTurn()
	noteArrival()
	_, err = w.Seal(ctx)
	return err
}

// CanClone reports whether an extent can be cloned now. A coded one needs all positions of its group.
func (c *Client) CanClone(e tablet.Extent) bool {
	if e.Code.IsZero() {
		return true
	}
	_, ok := c.positions(c.node.Map(), e.Chain)
	return ok
}

// cloneCoded clones the whole shard at each position. A position may lack its shard although the chunk can be read, so only
// a read can tell that the chunk is gone.
func (c *Client) cloneCoded(ctx context.Context, e tablet.Extent, h data.Header) (tablet.Extent, error) {
	positions, ok := c.positions(c.node.Map(), e.Chain)
	if !ok {
		return tablet.Extent{}, errNoGroup(e.Chain)
	}
	h.Size = e.ShardSize
	err := eachPosition(ctx, positions, func(ctx context.Context, cfg chain.Config) error {
		return c.clone(ctx, cfg, tablet.Extent{Chain: cfg.Chain, Chunk: e.Chunk}, h)
	})
	e.Chunk, e.Generation = h.ID, positions[0].Shard.Generation
	if err != nil {
		c.Discard(ctx, []tablet.Extent{e})
		return tablet.Extent{}, &chain.Refusal{Kind: chain.RefusedBelowMinAck, Chain: e.Chain, Detail: err.Error()}
	}
	for _, cfg := range positions {
		c.outages.served(service{cfg.Chain, true})
	}
	return e, nil
}
