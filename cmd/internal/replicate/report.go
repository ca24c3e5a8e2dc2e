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

// MaxFailuresShown bounds the failed keys in a report.
const MaxFailuresShown = 100

// facts is what a report follows from. The backlog is read before the progress, because a gap is recorded before its drops are
// acknowledged, and is closed after its keys are marked.
type facts struct {
	record
	at time.Time
	// backlog is nil without a subscriber.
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
	return s.readReports(ctx, bucket, (*facts).assessedReport)
}

// Confirmations is like Reports for all buckets, but shows only what the targets have confirmed, whether or not they can still read it.
func (s *Service) Confirmations(ctx context.Context) ([]adminapi.ReplicationStatus, error) {
	return s.readReports(ctx, "", (*facts).report)
}

func (s *Service) readReports(ctx context.Context, bucket string, reportOf func(*facts) adminapi.ReplicationStatus) ([]adminapi.ReplicationStatus, error) {
	all, _, err := s.gather(ctx, bucket)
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

// gather returns the facts of replications, and all backlogs that it has read.
func (s *Service) gather(ctx context.Context, bucket string) ([]facts, []cluster.FeedBacklog, error) {
	records, err := s.readRecords(ctx, bucket)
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
	var all []facts
	for _, r := range records {
		f := facts{record: r, at: at, backlog: backlogOf(backlogs, r.BucketID, r.ID), progress: progresses[r.ID], isHeld: s.isHeld(&r.Replication)}
		if f.backlog == nil && r.err == nil {
			_, err := s.bucketOf(&r.Replication).Describe(ctx)
			f.isGone = errors.Is(err, local.ErrGone)
		}
		if r.Site == "" {
			if err := s.addTargetFacts(ctx, &f, records); err != nil {
				return nil, nil, err
			}
		}
		if f.backlog != nil {
			f.progress.adapt(&r.Replication, f.backlog.Subscriber.ID)
		}
		var own *trouble
		if c := copiers[r.ID]; c != nil {
			f.err = cmp.Or(f.err, c.err)
			own = c.trouble()
			c.addUnsharedTimes(&f.progress)
			c.with(func() { f.progress.Copied.Add(c.copied) })
		}
		f.progress.Trouble = s.mergeTrouble(f.progress.Trouble, own)
		all = append(all, f)
	}
	return all, backlogs, nil
}

// addTargetFacts adds what does not apply to a standby.
func (s *Service) addTargetFacts(ctx context.Context, f *facts, all []record) (err error) {
	if f.isGone {
		later, err := s.cfg.Backend.Bucket(ctx, f.Bucket)
		f.isRecreated = err == nil && !slices.ContainsFunc(all, func(r record) bool { return r.BucketID == later.ID && r.Site == "" })
	}
	isReadOnly := s.isReadOnly.Load()
	f.isReadOnly = isReadOnly != nil && *isReadOnly
	f.writer, err = s.readState(ctx, f.ID)
	return err
}

func (f *facts) report() adminapi.ReplicationStatus {
	p := &f.progress
	out := adminapi.ReplicationStatus{
		ID: f.ID, Bucket: f.Bucket, Target: f.Target.URL(), IsCatena: f.Target.IsCatena, Site: f.Site, Bandwidth: f.Bandwidth,
		Rules: []adminapi.ReplicationRule{}, Copied: p.Copied, Unrepaired: p.Unrepaired, Lacks: f.Target.Lacks(),
		CheckedAt: p.CheckedAt, Warnings: recordWarnings(f.writer), IsRecreated: f.isRecreated,
	}
	for _, r := range f.Rules {
		out.Rules = append(out.Rules, adminapi.ReplicationRule(r))
	}
	if p.Pass != nil {
		out.Comparing = &p.Pass.Comparison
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
	gap := f.gap()
	if gap == "" && !f.isHeld {
		out.CompleteUpTo, out.CopiedUpTo = f.watermarks()
	}
	f.setState(&out, gap)
	return out
}

// gap returns why nothing is known about the age of the copy, or "".
func (f *facts) gap() string {
	b, p := f.backlog, &f.progress
	switch {
	case b == nil:
		return gapFirstCopy
	case p.Gap != "":
		return p.Gap
	case b.Dropped > b.Acknowledged:
		return gapDropped
	case !p.MarkedAt.Before(f.at), b.Rows > 0 && !f.isAfterMarks(time.UnixMilli(b.Oldest)):
		return "the differences that the comparison has found are being copied"
	}
	return ""
}

// isAfterMarks reports whether a row of that time cannot be a mark.
func (f *facts) isAfterMarks(t time.Time) bool { return t.After(f.progress.MarkedAt.Add(clockSlack)) }

// watermarks returns the times before which all changes are copied, and all that have not failed.
func (f *facts) watermarks() (complete, copied time.Time) {
	b := f.backlog
	copied = f.at
	if oldest := time.UnixMilli(b.Oldest).UTC(); b.Rows > 0 && oldest.Before(copied) {
		copied = oldest
	}
	switch {
	case b.Aside == 0:
		return copied, copied
	case f.isAfterMarks(b.CompleteUntil):
		return b.CompleteUntil.UTC(), copied
	}
	return time.Time{}, copied
}

func (f *facts) setState(out *adminapi.ReplicationStatus, gap string) {
	t := f.progress.Trouble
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
		out.State, out.Reason, out.HeldBecause = adminapi.ReplicationHeld, heldReason(&f.Replication), f.Hold.String()
	case f.IsPaused:
		out.State = adminapi.ReplicationPaused
	case t != nil:
		out.State, out.Reason, out.Error, out.ErrorSince = t.State, gap, t.Text, t.Since
		out.IsDenied = t.IsDenied
	case gap != "":
		out.State, out.Reason = adminapi.ReplicationCopying, gap
	case out.Failed > 0:
		out.State = adminapi.ReplicationFailing
	default:
		out.State = adminapi.ReplicationCurrent
	}
}

// survey refreshes LastReports and what follows from the progress of other gateways. After a failure, the old reports stay, and their
// times make the copies look older.
func (s *Service) survey(ctx context.Context) {
	if !s.cfg.Allowed() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout())
	defer cancel()
	all, backlogs, err := s.gather(ctx, "")
	if err != nil {
		return
	}
	var reports []adminapi.ReplicationStatus
	for _, f := range all {
		reports = append(reports, f.assessedReport())
	}
	s.reports.Store(&reports)
	s.divideBandwidth(all)
	s.dropOrphans(ctx, backlogs)
}

// divideBandwidth lets each gateway that sends use the same share of a limit.
func (s *Service) divideBandwidth(all []facts) {
	senders := map[string]map[string]time.Time{}
	for _, f := range all {
		group := bandwidthGroup(&f.Replication)
		if senders[group] == nil {
			senders[group] = map[string]time.Time{s.self: {}}
		}
		maps.Copy(senders[group], s.activeSenders(&f.progress))
	}
	copiers := s.view.Load().copiers
	for _, f := range all {
		if c := copiers[f.ID]; c != nil && c.err == nil && c.Bandwidth == f.Bandwidth {
			c.link.streams.Limiter.SetRate(c.Bandwidth / int64(len(senders[bandwidthGroup(&f.Replication)])))
			c.copiesBackUntil.Store(max(c.copiesBackUntil.Load(), f.progress.CopiesBackUntil.UnixMilli()))
			if !s.isInCharge(c.BucketID) {
				c.observe(&f.progress)
			}
		}
	}
}

// dropOrphans removes the subscribers that an interrupted removal has left, since they hold back expiry. The next survey repeats a
// failure. Without any replication, it looks only now and then.
func (s *Service) dropOrphans(ctx context.Context, backlogs []cluster.FeedBacklog) {
	copiers := s.view.Load().copiers
	if len(copiers) == 0 && time.Since(s.sweptAt) > maxResend*s.cfg.CheckEvery {
		var err error
		if backlogs, err = s.cfg.Backend.Backlogs(ctx, ""); err != nil {
			return
		}
		s.sweptAt = time.Now()
	}
	for _, b := range backlogs {
		c := copiers[b.Subscriber.Name]
		isNeeded := c != nil && (c.err != nil || len(c.Rules.Enabled()) > 0) || isWaiting(b.Subscriber) && !b.IsDeleted
		if b.Subscriber.IsReplica && !isNeeded && s.isInCharge(b.Bucket) {
			_ = s.dropOrphan(ctx, &b.Feed)
		}
	}
}
