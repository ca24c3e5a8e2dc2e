package master

import (
	"sync"
	"time"

	"catena/master/state"
)

// This file answers questions about layouts.

const (
	// A forecast for more than manyStores stores takes seconds of CPU time, so the status reuses one for adviceLasts.
	manyStores  = 32
	adviceLasts = time.Minute
)

// adviser makes one comparison of layouts at a time.
type adviser struct {
	mu sync.Mutex
	// Operators' questions have their own state.Adviser, so that they do not displace what the status needs.
	forStatus, forOrders state.Adviser
	// last is the advice for a state of lastVersion.
	last        *state.LayoutAdvice
	lastVersion uint64
	lastAt      time.Time
}

// compareLayouts answers an operator's question.
func (s *Server) compareLayouts(q state.LayoutQuery) (*state.LayoutAdvice, error) {
	st, obs, err := s.plannerInput()
	if err != nil {
		return nil, err
	}
	s.adviser.mu.Lock()
	defer s.adviser.mu.Unlock()
	advice, err := s.adviser.forOrders.Advise(st, obs, q)
	if err != nil {
		return nil, &state.RefusedError{Reason: err.Error()}
	}
	return &advice, nil
}

// statusAdvice returns Status.Layout.
func (a *adviser) statusAdvice(st *state.State, obs state.Observed) *state.LayoutAdvice {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(st.Stores) > manyStores && a.last != nil && a.lastVersion == st.Version && time.Since(a.lastAt) < adviceLasts {
		return a.last
	}
	advice, err := a.forStatus.Advise(st, obs, state.LayoutQuery{})
	if err != nil {
		return nil // the status shows the forecast as unknown
	}
	a.last, a.lastVersion, a.lastAt = &advice, st.Version, time.Now()
	return a.last
}
