package cluster

import (
	"context"

	"catena/chain/tablet"
	"catena/s3api/objects"
)

// requireUpgrade returns an error unless the cluster's feature level allows versions and the rows that came with them.
func (r *request) requireUpgrade() error {
	if r.c.cfg.VersionsAllowed() {
		return nil
	}
	return r.fail(objects.KindNeedsUpgrade, "", nil)
}

// SetVersioning implements objects.Backend.
func (c *Cluster) SetVersioning(ctx context.Context, bucket string, v objects.Versioning) error {
	r := c.request("set versioning", bucket, "")
	return r.changeRecord(ctx, func(rec *tablet.Record) error {
		if !bucketLockOfRow(rec.Lock).Allows(v) {
			return r.fail(objects.KindBucketState, "object lock is enabled, so versioning cannot be suspended", nil)
		}
		rec.Versioning = tablet.Versioning(v)
		return nil
	})
}

// SetBucketLock implements objects.Backend.
func (c *Cluster) SetBucketLock(ctx context.Context, bucket string, l objects.BucketLock) error {
	r := c.request("set object lock", bucket, "")
	return r.changeRecord(ctx, func(rec *tablet.Record) error {
		if rec.Versioning != tablet.VersioningEnabled {
			return r.fail(objects.KindBucketState, "object lock needs versioning to be enabled", nil)
		}
		rec.Lock = bucketLockToRow(l)
		return nil
	})
}

// changeRecord starts a new generation of the bucket, with a record that change has modified. When it returns nil, every tablet
// refuses commands of older generations.
func (r *request) changeRecord(ctx context.Context, change func(*tablet.Record) error) error {
	for range maxBucketTries {
		rec, err := r.activeRecord(ctx)
		if err != nil {
			return err
		}
		if err := r.requireUpgrade(); err != nil {
			return err
		}
		if err := r.c.limits.awaitChange(ctx, generationSize); err != nil {
			return r.chainError(err, false)
		}
		if err := objects.GuardOf(ctx).CheckWrite(ctx, r.bucket, rec.ID); err != nil {
			return err
		}
		next := withState(rec, tablet.RecordActive)
		if err := change(next); err != nil {
			return err
		}
		if next.Versioning != rec.Versioning || next.Lock != rec.Lock || next.Coding != rec.Coding || next.Migration != rec.Migration ||
			next.Owner != rec.Owner || next.Created != rec.Created || next.Leniency != rec.Leniency || !tablet.SameSubscribers(next.Subscribers, rec.Subscribers) {
			if err := r.probeTablets(ctx, refOf(rec)); err != nil {
				return err
			}
			var changed bool
			if rec, changed, err = r.compareAndSet(ctx, rec, next); err != nil {
				return err
			} else if !changed {
				continue
			}
		}
		if r.c.buckets.isPublished(rec) { // the source of a replica repeats its settings all the time, and must not wake the disks
			return nil
		}
		// The tablets are updated even if the record is unchanged, because an earlier attempt may have stopped halfway.
		return r.publish(ctx, rec)
	}
	return r.fail(objects.KindConflict, "", errBucketChanges)
}

// probeTablets waits until each tablet of the bucket serves and is not splitting. A tablet that cannot store a new generation
// refuses all requests that name it. So a change during a stalled split would take down the parent's own keys.
func (r *request) probeTablets(ctx context.Context, ref bucketRef) error {
	w := &listing{r: r, ref: &ref}
	for {
		res, err := w.ask(ctx, tablet.AskBucket{})
		if err != nil || !w.next(&res) {
			return err
		}
	}
}

// Setting implements objects.Backend.
func (c *Cluster) Setting(ctx context.Context, bucket, name string) (objects.Setting, error) {
	r := c.request("setting", bucket, "")
	res, err := r.read(ctx, tablet.Query{Key: recordName(bucket), Ask: tablet.AskSetting{Name: name}})
	if isOlderTail(err, c.cfg.VersionsAllowed) {
		rec, err := r.activeRecord(ctx)
		if err != nil {
			return objects.Setting{}, err
		}
		return objects.Setting{Bucket: bucketOf(bucket, rec)}, nil
	}
	switch {
	case err != nil:
		return objects.Setting{}, err
	case res.Record == nil:
		return objects.Setting{}, r.fail(objects.KindNoSuchBucket, "", nil)
	case res.Record.State == tablet.RecordActive:
		c.buckets.set(bucket, res.Record) // so that commands go to the bucket whose policy was read
	}
	s := objects.Setting{Bucket: bucketOf(bucket, res.Record)}
	if res.Setting != nil {
		s.Rev, s.Value = res.Setting.Rev, res.Setting.Value
	}
	return s, objects.GuardOf(ctx).CheckRead(ctx, bucket, res.Record.ID)
}

// SettingRevs returns the Rev of a setting for each bucket that has it.
func (c *Cluster) SettingRevs(ctx context.Context, name string) (map[string]uint64, error) {
	r, revs := c.request("list settings", "", ""), map[string]uint64{}
	for ask := (tablet.AskRecords{Setting: name, Max: tablet.MaxPage}); ; {
		res, err := r.read(ctx, tablet.Query{Key: recordName(""), Ask: ask})
		if err == nil {
			err = r.statusError(res.Status, objects.Condition{})
		}
		if err != nil {
			return nil, err
		}
		for _, rec := range res.Records.Records {
			revs[rec.Name] = rec.SettingRev
		}
		if ask.After = res.Records.Next; !res.Records.More {
			return revs, nil
		}
	}
}

// PutSetting implements objects.Backend.
func (c *Cluster) PutSetting(ctx context.Context, p objects.PutSetting) error {
	r := c.request("put setting", p.Bucket, "")
	rec, err := r.activeRecord(ctx)
	if err != nil {
		return err
	}
	// A removal is refused too. This gateway's map may be out of date, and another gateway may have written the setting.
	if err := r.requireUpgrade(); err != nil {
		return err
	}
	if p.Name == objects.AccessSetting {
		if err := r.requireAccounts(); err != nil {
			return err
		}
	}
	if c.cfg.Feature() < p.NeedsFeature {
		return r.fail(objects.KindNeedsUpgrade, "", nil)
	}
	if p.NeedsCode && !c.cfg.Coding().IsEnabled() {
		return r.errNoCode()
	}
	if err := r.awaitSetting(ctx, &p); err != nil {
		return err
	}
	if err := objects.GuardOf(ctx).CheckWrite(ctx, r.bucket, rec.ID); err != nil {
		return err
	}
	a, err := r.send(ctx, tablet.Command{Key: recordName(p.Bucket), Run: objects.ImportOf(ctx).Run, Action: &tablet.SetSetting{
		Bucket: rec.ID, Name: p.Name, Value: p.Value, Compare: p.Compare, IfRev: p.IfRev,
	}})
	switch {
	case err != nil:
		return err
	case a.Status == tablet.NotFound:
		return r.fail(objects.KindNoSuchBucket, "", nil)
	case a.Status == tablet.WrongWriter:
		return r.runEnded(rec.Migration)
	case a.Status == tablet.CompareFailed:
		return r.fail(objects.KindConflict, "the setting has changed", nil)
	}
	return r.statusError(a.Status, objects.Condition{})
}

// Usage implements objects.Backend. It adds up the counts of the tablets. If a tablet has no count yet, Usage asks
// it to build one. From then on, each entry updates the count.
func (c *Cluster) Usage(ctx context.Context, bucket string) (objects.Usage, error) {
	u, err := c.request("usage", bucket, "").usage(ctx)
	return objects.Usage{Objects: u.Objects, Bytes: u.Bytes, Versions: u.Versions, VersionBytes: u.VersionBytes, Markers: u.Markers}, err
}

func (r *request) usage(ctx context.Context) (sum tablet.Usage, err error) {
	if err := r.requireUpgrade(); err != nil {
		return sum, err
	}
	for w := (&listing{r: r}); ; {
		res, err := w.queryCounted(ctx, tablet.AskUsage{})
		if err != nil {
			return tablet.Usage{}, err
		}
		if sum.Add(*res.Usage); !w.next(&res) {
			return sum, nil
		}
	}
}

// queryCounted is like query, for a query that needs the tablet's count of the bucket.
func (w *listing) queryCounted(ctx context.Context, a tablet.Ask) (tablet.Result, error) {
	for {
		res, err := w.query(ctx, a)
		if err != nil || res.Usage != nil {
			return res, err
		}
		if err := w.count(ctx); err != nil {
			return res, err
		}
	}
}

// count asks the current tablet to count more rows of the bucket.
func (w *listing) count(ctx context.Context) error {
	r := w.r.c.request(w.r.op, w.r.bucket, w.key)
	a, err := r.command(ctx, *w.ref, 0, &tablet.CountUsage{})
	if err != nil {
		return err
	}
	return r.statusError(a.Status, objects.Condition{})
}
