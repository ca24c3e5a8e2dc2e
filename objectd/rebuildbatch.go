package objectd

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/wire"
	"catena/objectd/erasure"
	"catena/objectd/internal/sched"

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
type batchSteps struct{ opened, written chan struct{} }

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
		if len(contents) >= maxDecoding && !slices.ContainsFunc(contents, func(b []byte) bool { return b != nil }) {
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
		contents := p.decode(b)
		<-previous.opened
		p.write(b, contents, steps.opened)
		<-previous.written // The original of a clone may be in an earlier batch.
		p.clone(b.clones)
		return nil
	})
}

// decode returns the content of each shard, or nil if its stripe is incomplete. It frees the stripes.
func (p *orderedPass) decode(b *shardBatch) [][]byte {
	defer p.finder.stripes.Release(int64(b.stripeBytes))
	contents := make([][]byte, len(b.shards))
	var decoding sync.WaitGroup
	for i, shard := range b.shards {
		decoding.Go(func() {
			own, content := shard.of.config.Shard, make([]byte, shard.header.Size)
			if erasure.Decode(own.Code, b.stripes[i], int(own.Number), content) == nil {
				contents[i] = content
			}
		})
	}
	decoding.Wait()
	b.stripes = nil
	return contents
}

// write returns when the shards are durable, or have failed.
func (p *orderedPass) write(b *shardBatch, contents [][]byte, opened chan struct{}) {
	end, ok := p.disk.sched.Write(p.stop, p.urgency, b.bytes)
	defer end()
	var filling, sealing sync.WaitGroup
	filling.Add(1)
	for i, shard := range b.shards {
		if !ok || contents[i] == nil {
			continue
		}
		s, h := shard.of, shard.header
		if err := s.open(h); err != nil {
			p.note(shard, err)
			continue
		}
		filling.Add(1)
		sealing.Go(func() {
			defer s.close(h)
			sums, err := s.fill(h, contents[i])
			filling.Done()
			filling.Wait()
			if err == nil {
				s.member.countCopied(len(contents[i]))
				err = s.seal(h, sums)
			}
			p.note(shard, err)
		})
	}
	close(opened)
	filling.Done()
	sealing.Wait()
}

// clone creates the shards that K siblings share with their originals.
func (p *orderedPass) clone(shards []listedShard) {
	var cloning errgroup.Group
	cloning.SetLimit(maxDecoding)
	for _, shard := range shards {
		cloning.Go(func() error {
			if s, content := shard.of, shard.of.contentOf(shard.header); content != "" && content == s.contentOf(*shard.original) {
				p.note(shard, s.clone(shard.header, shard.original.ID))
			}
			return nil
		})
	}
	_ = cloning.Wait() // note has the errors
}

// note records the result for a shard. The comparison tries a failed one again, and reports it.
func (p *orderedPass) note(shard listedShard, err error) {
	if err == nil {
		p.hasRestored.Store(true)
		shard.of.countDecoded()
	} else if chain.IsRefusal(err, chain.RefusedFull) {
		p.isFull.Store(true)
	}
}
