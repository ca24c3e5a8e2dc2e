package standby

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/health"
)

// This file reads this site's health, which is whether it can read and store its objects. Each site sends its health to the other,
// because a copy that has arrived but cannot be read must not count as complete. Package health has the rules.

const (
	// A reading is reused for healthShare times as long as it took, within these limits. So another site cannot keep this one busy.
	minHealthLife, maxHealthLife = time.Second, 10 * time.Second
	healthShare                  = 10
	// A caller waits healthWait for a new reading, and then takes the last one. The reading itself ends after healthTimeout.
	healthWait, healthTimeout = 2 * time.Second, 30 * time.Second
)

// healthCache reuses the readings of Config.Health, which are expensive. It is safe for concurrent use.
type healthCache struct {
	// source is Config.Health, and may be nil. lifetime ends its calls.
	source   func(context.Context) adminapi.SiteHealth
	lifetime context.Context

	last    atomic.Pointer[healthReading]
	reading singleflight.Group
}

// healthReading is immutable.
type healthReading struct {
	health  *adminapi.SiteHealth
	expires time.Time
}

// get returns a recent reading with all damaged keys, or nil without Config.Health. The caller must not change it.
func (c *healthCache) get(ctx context.Context) *adminapi.SiteHealth {
	if c.source == nil {
		return nil
	}
	if last := c.last.Load(); last != nil && time.Now().Before(last.expires) {
		return last.health
	}
	wait := healthWait
	if end, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(end)/2)
	}
	select {
	case <-c.reading.DoChan("", c.refresh):
	case <-time.After(wait):
	case <-ctx.Done():
	}
	if last := c.last.Load(); last != nil {
		return last.health
	}
	return &adminapi.SiteHealth{Checked: now(), IsUnsure: true}
}

func (c *healthCache) refresh() (any, error) {
	ctx, cancel := context.WithTimeout(c.lifetime, healthTimeout)
	defer cancel()
	began, checked := time.Now(), now()
	h := c.source(ctx)
	h.Checked = checked
	life := min(max(healthShare*time.Since(began), minHealthLife), maxHealthLife)
	c.last.Store(&healthReading{health: &h, expires: began.Add(life)})
	return nil, nil
}

// openWithHealth serves replica.OpOpen. The source of a replica calls that often, and so learns whether the replica can be read.
func (c *call) openWithHealth(ctx context.Context) error {
	if err := c.open(ctx); err != nil {
		return err
	}
	c.reply.DamagedKeys = c.cfg.Replications.DamagedKeys(c.Bucket.Name)
	if c.cfg.Health == nil {
		return nil
	}
	c.reply.Health = health.NewMessage(health.OfBucket(c.health.get(ctx), c.Bucket.Name), now())
	c.reply.Position.RecoveryID = c.recoveryID() // read last: giving up data makes the health good again, and changes this id
	return nil
}

// assessStandby withdraws from a status what this site's own health contradicts.
func (s *Service) assessStandby(ctx context.Context, st *adminapi.StandbyStatus) {
	st.Health = health.Sanitize(s.health.get(ctx))
	c := health.Assess(health.Completeness{CompleteUpTo: st.CompleteUpTo, WasCompleteUpTo: st.WasCompleteUpTo, Except: st.Except, IsFinal: st.IsFinal}, st.Health, now())
	st.CompleteUpTo, st.WasCompleteUpTo, st.Except, st.IsFinal, st.Readable = c.CompleteUpTo, c.WasCompleteUpTo, c.Except, c.IsFinal, c.Readable
}

// assessSource withdraws from a status what the standby's health contradicts.
func assessSource(st *adminapi.SourceStatus) {
	c := health.Assess(health.Completeness{CompleteUpTo: st.CompleteUpTo, Except: st.Except}, st.Health, now())
	st.CompleteUpTo, st.Except, st.Readable = c.CompleteUpTo, c.Except, c.Readable
}
