package replicate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/chain/tablet"
	"catena/chain/transport/retry"
	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// This file has the source's part in repairs. If the source cannot read a version, it fetches the damaged bytes from a target. If a
// Catena reports that it cannot read a copy, the source queues the key, and the copier sends the bytes. damage.go finds the damage.
//
// A blob is a part of a version that is stored as a unit. The backend accepts new bytes for one only if they match the version's
// checksums, so the other side need not be trusted.

// maxRepairPause is a day, in multiples of the default Config.CheckEvery.
const maxRepairPause = 8640

var (
	errRepairPaused = errors.New("the replication is paused")
	errNoCopy       = errors.New("it keeps no copy of this version")
	errBeyondRepair = errors.New("a repair in place needs the version's encryption key, and `catena upgrade`")
)

// isTransient reports whether a repair has failed for a cause that passes, such as an outage. The copy itself may be good.
func isTransient(err error) bool {
	switch objects.KindOf(err) {
	case objects.KindUnavailable, objects.KindUnknown, objects.KindFull, objects.KindSlowDown:
		return true
	}
	return imports.IsAny(err, imports.ErrRetry, errRepairPaused)
}

// repairPause returns the next backoff. Its limit is higher if the copy did not help, because each attempt may download it again.
// Otherwise it has the limits of the backoff for failed change rows.
func (s *Service) repairPause(last time.Duration, failure error) time.Duration {
	limit := maxRepairPause * s.cfg.CheckEvery
	if failure == nil || isTransient(failure) {
		limit = maxResend * s.cfg.CheckEvery
	}
	return retry.Backoff(last, firstResend*s.cfg.CheckEvery, limit)
}

// repairSources returns the replications from whose targets this gateway may fetch the damaged bytes of a bucket. Foreign targets
// come last, because they may charge for it.
func (s *Service) repairSources(bucket string) (sources []*copier) {
	for id, copiers := range s.view.Load().byBucket {
		for _, c := range copiers {
			switch {
			case c.Bucket != bucket || c.err != nil || !s.isCoordinator(id):
			case c.Target.IsCatena:
				sources = slices.Insert(sources, 0, c)
			default:
				sources = append(sources, c)
			}
		}
	}
	return sources
}

// fetchVersions repairs the damaged ones among the versions of a key. It returns those that are left, and why each target has failed.
func (s *Service) fetchVersions(ctx context.Context, bucket string, versions, damaged []plan.Version) (left []plan.Version, failure error) {
	for _, c := range s.repairSources(bucket) {
		var first error
		damaged = slices.DeleteFunc(damaged, func(v plan.Version) bool {
			err := c.repair(ctx, versions, v)
			first = cmp.Or(first, err)
			return err == nil
		})
		if first == nil {
			return nil, nil
		}
		failure = errors.Join(failure, fmt.Errorf("%s: %w", c.Target.URL(), first))
	}
	return damaged, failure
}

// repair fetches the damaged blobs of a version. It works while the replication is held, since it sends nothing.
func (c *copier) repair(ctx context.Context, versions []plan.Version, v plan.Version) error {
	switch {
	case c.IsPaused:
		return errRepairPaused
	case !slices.ContainsFunc(c.remote.CopiedVersions(versions), func(copied plan.Version) bool { return copied.ID == v.ID }):
		return errNoCopy
	}
	err := c.fetchBlobs(ctx, v)
	switch {
	case err == nil:
		c.service.cfg.Logger.Info("repaired an object from its copy", "bucket", c.Bucket, "key", v.Key, "version", v.ID, "target", c.Target.URL())
		return nil
	case isTransient(err):
		return err
	}
	// The target may have an earlier state of the key, which copy-back would not take either.
	if difference, _ := c.remote.Inspect(ctx, v.Key, versions); difference != "" {
		return errors.New("it has no equal copy: " + difference)
	}
	return err
}

// fetchBlobs reads the copy once, up to the last damaged blob. Release 0.4 serves no ranges.
func (c *copier) fetchBlobs(ctx context.Context, v plan.Version) error {
	var body io.ReadCloser
	var offset int64
	for d, err := range c.source.Damages(ctx, v) {
		if err != nil || d.IsBeyondRepair {
			return cmp.Or(err, errBeyondRepair)
		}
		if body == nil {
			if _, body, err = c.remote.Open(ctx, v); err != nil {
				return err
			}
			defer body.Close()
		}
		if _, err := io.CopyN(io.Discard, body, d.Offset-offset); err != nil {
			return err
		}
		if err := c.source.Backend.Repair(ctx, c.Bucket, v.Key, v.ID, d, io.LimitReader(body, d.Size)); err != nil {
			return err
		}
		offset = d.Offset + d.Size
	}
	return nil
}

// publishRepairFailures writes to the progress of each replication which repairs of its bucket have failed, if that has changed.
func (s *Service) publishRepairFailures(ctx context.Context) {
	for _, r := range s.LastReports() {
		sources := s.repairSources(r.Bucket)
		if failure := s.repairFailure(r.Bucket, sources); len(sources) > 0 && failure != r.Unrepaired {
			_, _ = s.changeProgress(ctx, r.ID, func(p *progress) error { p.Unrepaired = failure; return nil }) // the next round repeats it
		}
	}
}

func (s *Service) repairFailure(bucket string, sources []*copier) (f adminapi.RepairFailure) {
	s.damage.locked(func() {
		for name, k := range s.damage.keys {
			if name.Bucket != bucket || k.failure == nil {
				continue
			}
			f.Keys++
			f.NeedsCopyBack = f.NeedsCopyBack || imports.IsAny(k.failure, cluster.ErrOtherBytes, errBeyondRepair)
			if f.Key == "" || name.Key < f.Key {
				f.Key, f.Reason = name.Key, strings.ReplaceAll(k.failure.Error(), "\n", "; ")
			}
		}
	})
	for _, c := range sources {
		f.Reason = redact(errors.New(f.Reason), c.secret())
	}
	return f
}

// lossScan is the position of a search for lost objects in one bucket. loss is when the operator gave up their data.
type lossScan struct {
	loss int64
	next objects.ListVersions
}

// fetchLost repairs the objects whose data the operator has given up. No scrub reports those, so each bucket is searched once after
// each loss. scans has the searches by replication, so that the next call continues one that an error has interrupted.
func (s *Service) fetchLost(ctx context.Context, scans map[string]*lossScan) {
	loss := s.cfg.Backend.LastLoss()
	for _, r := range s.LastReports() {
		if loss == 0 || len(s.repairSources(r.Bucket)) == 0 {
			continue
		}
		if p, err := s.readProgress(ctx, r.ID); err != nil || p.RepairedLoss == loss {
			continue
		}
		if scans[r.ID] == nil || scans[r.ID].loss != loss {
			scans[r.ID] = &lossScan{loss: loss, next: objects.ListVersions{Bucket: r.Bucket, Max: maxNamedKeys}}
		}
		if s.scanForLoss(ctx, &scans[r.ID].next) == nil {
			_, _ = s.changeProgress(ctx, r.ID, func(p *progress) error { p.RepairedLoss = loss; return nil }) // the next call repeats it
		}
	}
}

func (s *Service) scanForLoss(ctx context.Context, next *objects.ListVersions) error {
	for {
		page, err := s.cfg.Backend.ListLost(ctx, *next)
		if err != nil {
			return err
		}
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(parallelRepairs)
		for _, v := range slices.CompactFunc(page.Versions, func(a, b cluster.LostVersion) bool { return a.Key == b.Key }) {
			g.Go(func() error {
				name := cluster.ObjectName{Bucket: next.Bucket, Key: v.Key}
				return s.checkKey(ctx, name, damagedKey{repairs: s.damage.repairsOf(name)})
			})
		}
		if err := g.Wait(); err != nil || page.NextKey == "" {
			return err
		}
		next.AfterKey, next.AfterVersion = page.NextKey, page.NextVersion
	}
}

// queueDamaged queues the keys that the target has reported as damaged, so that the copier repairs them. It skips a key that has a
// change row, which has its own backoff, and one that shows no difference because its damaged version is gone here.
func (w *watcher) queueDamaged(ctx context.Context, feed tablet.FeedID) error {
	h := w.targetHealth()
	if h == nil {
		return nil
	}
	keys := slices.DeleteFunc(slices.Clone(h.DamagedKeys[:min(len(h.DamagedKeys), maxNamedKeys)]), func(key string) bool {
		f, err := w.compareKey(ctx, feed, key, w.remote.Inspect)
		return err != nil || !f.isUnexplained()
	})
	return w.service.cfg.Backend.MarkChanged(ctx, feed, keys)
}
