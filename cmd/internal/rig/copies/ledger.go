package copies

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// subject is a part of a store that has one writer.
type subject struct {
	// bucket is set if the claim of that bucket's replication covers the subject.
	bucket string
	read   func(Reader, context.Context, Facts) error
	// hasFailed is set if the last write has failed, and was not simply refused. Only the writer uses it.
	hasFailed bool

	mu sync.Mutex
	// states has the facts at the source after each request.
	states []state
	// sightings wait for the end of the run, because one may show a write whose state is not recorded yet.
	sightings []sighting
}

// state is a subject after a request.
type state struct {
	// since is when the request was acknowledged. After a failure, it is when the facts had been read.
	since time.Time
	cause string
	facts Facts
	// older has the facts of a version below the current one, if the request has changed it and the scope is Current.
	older Facts
}

// sighting is a subject at the target, which was read after a claim.
type sighting struct {
	claim, at time.Time
	// covered is the number of states before the claim, and known that of all states after the reading.
	covered, known int
	facts          Facts
}

func (s *subject) record(st state) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.states = append(s.states, st)
}

func (s *subject) latest() Facts {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.states) == 0 {
		return nil
	}
	return s.states[len(s.states)-1].facts
}

// coverage returns the number of states before a claim, and whether the last sighting had fewer.
func (s *subject) coverage(claim time.Time) (covered int, isNew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	covered, _ = slices.BinarySearchFunc(s.states, claim, func(st state, t time.Time) int { return st.since.Compare(t) })
	return covered, len(s.sightings) == 0 || s.sightings[len(s.sightings)-1].covered < covered
}

func (s *subject) addSighting(seen sighting) {
	s.mu.Lock()
	defer s.mu.Unlock()
	seen.known = len(s.states)
	s.sightings = append(s.sightings, seen)
}

// overtakenStates returns the changes of versions that were current in one of the states, but no longer at the time of the change.
// An upload that has chosen such a version sends it with those changes.
func overtakenStates(states []state) (out []state) {
	for _, changed := range states {
		wasCurrent := func(st state) bool { return haveSameBytes(st.facts, changed.older) }
		if slices.ContainsFunc(states, wasCurrent) {
			out = append(out, state{facts: changed.older})
		}
	}
	return out
}

// haveSameBytes reports whether two sets of facts have a version with the same name and content.
func haveSameBytes(a, b Facts) bool {
	for name, digest := range a {
		if strings.HasSuffix(name, bytesFact) && b[name] == digest {
			return true
		}
	}
	return false
}

// contradiction describes the first fact that proves the claim of a sighting false, or returns "". The writer must have stopped.
func (s *subject) contradiction(seen sighting) string {
	const clock = "15:04:05.000"
	allowed := s.states[seen.covered-1 : min(seen.known+1, len(s.states))] // one request may have been in flight
	allowed = slices.Concat(allowed, overtakenStates(allowed))
	first := allowed[0]
	for _, name := range namesOf(first.facts, seen.facts) {
		if len(allowed) > 1 && strings.HasSuffix(name, orderFact) { // versions arrive one by one
			continue
		}
		if !slices.ContainsFunc(allowed, func(st state) bool { return st.facts[name] == seen.facts[name] }) {
			return fmt.Sprintf("at %s the copy was complete up to %s, but %s was %q, want %q as after %q at %s",
				seen.at.Format(clock), seen.claim.Local().Format(clock), name, seen.facts[name], first.facts[name], first.cause, first.since.Format(clock))
		}
	}
	return ""
}
