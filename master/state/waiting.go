package state

import (
	"slices"

	"catena/chain"
)

// A store whose log waits for space counts as down, because it acknowledges no writes. But its tablets still record new epochs
// and pass leases on. So such members keep a tablet readable, which needs min_ack members and none that is gone.

// removeDown is like removeFailed, but keeps a tablet readable through its members that wait for space. It removes the members that
// are gone first. It keeps the waiting ones if the logs of the others run out too: their removal would allow only a few more writes.
func (rp *repairer) removeDown(c *Chain) *ChangeChain {
	cfg := &c.Config
	var gone, waiting []chain.ReplicaID
	withRoom := 0
	for _, r := range cfg.Serving {
		switch h := rp.members.health(r.Store); {
		case rp.reports.IsDiverged(cfg, r):
			return rp.removeFailed(c)
		case h.WaitsForSpace && !h.Broken:
			waiting = append(waiting, r)
		case rp.members.isDown(r.Store):
			gone = append(gone, r)
		case !h.LogRunsOut:
			withRoom++
		}
	}
	stays := func(r chain.ReplicaID) bool { return !slices.Contains(gone, r) }
	switch {
	case cfg.Kind != chain.KindIndex || len(waiting) == 0:
	case len(gone) > 0 && len(cfg.Serving)-len(gone) >= int(cfg.MinAck) && slices.ContainsFunc(cfg.Settled, stays):
		return &ChangeChain{Kind: ChangeRemove, Replicas: gone, Reason: rp.members.whyDown(gone[0].Store)}
	case len(gone) == 0 && withRoom < int(cfg.MinAck) && len(cfg.Syncing) == 0 && rp.chooser.candidate(c, waiting) == nil:
		return nil
	}
	return rp.removeFailed(c)
}
