package objectd

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/wire"
	"catena/objectd/erasure"
	"catena/objectd/internal/sched"
	"catena/objectd/store"

	"golang.org/x/sync/errgroup"
)

// An orderedPass restores shards in batches. Each source reads its part of a batch in one turn. The target gives the shards
// consecutive places, and seals them together, so that they share their syncs.

const (
	// batchesInFlight lets one batch be written while the previous one is synced.
	batchesInFlight = 2
	// maxOpenShards limits the shards of a position in a batch, so that those in flight stay within data.Config.MaxOpen.
	maxOpenShards = 256 / batchesInFlight
	// batchTime is about the longest time between two batches. It keeps them small under a cap, or behind a slow link.
	batchTime = time.Second
)

var errUnreadable = errors.New("the store can read none of the shards")

// shardBatch has shards that are restored together.
type shardBatch struct {
	shards, clones []listedShard
	// stripes has the shards that were read for each of shards, by their numbers.
	stripes [][][]byte
	// bytes is the size of shards, and stripeBytes that of stripes.
	bytes, stripeBytes int
}

// batchSteps has channels that are closed once the shards of a batch have their places, and once they are durable.
type batchSteps struct{ placed, written chan struct{} }

// restore begins to restore shards. Unless isLast is set, it returns the last ones, which do not fill a batch.
func (p *orderedPass) restore(shards []listedShard, isLast bool) (rest []listedShard, err error) {
	for len(shards) > 0 && !p.isFull.Load() {
		b, n := p.nextBatch(shards)
		if n == len(shards) && !isLast {
			return shards, nil
		}
		shards = shards[n:]
		if err := p.check(); err != nil {
			return nil, err
		}
		if err := p.finder.stripes.Acquire(p.background, int64(b.stripeBytes)); err != nil {
			return nil, err
		}
		if err := p.read(b); err != nil {
			p.finder.stripes.Release(int64(b.stripeBytes))
			return nil, err
		}
		p.beginWrite(b)
		p.resize()
	}
	return nil, nil
}

// nextBatch returns a batch for the first n shards. The passes of a node divide maxStripeBytes.
func (p *orderedPass) nextBatch(shards []listedShard) (b *shardBatch, n int) {
	b, open := &shardBatch{}, map[*shardPass]int{}
	maxBytes, maxStripes := min(p.batchBytes, p.disk.sched.BatchSize()), maxStripeBytes/int(p.finder.passes.Load())
	for n, shard := range shards {
		size, k := int(shard.header.Size), len(p.sources[shard.of])
		switch {
		case n > 0 && (b.bytes+size > maxBytes || b.stripeBytes+k*size > maxStripes || open[shard.of] == maxOpenShards):
			return b, n
		case shard.of.member.removals.has(shard.header.ID):
			continue
		case shard.original != nil:
			b.clones = append(b.clones, shard)
		default:
			b.shards, b.bytes, b.stripeBytes = append(b.shards, shard), b.bytes+size, b.stripeBytes+k*size
		}
		open[shard.of]++
	}
	return b, len(shards)
}

// resize adapts the size of the next batch to the time that the last one has taken.
func (p *orderedPass) resize() {
	switch took := time.Since(p.lastRead); {
	case took < batchTime/2:
		p.batchBytes = min(2*p.batchBytes, sched.MaxBatch)
	case took > batchTime:
		p.batchBytes = max(p.batchBytes/2, sched.SeekCost)
	}
	p.lastRead = time.Now()
}

func (p *orderedPass) urgency() sched.Urgency {
	u := sched.Move
	for _, s := range p.positions {
		u = min(u, s.urgency())
	}
	return u
}

// read fills the stripes of a batch. A shard that its source cannot read stays nil.
func (p *orderedPass) read(b *shardBatch) error {
	chunks, into := map[*sourceList][]wire.OrderedChunk{}, map[*sourceList][]*[]byte{}
	for _, shard := range b.shards {
		c := shard.of.config
		stripe := make([][]byte, c.Shard.Code.Width())
		b.stripes = append(b.stripes, stripe)
		for _, source := range p.sources[shard.of] {
			l := p.lists[source.member.Store]
			chunks[l] = append(chunks[l], wire.OrderedChunk{Chain: source.position, Header: shard.header})
			into[l] = append(into[l], &stripe[source.position-c.Group()])
		}
	}
	return p.onEach(slices.Collect(maps.Keys(chunks)), func(ctx context.Context, l *sourceList) error {
		contents, err := l.read(ctx, chunks[l], uint8(p.urgency()))
		for i, content := range contents {
			*into[l][i] = content
		}
		if err == nil && len(contents) >= maxDecoding && !slices.ContainsFunc(contents, func(b []byte) bool { return b != nil }) {
			return errUnreadable
		}
		return err
	})
}

// beginWrite waits until few enough batches are in flight, and then restores this one in the background.
func (p *orderedPass) beginWrite(b *shardBatch) {
	previous := p.last
	p.last = batchSteps{make(chan struct{}), make(chan struct{})}
	steps := p.last
	p.writes.Go(func() error {
		defer close(steps.written)
		shards := p.decode(b)
		<-previous.placed
		p.write(shards, b.bytes, steps.placed)
		<-previous.written // The original of a clone may be in an earlier batch.
		p.clone(b.clones)
		return nil
	})
}

// decodedShard is a shard with its content.
type decodedShard struct {
	listedShard
	bytes []byte
	sums  data.Sums
}

// decode returns the shards whose stripes are complete. It frees the stripes.
func (p *orderedPass) decode(b *shardBatch) []decodedShard {
	defer p.finder.stripes.Release(int64(b.stripeBytes))
	decoded := make([]decodedShard, len(b.shards))
	var decoding sync.WaitGroup
	for i, shard := range b.shards {
		decoding.Go(func() {
			own, bytes := shard.of.config.Shard, make([]byte, shard.header.Size)
			if erasure.Decode(own.Code, b.stripes[i], int(own.Number), bytes) == nil {
				decoded[i] = decodedShard{shard, bytes, store.Sums(bytes)}
			}
		})
	}
	decoding.Wait()
	b.stripes = nil
	return slices.DeleteFunc(decoded, func(d decodedShard) bool { return d.bytes == nil })
}

// write writes the shards one after the other, closes placed, and then seals them.
func (p *orderedPass) write(shards []decodedShard, bytes int, placed chan struct{}) {
	end, ok := p.disk.sched.Write(p.stop, p.urgency, bytes)
	defer end()
	var seals sync.WaitGroup
	defer seals.Wait()
	defer close(placed)
	if !ok {
		return
	}
	for _, shard := range shards {
		if err := shard.of.place(shard.header, shard.bytes); err != nil {
			p.note(shard.of, err)
			continue
		}
		shard.of.member.countCopied(len(shard.bytes))
		seals.Go(func() {
			<-placed
			p.note(shard.of, shard.of.seal(shard.header, shard.sums))
		})
	}
}

// clone creates the shards that K siblings share with their originals.
func (p *orderedPass) clone(shards []listedShard) {
	var cloning errgroup.Group
	cloning.SetLimit(maxDecoding)
	for _, shard := range shards {
		cloning.Go(func() error {
			if s, content := shard.of, shard.of.contentOf(shard.header); content != "" && content == s.contentOf(*shard.original) {
				p.note(s, s.clone(shard.header, shard.original.ID))
			}
			return nil
		})
	}
	_ = cloning.Wait() // note has the errors
}

// note records the result for a shard. The comparison tries a failed one again, and reports it.
func (p *orderedPass) note(of *shardPass, err error) {
	if err == nil {
		p.hasRestored.Store(true)
		of.countDecoded()
	} else if chain.IsRefusal(err, chain.RefusedFull) {
		p.isFull.Store(true)
	}
}
