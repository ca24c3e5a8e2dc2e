package store

import "sync"

// pins prevents the reuse of segments while a reader may use them. A reader pins the
// generation in which it starts. What is retired in a generation may be reused when no
// reader of that or an older generation is left.
type pins struct {
	mu    sync.Mutex
	gen   uint64
	count map[uint64]int
}

func (p *pins) pin() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.count[p.gen]++
	return p.gen
}

func (p *pins) unpin(gen uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.count[gen]--; p.count[gen] == 0 {
		delete(p.count, gen)
	}
}

// retire starts a new generation and returns the previous one.
func (p *pins) retire() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.gen++
	return p.gen - 1
}

// isClear reports whether no reader of gen or an older generation is left.
func (p *pins) isClear(gen uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for g := range p.count {
		if g <= gen {
			return false
		}
	}
	return true
}
