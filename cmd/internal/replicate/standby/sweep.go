package standby

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/chain/tablet"
	"catena/chain/transport/retry"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// This file frees what a standby has kept long enough: the versions and buckets that its source has deleted or replaced, and the
// old entries of its logs. It never frees an only copy, a hidden version that no client has deleted (onlycopies.go). Each sweep
// also counts what is left, for the status.

const (
	// A sweep follows after a thirtieth of the time to keep, within these limits. It takes at most one part in sweepShare of the time.
	minSweepPause, maxSweepPause = 2 * time.Second, 10 * time.Minute
	sweepShare                   = 50
	// idleAfterCount makes the sweeper pause after a count, for this multiple of the time that the count took.
	idleAfterCount = 4
	// maxClockStep bounds the elapsed time that one sweep takes into account, since another gateway may have swept meanwhile.
	maxClockStep = 24 * time.Hour
	// staleUpload is the age at which an upload of the source counts as abandoned.
	staleUpload = 7 * 24 * time.Hour
)

// runSweeper frees what has been kept long enough, and counts the rest.
func (s *Service) runSweeper(ctx context.Context) {
	var last, nextCount time.Time
	var took time.Duration
	for retry.Pause(ctx, minSweepPause) {
		if began := time.Now(); began.After(nextCount) && s.needsRecount.Swap(false) {
			if err := s.recount(ctx); err != nil && ctx.Err() == nil {
				s.cfg.Logger.Warn("cannot count what this site has kept", "err", err)
			}
			nextCount = time.Now().Add(idleAfterCount * time.Since(began))
		}
		if !s.isLeader() || !s.cfg.Disks.IsBusy() { // do not wake sleeping disks: their daily check does
			continue
		}
		in, err := inboundRecord.read(ctx, s.records)
		wait := maxSweepPause
		if in != nil {
			wait = min(in.Keep/30, maxSweepPause)
		}
		isPromoting := in != nil && in.State == adminapi.SitePromoting // it may need what has just expired
		if err != nil || isPromoting || time.Since(last) < max(wait, sweepShare*took) {
			continue // the status reports a record that cannot be read
		}
		began := time.Now()
		if err := s.sweep(ctx, in); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Warn("cannot free all that this standby has kept", "err", err)
		}
		last, took = time.Now(), time.Since(began)
	}
}

// sweep frees and counts in all buckets. It goes on after the error of a bucket. in is nil at a site that is no standby, but may
// have single replicas.
func (s *Service) sweep(ctx context.Context, in *inbound) error {
	records, err := s.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		return err
	}
	upTo, err := s.sweepTime(ctx, in)
	if err != nil {
		return err
	}
	kept := adminapi.KeptTally{Counted: now()}
	var errs []error
	for name, rec := range records {
		if !rec.Migration.IsReplication || rec.Migration.State == tablet.ReplicaRewinding {
			continue
		}
		if err := s.sweepBucket(ctx, in, upTo, name, rec.Migration, &kept); err != nil && objects.KindOf(err) != objects.KindNoSuchBucket {
			errs = append(errs, fmt.Errorf("bucket %s: %w", name, err))
		}
	}
	if in == nil {
		return errors.Join(errs...)
	}
	horizon := upTo.Add(-in.Keep)
	errs = append(errs, keptCountRecord.write(ctx, s.records, &kept), s.catalogs.trim(ctx, horizon), s.reports.trim(ctx, horizon))
	return errors.Join(errs...)
}

// sweepTime returns the time up to which a sweep frees. That time follows the clock at most twice as fast as real time passes in
// this process. So a clock that jumps ahead frees nothing at once, and the sweeps still catch up after an outage.
func (s *Service) sweepTime(ctx context.Context, in *inbound) (time.Time, error) {
	if in == nil {
		return now(), nil
	}
	last, err := sweptRecord.readIntact(ctx, s.records)
	if err != nil {
		return time.Time{}, err
	}
	passed := time.Since(*s.lastSweep.Swap(new(time.Now())))
	next := now()
	if last != nil {
		next = maxTime(*last, minTime(next, last.Add(2*min(passed, maxClockStep))))
	}
	return minTime(next, now()), sweptRecord.write(ctx, s.records, &next)
}

func (s *Service) sweepBucket(ctx context.Context, in *inbound, upTo time.Time, name string, m tablet.Migration, kept *adminapi.KeptTally) error {
	if m.State == tablet.ReplicaFollowing && m.Source != handoverSource {
		if in != nil && m.Source == in.Pairing && in.State == adminapi.SitePromoted { // it was being created during the promotion
			return s.promoteSingle(ctx, name)
		}
		if err := s.cfg.Backend.AbortUploadsBefore(inRun(ctx, m.Run), name, now().Add(-staleUpload)); err != nil {
			return err
		}
	}
	atRisk, err := s.readWindows(ctx)
	if err != nil {
		return err
	}
	left, err := s.dropExpired(ctx, atRisk, upTo, name, kept)
	if err != nil || m.State != tablet.ReplicaDeleted {
		return err
	}
	contents, err := s.countDeleted(ctx, atRisk, name, m)
	if err != nil {
		return err
	}
	if left == 0 && contents.OnlyCopies == 0 && upTo.UnixMilli() >= m.Finished+m.Keep {
		if isGone, err := s.dropBucket(ctx, name, m); isGone || err != nil {
			return err
		}
	}
	addDeleted(kept, contents)
	return nil
}

// recount counts like a sweep, but frees nothing.
func (s *Service) recount(ctx context.Context) error {
	in, err := inboundRecord.read(ctx, s.records)
	if err != nil || in == nil {
		return err
	}
	atRisk, err := s.readWindows(ctx)
	if err != nil {
		return err
	}
	records, err := s.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		return err
	}
	kept := adminapi.KeptTally{Counted: now()}
	for name, rec := range records {
		if !rec.Migration.IsReplication {
			continue
		}
		err := s.countBucket(ctx, atRisk, name, rec.Migration, &kept)
		if err != nil && objects.KindOf(err) != objects.KindNoSuchBucket {
			return fmt.Errorf("bucket %s: %w", name, err)
		}
	}
	return keptCountRecord.write(ctx, s.records, &kept)
}

func (s *Service) countBucket(ctx context.Context, atRisk riskWindows, name string, m tablet.Migration, kept *adminapi.KeptTally) error {
	for it, err := range s.cfg.Backend.KeptRows(ctx, name, "", tablet.KeptID{}) {
		if err != nil {
			return err
		}
		atRisk.markOnlyCopy(&it.Row)
		if t := it.Row.Trace; !t.IsNote {
			count(kept, &it.Row, t.IsOnlyCopy)
		}
	}
	if m.State != tablet.ReplicaDeleted {
		return nil
	}
	contents, err := s.countDeleted(ctx, atRisk, name, m)
	addDeleted(kept, contents)
	return err
}

func addDeleted(kept *adminapi.KeptTally, contents adminapi.KeptTally) {
	kept.Buckets++
	kept.Versions, kept.Bytes, kept.OnlyCopies = kept.Versions+contents.Versions, kept.Bytes+contents.Bytes, kept.OnlyCopies+contents.OnlyCopies
}

func count(kept *adminapi.KeptTally, o *tablet.Object, isOnlyCopy bool) {
	kept.Versions++
	kept.Bytes += o.Size
	if isOnlyCopy {
		kept.OnlyCopies++
	}
}

// dropExpired frees the kept rows of a bucket that have expired by upTo, and counts the others in kept. It returns the number of
// those. The tablet's head checks each expiry again with its own clocks.
func (s *Service) dropExpired(ctx context.Context, atRisk riskWindows, upTo time.Time, bucket string, kept *adminapi.KeptTally) (left int, err error) {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallel)
	for it, err := range s.cfg.Backend.KeptRows(ctx, bucket, "", tablet.KeptID{}) {
		if err != nil {
			return left, errors.Join(g.Wait(), err)
		}
		atRisk.markOnlyCopy(&it.Row)
		if t := it.Row.Trace; t.IsOnlyCopy || t.Expires > upTo.UnixMilli() {
			left++
			if !t.IsNote {
				count(kept, &it.Row, t.IsOnlyCopy)
			}
			continue
		}
		g.Go(func() error {
			err := s.cfg.Backend.DropKept(ctx, bucket, it.Key, tablet.DropKept{ID: it.Row.KeptID()})
			if errors.Is(err, cluster.ErrNotDue) || objects.KindOf(err) == objects.KindLocked {
				return nil
			}
			return err
		})
	}
	return left, g.Wait()
}

// countDeleted counts the versions of a deleted bucket.
func (s *Service) countDeleted(ctx context.Context, atRisk riskWindows, name string, m tablet.Migration) (kept adminapi.KeptTally, err error) {
	for it, err := range s.cfg.Backend.VersionRows(ctx, name) {
		if err != nil {
			return kept, err
		}
		count(&kept, &it.Row, atRisk.isOnlyCopyIn(m, &it.Row))
	}
	return kept, nil
}

// dropBucket removes a deleted bucket for good, unless it has kept rows or the mode Compliance protects a version. Bringing the
// bucket back changes its run, which ends the removal.
func (s *Service) dropBucket(ctx context.Context, name string, m tablet.Migration) (isGone bool, err error) {
	err = s.cfg.Backend.ChangeReplica(ctx, name, func(rec *tablet.Record) error {
		if rec.Migration != m {
			return errFenced
		}
		rec.Migration.Keep = 0
		return nil
	})
	if err != nil {
		return false, err
	}
	ctx = inRun(ctx, m.Run)
	for list := (objects.ListVersions{Bucket: name, Max: tablet.MaxDeleteKeys}); ; {
		page, err := s.cfg.Backend.ListVersions(ctx, list)
		if err != nil {
			return false, err
		}
		var deletes []objects.Delete
		for _, v := range page.Versions {
			deletes = append(deletes, objects.Delete{Key: v.Key, Version: v.VersionID, Bypass: true})
		}
		if _, err := s.cfg.Backend.DeleteMany(ctx, name, deletes); err != nil {
			return false, err
		}
		list.AfterKey, list.AfterVersion = page.NextKey, page.NextVersion
		if page.NextKey == "" {
			break
		}
	}
	err = s.cfg.Backend.DeleteBucket(ctx, name)
	if kind := objects.KindOf(err); kind == objects.KindBucketNotEmpty || kind == objects.KindBucketState {
		return false, nil
	}
	return err == nil, err
}
