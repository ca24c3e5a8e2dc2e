package body

import (
	"crypto/md5"
	"hash"
	"math"
	"slices"
	"sync"

	"catena/s3api/body/md5x8"
)

// Parallel computes the MD5 of several bodies in the same vector instructions. Bodies rarely receive data at the same
// moment, so each defers its hashing. When one cannot wait any longer, it hashes the pending bytes of others with its
// own. The zero value is ready to use.
type Parallel struct {
	mu sync.Mutex
	// idle signals that lanes are no longer busy.
	idle sync.Cond
	// ready has the lanes that have pending bytes and are not busy. The first has waited longest.
	ready []*lane
	// pending is the number of pending bytes in all lanes.
	pending int64
}

const (
	// maxLanePending and maxPending limit the memory that pending bytes keep alive.
	maxLanePending = 2 << 20
	maxPending     = 32 << 20
	// maxRound limits how long a lane is busy, to about a millisecond.
	maxRound = 256 << 10
)

// lane is the MD5 of one body in a Parallel. Parallel.mu guards its fields.
type lane struct {
	of *Parallel
	// busy is set while a goroutine hashes pending[0]. Only that goroutine uses hash then.
	busy    bool
	hash    hash.Hash
	pending [][]byte
	// written is the number of bytes passed to Write, and hashed the number that are no longer pending.
	written, hashed int64
}

func (p *Parallel) newLane() *lane {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.idle.L == nil {
		p.idle.L = &p.mu
	}
	return &lane{of: p, hash: md5.New()}
}

// Write adds b to the pending bytes. Unlike other writers, it keeps b until hashUpTo covers it.
func (l *lane) Write(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	p := l.of
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(l.pending) == 0 {
		p.ready = append(p.ready, l)
	}
	l.add(b)
	for len(l.pending) > 0 && (l.written-l.hashed > maxLanePending || p.pending > maxPending) {
		p.round(l)
	}
	return len(b), nil
}

// add appends b to pending. It joins consecutive reads into one buffer, because rounds are as short as their shortest
// piece.
func (l *lane) add(b []byte) {
	l.written += int64(len(b))
	l.of.pending += int64(len(b))
	if n := len(l.pending); n > 0 {
		if last := l.pending[n-1]; cap(last)-len(last) >= len(b) && &last[:len(last)+1][len(last)] == &b[0] {
			l.pending[n-1] = last[:len(last)+len(b)]
			return
		}
	}
	l.pending = append(l.pending, b)
}

// hashUpTo returns when none of the first end bytes is pending.
func (l *lane) hashUpTo(end int64) {
	l.of.mu.Lock()
	defer l.of.mu.Unlock()
	for l.hashed < min(end, l.written) {
		l.of.round(l)
	}
}

// Sum appends the digest to b.
func (l *lane) Sum(b []byte) []byte {
	l.hashUpTo(math.MaxInt64)
	return l.hash.Sum(b)
}

// close drops the pending bytes.
func (l *lane) close() {
	p := l.of
	p.mu.Lock()
	defer p.mu.Unlock()
	for l.busy {
		p.idle.Wait()
	}
	p.ready = slices.DeleteFunc(p.ready, func(other *lane) bool { return other == l })
	p.pending -= l.written - l.hashed
	l.pending, l.hashed = nil, l.written
}

// round hashes some pending bytes of l and as many of other lanes. If l is busy, it only waits for a round to end. The
// caller holds mu, which round releases meanwhile.
func (p *Parallel) round(l *lane) {
	if l.busy {
		p.idle.Wait()
		return
	}
	group, n := p.takeGroup(l)
	var hashes [md5x8.Lanes]hash.Hash
	var data [md5x8.Lanes][]byte
	for i, g := range group {
		hashes[i], data[i] = g.hash, g.pending[0][:n]
	}
	p.mu.Unlock()
	md5x8.Write(hashes[:len(group)], data[:len(group)])
	p.mu.Lock()
	for _, g := range group {
		g.advance(n)
	}
	p.idle.Broadcast()
}

// takeGroup marks l and the lanes that have waited longest as busy. n is the number of bytes to hash in each.
func (p *Parallel) takeGroup(l *lane) (group []*lane, n int) {
	i := slices.Index(p.ready, l)
	p.ready[0], p.ready[i] = l, p.ready[0]
	group = slices.Clone(p.ready[:min(len(p.ready), md5x8.Lanes)])
	p.ready = slices.Delete(p.ready, 0, len(group))
	n = maxRound
	for _, g := range group {
		g.busy = true
		n = min(n, len(g.pending[0]))
	}
	return group, n
}

// advance ends a round that has hashed n bytes.
func (l *lane) advance(n int) {
	l.busy = false
	l.hashed += int64(n)
	l.of.pending -= int64(n)
	if l.pending[0] = l.pending[0][n:]; len(l.pending[0]) == 0 {
		l.pending = slices.Delete(l.pending, 0, 1)
	}
	if len(l.pending) > 0 {
		l.of.ready = append(l.of.ready, l)
	}
}
