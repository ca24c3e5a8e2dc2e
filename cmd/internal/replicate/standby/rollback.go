package standby

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/health"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/replica"
	"catena/objectd/idle"
	"catena/s3api/objects"
)

// This file lets a source notice that either site has been rolled back, as by restoring a snapshot. That leaves no trace at the
// site itself.
//
// So the source numbers its progress reports. It sends report n+1 only after it has recorded that the standby has report n, and the
// standby accepts no other. The standby's position is its last number and its recovery id. It has the recorded number or the next
// one, unless a site has lost state:
//   - With a lower number or another recovery id, the standby has lost data. The source compares and sends everything again.
//   - With a higher number, the source has lost data. It holds its replications, so that it overwrites nothing newer.

// recoveryID returns a text that changes whenever this site is recovered, or gives up data.
func (s *Service) recoveryID() string {
	return fmt.Sprint(s.cfg.Replications.RecoveryID(), " ", s.cfg.Backend.LastLoss())
}

// confirmedPosition is the last position of its standby that a source has seen.
type confirmedPosition struct {
	Pairing string `json:"pairing"`
	replica.Position
	// RolledBackAt is when the source was last found to be older than its standby. The standby must learn that with the next catalog,
	// even after a restart, and even if no replication is left to be held and resumed.
	RolledBackAt time.Time `json:"rolled_back,omitzero"`
}

// readConfirmed returns nil if nothing is known about the standby of a pairing.
func readConfirmed(ctx context.Context, r *registry.Registry, pairing string) (*confirmedPosition, error) {
	c, err := confirmedRecord.readIntact(ctx, r)
	if c == nil || c.Pairing != pairing {
		return nil, err
	}
	return c, nil
}

// positionCheck is the standby's answer to a probe, and how its position compares with the one that the source has recorded.
type positionCheck struct {
	replica.Position
	isSourceOlder, isStandbyOlder   bool
	health                          *adminapi.SiteHealth
	acceptsTargets, acceptsRenewals bool
	onlyCopies                      int64
	revision                        string
	rolledBackAt                    time.Time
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
	m := positionCheck{Position: reply.Position, health: reply.Health.Receive(now()), acceptsTargets: reply.TakesTargets, onlyCopies: reply.OnlyCopies}
	m.acceptsRenewals, m.revision = reply.TakesRenewals, reply.Revision
	m.isStandbyOlder = before != nil && (m.Reports < before.Reports || m.RecoveryID != before.RecoveryID)
	if after != nil {
		m.isSourceOlder, m.rolledBackAt = m.Reports > after.Reports+1, after.RolledBackAt
	}
	return m, err
}

var errUnpaired = errors.New("the standby does not know this site's key, so it gets nothing: it has lost its data, or one site was restored from a backup")

// checkRollback probes the standby, acts if either site has been rolled back, and returns the standby's position. It records that
// position last, so after a crash the next round acts again.
func (x *sender) checkRollback(ctx context.Context, out *outbound) (replica.Position, error) {
	m, err := checkPosition(ctx, x.records, x.client, out.Pairing)
	if imports.CodeOf(err) == "InvalidAccessKeyId" {
		return m.Position, x.reportUnpaired(ctx, out)
	}
	if err != nil {
		return m.Position, err
	}
	x.isUnpaired, x.standbyHealth, x.acceptsTargets, x.onlyCopies = false, m.health, m.acceptsTargets, m.onlyCopies
	x.acceptsRenewals, x.rolledBackAt = m.acceptsRenewals, m.rolledBackAt
	// Another gateway has had a turn, and may have applied another catalog. Only the revision shows a turn that ended without a report.
	if m.Position != x.seen || m.revision != x.revision {
		x.applied, x.seen = "", m.Position
	}
	if m.isSourceOlder {
		x.cfg.Logger.Warn("this site has an older state than its standby, so replication is held; see `catena replicate status`", "standby", out.Endpoint)
		x.applied, x.rolledBackAt = "", now()
		if err := x.cfg.Replications.HoldReplications(ctx); err != nil {
			return m.Position, err
		}
	}
	if m.isStandbyOlder {
		x.cfg.Logger.Warn("the standby has returned to an older state; comparing everything again", "standby", out.Endpoint)
		if err := x.resyncStandby(ctx, out); err != nil {
			return m.Position, err
		}
		return m.Position, confirmedRecord.write(ctx, x.records, &confirmedPosition{Pairing: out.Pairing, Position: m.Position, RolledBackAt: x.rolledBackAt})
	}
	return m.Position, x.confirm(ctx, out, m.Position)
}

// reportUnpaired returns the error for a standby that lacks this site's key, and so was probably wiped. Without that key it cannot
// tell its source from a stranger, so its operator must pair the sites again.
func (x *sender) reportUnpaired(ctx context.Context, out *outbound) error {
	if !x.isUnpaired {
		if err := x.resyncStandby(ctx, out); err != nil {
			return err
		}
		x.isUnpaired = true
	}
	return fmt.Errorf("%w: run `catena replicate pair --to %s --from THIS_SITE` there, which copies everything again", errUnpaired, out.Endpoint)
}

// resyncStandby makes this site send its catalog and compare all buckets again. A handover that had ended is reopened, and the
// result is then errFenced, which ends the round.
func (x *sender) resyncStandby(ctx context.Context, out *outbound) error {
	x.applied = ""
	err := x.cfg.Replications.ResyncStandby(ctx, out.Pairing)
	if err != nil || out.State != adminapi.SiteHandedOver {
		return err
	}
	_, err = x.change(ctx, out, func(o *outbound) { o.State = adminapi.SiteHandingOver })
	return errors.Join(err, errFenced)
}

// confirm records a position, unless another gateway has recorded a later one.
func (x *sender) confirm(ctx context.Context, out *outbound, p replica.Position) error {
	ctx = idle.Bookkeeping(ctx)
	next := &confirmedPosition{Pairing: out.Pairing, Position: p, RolledBackAt: x.rolledBackAt}
	old, err := readConfirmed(ctx, x.records, out.Pairing)
	switch {
	case err != nil:
		return err
	case old == nil:
		return confirmedRecord.write(ctx, x.records, next)
	case old.Reports >= p.Reports:
		return nil
	}
	next.RolledBackAt = maxTime(next.RolledBackAt, old.RolledBackAt)
	_, err = confirmedRecord.update(ctx, x.records, func(stored *confirmedPosition) (*confirmedPosition, error) {
		if stored == nil || *stored != *old {
			return nil, errFenced
		}
		return next, nil
	})
	return err
}

// sendReport sends the progress report that follows the standby's position, and records the new position.
func (x *sender) sendReport(ctx context.Context, out *outbound, at replica.Position, p replica.Progress) error {
	p.After, p.Health = at, health.NewMessage(x.health.get(ctx), now())
	if _, err := x.client.Call(ctx, replica.OpProgress, replica.Call{Progress: p}); err != nil || p.IsRenewal {
		return err
	}
	at.Reports++
	x.seen, x.reportsDue = at, max(x.reportsDue-1, 0)
	return x.confirm(ctx, out, at)
}

// Dialer is like replica.Dial, but checks the standby's position before the first write. After a rollback of this site, a copier
// could otherwise overwrite newer objects there before the sender has held the replications. r has the records of the site.
func Dialer(r *registry.Registry) remote.Dial {
	return func(a remote.Access) remote.Peer {
		if !a.Replication.IsToStandby() {
			return replica.Dial(a)
		}
		t := &a.Replication.Target
		client := replica.NewClient(t.Endpoint, t.AccessKey, a.Secret, a.Transport)
		return &guardedPeer{Peer: replica.Dial(a), records: r, client: client, pairing: a.Replication.Pairing}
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
