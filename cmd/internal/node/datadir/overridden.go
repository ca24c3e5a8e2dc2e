package datadir

// AllowsOlderState reports whether this start had Overrides.OlderState, so that the cluster may have gone back in time.
func (s *Set) AllowsOlderState() bool { return s.cfg.OlderState }
