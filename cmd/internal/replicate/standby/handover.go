package standby

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/health"
	"catena/cmd/internal/replicate/replica"
)

// This file guards a handover, the planned change of sites: the source becomes read-only, sends its last writes, and tells the
// standby that none is missing. Neither site accepts writes until the standby is promoted. So a handover that could not end is
// refused, or cancelled if the standby fails meanwhile. send.go carries it out.

// probeTimeout is how long the standby may take to answer before a handover.
const probeTimeout = 5 * time.Second

// unhealthyGrace is how long the standby may be unhealthy during a handover. It leaves time for a restart or a repair.
const unhealthyGrace = 30 * time.Second

const notBegun = "the handover has not begun: "

// skipFailedAdvice names each command with its site, because both `handover` at the source and `switch` at the standby print it.
const skipFailedAdvice = "To go on without them, run `catena replicate handover --leave-failed` at the source, and `catena replicate promote` at the standby. " +
	"They then stay only at the old site, which `catena replicate switch` at the promoted one makes its standby"

func notReady(format string, args ...any) error {
	return &adminapi.Refusal{Reason: notBegun + fmt.Sprintf(format, args...), Cause: adminapi.CauseNotReady}
}

// checkHandover returns why a handover must not begin. It checks only a site that is still sending, since ChangeSource decides
// about the other states. skipsFailed lets the handover leave behind the keys that cannot be copied.
func (s *Service) checkHandover(ctx context.Context, skipsFailed bool) error {
	out, err := outboundRecord.read(ctx, s.records)
	if err != nil || out == nil || out.State != adminapi.SiteSending {
		return err
	}
	secret, err := s.readKey(ctx)
	if err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if err := probe(limited, out, secret); err != nil {
		return refuse(notBegun+"%v", err)
	}
	if err := checkStandbyHealth(limited, out, secret, skipsFailed); err != nil {
		return err
	}
	c, err := s.readCopyState(ctx, out)
	if err != nil {
		return err
	}
	if err := c.checkFollowing(); err != nil {
		return err
	}
	if c.except != nil && !skipsFailed {
		return refuse(notBegun+"the standby cannot get %s\n  %s\nAt the source, delete these versions, or remove the cause and run `catena replicate resync BUCKET --to %s`.\n"+
			skipFailedAdvice, c.except, strings.Join(c.except.Reasons(), "\n  "), out.Endpoint)
	}
	last, err := s.sourceStatus(ctx)
	if last != nil && len(last.Problems) > 0 {
		return notReady("%s", strings.Join(last.Problems, "; "))
	}
	return err
}

// checkStandbyHealth returns an error unless the standby says that it can take over.
func checkStandbyHealth(ctx context.Context, out *outbound, secret string, skipsFailed bool) error {
	client, closeAll, err := connect(out, secret)
	if err != nil {
		return err
	}
	defer closeAll()
	reply, err := client.Call(ctx, replica.OpProbe, replica.Call{})
	if err != nil {
		return notReady("%v", err)
	}
	h := reply.Health.Receive(now())
	obstacle := health.ObstacleToHandover(h, skipsFailed, now())
	switch {
	case obstacle == "":
		return nil
	case health.ObstacleToHandover(h, true, now()) == "":
		return notReady("the standby %s, such as %q. Run `catena status` there.\n"+skipFailedAdvice, obstacle, h.DamagedKeys)
	}
	return notReady("the standby %s. Run `catena status` there", obstacle)
}

// mayEndHandover reports whether the standby has said that it can take over, after this site became read-only. It adds an obstacle to the status.
func (x *sender) mayEndHandover(out *outbound, status *adminapi.SourceStatus) bool {
	h := x.standbyHealth
	if obstacle := health.ObstacleToHandover(h, out.SkipsFailed, now()); obstacle != "" {
		status.Problems = append(status.Problems, "the handover cannot end, because the standby "+obstacle)
		return false
	}
	return h == nil || h.Checked.After(out.FrozenAt)
}

// cancelIfUnhealthy cancels a handover if the standby stays unable to take over, because clients could write to neither site. It
// then returns errFenced, which ends the round. Once the standby may have been told that no write is missing, only the operator can
// cancel.
func (x *sender) cancelIfUnhealthy(ctx context.Context, out *outbound) error {
	obstacle := health.ObstacleToHandover(x.standbyHealth, out.SkipsFailed, now())
	if out.State != adminapi.SiteHandingOver || out.MayHaveSentFinal || obstacle == "" {
		x.unhealthySince = time.Time{}
		return nil
	}
	if x.unhealthySince.IsZero() {
		x.unhealthySince = time.Now()
	}
	if time.Since(x.unhealthySince) < unhealthyGrace {
		return nil
	}
	x.cfg.Logger.Warn("cancelling the handover, because the standby cannot take over", "standby", out.Endpoint, "reason", obstacle)
	_, err := x.change(ctx, out, func(o *outbound) { o.State, o.SkipsFailed = adminapi.SiteResuming, false })
	return cmp.Or(err, errFenced)
}

// checkFollowing returns an error unless the standby follows the changes of each bucket.
func (c *copyState) checkFollowing() error {
	for name, rec := range c.buckets {
		if m := rec.Migration; m.IsUnfinished() && m.Source != handoverSource {
			return refuse(notBegun+"another site writes to the bucket %s: run `catena replicate promote --bucket %[1]s` or `catena migrate finish` first", name)
		}
	}
	for _, r := range c.reports {
		switch {
		case r.State == adminapi.ReplicationHeld:
			return refuse(notBegun+"the copy of %s is held: %s", r.Bucket, r.Reason)
		case r.State == adminapi.ReplicationPaused:
			return refuse(notBegun+"the copy of %s is paused: run `catena replicate resume %[1]s --to %s` first", r.Bucket, r.Target)
		case r.Error != "":
			return notReady("the copy of %s fails: %s", r.Bucket, r.Error)
		case r.CopiedUpTo.IsZero():
			return notReady("the first copy or a repair of %s is under way. Repeat this once `catena replicate site` shows a complete copy", r.Bucket)
		}
	}
	if len(c.reports) != len(c.buckets) {
		return notReady("the first copy of a bucket has not begun: see `catena replicate site`")
	}
	return nil
}
