package load

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"catena/cmd/internal/rig/history"
)

// ledger knows which contents each key may have. The writes of a key must not overlap. Reads may overlap each other and the first write.
type ledger struct {
	clock history.Clock

	mu   sync.Mutex
	keys map[string][]*state
}

// state is a content that a key may have, or may have had.
type state struct {
	Content
	// pending is set while a request for it may still be executed. applied is set once it was acknowledged or seen.
	pending, applied bool
	// until is the time at which it ceased to be possible. A read that began earlier may still return it.
	until int64
}

const never = math.MaxInt64

// begin records a write before it is sent.
func (l *ledger) begin(path string, c Content) *state {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.keys[path] == nil {
		l.keys[path] = []*state{{applied: true, until: never}}
	}
	s := &state{Content: c, pending: true, until: never}
	l.keys[path] = append(l.possible(path), s)
	return s
}

// acknowledge records that a write has replaced all earlier ones, even those with an unknown outcome.
func (l *ledger) acknowledge(path string, s *state) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.pending = false
	l.apply(path, s, true)
}

// refuse records that a write had no effect. It reports false if a client has seen it.
func (l *ledger) refuse(s *state) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !s.applied {
		s.until = 0
	}
	return !s.applied
}

// see judges what a read has returned that began at from. If isFinal is set, no pending write can take effect any more.
func (l *ledger) see(path string, c Content, from int64, isFinal bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.keys[path], func(s *state) bool { return s.Content == c && s.until > from })
	if i < 0 {
		if l.keys[path] == nil && c.Absent() {
			return nil
		}
		return fmt.Errorf("%s is %s, but must be one of %v", path, c, l.possible(path))
	}
	if s := l.keys[path][i]; isFinal || !s.applied {
		s.pending = s.pending && !isFinal
		l.apply(path, s, isFinal)
	}
	return nil
}

// apply makes a state the current one. Those that took effect before it cannot return. The others still can, unless endsAll is set.
func (l *ledger) apply(path string, s *state, endsAll bool) {
	now := l.clock.Next()
	for _, other := range l.keys[path] {
		if other != s && (other.applied || endsAll) {
			other.until = min(other.until, now)
		}
	}
	s.applied = true
}

// possible returns the states that a read may return if it begins now. The caller must hold mu.
func (l *ledger) possible(path string) []*state {
	return slices.DeleteFunc(slices.Clone(l.keys[path]), func(s *state) bool { return s.until != never })
}

// certain returns the content of a key. It reports false if a write may still change it.
func (l *ledger) certain(path string) (Content, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	states := l.possible(path)
	if len(states) == 0 {
		return Content{}, true
	}
	return states[0].Content, len(states) == 1 && !states[0].pending
}

// paths returns the sorted paths with a prefix to which a write was sent.
func (l *ledger) paths(prefix string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	paths := slices.DeleteFunc(slices.Collect(maps.Keys(l.keys)), func(p string) bool { return !strings.HasPrefix(p, prefix) })
	slices.Sort(paths)
	return paths
}
