package wiring

import "context"

// WaitCurrent waits until a leader has confirmed the map since this start, or ctx ends.
func (s *System) WaitCurrent(ctx context.Context) {
	if s.WaitMap(ctx) == nil && s.link != nil {
		s.link.WaitCurrent(ctx)
	}
}
