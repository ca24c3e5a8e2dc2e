package master

import (
	"context"

	"catena/chain"
	"catena/master/state"
)

// This file has the two orders that end a code. chain/CODING.md has the rules, under "Leaving a code".

// checkFence is like state.State.CheckFence. An old state is harmless, because the log then refuses the command.
func (s *Server) checkFence(code chain.Code) (*state.RetireCode, error) {
	st, obs, err := s.plannerInput()
	if err != nil {
		return nil, err
	}
	cmd, err := st.CheckFence(code, obs)
	if err != nil {
		return nil, &state.RefusedError{Reason: err.Error()}
	}
	return &cmd, nil
}

// retireCode commits the command, and returns the version of a map without the code.
func (s *Server) retireCode(ctx context.Context, c *state.RetireCode) (uint64, error) {
	if err := s.checkFeature(chain.FeatureLayouts); err != nil {
		return 0, err
	}
	if err := s.do(ctx, state.Command{Retire: c}); err != nil {
		return 0, err
	}
	s.cfg.Logger.Info("retired a code", "code", c.Code.String())
	s.wake()
	st := s.newest()
	if st == nil {
		return 0, ErrNoLeader
	}
	return st.Version, nil
}
