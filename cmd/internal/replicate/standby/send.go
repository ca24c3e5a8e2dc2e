package standby

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/minio/sealed"
	"catena/cmd/internal/replicate/replica"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/iam"
)

// This file has the background work of a source. One gateway runs a round every few seconds:
//   - It carries out or cancels a handover, which makes this site read-only so that the standby can take over without a loss.
//   - It checks that neither site has been rolled back (rollback.go).
//   - It sends the changes of the catalog, which has all that a standby gets besides versions.
//   - It gives each bucket a replication to the standby. Package replicate then sends the versions.
//   - It sends a progress report, which tells the standby up to which time it is complete.
//
// A round ends with errFenced if the site's outbound record has changed since it was read. The next one starts from the new record.

const (
	// Rounds follow each other after sendPause, or after handoverPause while clients wait. They take at most one part in sendShare of the time.
	sendPause, handoverPause = 2 * time.Second, 200 * time.Millisecond
	sendShare                = 10
	maxSendPause             = 30 * time.Second
	// reapplyEvery is how often an unchanged catalog is put into effect again, which undoes changes at the standby.
	// retryEvery replaces it while the standby has problems.
	reapplyEvery, retryEvery = 5 * time.Minute, 10 * time.Second
	// settleTime is how long a handover waits for changes of settings that were accepted before it began.
	settleTime = time.Second
	// maxBatch is the size of the items in one request, before they are encoded twice.
	maxBatch = 1 << 20
)

// sender has what a source remembers between rounds. It is only a cache: each round compares whole states, so a new sender needs
// none of it.
type sender struct {
	*Service
	// client belongs to the record connected. closeClient is nil without one.
	client      *replica.Client
	closeClient func()
	connected   outbound
	secret      string
	// applied is the digest of the catalog that the standby has applied at appliedAt, or empty. refused has the items that it has
	// refused.
	applied   string
	appliedAt time.Time
	refused   []string
	// revision is that of the standby's catalog log at appliedAt.
	revision string
	// seen is the position of the standby after this sender's last probe or report.
	seen replica.Position
	// standbyHealth is from the last probe that has succeeded. unhealthySince is when it began to block a handover, or zero.
	standbyHealth  *adminapi.SiteHealth
	unhealthySince time.Time
	// rolledBackAt is confirmedPosition.RolledBackAt.
	rolledBackAt time.Time
	// changes is the site's count of changes at the start of the last round, or nil. reportsDue counts the numbered reports that must
	// still follow. See renewal.go.
	changes    *uint64
	reportsDue int
	// acceptsTargets, acceptsRenewals and onlyCopies are from the last probe too.
	acceptsTargets, acceptsRenewals bool
	onlyCopies                      int64
	// isUnpaired is set once a resync has been started for a standby that lacks this site's key.
	isUnpaired bool
	// lastError keeps the log free of repetitions.
	lastError string
}

func (s *Service) wakeSender() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *Service) runSender(ctx context.Context) {
	x := &sender{Service: s}
	defer x.disconnect()
	for {
		began, wait := time.Now(), sendPause
		isLeader := s.isLeader()
		if !isLeader {
			x.applied = "" // another gateway may apply a catalog, even without a progress report
		}
		if isLeader && x.step(ctx) {
			wait = handoverPause
		} else {
			wait = min(max(wait, sendShare*time.Since(began)), maxSendPause)
		}
		select {
		case <-time.After(wait):
		case <-s.wake:
		case <-ctx.Done():
			return
		}
	}
}

func (x *sender) disconnect() {
	if x.closeClient != nil {
		x.closeClient()
	}
	x.closeClient, x.connected, x.applied, x.standbyHealth, x.onlyCopies = nil, outbound{}, "", nil, 0
}

// step runs a round if the site has a standby, and stores its result for the status. It reports whether the next round should
// follow soon.
func (x *sender) step(ctx context.Context) (isUrgent bool) {
	out, err := outboundRecord.read(ctx, x.records)
	if err != nil { // the status reports a record that cannot be read
		return false
	}
	if out == nil {
		// The last round may have added replications while the operator removed them. After an error, the next step tries again.
		if x.closeClient != nil && x.removeReplications(ctx, func(*rule.Replication) bool { return true }) == nil {
			x.disconnect()
		}
		return false
	}
	status := &adminapi.SourceStatus{State: out.State, Standby: out.Standby, Endpoint: out.Endpoint, LeavesFailed: out.SkipsFailed}
	hasChanged := x.detectChanges()
	err = x.round(ctx, out, status)
	if errors.Is(err, replica.ErrPromoted) {
		x.cfg.Logger.Warn("the standby has been promoted, so this site becomes read-only", "standby", out.Endpoint)
		if out, err = x.change(ctx, out, func(o *outbound) { o.State = adminapi.SiteRetired }); err == nil {
			err = x.retire(ctx, out)
		}
	}
	if ctx.Err() != nil || errors.Is(err, errFenced) {
		return true
	}
	text := ""
	if err != nil {
		text = err.Error()
		status.Problems = append(status.Problems, text)
		status.NeedsPairing = errors.Is(err, errUnpaired)
		limitTimes(status, x.lastConfirmed(ctx, status))
	}
	if text != "" && text != x.lastError {
		x.cfg.Logger.Warn("cannot bring the standby up to date", "standby", status.Endpoint, "err", err)
	}
	hasChanged, x.lastError = hasChanged || text != x.lastError, text
	status.Checked = now()
	if !hasChanged {
		x.lastRound.keepInMemory(status)
	} else if err := x.lastRound.write(ctx, status); err != nil && ctx.Err() == nil {
		x.cfg.Logger.Warn("cannot record the state of the standby", "err", err)
	}
	return err == nil && isHandoverAboutToEnd(status)
}

// isHandoverAboutToEnd reports whether a handover only waits for pending changes. Clients cannot write meanwhile, so rounds then
// follow each other quickly. That would not help a handover that needs the operator.
func isHandoverAboutToEnd(status *adminapi.SourceStatus) bool {
	return status.State == adminapi.SiteHandingOver && (status.Failed == 0 || status.LeavesFailed) && len(status.Problems) == 0
}

// lastConfirmed returns the time up to which the status calls the copy complete after a failed round. It never advances, because
// nothing is known of the standby now.
func (x *sender) lastConfirmed(ctx context.Context, status *adminapi.SourceStatus) time.Time {
	last, err := x.lastRound.read(ctx)
	if err != nil || last == nil || last.Standby != status.Standby || status.NeedsPairing {
		return time.Time{}
	}
	if status.Except == nil {
		return last.CompleteUpTo
	}
	return last.Except.UpTo(last.CompleteUpTo)
}

// change changes the record, unless an operator has done so since it was read.
func (x *sender) change(ctx context.Context, read *outbound, change func(*outbound)) (*outbound, error) {
	return outboundRecord.update(ctx, x.records, func(out *outbound) (*outbound, error) {
		if out == nil || *out != *read {
			return nil, errFenced
		}
		change(out)
		return out, nil
	})
}

func (x *sender) connect(ctx context.Context, out *outbound) error {
	if c := &x.connected; c.AccessKey == out.AccessKey && c.Endpoint == out.Endpoint && c.CA == out.CA {
		return nil
	}
	x.disconnect()
	secret, err := x.readKey(ctx)
	if err != nil {
		return err
	}
	x.secret = secret
	if x.client, x.closeClient, err = connect(out, x.secret); err == nil {
		x.connected = *out
	}
	return err
}

func (x *sender) round(ctx context.Context, out *outbound, status *adminapi.SourceStatus) (err error) {
	if out.State == adminapi.SiteRetired {
		return x.retire(ctx, out)
	}
	if err := x.connect(ctx, out); err != nil {
		return err
	}
	out, position, rollbackErr := x.applyHandoverState(ctx, out) // without the standby, the round still counts and records changes
	if errors.Is(rollbackErr, errFenced) {
		return rollbackErr
	}
	status.Health, status.StandbyOnlyCopies = x.standbyHealth, x.onlyCopies
	if err := x.cancelIfUnhealthy(ctx, out); err != nil {
		return err
	}
	began := now()
	c, err := x.readCopyState(ctx, out)
	if err != nil {
		return err
	}
	c.sumUp(status, began) // the catalog that follows has all changes up to began
	var found problems
	switch {
	case rollbackErr != nil:
		err, x.applied = rollbackErr, "" // the standby may return with another release
	case c.isHeld():
		found.add("this site has been recovered, so it sends nothing until all buckets are resumed: see `catena replicate status`. " +
			"The standby then hides the buckets and removes the users that only it has, so promote it instead if you need those")
		err = x.findLostBuckets(ctx, &c, status)
	default:
		err = x.sendCatalog(ctx, out, &c, &found) // first, so that the standby has a bucket before its versions come
		found = append(found, x.refused...)
	}
	err = errors.Join(err, x.syncReplications(ctx, out, &c, &found))
	status.Problems = found
	if len(found) > 0 {
		limitTimes(status, time.Time{})
	}
	if err != nil {
		return err
	}
	return x.sendProgress(ctx, out, position, status, c.isHeld())
}

// applyHandoverState makes the site read-only for a handover, or writable again after its cancellation. It then calls
// checkRollback. It returns the outbound record even with an error.
func (x *sender) applyHandoverState(ctx context.Context, out *outbound) (_ *outbound, at replica.Position, err error) {
	next := out
	switch out.State {
	case adminapi.SiteResuming:
		next, err = x.cancelHandover(ctx, out)
	case adminapi.SiteHandingOver:
		next, err = x.freezeSite(ctx, out)
	}
	if err != nil {
		return out, at, err
	}
	at, err = x.checkRollback(ctx, next)
	return next, at, err
}

// sendCatalog sends the items that the standby lacks, and has it apply the catalog. It does nothing if the standby has applied the
// same catalog recently.
func (x *sender) sendCatalog(ctx context.Context, out *outbound, of *copyState, found *problems) error {
	admin, err := x.adminToSend(ctx, out)
	if err != nil {
		return err
	}
	c, err := x.readCatalog(ctx, out, admin, of.buckets, found)
	if err != nil {
		return err
	}
	if x.acceptsTargets {
		if err := x.addTargets(ctx, c, of.buckets, found); err != nil {
			return err
		}
	}
	digests := c.digests()
	total, every := totalDigest(digests), reapplyEvery
	if len(x.refused) > 0 {
		every = retryEvery
	}
	// A handover applies the catalog once more. The standby may have been upgraded, and know settings that it has skipped.
	if total == x.applied && time.Since(x.appliedAt) < every && !x.appliedAt.Before(out.FrozenAt) {
		return nil
	}
	x.applied = ""
	reply, err := x.client.Call(ctx, replica.OpDigests, replica.Call{})
	if err != nil {
		return err
	}
	if admin.ID != "" { // only after a call has succeeded, because a promoted standby never gets the key
		if err := x.recordSentAdminKey(ctx, admin.ID); err != nil {
			return err
		}
	}
	for name, digest := range reply.Digests {
		if digests[name] == digest {
			delete(c, name)
		} else if digests[name] == "" {
			c[name] = nil
		}
	}
	if err := x.sendItems(ctx, c); err != nil {
		return err
	}
	in, err := inboundRecord.read(ctx, x.records)
	if err != nil {
		return err
	}
	apply := replica.Call{Digest: total, Resumed: maxTime(of.lastResumed(), x.rolledBackAt), MarksOnlyCopies: true}
	if in != nil {
		apply.Promoted = in.FencedAt
	}
	reply, err = x.client.Call(ctx, replica.OpApply, apply)
	if err != nil {
		return err
	}
	var refused problems
	for _, p := range reply.Problems {
		refused.add("the standby refuses %s", p)
	}
	x.applied, x.appliedAt, x.refused, x.revision = total, time.Now(), refused, reply.Revision
	return nil
}

// recordSentAdminKey records an access key of the admin credentials, before another site gets its secret.
func (x *sender) recordSentAdminKey(ctx context.Context, accessKey string) error {
	if keys, err := sentAdminKeysRecord.read(ctx, x.records); err != nil || keys != nil && slices.Contains(*keys, accessKey) {
		return err
	}
	_, err := sentAdminKeysRecord.update(ctx, x.records, func(keys *[]string) (*[]string, error) {
		if keys == nil {
			keys = new([]string)
		}
		if !slices.Contains(*keys, accessKey) {
			*keys = append(*keys, accessKey)
		}
		return keys, nil
	})
	return err
}

func (x *sender) sendItems(ctx context.Context, items catalog) error {
	batch, size := catalog{}, 0
	names := slices.Sorted(maps.Keys(items))
	for i, name := range names {
		if len(items[name]) > maxItem {
			return fmt.Errorf("the settings of %s are too large for a standby: they have %d bytes, want at most %d", name, len(items[name]), maxItem)
		}
		x.reportsDue = reportsAfterChange
		batch[name], size = items[name], size+len(name)+len(items[name])
		if size < maxBatch && i+1 < len(names) {
			continue
		}
		text, err := json.Marshal(batch)
		if err != nil {
			return err
		}
		box, err := sealed.Seal(x.secret, text)
		if err != nil {
			return err
		}
		if _, err := x.client.Call(ctx, replica.OpUpdate, replica.Call{Items: box}); err != nil {
			return err
		}
		batch, size = catalog{}, 0
	}
	return nil
}

// sendProgress tells the standby up to which time it is complete. That ends a handover once it covers all writes.
func (x *sender) sendProgress(ctx context.Context, out *outbound, at replica.Position, status *adminapi.SourceStatus, isHeld bool) (err error) {
	isCopied := status.Except.UpTo(status.CompleteUpTo).After(out.FrozenAt.Add(settleTime)) && status.Pending == 0
	isFinished := out.State == adminapi.SiteHandingOver && isCopied && (status.Failed == 0 || out.SkipsFailed) && x.mayEndHandover(out, status)
	if isFinished {
		if out, err = x.change(ctx, out, func(o *outbound) { o.MayHaveSentFinal = true }); err != nil {
			return err
		}
	}
	progress := replica.Progress{CompleteUpTo: status.CompleteUpTo, Except: status.Except, HasHandedOver: isFinished || out.State == adminapi.SiteHandedOver}
	progress.IsHeld = isHeld
	kept, err := keptCountRecord.readIntact(ctx, x.records)
	if err != nil {
		return err
	}
	if kept != nil {
		progress.OnlyCopies = kept.OnlyCopies
	}
	progress.IsFinal = progress.HasHandedOver && status.Pending+status.Failed == 0
	progress.IsRenewal = x.acceptsRenewals && x.reportsDue == 0
	if err := x.sendReport(ctx, out, at, progress); err != nil || !isFinished {
		return err
	}
	// A command that sees the new state must also see what was left behind.
	status.Checked = now()
	if err := x.lastRound.write(ctx, status); err != nil {
		return err
	}
	_, err = x.change(ctx, out, func(o *outbound) { o.State = adminapi.SiteHandedOver })
	return err
}

// freezeSite makes the directory and all buckets read-only. Each round repeats it, because a client may have been creating a
// bucket. It fails for a bucket that a third site or a migration writes to.
func (x *sender) freezeSite(ctx context.Context, out *outbound) (*outbound, error) {
	err := x.cfg.Directory.Update(ctx, nil, func(tx *iam.Tx) error {
		if err := x.checkUnchanged(ctx, out); err != nil || tx.Site().IsReadOnly {
			return err
		}
		return tx.SetSite(iam.Site{IsReadOnly: true})
	})
	if err != nil {
		return nil, err
	}
	var changes atomic.Int64
	err = x.eachReplicaChange(ctx, func(m tablet.Migration) bool { return m.State != tablet.ReplicaDeleted }, func(rec *tablet.Record) error {
		switch m := rec.Migration; {
		case m.IsReplica() && m.Source == handoverSource:
			return nil
		case m.IsReplica():
			return errors.New("it is a replica of another site: run `catena replicate promote --bucket` first")
		}
		changes.Add(1)
		if err := x.checkUnchanged(ctx, out); err != nil {
			return err
		}
		return x.freeze(rec, handoverSource)
	})
	if err != nil || changes.Load() == 0 && !out.FrozenAt.IsZero() {
		return out, err
	}
	return x.change(ctx, out, func(o *outbound) { o.FrozenAt = now() })
}

// checkUnchanged keeps a slow round from undoing what an operator has done since.
func (x *sender) checkUnchanged(ctx context.Context, read *outbound) error {
	out, err := outboundRecord.read(ctx, x.records)
	if err == nil && (out == nil || *out != *read) {
		return errFenced
	}
	return err
}

// retire makes a site read-only whose standby has been promoted. Its replications stay, so that its status counts what has never left.
func (x *sender) retire(ctx context.Context, out *outbound) error {
	_, err := x.freezeSite(ctx, out)
	return err
}

// cancelHandover makes the site writable again. A standby that may have been told that no write is missing must first accept a
// report that withdraws this, which it does only if it has not been promoted.
func (x *sender) cancelHandover(ctx context.Context, out *outbound) (*outbound, error) {
	if out.MayHaveSentFinal {
		at, err := x.checkRollback(ctx, out)
		if err != nil {
			return nil, err
		}
		if err := x.sendReport(ctx, out, at, replica.Progress{}); err != nil {
			return nil, err
		}
	}
	if err := x.thaw(ctx); err != nil {
		return nil, err
	}
	return x.change(ctx, out, func(o *outbound) { o.State, o.FrozenAt, o.MayHaveSentFinal = adminapi.SiteSending, time.Time{}, false })
}
