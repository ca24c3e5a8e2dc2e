package guess

import (
	"context"
	"hash/maphash"
	"net/netip"
	"sync"
	"time"

	"catena/chain/transport/retry"
)

const (
	// freeGuesses is the number of wrong attempts in a row that cause no delay. Then there is one in each guessInterval. A longer
	// interval would also lengthen the wait of an owner who shares the network.
	freeGuesses   = 5
	guessInterval = 250 * time.Millisecond
	// maxQueues bounds memory. Beyond it, the Pacer forgets a network and key at random.
	maxQueues = 1 << 14
)

// Pacer delays the answers to a network that has used a key with wrong signatures. Unlike a Limiter it refuses nothing, because
// programs give up after a refusal. The zero value is ready to use.
type Pacer struct {
	mu     sync.Mutex
	queues map[Source]*queue
}

// Source is a network together with an access key. It is comparable.
type Source struct {
	network netip.Prefix
	key     uint64 // a hash, because the text can keep a whole request in memory
}

var keySeed = maphash.MakeSeed()

// SourceOf returns the Source of an attempt.
func SourceOf(from netip.Addr, accessKey string) Source {
	return Source{networkOf(from), maphash.String(keySeed, accessKey)}
}

// queue orders the attempts of one Source.
type queue struct {
	// turn is held by the first attempt. The others wait for it in the order of their arrival.
	turn chan struct{}
	// clearAt is when all wrong attempts are forgotten. Each adds a guessInterval. Guarded by Pacer.mu.
	clearAt time.Time
}

// Admit returns nil if an attempt may be answered now. Otherwise its client must learn nothing about the result, unless wait
// has returned nil. The delay depends only on earlier attempts, so neither concurrent guesses nor abandoned ones gain anything.
func (p *Pacer) Admit(from Source, isWrong bool) (wait func(context.Context) error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.queues[from]
	switch {
	case q == nil && !isWrong:
		return nil
	case q == nil:
		q = p.addQueue(from)
	case len(q.turn) > 0 || q.delay() > 0:
		return func(ctx context.Context) error { return p.wait(ctx, q, isWrong) }
	}
	q.count(isWrong)
	return nil
}

func (p *Pacer) addQueue(from Source) *queue {
	if p.queues == nil {
		p.queues = map[Source]*queue{}
	}
	for other := range p.queues {
		if len(p.queues) < maxQueues {
			break
		}
		delete(p.queues, other)
	}
	q := &queue{turn: make(chan struct{}, 1)}
	p.queues[from] = q
	return q
}

func (p *Pacer) wait(ctx context.Context, q *queue, isWrong bool) error {
	select {
	case q.turn <- struct{}{}:
		defer func() { <-q.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	p.mu.Lock()
	delay := q.delay()
	p.mu.Unlock()
	if !retry.Pause(ctx, delay) {
		return ctx.Err()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	q.count(isWrong)
	return nil
}

func (q *queue) delay() time.Duration {
	return time.Until(q.clearAt.Add(-(freeGuesses - 1) * guessInterval))
}

func (q *queue) count(isWrong bool) {
	if isWrong {
		q.clearAt = time.Now().Add(max(time.Until(q.clearAt), 0) + guessInterval)
	}
}

// networkOf returns an IPv4 address, or the /64 of an IPv6 address, which one client can have to itself.
func networkOf(from netip.Addr) netip.Prefix {
	from = from.Unmap()
	return netip.PrefixFrom(from, min(64, from.BitLen())).Masked()
}
