package replicate

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/local"
	"catena/cmd/internal/replicate/rule"
	"catena/cmd/internal/replicate/writer"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// This file computes the status of replications. Its main result is the time up to which the copy is complete, which operators act
// on. That is the time of the oldest change row that still waits, but only if everything that the target lacks has a row. Otherwise
// the status names no time.

// MaxFailuresShown bounds the failed keys in a report.
const MaxFailuresShown = 100

// reportFacts has all that the status of one replication is computed from.
//
// The backlog must be read before the progress. A resync is recorded before the backlog forgets its dropped rows, and ends only
// after it has queued its keys. So in this order, one of the two shows that something is missing, or QueuedAt is later than at.
type reportFacts struct {
	storedReplication
	// at is a time before the backlog was read.
	at time.Time
	// backlog sums up the change rows that wait. It is nil if the bucket records none for the replication.
	backlog        *cluster.FeedBacklog
	progress       progress
	writer         writer.State
	isHeld, isGone bool
	// isRecreated is set if a later bucket has the name of the deleted one, and no target. isReadOnly concerns the site.
	isRecreated, isReadOnly bool
}

// Reports returns the state of the replications of a bucket with their failed keys, or of all without those.
// It fails unless all their tablets answer.
func (s *Service) Reports(ctx context.Context, bucket string) ([]adminapi.ReplicationStatus, error) {
	return s.readReports(ctx, bucket, (*reportFacts).reportWithHealth)
}

// ConfirmedReports is like Reports for all buckets, but shows what the targets have confirmed, whether or not they can still read
// it.
func (s *Service) ConfirmedReports(ctx context.Context) ([]adminapi.ReplicationStatus, error) {
	return s.readReports(ctx, "", (*reportFacts).report)
}

func (s *Service) readReports(ctx context.Context, bucket string, reportOf func(*reportFacts) adminapi.ReplicationStatus) ([]adminapi.ReplicationStatus, error) {
	all, _, err := s.readReportFacts(ctx, bucket)
	if err != nil {
		return nil, err
	}
	reports := []adminapi.ReplicationStatus{}
	for _, f := range all {
		report := reportOf(&f)
		if bucket != "" && report.Failed > 0 {
			if report.Failures, err = s.failures(ctx, f.backlog.ID()); err != nil {
				return nil, err
			}
		}
		reports = append(reports, report)
	}
	return reports, nil
}

// LastReports returns the last result of Reports for all buckets. It is a few seconds old, unless tablets are down. It does not block.
func (s *Service) LastReports() []adminapi.ReplicationStatus {
	if reports := s.reports.Load(); reports != nil {
		return slices.Clone(*reports)
	}
	return nil
}

func (s *Service) failures(ctx context.Context, feed tablet.FeedID) ([]adminapi.ReplicationFinding, error) {
	rows, _, err := s.cfg.Backend.ListChanges(ctx, feed, true, tablet.ChangeID{}, MaxFailuresShown)
	var failures []adminapi.ReplicationFinding
	for _, row := range rows {
		failures = append(failures, adminapi.ReplicationFinding{Key: row.Key, Reason: row.Reason})
	}
	return slices.Compact(failures), err
}

// readReportFacts returns the facts of the replications of a bucket, or of all, and each backlog that it has read.
func (s *Service) readReportFacts(ctx context.Context, bucket string) ([]reportFacts, []cluster.FeedBacklog, error) {
	records, err := s.readReplications(ctx, bucket)
	if err != nil || len(records) == 0 {
		return nil, nil, err
	}
	at := time.Now().UTC()
	backlogs, err := s.cfg.Backend.Backlogs(ctx, bucket)
	if objects.KindOf(err) == objects.KindNoSuchBucket {
		backlogs, err = s.cfg.Backend.Backlogs(ctx, "")
	}
	if err != nil {
		return nil, nil, err
	}
	progresses, err := s.readAllProgress(ctx)
	if err != nil {
		return nil, nil, err
	}
	copiers := s.view.Load().copiers
	var all []reportFacts
	for _, r := range records {
		f := reportFacts{storedReplication: r, at: at, backlog: backlogOf(backlogs, r.BucketID, r.ID), progress: progresses[r.ID], isHeld: s.isHeld(&r.Replication)}
		if f.backlog == nil && r.err == nil {
			_, err := s.bucketOf(&r.Replication).Describe(ctx)
			f.isGone = errors.Is(err, local.ErrGone)
		}
		if !r.IsToStandby() {
			if err := s.addTargetFacts(ctx, &f, records); err != nil {
				return nil, nil, err
			}
		}
		if f.backlog != nil {
			f.progress.resetIfOutdated(&r.Replication, f.backlog.Subscriber.ID)
		}
		var own *workError
		if c := copiers[r.ID]; c != nil {
			f.err = cmp.Or(f.err, c.err)
			own = c.currentError()
			c.addUnpublishedTimes(&f.progress)
			c.locked(func() { f.progress.Copied.Add(c.copied) })
		}
		f.progress.Error = s.mergeErrors(f.progress.Error, own)
		all = append(all, f)
	}
	return all, backlogs, nil
}

// addTargetFacts adds the facts that a replication to the standby does not have.
func (s *Service) addTargetFacts(ctx context.Context, f *reportFacts, all []storedReplication) (err error) {
	if f.isGone {
		later, err := s.cfg.Backend.Bucket(ctx, f.Bucket)
		f.isRecreated = err == nil && !slices.ContainsFunc(all, func(r storedReplication) bool { return r.BucketID == later.ID && !r.IsToStandby() })
	}
	isReadOnly := s.isReadOnly.Load()
	f.isReadOnly = isReadOnly != nil && *isReadOnly
	f.writer, err = s.readWriterState(ctx, f.ID)
	return err
}

func (f *reportFacts) report() adminapi.ReplicationStatus {
	p := &f.progress
	out := adminapi.ReplicationStatus{
		ID: f.ID, Bucket: f.Bucket, Target: f.Target.URL(), IsCatena: f.Target.IsCatena, Site: f.Pairing, Bandwidth: f.Bandwidth,
		Rules: []adminapi.ReplicationRule{}, Copied: p.Copied, Unrepaired: p.Unrepaired, Lacks: f.Target.Lacks(),
		CheckedAt: p.CheckedAt, Warnings: writerRecordWarnings(f.writer), IsRecreated: f.isRecreated,
	}
	for _, r := range f.Rules {
		out.Rules = append(out.Rules, adminapi.ReplicationRule(r))
	}
	if p.Running != nil {
		out.Comparing = &p.Running.Comparison
	}
	if p.Last != nil {
		out.Compared = &p.Last.Comparison
	}
	if b := f.backlog; b != nil {
		out.Pending, out.Failed = b.Rows, b.Aside
		if b.Rows > 0 {
			out.PendingSince = time.UnixMilli(b.Oldest).UTC()
		}
	}
	whyNoTime := f.whyNoTime()
	if whyNoTime == "" && !f.isHeld {
		out.CompleteUpTo, out.CopiedUpTo = f.copiedTimes()
	}
	f.setState(&out, whyNoTime)
	return out
}

// whyNoTime returns why the status cannot name a time up to which the copy is complete, or "".
func (f *reportFacts) whyNoTime() string {
	b, p := f.backlog, &f.progress
	switch {
	case b == nil:
		return resyncFirstCopy
	case p.ResyncReason != "":
		return p.ResyncReason
	case b.Dropped > b.Acknowledged:
		return resyncDropped
	case f.mayHaveQueuedKeys():
		return "the differences that the comparison has found are being copied"
	}
	return ""
}

// mayHaveQueuedKeys reports whether keys that a comparison has queued may still wait. Either it has queued some after the backlog
// was read, or the oldest pending row is old enough to be one of them.
func (f *reportFacts) mayHaveQueuedKeys() bool {
	b := f.backlog
	return !f.progress.QueuedAt.Before(f.at) || b.Rows > 0 && !f.isAfterQueuedKeys(time.UnixMilli(b.Oldest))
}

// isAfterQueuedKeys reports whether a row of that time is too young to come from a comparison.
func (f *reportFacts) isAfterQueuedKeys(t time.Time) bool {
	return t.After(f.progress.QueuedAt.Add(clockSlack))
}

// copiedTimes returns the time before which all changes are copied, and the time before which all are that have not failed. The
// first is zero if a failed row may come from a comparison, since the age of its difference is unknown.
func (f *reportFacts) copiedTimes() (complete, copied time.Time) {
	b := f.backlog
	copied = f.at
	if oldest := time.UnixMilli(b.Oldest).UTC(); b.Rows > 0 && oldest.Before(copied) {
		copied = oldest
	}
	switch {
	case b.Aside == 0:
		return copied, copied
	case f.isAfterQueuedKeys(b.CompleteUntil):
		return b.CompleteUntil.UTC(), copied
	}
	return time.Time{}, copied
}

func (f *reportFacts) setState(out *adminapi.ReplicationStatus, whyNoTime string) {
	t := f.progress.Error
	switch {
	case f.err != nil:
		out.State, out.Error = adminapi.ReplicationFailing, f.err.Error()+"; add the target again, or remove it"
	case f.isRecreated:
		out.State, out.Reason = adminapi.ReplicationInactive, "the bucket has been deleted, and the new one of this name is not copied; `catena replicate add` starts that"
	case f.isGone && slices.ContainsFunc(f.Rules, func(r rule.Rule) bool { return r.Deletes }):
		out.State, out.Reason = adminapi.ReplicationInactive, "the bucket has been deleted; the target has followed the deletions before that, so it may be empty"
	case f.isGone:
		out.State, out.Reason = adminapi.ReplicationInactive, "the bucket has been deleted; the target keeps its copy"
	case len(f.Rules.Enabled()) == 0:
		out.State, out.Reason = adminapi.ReplicationInactive, "no rule is enabled"
	case f.isReadOnly:
		out.CompleteUpTo, out.CopiedUpTo = time.Time{}, time.Time{} // another site may write there
		out.State, out.Reason = adminapi.ReplicationInactive, "this site is read-only, so it writes to no target; add the target at the site that accepts writes"
	case f.isHeld:
		out.State, out.Reason, out.HeldBecause = adminapi.ReplicationHeld, heldReason(&f.Replication), f.HoldReason.String()
	case f.IsPaused:
		out.State = adminapi.ReplicationPaused
	case t != nil:
		out.State, out.Reason, out.Error, out.ErrorSince = t.State, whyNoTime, t.Text, t.Since
		out.IsDenied = t.IsDenied
	case whyNoTime != "":
		out.State, out.Reason = adminapi.ReplicationCopying, whyNoTime
	case out.Failed > 0:
		out.State = adminapi.ReplicationFailing
	default:
		out.State = adminapi.ReplicationCurrent
	}
}

// refreshReports refreshes LastReports, and acts on what the other gateways have published. After a failure the old reports stay,
// which only makes the copies look older than they are.
func (s *Service) refreshReports(ctx context.Context) {
	if !s.cfg.Allowed() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout())
	defer cancel()
	all, backlogs, err := s.readReportFacts(ctx, "")
	if err != nil {
		return
	}
	var reports []adminapi.ReplicationStatus
	for _, f := range all {
		reports = append(reports, f.reportWithHealth())
	}
	s.reports.Store(&reports)
	s.divideBandwidth(all)
	s.dropOrphans(ctx, backlogs)
}

// divideBandwidth gives each gateway that sends an equal share of a limit. It also passes on to the copiers what the progress says
// about copy-backs and empty targets.
func (s *Service) divideBandwidth(all []reportFacts) {
	senders := map[string]map[string]time.Time{}
	for _, f := range all {
		group := bandwidthGroup(&f.Replication)
		if senders[group] == nil {
			senders[group] = map[string]time.Time{s.gatewayID: {}}
		}
		maps.Copy(senders[group], s.activeSenders(&f.progress))
	}
	copiers := s.view.Load().copiers
	for _, f := range all {
		if c := copiers[f.ID]; c != nil && c.err == nil && c.Bandwidth == f.Bandwidth {
			c.server.streams.Limiter.SetRate(c.Bandwidth / int64(len(senders[bandwidthGroup(&f.Replication)])))
			c.copiesBackUntil.Store(max(c.copiesBackUntil.Load(), f.progress.CopiesBackUntil.UnixMilli()))
			if !s.isCoordinator(c.BucketID) {
				c.trackEmptyTarget(&f.progress)
			}
		}
	}
}

// dropOrphans removes the subscribers that an interrupted removal has left, since their rows keep lifecycle rules from expiring
// objects. The next call retries a failure. Without any replication, it looks only now and then.
func (s *Service) dropOrphans(ctx context.Context, backlogs []cluster.FeedBacklog) {
	copiers := s.view.Load().copiers
	if len(copiers) == 0 && time.Since(s.orphansCheckedAt) > maxResend*s.cfg.CheckEvery {
		var err error
		if backlogs, err = s.cfg.Backend.Backlogs(ctx, ""); err != nil {
			return
		}
		s.orphansCheckedAt = time.Now()
	}
	for _, b := range backlogs {
		c := copiers[b.Subscriber.Name]
		if b.Subscriber.IsReplica && !isSubscriberNeeded(&b, c) && s.isCoordinator(b.Bucket) {
			_ = s.dropOrphan(ctx, &b.Feed)
		}
	}
}

// isSubscriberNeeded reports whether changes must still be recorded for a subscriber. c is the copier of its replication, or nil.
// A replication that cannot be read may have enabled rules, and a waiting target has no copier yet.
func isSubscriberNeeded(b *cluster.FeedBacklog, c *copier) bool {
	mayHaveRules := c != nil && (c.err != nil || len(c.Rules.Enabled()) > 0)
	return mayHaveRules || isWaiting(b.Subscriber) && !b.IsDeleted
}
