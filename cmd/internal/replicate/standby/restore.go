package standby

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// This file implements `catena replicate kept restore --only-copies`. An only copy is a version that this site has hidden as a
// standby because its source lacked it, although no client had deleted it.

// restoreOnlyCopies restores a page. Deleted buckets come first, because their kept versions need them.
func (s *Service) restoreOnlyCopies(ctx context.Context, q adminapi.KeptRequest, records map[string]tablet.Record, page *adminapi.KeptPage) error {
	if q.Bucket != "" || q.After.Bucket != "" {
		return s.walkKept(ctx, q, records, page)
	}
	if err := s.restoreDeleted(ctx, records, page); err != nil {
		return err
	}
	renamed, err := s.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		return err
	}
	return s.walkKept(ctx, q, renamed, page)
}

// restoreDeleted brings back each deleted bucket that has only copies, if its name is free.
func (s *Service) restoreDeleted(ctx context.Context, records map[string]tablet.Record, page *adminapi.KeptPage) error {
	atRisk, err := s.readWindows(ctx)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(records)) {
		if !isDeletedBucket(name) {
			continue
		}
		var kept adminapi.KeptTally
		err := s.countBucket(ctx, atRisk, name, records[name].Migration, &kept)
		if err == nil && kept.OnlyCopies > 0 {
			err = s.restoreBucket(ctx, name, page)
		}
		if refusal, ok := errors.AsType[*adminapi.Refusal](err); ok {
			page.Skipped = append(page.Skipped, adminapi.ReplicationFinding{Key: name, Reason: refusal.Reason})
		} else if err != nil {
			return fmt.Errorf("bucket %s: %w", name, err)
		}
	}
	return nil
}

// restoreRows restores several keys at once, and the versions of each key in their order.
func (s *Service) restoreRows(ctx context.Context, bucket string, rows []cluster.Row, page *adminapi.KeptPage) error {
	byKey := map[string][]int{}
	for i := range rows {
		byKey[rows[i].Key] = append(byKey[rows[i].Key], i)
	}
	obstacles := make([]string, len(rows))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallel)
	for key, indexes := range byKey {
		g.Go(func() (err error) {
			for _, i := range indexes {
				obstacles[i], err = s.restoreIfNewest(ctx, bucket, &rows[i])
				if err != nil {
					return fmt.Errorf("restore %q in %s: %w", key, bucket, err)
				}
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	for i, obstacle := range obstacles {
		if obstacle == "" {
			page.Versions = append(page.Versions, describeKept(bucket, &rows[i]))
		} else {
			page.Skipped = append(page.Skipped, adminapi.ReplicationFinding{Key: bucket + "/" + rows[i].Key, Reason: obstacle})
		}
	}
	return nil
}

// restoreIfNewest returns why a version stays hidden, or "" if it has restored it. A write that races with it is kept if it is displaced.
func (s *Service) restoreIfNewest(ctx context.Context, bucket string, it *cluster.Row) (obstacle string, err error) {
	if isDeletedBucket(bucket) {
		return "its bucket is deleted", nil
	}
	page, err := s.cfg.Backend.ListVersions(ctx, objects.ListVersions{Bucket: bucket, Prefix: it.Key, Max: 1})
	if err != nil {
		return "", err
	}
	for _, current := range page.Versions {
		if current.Key == it.Key && current.Modified.After(millis(it.Row.Modified)) {
			return "the key has a newer write, of " + formatTime(current.Modified), nil
		}
	}
	err = s.reinstate(ctx, bucket, it)
	if err != nil && !IsTemporary(err) { // such as a lock, or a bucket that has lost its versioning
		return err.Error(), nil
	}
	return "", err
}

// reinstate makes a kept version the current one of its key. It refuses one whose data is lost or out of reach, because that would
// hide a version that may be readable.
func (s *Service) reinstate(ctx context.Context, bucket string, it *cluster.Row) error {
	err := s.readStart(ctx, bucket, it)
	if kind := objects.KindOf(err); kind == objects.KindDamaged || kind == objects.KindUnavailable {
		return refuse("the data of the kept version cannot be read, so it stays hidden: see `catena status`")
	}
	o := &it.Row
	step := tablet.Reinstate{From: o.KeptID(), Version: o.VersionID, Birth: o.Birth(), Tags: o.Meta.Tags, Lock: o.Meta.Lock, ACL: o.Meta.ACL}
	return s.cfg.Backend.Reinstate(ctx, bucket, it.Key, step)
}

// readStart begins to read a kept version, which finds the losses that a download reports before its first byte.
// It also fails for a delete marker, and without the version's key.
func (s *Service) readStart(ctx context.Context, bucket string, it *cluster.Row) error {
	o, err := s.cfg.Backend.GetKept(ctx, bucket, it)
	if err != nil {
		return err
	}
	defer o.Close()
	body, err := o.Range(ctx, 0, o.Info().Size)
	if err != nil {
		return err
	}
	return body.Close()
}
