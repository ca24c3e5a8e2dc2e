package wiring

import (
	"context"

	"catena/chain"
	"catena/master/state"
	"catena/s3api/conversion"
)

// leavingCodes returns the codes that are being left in the newest map. It does not block.
func (s *System) leavingCodes() []chain.Code { return s.Coding().Leaving }

// newLeaver returns a Leaver that is in charge together with the marker.
func (s *System) newLeaver(store conversion.LeaveStore) *conversion.Leaver {
	return &conversion.Leaver{
		Store: store, Logger: s.marker.Logger,
		Map: func() *chain.Map {
			if !s.marksVersions() {
				return nil
			}
			return s.replicas.Map()
		},
		CheckFence: func(ctx context.Context, code chain.Code) (uint64, error) {
			c, err := s.Operator.CheckFence(ctx, code)
			return c.Fence, err
		},
		Retire: func(ctx context.Context, code chain.Code, fence uint64) error {
			return s.Operator.RetireCode(ctx, state.RetireCode{Code: code, Fence: fence})
		},
	}
}

// LeavingReport returns what this process knows about the codes that are being left. It is nil without such codes, or without stores.
func (s *System) LeavingReport() *conversion.Report {
	if s.Leaver == nil || len(s.leavingCodes()) == 0 {
		return nil
	}
	r := &conversion.Report{Remainder: s.Leaver.Remainder(), Failures: s.Conversion.Failures(), Shortage: s.ConversionRoom.Shortage()}
	if r.Remainder != nil && !r.Remainder.Released.IsZero() {
		r.ReleasedBy = s.Removal.ReleasedBy(r.Remainder.Released.UnixMilli())
	}
	return r
}
