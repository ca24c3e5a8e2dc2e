package master

import "catena/master/state"

// LookAtFactor is a former name.
//
// Deprecated: use PreviewFactor.
func (s *Server) LookAtFactor(to uint8) (state.FactorChange, error) { return s.PreviewFactor(to) }
