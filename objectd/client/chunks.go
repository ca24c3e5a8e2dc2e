package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
)

// sumBlock is the number of bytes that one checksum of a chunk covers.
const sumBlock = 64 << 10

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Writer writes one chunk. It is not safe for concurrent use.
type Writer struct {
	c      *Client
	chain  chain.ChainID
	head   chain.ReplicaID
	header data.Header
	// off is the number of bytes written. sums holds the checksums of the blocks up to off, and
	// part the length of an incomplete last block.
	off    uint32
	sums   data.Sums
	part   uint32
	sealed bool
}

// Create opens a chunk on a random data chain. It uses a chain in avoid, or one that has recently
// failed, only if there is no other. If a chain refuses the chunk, Create tries another one, with
// backoff until the context ends. The error is a *chain.Refusal. It is RefusedFull if all writable
// chains are full, and then names no chain.
func (c *Client) Create(ctx context.Context, h data.Header, avoid []chain.ChainID) (*Writer, error) {
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	retry := c.retries(true)
	tried := slices.Clone(avoid)
	full := avoided(ctx)
	for {
		cfg, err := c.pick(tried, full)
		if err == nil {
			var w *Writer
			if w, err = c.open(ctx, cfg, h); err == nil {
				retry.served(anyChain)
				return w, nil
			}
			if chain.IsRefusal(err, chain.RefusedInvalid) && slices.Contains(tried[len(avoid):], cfg.Chain) {
				// The chain still knows the id from an open that it had to give up. A new id may succeed.
				return nil, &chain.Refusal{Kind: chain.RefusedNotReady, Chain: cfg.Chain, Detail: err.Error()}
			}
			if retry.isCutOff(anyChain) {
				return nil, &chain.Refusal{Kind: chain.RefusedDown, Chain: cfg.Chain, Detail: err.Error()}
			}
			// If the outcome is unknown, the chunk may be open, so its id must not be used
			// on another chain.
			var r *chain.Refusal
			if !errors.As(err, &r) || r.Kind == chain.RefusedUnknown || r.Kind == chain.RefusedInvalid {
				return nil, errNotDone(cfg.Chain, err)
			}
			tried = append(tried, cfg.Chain)
			if r.Kind == chain.RefusedFull {
				full = append(full, cfg.Chain)
				continue // try another chain immediately
			}
		} else if isFinal(err) {
			return nil, err
		}
		if !retry.next(ctx, anyChain) {
			return nil, retry.notDone(cfg.Chain, err)
		}
	}
}

// open makes one attempt to open a chunk. If the outcome is unknown, open aborts the chunk,
// because the head may still reserve space for it.
func (c *Client) open(ctx context.Context, cfg chain.Config, h data.Header) (*Writer, error) {
	ctx, cancel := context.WithTimeout(ctx, c.patience())
	defer cancel()
	if on := (service{cfg.Chain, true}); c.outages.find(on) != (outage{}) {
		c.outages.failed(on, time.Now()) // others avoid the chain until it has served this chunk
	}
	err := c.try(ctx, cfg.Chain, func() error { return c.node.OpenChunk(ctx, cfg.Chain, cfg.Head(), cfg.Epoch, h) })
	if err == nil {
		return &Writer{c: c, chain: cfg.Chain, head: cfg.Head(), header: h}, nil
	}
	if !chain.NoEffect(err) {
		c.node.AbortChunk(ctx, cfg.Chain, cfg.Head(), h.ID)
	}
	return nil, err
}

// pick returns a random writable data chain that is not full. It prefers chains that are not in
// tried, and among them those that have not recently failed.
func (c *Client) pick(tried, full []chain.ChainID) (chain.Config, error) {
	m := c.node.Map()
	if m == nil {
		return chain.Config{}, errNoMap()
	}
	var untried, writable chain.ChainID
	noSpace := false
	for id := range c.targets(m, chain.Code{}) {
		cfg := m.Chains[id]
		if !cfg.Writable() || m.Pending[cfg.Chain] {
			continue
		}
		if slices.Contains(full, cfg.Chain) {
			noSpace = true
			continue
		}
		writable = cmp.Or(writable, id)
		if slices.Contains(tried, cfg.Chain) {
			continue
		}
		untried = cmp.Or(untried, id)
		if time.Since(c.outages.find(service{cfg.Chain, true}).last) >= avoidFor && !c.cuts.isCutOff(service{cfg.Chain, true}) {
			return cfg, nil
		}
	}
	if best := cmp.Or(untried, writable); best != 0 {
		return m.Chains[best], nil
	}
	if noSpace {
		return chain.Config{}, &chain.Refusal{Kind: chain.RefusedFull, Detail: "all writable data chains are full"}
	}
	return chain.Config{}, &chain.Refusal{Kind: chain.RefusedBelowMinAck, Detail: "no data chain is writable"}
}

// Chain returns the chain of the chunk.
func (w *Writer) Chain() chain.ChainID { return w.chain }

// Write writes the next bytes, at most chain.MaxFrame. It returns when the head has accepted
// the frame. The caller may modify p only after Seal has succeeded.
func (w *Writer) Write(ctx context.Context, p []byte) error {
	ctx, cancel := w.c.withDeadline(ctx)
	defer cancel()
	w.sum(p)
	err := w.c.try(ctx, w.chain, func() error { return w.send(ctx, p) })
	w.off += uint32(len(p))
	return err
}

// send sends a frame until the head accepts it.
func (w *Writer) send(ctx context.Context, p []byte) error {
	var wait backoff
	for {
		err := w.c.node.WriteChunk(ctx, w.chain, w.head, w.header.ID, w.off, p)
		// RefusedBusy means that the frame was not accepted but the chunk is still open.
		if !chain.IsRefusal(err, chain.RefusedBusy) || !wait.wait(ctx) {
			return err
		}
	}
}

// sum updates the checksums with the next bytes.
func (w *Writer) sum(p []byte) {
	for len(p) > 0 {
		if w.part == 0 {
			w.sums = append(w.sums, 0)
		}
		n := min(uint32(len(p)), sumBlock-w.part)
		i := len(w.sums) - 1
		w.sums[i] = crc32.Update(w.sums[i], castagnoli, p[:n])
		w.part = (w.part + n) % sumBlock
		p = p[n:]
	}
}

// Seal completes the chunk and waits until it is durable on every replica. After an error the
// state of the chunk is unknown, and its id must not be reused.
func (w *Writer) Seal(ctx context.Context) (tablet.Extent, error) {
	ctx, cancel := w.c.withDeadline(ctx)
	defer cancel()
	err := w.c.try(ctx, w.chain, func() error { return w.c.node.SealChunk(ctx, w.chain, w.head, w.header.ID, w.sums) })
	if err != nil {
		return tablet.Extent{}, err
	}
	w.c.outages.served(service{w.chain, true})
	w.sealed = true
	return tablet.Extent{Chain: w.chain, Chunk: w.header.ID, Length: w.header.Size}, nil
}

// Abort discards the chunk unless it is sealed.
func (w *Writer) Abort() {
	if !w.sealed {
		w.c.node.AbortChunk(context.Background(), w.chain, w.head, w.header.ID)
	}
}

// Clone creates a chunk with header h that shares the content of e, on the same chain. It
// returns when the chunk is durable on every replica. If the chain refuses, Clone retries with
// backoff until the context ends. If the error is RefusedUnknown or RefusedDown, the chunk may
// exist, so its id must not be reused. For a coded extent, Clone makes one attempt, and its error is RefusedBelowMinAck.
func (c *Client) Clone(ctx context.Context, e tablet.Extent, h data.Header) (tablet.Extent, error) {
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	if !e.Code.IsZero() {
		return c.cloneCoded(ctx, e, h)
	}
	retry := c.retries(true)
	for {
		cfg, err := c.configOf(e.Chain)
		if err == nil {
			err = c.clone(ctx, cfg, e, h)
		}
		if err == nil {
			retry.served(e.Chain)
			return tablet.Extent{Chain: e.Chain, Chunk: h.ID, Length: h.Size}, nil
		}
		// If the outcome is unknown, the clone may exist, so its id must not be sent again.
		if !chain.NoEffect(err) {
			if c.outages.find(service{e.Chain, true}).down || retry.isCutOff(e.Chain) {
				return tablet.Extent{}, &chain.Refusal{Kind: chain.RefusedDown, Chain: e.Chain, Detail: fmt.Sprint(err)}
			}
			return tablet.Extent{}, errUnknown(e.Chain, err)
		}
		if isDamage(err) {
			return tablet.Extent{}, c.errDamaged(e.Chain, err)
		}
		if isFinal(err) {
			return tablet.Extent{}, err
		}
		if !retry.next(ctx, e.Chain) {
			return tablet.Extent{}, retry.notDone(e.Chain, err)
		}
	}
}

// clone makes one attempt to clone a chunk. If the chain is down, a short one shows whether it serves again.
//
// It waits for the answer even after a cancellation. Otherwise the caller's removal of the clone could overtake it.
func (c *Client) clone(ctx context.Context, cfg chain.Config, e tablet.Extent, h data.Header) error {
	ctx, stop := delayCancel(ctx, c.tryFor)
	defer stop()
	if c.outages.find(service{e.Chain, true}).down {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.tryFor)
		defer cancel()
	}
	return c.try(ctx, e.Chain, func() error {
		return c.node.CloneChunk(ctx, e.Chain, cfg.Head(), cfg.Epoch, h, e.Chunk, e.Offset)
	})
}

// delayCancel returns a context with the deadline of parent. If parent is canceled, it ends only after the delay.
func delayCancel(parent context.Context, delay time.Duration) (context.Context, context.CancelFunc) {
	deadline, _ := parent.Deadline() // withDeadline has set one
	ctx, cancel := context.WithDeadline(context.WithoutCancel(parent), deadline)
	stop := context.AfterFunc(parent, func() { time.AfterFunc(delay, cancel) })
	return ctx, func() { stop(); cancel() }
}

// Remove removes chunks from a chain and returns when that is durable on every replica. Ids
// that do not exist are ignored, and so is a retired chain, whose stores delete all its chunks.
func (c *Client) Remove(ctx context.Context, on chain.ChainID, ids []chain.ChunkID) error {
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	retry := c.retries(true)
	for {
		if c.node.Map().IsRetired(on) {
			return nil
		}
		cfg, err := c.configOf(on)
		if err == nil && cfg.Kind == chain.KindCoded && !c.node.Map().IsLive(cfg.Head().Store) { // no failover will follow
			return &chain.Refusal{Kind: chain.RefusedDown, Chain: on, Detail: "the store of this position is absent"}
		}
		if err == nil {
			err = c.node.RemoveChunks(ctx, on, cfg.Head(), ids)
		}
		if err == nil || isFinal(err) {
			retry.served(on)
			return err
		}
		if !retry.next(ctx, on) {
			return retry.notDone(on, err)
		}
	}
}
