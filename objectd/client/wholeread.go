package client

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/erasure"
)

// A reader that needs a whole chunk reads K shards in any case, so it may choose them. It prefers those of its own process, parity
// included, because decoding takes far less CPU time than a link. All K disks work at once, and none reads a byte that is not needed.

const (
	// maxLinkRead is the most that a whole read asks of another node at once. A longer reply would hold up the other messages of its link.
	maxLinkRead = 1 << 20
	// pauseWholeReadsFor is how long readers avoid large whole reads after a late one. These keep K times as many reads in
	// flight, which on a slow link or an overloaded disk would make more of them late.
	pauseWholeReadsFor = time.Minute
)

// wholeReads is the state that the whole reads of a client share.
type wholeReads struct {
	// flow admits the large ones as fast as they arrive, so that a slow link does not make them late.
	flow *codedFlow
	// lastLate is nil until one of them was late.
	lastLate atomic.Pointer[time.Time]
}

// PrefersWhole reports whether ReadWhole is worth the memory of a large chunk. It is not if this process has all data shards: no link is
// saved then, and short pieces stay in the CPU's cache.
func (c *Client) PrefersWhole(e tablet.Extent) bool {
	m, late := c.node.Map(), c.whole.lastLate.Load()
	if m == nil || late != nil && time.Since(*late) < pauseWholeReadsFor {
		return false
	}
	for number := range chain.ChainID(e.Code.K) {
		cfg := m.Chains[e.Chain+number]
		if !c.node.IsLocal(cfg.Tail().Store) || !c.isReady(m, &cfg) {
			return true
		}
	}
	return false
}

// isReady reports whether a position is likely to answer a read with its shard, and in time.
func (c *Client) isReady(m *chain.Map, position *chain.Config) bool {
	store := position.Tail().Store
	return m.IsLive(store) && !m.Pending[position.Chain] && c.late.of(store).Load() == 0
}

// ReadWhole reads all data shards of a coded extent's chunk, with their padding. p must have their size. The result and the errors are those of Read.
func (c *Client) ReadWhole(ctx context.Context, e tablet.Extent, p []byte) ([]byte, error) {
	if e.Code.Validate() != nil || len(p) == 0 || len(p) != int(e.Code.K)*int(e.ShardSize) {
		return nil, &chain.Refusal{Kind: chain.RefusedInvalid, Chain: e.Chain, Detail: "the buffer does not fit the data shards of chunk " + e.Chunk.String()}
	}
	endTurn := func() {}
	if len(p) > maxLinkRead {
		endTurn = c.admitCoded(ctx, c.whole.flow, len(p))
	}
	defer endTurn()
	if err := ctx.Err(); err != nil {
		return nil, errNotDone(e.Chain, err)
	}
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	e.Offset = 0
	w := wholeRead{c: c, m: c.node.Map(), e: e, p: p}
	if !w.start(ctx) {
		endTurn() // retries must not hold up the reads of other groups
		return c.readCoded(ctx, e, p, 0)
	}
	if err := w.wait(ctx); err != nil {
		return nil, err
	}
	endTurn()
	if slices.ContainsFunc(w.parts, func(part wholePart) bool { return part.done < e.ShardSize }) {
		return w.complete(ctx)
	}
	if err := erasure.DecodeInPlace(e.Code, p, w.numbers); err != nil {
		return nil, &chain.Refusal{Kind: chain.RefusedInvalid, Chain: e.Chain, Detail: err.Error()}
	}
	return p, nil
}

// chooseShards returns the shard to read for each data shard: itself, or a parity shard. It returns false if fewer than K positions are ready.
//
// The disks of a gateway that serves all clients would get more than their share of the reads. So a local parity shard replaces a
// remote data shard only if its store is no busier. Where disks are the limit, their queues then stay even. For a large chunk, it also
// replaces a local data shard whose store is busier, so that the next chunk of a stream comes from other disks.
func (c *Client) chooseShards(m *chain.Map, e tablet.Extent) (numbers []int, ok bool) {
	if m == nil {
		return nil, false
	}
	type candidate struct {
		number int
		load   int64
	}
	var localData, remoteData, localParity, remoteParity []candidate
	var lacking []int
	for number := range e.Code.Width() {
		cfg := m.Chains[e.Chain+chain.ChainID(number)]
		store := cfg.Tail().Store
		isData, isLocal := number < int(e.Code.K), c.node.IsLocal(store)
		shard := candidate{number: number, load: c.running.of(store).Load()}
		if isData {
			numbers = append(numbers, number)
		}
		switch isReady := c.isReady(m, &cfg); {
		case !isReady && isData:
			lacking = append(lacking, number)
		case !isReady:
		case isData && isLocal:
			localData = append(localData, shard)
		case isData:
			remoteData = append(remoteData, shard)
		case isLocal:
			localParity = append(localParity, shard)
		default:
			remoteParity = append(remoteParity, shard)
		}
	}
	// Among equals the choice is fixed, so that repeated reads find their shards in the page cache.
	busiestFirst := func(a, b candidate) int { return int(b.load - a.load) }
	isLarge := int(e.Code.K)*int(e.ShardSize) > maxLinkRead
	if isLarge {
		slices.SortStableFunc(localParity, func(a, b candidate) int { return busiestFirst(b, a) })
	}
	parity := slices.Concat(localParity, remoteParity)
	if len(lacking) > len(parity) {
		return nil, false
	}
	for i, number := range lacking {
		numbers[number] = parity[i].number
	}
	slices.SortStableFunc(remoteData, busiestFirst)
	slices.SortStableFunc(localData, busiestFirst)
	for _, spare := range localParity[min(len(lacking), len(localParity)):] {
		switch {
		case len(remoteData) > 0 && spare.load <= remoteData[0].load:
			numbers[remoteData[0].number], remoteData = spare.number, remoteData[1:]
		case isLarge && len(localData) > 0 && spare.load < localData[0].load:
			numbers[localData[0].number], localData = spare.number, localData[1:]
		}
	}
	return numbers, true
}

// wholeRead is one attempt to read K chosen shards. Part j of p gets the shard numbers[j].
type wholeRead struct {
	c       *Client
	m       *chain.Map
	e       tablet.Extent
	p       []byte
	numbers []int
	parts   []wholePart
	// results is buffered, so that a read that outlives wait never blocks. Their numbers are those of parts.
	results chan shardResult
}

// wholePart is the progress of one part.
type wholePart struct {
	// done is the number of verified bytes.
	done uint32
	// hasEnded is set once the part is complete, has failed or is late. A late read may still write to p.
	hasEnded, isLate bool
}

func (w *wholeRead) position(part int) chain.Config {
	return w.m.Chains[w.e.Chain+chain.ChainID(w.numbers[part])]
}

// start chooses the shards, and asks for them. It returns false if too few positions are ready.
func (w *wholeRead) start(ctx context.Context) (ok bool) {
	if len(w.p) > maxLinkRead {
		w.c.choosing.Lock()
		defer w.c.choosing.Unlock()
	}
	if w.numbers, ok = w.c.chooseShards(w.m, w.e); !ok {
		return false
	}
	w.parts, w.results = make([]wholePart, len(w.numbers)), make(chan shardResult, 3*len(w.numbers))
	for j := range w.parts {
		w.ask(ctx, j)
	}
	return true
}

// wait reads until each part has ended. It fails only if ctx ends.
func (w *wholeRead) wait(ctx context.Context) error {
	for slices.ContainsFunc(w.parts, func(part wholePart) bool { return !part.hasEnded }) {
		select {
		case n := <-w.results:
			w.record(ctx, n)
		case <-ctx.Done():
			return errNotDone(w.e.Chain, ctx.Err())
		}
	}
	return nil
}

// ask starts the next read of a part. A local shard takes one read, and so one seek.
func (w *wholeRead) ask(ctx context.Context, j int) {
	cfg, done, results := w.position(j), w.parts[j].done, w.results
	b := w.memoryOf(j)[done:]
	if !w.c.node.IsLocal(cfg.Tail().Store) {
		b = b[:min(len(b), maxLinkRead)]
	}
	shard := tablet.Extent{Chain: cfg.Chain, Chunk: w.e.Chunk, Offset: done}
	w.c.startRead(ctx, cfg.Tail(), shard, b, func(n readResult) { results <- shardResult{n, j} })
}

func (w *wholeRead) memoryOf(j int) []byte {
	size := int(w.e.ShardSize)
	return w.p[j*size : (j+1)*size]
}

// record records the result of a read, and starts the next one of its part.
func (w *wholeRead) record(ctx context.Context, n shardResult) {
	switch part := &w.parts[n.number]; {
	case part.hasEnded:
	case n.late:
		now := time.Now()
		w.c.whole.lastLate.Store(&now)
		part.hasEnded, part.isLate = true, true
	case n.err != nil:
		part.hasEnded = true
	default:
		part.done += uint32(len(n.bytes))
		part.hasEnded = part.done == w.e.ShardSize
		if part.hasEnded {
			w.c.outages.served(service{w.position(n.number).Chain, false})
		} else {
			w.ask(ctx, n.number)
		}
	}
}

// complete finishes a read that has not got all its shards. It keeps the bytes of data shards, and gets the others as for any range.
// So retries, damage and the proof that a chunk is gone have a single implementation.
func (w *wholeRead) complete(ctx context.Context) ([]byte, error) {
	p, size := w.p, int(w.e.ShardSize)
	if slices.ContainsFunc(w.parts, func(part wholePart) bool { return part.isLate }) {
		p = make([]byte, len(p))
	}
	kept := make([]int, len(w.parts))
	for j, part := range w.parts {
		if w.numbers[j] == j {
			kept[j] = copy(p[j*size:], w.memoryOf(j)[:part.done])
		}
	}
	for j := range w.parts {
		for at, end := j*size+kept[j], (j+1)*size; at < end; at += maxLinkRead {
			rest := p[at:min(at+maxLinkRead, end)]
			b, err := w.c.readCoded(ctx, w.e, rest, uint32(at))
			if err != nil {
				return nil, err
			}
			if &b[0] != &rest[0] { // a late read may still write to rest
				p = slices.Concat(p[:at], b, p[at+len(b):])
			}
		}
	}
	return p, nil
}
