package replicate

import (
	"cmp"
	"context"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/health"
	"catena/cmd/internal/replicate/native"
	"catena/cmd/internal/replicate/remote"
)

// This file follows the health of a target that is a Catena. It arrives with each check of the target.

// shareHealthEvery is how often an unchanged health is written to the progress, so that it does not grow old there.
const shareHealthEvery = health.MaxAge / 3

// targetHealth returns nil for another make of store, and before the first check of the target.
func (c *copier) targetHealth() *remote.TargetHealth {
	if s, ok := c.store.(*native.Store); ok {
		return s.Peer.Health()
	}
	return nil
}

// recordHealth shares the target's last health with the other gateways. It records a gap if a single replica has been recovered or
// has given up data since, because the health is good again then. For a standby, the source's rounds do that.
func (c *copier) recordHealth(ctx context.Context, p progress) (progress, error) {
	h := c.targetHealth()
	if h == nil || isShared(h, &p, c.service.cfg.Disks != nil) {
		return p, nil
	}
	isLost := false
	p, err := c.service.changeProgress(ctx, c.ID, func(p *progress) error {
		isLost = c.Site == "" && p.TargetHistory != "" && h.History != "" && p.TargetHistory != h.History
		if isLost {
			p.restart(gapLost, true)
		}
		p.TargetHealth, p.TargetHistory = h.Health, cmp.Or(h.History, p.TargetHistory)
		return nil
	})
	if err == nil && isLost {
		err = c.reportLoss(ctx)
	}
	return p, err
}

// isShared reports whether the progress has the same facts, with a recent time. A single gateway takes the time from its memory.
func isShared(h *remote.TargetHealth, p *progress, isSingle bool) bool {
	if h.Health == nil || p.TargetHealth == nil {
		return h.Health == p.TargetHealth
	}
	facts := *h.Health
	facts.Checked = p.TargetHealth.Checked
	return isSameJSON(&facts, p.TargetHealth) && h.History == p.TargetHistory && (isSingle || time.Since(facts.Checked).Abs() < shareHealthEvery)
}

// addUnsharedTimes adds the times of the last checks to a progress. A single gateway does not wake its disks to store them.
func (c *copier) addUnsharedTimes(p *progress) {
	if c.service.cfg.Disks == nil {
		return
	}
	if h := c.targetHealth(); h != nil && isShared(h, p, true) {
		p.TargetHealth = h.Health
	}
	if at := c.answeredAt(); at.After(p.CheckedAt) {
		p.CheckedAt = at
	}
}

// assessedReport is like report, without what the target's health contradicts.
func (f *facts) assessedReport() adminapi.ReplicationStatus {
	out := f.report()
	if !out.IsCatena {
		return out
	}
	out.Health = f.progress.TargetHealth
	confirmed := health.Copy{CompleteUpTo: out.CompleteUpTo, Except: &adminapi.Exceptions{CopiedUpTo: out.CopiedUpTo}}
	c := health.Assess(confirmed, out.Health, f.at)
	out.CompleteUpTo, out.CopiedUpTo, out.Readable = c.CompleteUpTo, c.Except.CopiedUpTo, c.Readable
	if adminapi.LacksData(out.Readable) && out.State == adminapi.ReplicationCurrent {
		out.State = adminapi.ReplicationFailing
	}
	return out
}

// addHealth asks a Catena for its health at the end of a verification, because equal listings do not show that it can read the objects.
func (j *job) addHealth(ctx context.Context) error {
	if !j.Target.IsCatena {
		return nil
	}
	if err := j.prepare(ctx, 0); err != nil {
		return err
	}
	h := cmp.Or(j.targetHealth(), &remote.TargetHealth{}).Health
	j.note(func(s *adminapi.ReplicationJob) { s.Health, s.Readable = h, health.Readable(h, time.Now()) })
	return nil
}
