package standby

import (
	"cmp"
	"context"
	"fmt"
	"iter"

	"golang.org/x/sync/errgroup"

	"catena/chain/tablet"
	"catena/cmd/internal/replicate/standby/pointintime"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// This file restores the keys of a bucket to an earlier time, for `catena replicate promote --at`. It reads each key's versions and
// its kept rows, which have its earlier states. Package pointintime plans the steps.

// rewindBucket restores each key of a bucket to the time of the promotion. It returns the settings that the restored versions need.
func (s *Service) rewindBucket(ctx context.Context, in *inbound, p *promotion, name string) (needs bucketNeeds, err error) {
	var before tablet.Versioning
	err = s.changeRewinding(ctx, in, name, func(rec *tablet.Record) {
		rec.Migration.State, before = tablet.ReplicaRewinding, rec.Versioning
		rec.Versioning = cmp.Or(rec.Versioning, tablet.VersioningSuspended) // an earlier rewind may have turned it off
		// Keys with a leading slash may return. The catalog of that time sets the leniency again.
		rec.Leniency = tablet.Strict
	})
	if err != nil {
		return needs, err
	}
	if needs, err = s.rewindKeys(inRun(ctx, in.Attempt), p, name, in.RestoreTo.UnixMilli()); err != nil {
		return needs, err
	}
	return needs, s.changeRewinding(ctx, in, name, func(rec *tablet.Record) {
		if !needs.needsVersioning {
			rec.Versioning = before
		}
		if isDeletedBucket(name) {
			rec.Migration.State = tablet.ReplicaDeleted
		}
	})
}

func (s *Service) changeRewinding(ctx context.Context, in *inbound, name string, change func(*tablet.Record)) error {
	return s.cfg.Backend.ChangeReplica(ctx, name, func(rec *tablet.Record) error {
		if rec.Migration.Run != in.Attempt {
			return errFenced
		}
		change(rec)
		return nil
	})
}

// rewindKeys merges the versions with the kept rows, and restores each key, or only previews that. It changes a key only after both
// cursors have passed it, so they never see its own changes.
func (s *Service) rewindKeys(ctx context.Context, p *promotion, bucket string, at int64) (needs bucketNeeds, err error) {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallel)
	live := newCursor(s.cfg.Backend.VersionRows(ctx, bucket))
	defer live.stop()
	kept := newCursor(s.cfg.Backend.KeptRows(ctx, bucket, "", tablet.KeptID{}))
	defer kept.stop()
	for live.hasRow || kept.hasRow {
		key := live.row.Key
		if !live.hasRow || kept.hasRow && kept.row.Key < key {
			key = kept.row.Key
		}
		rows := pointintime.NewKeyRows(at)
		live.take(key, func(o *tablet.Object) {
			if o.Trace.Since > now().UnixMilli()+tablet.ClockTolerance {
				p.futureDated.Add(1)
			}
			rows.AddLive(o)
		})
		kept.take(key, rows.AddKept)
		if live.err != nil || kept.err != nil {
			break
		}
		steps := rows.Steps()
		needs.needsVersioning, needs.needsLock = needs.needsVersioning || steps.NeedsVersioning, needs.needsLock || steps.NeedsLock
		p.keys.Add(1)
		p.lost.Add(int64(steps.Lost))
		if p.request.DryRun {
			p.preview(bucket, key, steps)
		} else if len(steps.Remove)+len(steps.Reinstate) > 0 {
			g.Go(func() error { return s.rewindKey(ctx, p, bucket, key, steps) })
		}
	}
	return needs, cmp.Or(g.Wait(), live.err, kept.err)
}

func (s *Service) rewindKey(ctx context.Context, p *promotion, bucket, key string, steps pointintime.Steps) error {
	for _, id := range steps.Remove {
		if _, err := s.cfg.Backend.Delete(ctx, objects.Delete{Bucket: bucket, Key: key, Version: id, Bypass: true}); err != nil {
			return fmt.Errorf("key %q: %w", key, err)
		}
		p.removed.Add(1)
	}
	for _, step := range steps.Reinstate {
		if err := s.cfg.Backend.Reinstate(ctx, bucket, key, step); err != nil {
			return fmt.Errorf("key %q: %w", key, err)
		}
		p.restored.Add(1)
	}
	return nil
}

// cursor reads one row ahead.
type cursor struct {
	next   func() (cluster.Row, error, bool)
	stop   func()
	row    cluster.Row
	hasRow bool
	err    error
}

func newCursor(rows iter.Seq2[cluster.Row, error]) *cursor {
	c := &cursor{}
	c.next, c.stop = iter.Pull2(rows)
	c.advance()
	return c
}

func (c *cursor) advance() {
	c.row, c.err, c.hasRow = c.next()
	c.hasRow = c.hasRow && c.err == nil
}

// take passes on the rows of a key.
func (c *cursor) take(key string, add func(*tablet.Object)) {
	for c.hasRow && c.row.Key == key {
		add(new(c.row.Row))
		c.advance()
	}
}
