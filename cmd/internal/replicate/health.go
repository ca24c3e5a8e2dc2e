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

// This file tracks the health of a target that is a Catena: whether it can still read its data. A confirmation shows only that a
// version has arrived, so the status needs both. The health comes with the reply to each check of the target, and is published in
// the progress, where all gateways read it.

// publishHealthEvery is how often an unchanged health is written to the progress, so that it does not expire there.
const publishHealthEvery = health.MaxAge / 3

// targetHealth returns nil for a foreign target, and before the first check of the target.
func (c *copier) targetHealth() *remote.TargetHealth {
	if s, ok := c.remote.(*native.Bucket); ok {
		return s.Peer.Health()
	}
	return nil
}

// recordHealth writes the target's last health to the progress. If the target has been recovered or has given up data since the
// last call, it also starts a resync: the target then reports good health again, but may lack objects. For a standby, package
// standby detects that instead.
func (c *copier) recordHealth(ctx context.Context, p progress) (progress, error) {
	h := c.targetHealth()
	if h == nil || isHealthPublished(h, &p, c.service.cfg.Disks != nil) {
		return p, nil
	}
	isLost := false
	p, err := c.service.changeProgress(ctx, c.ID, func(p *progress) error {
		isLost = !c.IsToStandby() && p.TargetRecoveryID != "" && h.RecoveryID != "" && p.TargetRecoveryID != h.RecoveryID
		if isLost {
			p.restartResync(resyncLost, deep)
		}
		p.TargetHealth, p.TargetRecoveryID = h.Health, cmp.Or(h.RecoveryID, p.TargetRecoveryID)
		return nil
	})
	if err == nil && isLost {
		err = c.announceResync(ctx)
	}
	return p, err
}

// isHealthPublished reports whether the progress has the same health, with a recent time. On a single server the stored time may be
// old, since the only gateway has the recent one in memory.
func isHealthPublished(h *remote.TargetHealth, p *progress, isSingle bool) bool {
	if h.Health == nil || p.TargetHealth == nil {
		return h.Health == p.TargetHealth
	}
	facts := *h.Health
	facts.Checked = p.TargetHealth.Checked
	return isSameJSON(&facts, p.TargetHealth) && h.RecoveryID == p.TargetRecoveryID && (isSingle || time.Since(facts.Checked).Abs() < publishHealthEvery)
}

// addUnpublishedTimes adds the times of the last checks to a progress. A single server does not wake its disks just to store them.
func (c *copier) addUnpublishedTimes(p *progress) {
	if c.service.cfg.Disks == nil {
		return
	}
	if h := c.targetHealth(); h != nil && isHealthPublished(h, p, true) {
		p.TargetHealth = h.Health
	}
	if at := c.answeredAt(); at.After(p.CheckedAt) {
		p.CheckedAt = at
	}
}

// reportWithHealth is like report, but withdraws the times that the target's health contradicts.
func (f *reportFacts) reportWithHealth() adminapi.ReplicationStatus {
	out := f.report()
	if !out.IsCatena {
		return out
	}
	out.Health = f.progress.TargetHealth
	confirmed := health.Completeness{CompleteUpTo: out.CompleteUpTo, Except: &adminapi.Exceptions{CopiedUpTo: out.CopiedUpTo}}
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
	if err := j.ensureTarget(ctx, 0); err != nil {
		return err
	}
	h := cmp.Or(j.targetHealth(), &remote.TargetHealth{}).Health
	j.update(func(s *adminapi.ReplicationJob) { s.Health, s.Readable = h, health.Readable(h, time.Now()) })
	return nil
}
