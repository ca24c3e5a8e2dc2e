package replicate

import "context"

// This file has the calls that only package standby needs.

// RecoveryID returns the result of Config.RecoveryID.
func (s *Service) RecoveryID() string { return s.cfg.RecoveryID() }

// ResyncStandby starts a resync of each replication of a pairing, because the standby has lost data. Unlike Resync, it works while
// the standby is unreachable.
func (s *Service) ResyncStandby(ctx context.Context, pairing string) error {
	all, err := s.List(ctx, "")
	if err != nil {
		return err
	}
	for _, r := range all {
		if r.Pairing != pairing {
			continue
		}
		_, err := s.changeProgress(ctx, r.ID, func(p *progress) error {
			p.restartResync(resyncLost, deep)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
