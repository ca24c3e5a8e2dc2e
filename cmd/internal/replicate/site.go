package replicate

import "context"

// History identifies the recoveries that the cluster has come through.
func (s *Service) History() string { return s.cfg.History() }

// ReportSiteLoss records a gap in each replication to a standby, which is known to have lost data. Unlike Resync, it needs no target.
func (s *Service) ReportSiteLoss(ctx context.Context, site string) error {
	all, err := s.List(ctx, "")
	if err != nil {
		return err
	}
	for _, r := range all {
		if r.Site != site {
			continue
		}
		_, err := s.changeProgress(ctx, r.ID, func(p *progress) error {
			p.restart(gapLost, true)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
