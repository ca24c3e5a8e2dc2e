package master

import (
	"slices"
	"sync"
	"time"

	"catena/master/state"
)

// This file answers questions about layouts.

const (
	// A forecast for more than manyStores stores can take seconds, so the status reuses one for adviceLasts.
	manyStores  = 32
	adviceLasts = time.Minute
)

// adviser makes one comparison of layouts at a time.
type adviser struct {
	mu sync.Mutex
	// Operators' questions have their own state.Adviser, so that they do not displace what the status needs.
	forStatus, forOrders state.Adviser
	// last is the advice for lastState.
	last      *state.LayoutAdvice
	lastState *state.State
	lastAt    time.Time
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
	if len(st.Stores) > manyStores && a.last != nil && hasSameStoresAndLayout(a.lastState, st) && time.Since(a.lastAt) < adviceLasts {
		return a.last
	}
	advice, err := a.forStatus.Advise(st, obs, state.LayoutQuery{})
	if err != nil {
		return nil // the status shows the forecast as unknown
	}
	a.last, a.lastState, a.lastAt = &advice, st, time.Now()
	return a.last
}

// hasSameStoresAndLayout reports whether two states differ only in work that a forecast anticipates. A changed store has a new record.
func hasSameStoresAndLayout(a, b *state.State) bool {
	return slices.Equal(a.Stores, b.Stores) && a.LayoutSpec() == b.LayoutSpec() && slices.Equal(a.Coding.Leaving, b.Coding.Leaving)
}
