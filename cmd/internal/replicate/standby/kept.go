package standby

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// This file implements `catena replicate kept`. A standby does not free the versions and buckets that its source deletes or
// replaces. It hides them, and keeps them for a set time. An only copy is a kept version that no client has deleted, and it never
// expires (onlycopies.go).
//
// Some kept rows have no data. They record the earlier tags and locks of a version, and are not listed.

// keptPage is the number of kept rows that one request examines.
const keptPage = 1000

// Kept lists, restores or discards what this site has kept.
func (s *Service) Kept(ctx context.Context, q adminapi.KeptRequest) (page adminapi.KeptPage, err error) {
	page.Versions = []adminapi.KeptVersion{}
	if err := s.requireUpgrade(); err != nil {
		return page, err
	}
	records, err := s.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		return page, err
	}
	if _, exists := records[q.Bucket]; q.Bucket != "" && !exists {
		return page, refuse("the bucket %s does not exist", q.Bucket)
	}
	switch q.Action {
	case adminapi.RestoreKept:
		err = s.restore(ctx, q, records, &page)
	case adminapi.DiscardKept:
		if err = s.forgetEarlierStates(ctx, q); err == nil {
			err = s.walkKept(ctx, q, records, &page)
		}
	case adminapi.ListKept:
		err = s.walkKept(ctx, q, records, &page)
	default:
		err = refuse("unknown action %q", q.Action)
	}
	if q.Action != adminapi.ListKept && page.Next.Bucket == "" {
		s.needsRecount.Store(true)
	}
	if err != nil || q.Bucket != "" || page.Next.Bucket != "" {
		return page, err
	}
	page.Overridden, err = s.readUndoneChanges(ctx)
	if err == nil && q.Action == adminapi.DiscardKept {
		err = undoneRecord.write(ctx, s.records, nil)
	}
	return page, err
}

// forgetEarlierStates runs before everything kept is discarded. It moves the earliest time to which a promotion can return to now.
// If the operator discards only a part, that time stays, and a promotion counts the versions that it lacks.
func (s *Service) forgetEarlierStates(ctx context.Context, q adminapi.KeptRequest) error {
	_, err := inboundRecord.update(ctx, s.records, func(in *inbound) (*inbound, error) {
		switch {
		case in == nil:
		case in.State == adminapi.SitePromoting:
			return nil, refuse("a promotion has not ended, and may need what is kept: repeat `catena replicate promote` first")
		case q.Bucket == "" && !q.OnlyCopies && in.hasCatalog():
			in.RestorableSince = now()
		}
		return in, nil
	})
	return err
}

func millis(ms int64) time.Time { return time.UnixMilli(ms).UTC() }

func describeKept(bucket string, it *cluster.Row) adminapi.KeptVersion {
	o := &it.Row
	v := adminapi.KeptVersion{
		Bucket: bucket, Key: it.Key, ID: o.KeptID().String(), VersionID: o.VersionID, IsMarker: o.DeleteMarker, Size: o.Size,
		Modified: millis(o.Modified), Removed: millis(o.Trace.Until), IsOnlyCopy: o.Trace.IsOnlyCopy,
	}
	if !v.IsOnlyCopy {
		v.Expires = millis(o.Trace.Expires)
	}
	return v
}

// walkKept lists, restores or discards one page of kept versions, bucket by bucket.
func (s *Service) walkKept(ctx context.Context, q adminapi.KeptRequest, records map[string]tablet.Record, page *adminapi.KeptPage) error {
	atRisk, err := s.readWindows(ctx)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(records)) {
		m := records[name].Migration
		if !m.IsReplication || name < q.After.Bucket || q.Bucket != "" && name != q.Bucket {
			continue
		}
		var after adminapi.KeptCursor
		if name == q.After.Bucket {
			after = q.After
		}
		if len(page.Versions)+len(page.Buckets)+len(page.Skipped) > 0 {
			page.Next = adminapi.KeptCursor{Bucket: name}
			return nil
		}
		if err := s.walkRows(ctx, atRisk, q, name, after, page); err != nil || page.Next.Bucket != "" {
			return err
		}
		if m.State != tablet.ReplicaDeleted || q.Action == adminapi.RestoreKept {
			continue
		}
		if err := s.visitDeleted(ctx, atRisk, q, name, m, page); err != nil {
			return err
		}
	}
	return nil
}

// walkRows does the work of walkKept in one bucket. It sets page.Next if the bucket may have more rows.
func (s *Service) walkRows(ctx context.Context, atRisk riskWindows, q adminapi.KeptRequest, bucket string, after adminapi.KeptCursor, page *adminapi.KeptPage) error {
	var rows []cluster.Row
	id, _ := tablet.ParseKeptID(after.ID) // it is zero at the start
	seen := 0
	for it, err := range s.cfg.Backend.KeptRows(ctx, bucket, after.Key, id) {
		if err != nil {
			return err
		}
		atRisk.markOnlyCopy(&it.Row)
		if !q.OnlyCopies || it.Row.Trace.IsOnlyCopy {
			rows = append(rows, it)
		}
		seen++
		if seen == keptPage {
			page.Next = adminapi.KeptCursor{Bucket: bucket, Key: it.Key, ID: it.Row.KeptID().String()}
			break
		}
	}
	if q.Action == adminapi.RestoreKept {
		return s.restoreRows(ctx, bucket, rows, page)
	}
	if q.Action == adminapi.DiscardKept {
		all := len(rows)
		var err error
		if rows, err = s.discard(ctx, bucket, rows); err != nil {
			return err
		}
		page.Locked += all - len(rows)
	}
	for i := range rows {
		if !rows[i].Row.Trace.IsNote {
			page.Versions = append(page.Versions, describeKept(bucket, &rows[i]))
		}
	}
	return nil
}

// discard returns the rows that it has removed. The others are locked.
func (s *Service) discard(ctx context.Context, bucket string, rows []cluster.Row) (dropped []cluster.Row, err error) {
	var mu sync.Mutex
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallel)
	for _, it := range rows {
		g.Go(func() error {
			err := s.cfg.Backend.DropKept(ctx, bucket, it.Key, tablet.DropKept{ID: it.Row.KeptID(), Force: true})
			if objects.KindOf(err) == objects.KindLocked {
				return nil
			}
			mu.Lock()
			defer mu.Unlock()
			dropped = append(dropped, it)
			return err
		})
	}
	err = g.Wait()
	return dropped, err
}

// visitDeleted lists or discards a deleted bucket.
func (s *Service) visitDeleted(ctx context.Context, atRisk riskWindows, q adminapi.KeptRequest, name string, m tablet.Migration, page *adminapi.KeptPage) error {
	contents, err := s.countDeleted(ctx, atRisk, name, m)
	if err != nil || q.OnlyCopies && contents.OnlyCopies == 0 {
		return err
	}
	if q.Action == adminapi.DiscardKept {
		isGone, err := s.dropBucket(ctx, name, m)
		if err != nil {
			return err
		}
		if !isGone {
			page.Locked++
			return nil
		}
	}
	page.Buckets = append(page.Buckets, adminapi.KeptBucket{Name: name, Removed: millis(m.Finished), HasOnlyCopies: contents.OnlyCopies > 0})
	return nil
}

// restore makes a kept version the current one of its key, or brings back a deleted bucket or a page of only copies.
func (s *Service) restore(ctx context.Context, q adminapi.KeptRequest, records map[string]tablet.Record, page *adminapi.KeptPage) error {
	snapshot, err := s.cfg.Directory.Latest(ctx)
	if err != nil {
		return err
	}
	id, isID := tablet.ParseKeptID(q.ID)
	switch {
	case snapshot.Site().IsReadOnly:
		return refuse("this site is read-only, and its source would undo the change: switch to this site first, or use `catena export --versions`")
	case isDeletedBucket(q.Bucket) && q.Key == "":
		return s.restoreBucket(ctx, q.Bucket, page)
	case isDeletedBucket(q.Bucket):
		return refuse("the bucket is deleted: restore it first, without a key")
	case q.OnlyCopies && q.Key == "":
		return s.restoreOnlyCopies(ctx, q, records, page)
	case q.Bucket == "" || q.Key == "" || !isID:
		return refuse("name a bucket, a key and an id that `catena replicate kept list` shows, or pass --only-copies")
	}
	for it, err := range s.cfg.Backend.KeptRowsOf(ctx, q.Bucket, q.Key) {
		if err != nil {
			return err
		}
		if o := &it.Row; o.KeptID() == id && !o.Trace.IsNote {
			page.Versions = append(page.Versions, describeKept(q.Bucket, &it))
			return s.reinstate(ctx, q.Bucket, &it)
		}
	}
	return refuse("the key has no kept version %s", q.ID)
}

// restoreBucket moves a deleted bucket back to its name. It is private, and has no settings but versioning and object lock.
func (s *Service) restoreBucket(ctx context.Context, hidden string, page *adminapi.KeptPage) error {
	name, _, _ := strings.Cut(hidden, hiddenMark)
	defer s.cfg.Authorizer.Forget(name)
	var run uint64
	restored := adminapi.KeptBucket{Name: hidden}
	err := s.cfg.Backend.RenameReplica(ctx, hidden, name, func(rec *tablet.Record) (err error) {
		m := &rec.Migration
		restored.Removed = millis(m.Finished)
		run, err = s.cfg.Backend.NewRun()
		m.State, m.Source, m.Run = tablet.ReplicaRewinding, "", run
		return err
	})
	if objects.KindOf(err) == objects.KindBucketExists {
		return refuse("another bucket has the name %s now. `catena export` can copy the objects of %s to files", name, hidden)
	}
	if err != nil {
		return err
	}
	page.Buckets = append(page.Buckets, restored)
	return s.openForClients(ctx, name, run)
}
