package cluster

import (
	"cmp"
	"context"

	"catena/chain/tablet"
	"catena/s3api/objects"
	"catena/s3api/quota"
)

// Update implements objects.Backend.
func (c *Cluster) Update(ctx context.Context, u objects.Update) (string, error) {
	r := c.request("update", u.Bucket, u.Key)
	r.version = u.Version
	ref, err := r.lookup(ctx)
	if err != nil {
		return "", err
	}
	if err := r.requireUpgrade(); err != nil {
		return "", err
	}
	act := &tablet.UpdateObject{Version: u.Version, SetTags: u.SetTags, Tags: tagsToRow(u.Tags), Hold: tablet.LegalHold(u.Hold), Bypass: u.Bypass}
	act.ACL, act.IfOwner = u.ACL, u.IfOwner
	if u.Retention != nil {
		act.Retention = new(retentionToRow(*u.Retention))
	}
	if err := quota.FromContext(ctx).ChargeRewrite(0); err != nil {
		return "", err
	}
	if err := r.c.limits.awaitOverwrite(ctx, ref.id, r.key, 0); err != nil {
		return "", r.chainError(err, false)
	}
	a, err := r.command(ctx, ref, 0, act)
	switch {
	case err != nil:
		return "", err
	case a.Status == tablet.CompareFailed:
		return "", r.fail(objects.KindConflict, "the object has been replaced", nil)
	case a.Status == tablet.IsDeleteMarker:
		return "", r.markerError(&tablet.Marker{VersionID: a.VersionID, Modified: a.Modified})
	case a.Status != tablet.StatusOK || !r.versioned:
		return "", r.statusError(a.Status, objects.Condition{})
	}
	return a.VersionID, nil
}

// markerError returns the error of a request that met a delete marker.
func (r *request) markerError(m *tablet.Marker) error {
	kind := objects.KindNoSuchKey
	if r.version != "" {
		kind = objects.KindDeleteMarker
	}
	return &objects.Error{Kind: kind, Op: r.op, Bucket: r.bucket, Key: r.key, Marker: &objects.Marker{VersionID: m.VersionID, Modified: millis(m.Modified)}}
}

// checkLock refuses a lock for a bucket without object lock, before the body is stored. The head checks again.
func (r *request) checkLock(ctx context.Context, ref bucketRef, l objects.Lock) (bucketRef, error) {
	if l == (objects.Lock{}) || ref.locking {
		return ref, nil
	}
	rec, err := r.activeRecord(ctx)
	if err != nil {
		return ref, err
	}
	if !rec.Lock.Enabled {
		return ref, r.statusError(tablet.NoObjectLock, objects.Condition{})
	}
	return refOf(rec), nil
}

// ListVersions implements objects.Backend. It works like List.
func (c *Cluster) ListVersions(ctx context.Context, l objects.ListVersions) (objects.VersionPage, error) {
	r := c.request("list versions", l.Bucket, "")
	if !c.cfg.VersionsAllowed() {
		// The tails may not know AskVersions. If the bucket has versions, this gateway's map is just out of date.
		if page, err := r.listNullVersions(ctx, l); err != nil || !r.versioned {
			return page, err
		}
	}
	var page objects.VersionPage
	var err error
	ask := tablet.AskVersions{Prefix: l.Prefix, Delimiter: l.Delimiter, AfterKey: l.AfterKey, AfterVersion: l.AfterVersion, Max: l.Max, Meta: l.WithMeta}
	page.NextKey, page.NextVersion, err = r.eachVersion(ctx, ask, func(it *tablet.VersionItem) error {
		c.presenter.addVersion(&page, it)
		return nil
	})
	return page, err
}

// askRows asks for a page of versions with their rows. It ignores the delimiter.
func askRows(l objects.ListVersions) tablet.AskVersions {
	return tablet.AskVersions{Prefix: l.Prefix, AfterKey: l.AfterKey, AfterVersion: l.AfterVersion, Max: l.Max, Rows: true}
}

// eachVersion calls fn for the items of a page, which can span tablets. It returns the position of the next page, if there is one.
func (r *request) eachVersion(ctx context.Context, ask tablet.AskVersions, fn func(*tablet.VersionItem) error) (nextKey, nextVersion string, err error) {
	w := &listing{r: r, key: max(ask.Prefix, ask.AfterKey)}
	ask.Max++
	for {
		res, err := w.ask(ctx, ask)
		if err != nil {
			return "", "", err
		}
		out := res.Versions
		n := min(len(out.Items), ask.Max-1)
		for i := range n {
			it := &out.Items[i]
			ask.AfterKey, ask.AfterVersion = it.Key, cmp.Or(it.Position, it.VersionID)
			if err := fn(it); err != nil {
				return "", "", err
			}
		}
		if ask.Max -= n; out.More || n < len(out.Items) {
			return ask.AfterKey, ask.AfterVersion, nil
		}
		if out.Done || !w.next(&res) {
			return "", "", nil
		}
	}
}

// listNullVersions lists the objects of a bucket as its only versions.
func (r *request) listNullVersions(ctx context.Context, l objects.ListVersions) (objects.VersionPage, error) {
	from, err := r.list(ctx, objects.List{Bucket: l.Bucket, Prefix: l.Prefix, Delimiter: l.Delimiter, After: l.AfterKey, Max: l.Max, WithMeta: l.WithMeta})
	page := objects.VersionPage{Prefixes: from.Prefixes, NextKey: from.Next}
	for _, o := range from.Objects {
		page.Versions = append(page.Versions, objects.ListedVersion{Listed: o, VersionID: objects.NullVersion, IsLatest: true})
		if o.Key == from.Next {
			page.NextVersion = objects.NullVersion
		}
	}
	return page, err
}
