package replicate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/copying/s3client"
	"catena/cmd/internal/events/pump"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/foreign"
	"catena/cmd/internal/replicate/local"
	"catena/cmd/internal/replicate/native"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/objects"
)

// This file copies keys. Each write to a replicated bucket commits a change row, and the pump (package events/pump) calls
// copier.handle with the rows of one key. The rows only name the key and its deleted versions. The copier reads the key's current
// versions and makes the target agree, so rows can be handled twice or out of order.
//
// The result tells the pump what to do: remove the rows, retry them, set them aside as failed (pump.SetAside), or pause because the
// whole target is unavailable (pump.Unavailable).

const (
	// maxFailures is how often a key may fail while others succeed. Its rows are then set aside, and the status lists it as failed.
	maxFailures = 5
	// checkTargetAfter is the least time between two checks of the target that failures cause.
	checkTargetAfter = time.Second
)

// errNoVersions means that a key has no versions here, and that no deletion of one is recorded. The target then keeps what it has.
var errNoVersions = fmt.Errorf("the key has no versions: %w", local.ErrGone)

// copier does this gateway's work for one replication. Its settings never change: Service.refresh replaces it when they do.
type copier struct {
	storedReplication
	*keyTracker
	service *Service
	// rulesVersion is keyTracker.ruleChanges at the copier's start.
	rulesVersion int
	// recoveryID is the result of Config.RecoveryID at the copier's start.
	recoveryID string
	// mayWriteWriterRecords is set if the feature level allowed writer records at the copier's start. Release 0.4 would mistake one
	// for an ordinary object.
	mayWriteWriterRecords bool
	started               time.Time
	ctx                   context.Context
	stop                  context.CancelFunc

	source local.Bucket
	// remote is the bucket at the target. It is nil if err is set.
	remote remote.Bucket
	// foreign is the same bucket if the target is no Catena, and otherwise nil.
	foreign *foreign.Bucket
	server  serverPool
	gate    writeGate

	// checking is a lock that is held while the target is checked. lastCheck has the result.
	checking  chan struct{}
	lastCheck atomic.Pointer[targetCheck]
	// emptyUntil is set if a comparison began with an empty target. The keys that it queued up to this time, in Unix milliseconds, are
	// sent without first asking whether the target has them.
	emptyUntil atomic.Int64
	// ineffectiveSends is guarded by keyTracker.mu. See resendlimit.go.
	ineffectiveSends sendCounts

	// errors has the current error of each kind of work. See workerror.go.
	errors struct {
		sync.Mutex
		byKind [errorKinds]*workError
		// key is the key that has caused the keyError. logged is when an error was last logged.
		key    string
		logged time.Time
	}
}

// targetCheck is the result of ensureTarget. It is immutable. bucket has the settings here for which the target was prepared.
type targetCheck struct {
	at     time.Time
	bucket objects.Bucket
	err    error
}

// startCopier returns a running copier for a replication. previous is the copier that it replaces, or nil. The new one inherits the
// keys to check again, unless the replication was added again or the cluster was recovered.
func (s *Service) startCopier(r storedReplication, recoveryID string, previous *copier) *copier {
	c := &copier{
		storedReplication: r, keyTracker: newKeyTracker(), service: s, recoveryID: recoveryID, mayWriteWriterRecords: s.mayWriteWriterRecords(), started: time.Now(),
		source: s.bucketOf(&r.Replication), checking: make(chan struct{}, 1), gate: writeGate{checking: make(chan struct{}, 1)}, ineffectiveSends: sendCounts{},
	}
	if previous != nil && previous.Created.Equal(r.Created) && previous.recoveryID == recoveryID {
		c.keyTracker, c.rulesVersion = previous.keyTracker, previous.rulesVersion
		if !isSameJSON(previous.Rules, r.Rules) {
			c.rulesVersion = c.forgetRecheckIDs()
		}
	}
	c.ctx, c.stop = context.WithCancel(s.ctx)
	c.lastCheck.Store(&targetCheck{})
	if c.err == nil {
		c.err = c.connect()
	}
	switch {
	case c.err != nil:
		s.cfg.Logger.Error("cannot use the record of a replication", "id", r.ID, "bucket", r.Bucket, "err", c.err)
	case c.RecoveryID != recoveryID && c.HoldReason.Cause == "":
		s.cfg.Logger.Warn("replication is paused after a recovery; see `catena replicate status`", "bucket", r.Bucket, "target", r.Target.URL())
	}
	if c.err == nil {
		s.spawn(func() { (&watcher{copier: c}).run(c.ctx) })
	}
	return c
}

// connect sets up the client for the target. It sends no request.
func (c *copier) connect() error {
	a, err := c.service.accessTo(c.Replication, c.secret())
	if err != nil {
		return err
	}
	c.server = a.serverPool
	a.streams.Limiter.SetRate(c.Bandwidth)
	dial := c.service.cfg.DialPeer
	switch {
	case !c.Target.IsCatena:
		c.foreign, err = foreign.New(a.Access, c.source, a.streams)
		c.remote = c.foreign
	case dial == nil:
		err = errors.New("this server cannot replicate to a Catena")
	default:
		dest := &native.Bucket{Peer: dial(a.Access), Source: c.source, Rules: c.Rules, Streams: a.streams, CopiesACLs: c.IsToStandby()}
		if c.IsToStandby() {
			dest.UnconfirmedChanges = c.unconfirmedChanges
		}
		c.remote = dest
	}
	return err
}

// isOutdated reports whether the copier must be replaced: it has stopped, or something has changed that it reads only at its start.
func (c *copier) isOutdated(e registry.Entry, recoveryID string) bool {
	isSameEntry := bytes.Equal(e.Public, c.entry.Public) && bytes.Equal(e.Secret, c.entry.Secret) && (e.Err == nil) == (c.entry.Err == nil)
	isSameCluster := c.recoveryID == recoveryID && c.mayWriteWriterRecords == c.service.mayWriteWriterRecords()
	return !isSameEntry || !isSameCluster || c.ctx.Err() != nil
}

// isActive reports whether the copier may write to the target. It does not wait for the next refresh to notice a recovery.
func (c *copier) isActive() bool {
	hasRules := slices.ContainsFunc(c.Rules, func(r rule.Rule) bool { return !r.IsDisabled })
	isReadOnly := c.service.isReadOnly.Load()
	mayWrite := c.IsToStandby() || isReadOnly != nil && !*isReadOnly // a handover must still reach the standby
	return c.err == nil && !c.IsPaused && hasRules && mayWrite && c.ctx.Err() == nil && !c.service.isHeld(&c.Replication)
}

// ensureTarget checks that the bucket at the target can be reached, and creates it if it is missing. It reuses a result that is at
// most maxAge old, or at most checkTargetAfter if that is an error.
func (c *copier) ensureTarget(ctx context.Context, maxAge time.Duration) error {
	oldest := time.Now().Add(-maxAge)
	isValid := func(k *targetCheck) bool {
		return k.at.After(oldest) && (k.err == nil || time.Since(k.at) < checkTargetAfter)
	}
	if last := c.lastCheck.Load(); isValid(last) {
		return last.err
	}
	select {
	case c.checking <- struct{}{}:
		defer func() { <-c.checking }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	last := c.lastCheck.Load()
	if isValid(last) {
		return last.err
	}
	bounded, cancel := context.WithTimeout(ctx, c.service.timeout())
	defer cancel()
	bucket, err := c.source.Describe(bounded)
	if errors.Is(err, local.ErrGone) { // the bucket is deleted here, but its last deletions must still be copied
		bucket, err = last.bucket, nil
		bucket.Name, bucket.ID, bucket.Created = c.Bucket, c.BucketID, c.BucketCreated
	}
	if err != nil {
		return err
	}
	err = c.remote.Prepare(bounded, bucket)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	c.lastCheck.Store(&targetCheck{at: time.Now(), bucket: bucket, err: err})
	c.recordOutcome(targetError, "", err)
	if err != nil {
		c.locked(func() { c.wantsComparison = true }) // the target may have lost data when it returns
	}
	return err
}

// handle implements pump.Handler for the rows of one key.
func (c *copier) handle(ctx context.Context, feed *tablet.Feed, changes []tablet.Change) []error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	t := c.taskOf(changes)
	err := c.copyKey(ctx, t, trigger{feed.ID(), changes})
	if err == nil {
		err = c.ctx.Err() // if the copier was replaced, keep the rows: the new rules may select more versions
	}
	if err == nil {
		return nil
	}
	return slices.Repeat([]error{err}, len(changes))
}

// taskOf returns the task for the rows of one key. The task is new if each row shows that the target cannot have the version yet,
// which saves asking it.
func (c *copier) taskOf(changes []tablet.Change) remote.Task {
	t := remote.Task{Key: changes[0].Key, Changes: changes, Removed: removedIDs(changes), IsNew: !c.hasRecheck(changes[0].Key)}
	t.IsInherited = changes[0].Time < c.service.served.Load().since.UnixMilli()
	for i := range changes {
		change := &changes[i]
		isMissing := change.Kind == tablet.ChangeMarked && change.VersionID == "" && change.Time <= c.emptyUntil.Load()
		isCreated := change.Kind&tablet.Creations != 0 && !change.IsImport && change.Time > c.copiesBackUntil.Load()
		t.IsNew = t.IsNew && (isMissing || isCreated)
	}
	return t
}

// copyKey syncs a key, and returns the result for the pump.
func (c *copier) copyKey(ctx context.Context, t remote.Task, why trigger) error {
	if !c.Rules.Covers(t.Key) {
		return nil
	}
	if err := c.ensureTarget(ctx, 2*c.service.cfg.CheckEvery); err != nil {
		return pump.Unavailable(err)
	}
	err := c.sync(ctx, t, why)
	if errors.Is(err, local.ErrGone) { // a version was deleted before it was sent
		t.IsNew = false
		err = c.sync(ctx, t, why)
	}
	if errors.Is(err, errNoVersions) { // only a recorded deletion removes a copy
		err = nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil && !imports.IsAny(err, errTakingOver, errHeld) {
		c.service.metrics.countFailure(&c.Replication)
	}
	if errors.Is(err, errMayNotSend) {
		return pump.Unavailable(err)
	}
	if err != nil {
		return c.resultForPump(ctx, t.Key, err)
	}
	c.countSuccess(t.Key)
	c.recordOutcome(keyError, t.Key, nil)
	_ = c.resendFailed(ctx, why.feed, t.Key) // the watcher repeats them too
	return nil
}

// resultForPump decides whether a failure is permanent for the key, temporary for the key, or concerns the whole target.
func (c *copier) resultForPump(ctx context.Context, key string, err error) error {
	setAside := func() error {
		c.recordOutcome(keyError, key, nil)
		c.rememberFailedKey(key)
		return pump.SetAside(errors.New(redact(err, c.secret())))
	}
	if isPermanent(err) {
		return setAside()
	}
	_, isLocal := errors.AsType[local.Error](err)
	if !isLocal {
		if err := c.ensureTarget(ctx, checkTargetAfter); err != nil {
			return pump.Unavailable(err)
		}
		if !imports.IsAny(err, imports.ErrRetry, imports.ErrFull, imports.ErrNotFound, imports.ErrMismatch, remote.ErrFenced) {
			return setAside() // the target works, and denies this key
		}
	}
	failures := 0
	if !s3client.IsThrottled(err) { // throttling says nothing about the key
		failures = c.countFailure(key)
	}
	if failures >= maxFailures {
		return setAside()
	}
	c.recordOutcome(keyError, key, fmt.Errorf("%q: %w", key, err))
	if failures == 0 && !isLocal { // no other key has succeeded since, so the target may be full or busy
		return pump.Unavailable(err)
	}
	return err
}

// isPermanent reports whether an error concerns one key, and retrying does not help.
func isPermanent(err error) bool {
	return imports.IsAny(err, local.ErrUnreadable, imports.ErrUnacceptable, imports.ErrLocked, errStillDiffers)
}

// redact returns the text of an error without a secret that a target may have echoed.
func redact(err error, secret string) string {
	if len(secret) < 8 { // it would match ordinary words
		return err.Error()
	}
	return strings.ReplaceAll(err.Error(), secret, "***")
}

// versions returns the versions of a key here. A foreign target needs only the newest, unless a rule must see the tags below a
// delete marker.
func (c *copier) versions(ctx context.Context, key string) ([]plan.Version, error) {
	return c.source.Versions(ctx, key, !c.Target.IsCatena && !c.Rules.HasTags())
}

// sync makes the target agree with the versions that a key has now. If the target may end up with an older state all the same, it
// schedules a recheck of the key. See keytracker.go.
func (c *copier) sync(ctx context.Context, t remote.Task, why trigger) error {
	unlock, err := c.lockKey(ctx, t.Key)
	if err != nil {
		return err
	}
	defer unlock()
	if t.Versions, err = c.versions(ctx, t.Key); err != nil {
		return err
	}
	if err := c.addLaterRemovals(ctx, &t, why); err != nil {
		return err
	}
	if !c.isActive() { // checked after the read: a recovery may have replaced the versions with older ones
		return local.Error{Cause: errors.New("the replication is paused")}
	}
	if len(t.Versions) == 0 && len(t.Removed) == 0 {
		return errNoVersions
	}
	if c.needsNewBucketSettings(t.Versions) {
		if err := c.ensureTarget(ctx, 0); err != nil {
			return err
		}
	}
	if c.needsNewBucketSettings(t.Versions) { // the check of the target may have begun before the settings changed
		return local.Error{Cause: errors.New("the bucket's versioning or object lock has just changed")}
	}
	if err := c.awaitPermission(ctx); err != nil {
		return err
	}
	work, err := c.syncWithResendLimit(ctx, t, why)
	c.countCopied(work)
	every := c.service.cfg.CheckEvery
	if t.IsInherited && c.hasRoomForPrecaution() { // the gateway that had the key before may still have a request in flight
		c.addRecheck(t, c.rulesVersion, 3*every, 30*every)
	}
	switch {
	case isPermanent(err):
	case err != nil && !errors.Is(err, local.ErrGone): // a request that has timed out may still land
		c.addRecheck(t, c.rulesVersion, 3*every, 30*every)
	case work.HasWritten:
		// Another gateway may have sent a newer state, which this write has then replaced.
		if now, err := c.versions(ctx, t.Key); err != nil || !slices.EqualFunc(now, t.Versions, isSameVersion) {
			c.addRecheck(t, c.rulesVersion, every/5)
		}
	}
	return err
}

func isSameVersion(a, b plan.Version) bool {
	return a.ID == b.ID && plan.Difference(a, b) == "" && a.Attributes.Equal(b.Attributes)
}

// needsNewBucketSettings reports whether versions need versioning or object lock, which the bucket lacked when the target was last
// prepared.
func (c *copier) needsNewBucketSettings(versions []plan.Version) bool {
	b := &c.lastCheck.Load().bucket
	return slices.ContainsFunc(versions, func(v plan.Version) bool {
		return b.Versioning == objects.Unversioned && (v.Marker || v.ID != plan.NullID) || !b.Lock.Enabled && (v.Hold || v.LockMode != "")
	})
}

func (c *copier) countCopied(work remote.Work) {
	if work.Objects > 0 {
		c.locked(func() { c.copied.Add(adminapi.Tally{Objects: work.Objects, Bytes: work.Bytes}) })
		c.service.metrics.countCopied(&c.Replication, work)
	}
}
