package cluster

import (
	"context"

	"catena/chain/tablet"
	"catena/s3api/checksum"
	"catena/s3api/objects"
)

// An import is an ordinary write whose context has an objects.Import. Only its command differs.

// applyImport turns a command into that of an import, if ctx has one.
func applyImport(ctx context.Context, cmd *tablet.Command) {
	i := objects.ImportOf(ctx)
	if cmd.Run = i.Run; i.Version == nil {
		return
	}
	switch a := cmd.Action.(type) {
	case *tablet.PutObject:
		setImported(&a.Object, i.Version)
	case *tablet.Complete:
		setImported(&a.Object, i.Version)
		a.Object.Foreign.HidesParts = i.Version.HidesParts
	}
}

func setImported(o *tablet.Object, v *objects.ImportedVersion) {
	o.VersionID, o.Modified = v.ID, v.Modified.UnixMilli()
	if o.ETag != v.ETag {
		o.ETag, o.Foreign.ContentETag = v.ETag, o.ETag
	}
	m := metaToRow(v.Meta)
	o.Meta.Headers, o.Meta.User, o.Meta.Tags, o.Meta.Lock = m.Headers, m.User, m.Tags, m.Lock
}

// checksumToStore returns the checksum for a new version.
func checksumToStore(ctx context.Context, computed checksum.Value) checksum.Value {
	if v := objects.ImportOf(ctx).Version; v != nil && !v.Checksum.IsZero() {
		return v.Checksum
	}
	return computed
}

// checkWriter refuses a write that the bucket's migration does not admit, before its body is stored. The head checks again.
func (r *request) checkWriter(ctx context.Context, ref bucketRef) (bucketRef, error) {
	run := objects.ImportOf(ctx).Run
	if ref.migration.Admits(run) {
		return ref, nil
	}
	rec, err := r.activeRecord(ctx)
	if err != nil {
		return ref, err
	}
	if !rec.Migration.Admits(run) {
		return ref, r.wrongWriter(rec.Migration, run)
	}
	return refOf(rec), nil
}

// ImportMarker imports the Version of the context's Import as a delete marker.
func (c *Cluster) ImportMarker(ctx context.Context, bucket, key, owner string) error {
	marker := tablet.Object{DeleteMarker: true, Meta: tablet.Meta{Owner: owner}}
	return c.request("import marker", bucket, key).changeImported(ctx, &tablet.PutObject{Object: marker})
}

// MakeNewest moves an imported version above the others of its key. ctx must have an Import.
func (c *Cluster) MakeNewest(ctx context.Context, bucket, key, version string) error {
	r := c.request("make newest", bucket, key)
	r.version = version
	return r.changeImported(ctx, &tablet.UpdateObject{Version: version, MakeNewest: true})
}

func (r *request) changeImported(ctx context.Context, act tablet.Action) error {
	ref, err := r.lookup(ctx)
	if err != nil {
		return err
	}
	a, err := r.command(ctx, ref, 0, act)
	if err != nil {
		return err
	}
	return r.statusError(a.Status, objects.Condition{})
}

// ImportedPage is a page of versions with all their properties.
type ImportedPage struct {
	Versions []ImportedItem
	// NextKey and NextVersion are as in objects.VersionPage.
	NextKey, NextVersion string
}

// ImportedItem is a version or a delete marker.
type ImportedItem struct {
	objects.Info
	IsMarker bool
	// IsLost is set by ListChecked if the version cannot be read since a loss.
	IsLost bool
}

// ListImported is like ListVersions with a Head of each version, for a bucket that has or had a migration. It takes no delimiter.
func (c *Cluster) ListImported(ctx context.Context, l objects.ListVersions) (page ImportedPage, err error) {
	r := c.request("list imported", l.Bucket, "")
	if _, err := r.migratedRecord(ctx); err != nil {
		return page, err
	}
	page.NextKey, page.NextVersion, err = r.eachVersion(ctx, askRows(l), func(it *tablet.VersionItem) error {
		one, envelope := c.request(r.op, r.bucket, it.Key), it.Row.Meta.Envelope
		if err := one.openDigests(ctx, envelope); err != nil {
			return err
		}
		if err := one.keys.usable(); err != nil && modeOf(envelope) != objects.SSEC { // a missing checksum would pass for a difference
			return err
		}
		page.Versions = append(page.Versions, ImportedItem{Info: one.info(it.Row), IsMarker: it.Row.DeleteMarker})
		return nil
	})
	return page, err
}
