package standby

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/health"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/replica"
	"catena/objectd/idle"
	"catena/s3api/objects"
)

// This file lets a source notice that either site has gone back in time, as after the rollback of a snapshot.
//
// Progress reports are numbered. A source sends report n+1 only after it has recorded that the standby has report n, and the standby accepts no other.
// So the standby has the recorded number or the next one, unless a site has lost state.

// history identifies the recoveries of this site, and the chains that it has given up.
func (s *Service) history() string {
	return fmt.Sprint(s.cfg.Engine.History(), " ", s.cfg.Backend.LastLoss())
}

// confirmed is the last position of its standby that a source has seen.
type confirmed struct {
	Pairing string `json:"pairing"`
	replica.Position
}

// readConfirmed returns nil if nothing is known about the standby of a pairing.
func readConfirmed(ctx context.Context, r *registry.Registry, pairing string) (*confirmed, error) {
	c, err := confirmedRecord.readIntact(ctx, r)
	if c == nil || c.Pairing != pairing {
		return nil, err
	}
	return c, nil
}

// positionCheck is the position of a standby, and how it compares with the one that the source has recorded.
type positionCheck struct {
	replica.Position
	isSourceOlder, isStandbyOlder bool
	health                        *adminapi.SiteHealth
	takesTargets, takesRenewals   bool
	onlyCopies                    int64
}

// checkPosition reads the record both before and after the call, because another gateway may advance both sites meanwhile.
func checkPosition(ctx context.Context, r *registry.Registry, client *replica.Client, pairing string) (positionCheck, error) {
	before, err := readConfirmed(ctx, r, pairing)
	if err != nil {
		return positionCheck{}, err
	}
	reply, err := client.Call(ctx, replica.OpProbe, replica.Call{})
	if err != nil {
		return positionCheck{}, err
	}
	after, err := readConfirmed(ctx, r, pairing)
	m := positionCheck{Position: reply.Position, health: reply.Health.Open(now()), takesTargets: reply.TakesTargets, onlyCopies: reply.OnlyCopies}
	m.takesRenewals = reply.TakesRenewals
	m.isStandbyOlder = before != nil && (m.Reports < before.Reports || m.History != before.History)
	m.isSourceOlder = after != nil && m.Reports > after.Reports+1
	return m, err
}

var errUnpaired = errors.New("the standby does not know this site's key, so it has probably lost its data, and there is no copy")

// align deals with a site that has gone back in time, and returns the standby's position. It records that last, so a crash repeats the rest.
func (x *sender) align(ctx context.Context, out *outbound) (replica.Position, error) {
	m, err := checkPosition(ctx, x.own, x.client, out.Pairing)
	if imports.CodeOf(err) == "InvalidAccessKeyId" {
		return m.Position, x.reportUnpaired(ctx, out)
	}
	if err != nil {
		return m.Position, err
	}
	x.isUnpaired, x.standbyHealth, x.takesTargets, x.onlyCopies = false, m.health, m.takesTargets, m.onlyCopies
	x.takesRenewals = m.takesRenewals
	if m.Position != x.seen { // another gateway has had a turn, and may have applied another catalog
		x.applied, x.seen = "", m.Position
	}
	if m.isSourceOlder {
		x.cfg.Logger.Warn("this site has an older state than its standby, so replication is held; see `catena replicate status`", "standby", out.Endpoint)
		x.applied, x.wentBack = "", now()
		if err := x.cfg.Engine.Hold(ctx); err != nil {
			return m.Position, err
		}
	}
	if m.isStandbyOlder {
		x.cfg.Logger.Warn("the standby has returned to an older state; comparing everything again", "standby", out.Endpoint)
		if err := x.reportLoss(ctx, out); err != nil {
			return m.Position, err
		}
		return m.Position, confirmedRecord.write(ctx, x.own, &confirmed{Pairing: out.Pairing, Position: m.Position})
	}
	return m.Position, x.confirm(ctx, out, m.Position)
}

// reportUnpaired returns the error for a standby without this site's key. Nothing else proves who its source is, so it needs its operator.
func (x *sender) reportUnpaired(ctx context.Context, out *outbound) error {
	if !x.isUnpaired {
		if err := x.reportLoss(ctx, out); err != nil {
			return err
		}
		x.isUnpaired = true
	}
	return fmt.Errorf("%w: run `catena replicate pair --to %s --from THIS_SITE` there, which copies everything again", errUnpaired, out.Endpoint)
}

// reportLoss withdraws all that this site believes about its standby. It returns errFenced if it has changed the record.
func (x *sender) reportLoss(ctx context.Context, out *outbound) error {
	x.applied = ""
	err := x.cfg.Engine.ReportSiteLoss(ctx, out.Pairing)
	if err != nil || out.State != adminapi.SiteHandedOver {
		return err
	}
	_, err = x.change(ctx, out, func(o *outbound) { o.State = adminapi.SiteHandingOver })
	return errors.Join(err, errFenced)
}

// confirm records a position, unless another gateway has recorded a later one.
func (x *sender) confirm(ctx context.Context, out *outbound, p replica.Position) error {
	ctx = idle.Bookkeeping(ctx)
	next := &confirmed{Pairing: out.Pairing, Position: p}
	old, err := readConfirmed(ctx, x.own, out.Pairing)
	switch {
	case err != nil:
		return err
	case old == nil:
		return confirmedRecord.write(ctx, x.own, next)
	case old.Reports >= p.Reports:
		return nil
	}
	_, err = confirmedRecord.update(ctx, x.own, func(stored *confirmed) (*confirmed, error) {
		if stored == nil || *stored != *old {
			return nil, errFenced
		}
		return next, nil
	})
	return err
}

// sendReport sends the report that follows a position.
func (x *sender) sendReport(ctx context.Context, out *outbound, at replica.Position, p replica.Progress) error {
	p.After, p.Health = at, health.NewMessage(x.ownHealth(ctx), now())
	if _, err := x.client.Call(ctx, replica.OpProgress, replica.Call{Progress: p}); err != nil || p.IsRenewal {
		return err
	}
	at.Reports++
	x.seen, x.reportsDue = at, max(x.reportsDue-1, 0)
	return x.confirm(ctx, out, at)
}

// Dialer is like replica.Dial, but keeps a site that has started from an older state away from its standby until the sender has noticed that.
// The engine could otherwise replace newer objects there first. r has the records of the site.
func Dialer(r *registry.Registry) remote.Dial {
	return func(a remote.Access) remote.Peer {
		if a.Replication.Site == "" {
			return replica.Dial(a)
		}
		t := &a.Replication.Target
		client := replica.NewClient(t.Endpoint, t.AccessKey, a.Secret, a.Transport)
		return &guardedPeer{Peer: replica.Dial(a), records: r, client: client, pairing: a.Replication.Site}
	}
}

type guardedPeer struct {
	remote.Peer
	records   *registry.Registry
	client    *replica.Client
	pairing   string
	isChecked atomic.Bool
}

// Prepare implements remote.Peer.
func (p *guardedPeer) Prepare(ctx context.Context, source objects.Bucket, isDryRun bool) ([]string, error) {
	notes, err := p.Peer.Prepare(ctx, source, isDryRun)
	if err != nil || p.isChecked.Load() {
		return notes, err
	}
	m, err := checkPosition(ctx, p.records, p.client, p.pairing)
	if err != nil {
		return nil, err
	}
	if m.isSourceOlder {
		return nil, fmt.Errorf("%w: this site has an older state than its standby", imports.ErrRetry)
	}
	p.isChecked.Store(true)
	return notes, nil
}
