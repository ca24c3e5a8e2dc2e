package cluster

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"slices"

	"catena/chain/tablet"
	"catena/s3api/objects"
)

func errUnexpected(s tablet.Status) error { return fmt.Errorf("unexpected answer: %s", s) }

// Head implements objects.Backend.
func (c *Cluster) Head(ctx context.Context, bucket, key, version string) (objects.Info, error) {
	r := c.request("head", bucket, key)
	r.version = version
	defer r.reading.end()
	res, ref, err := r.object(ctx, tablet.AskObject{})
	if err == nil {
		err = r.openDigests(ctx, res.Object.Meta.Envelope)
	}
	if err != nil {
		return objects.Info{}, err
	}
	return r.infoOfRead(res, &ref), nil
}

// infoOfRead is like info for the result of a query.
func (r *request) infoOfRead(res *tablet.ObjectResult, ref *bucketRef) objects.Info {
	info := r.info(&res.Object)
	info.Replication, info.IsReplica = res.Replication, ref.migration.IsReplica()
	return info
}

// object returns the row of the request's version, whose content r.reading then protects.
func (r *request) object(ctx context.Context, ask tablet.AskObject) (*tablet.ObjectResult, bucketRef, error) {
	ask.Version, ask.Kept = r.version, r.kept
	r.reading.lookUp()
	res, ref, err := r.query(ctx, tablet.Query{Key: r.key, Ask: ask})
	switch {
	case err != nil:
		return nil, ref, err
	case res.Marker != nil:
		return nil, ref, r.markerError(res.Marker)
	case res.Status != tablet.StatusOK:
		return nil, ref, r.statusError(res.Status, objects.Condition{})
	case r.version != "" && res.Object.Object.VersionID != r.version: // from a tail of a release without versions
		return nil, ref, r.statusError(tablet.NotFound, objects.Condition{})
	}
	r.reading.found(&res.Object.Object.Layout)
	if ask.Bytes {
		r.reading.stopHold = r.c.holder.holdContent(ref.id, r.key, &res.Object.Object.Layout)
	}
	m := &res.Object.Object.Meta
	guarded := objects.Meta{Owner: m.Owner, ACL: m.ACL, Tags: tagsOfRow(m.Tags), Encryption: encryptionOfRow(m)}
	return res.Object, ref, objects.GuardOf(ctx).CheckObject(ctx, r.bucket, r.key, guarded)
}

// Get implements objects.Backend.
func (c *Cluster) Get(ctx context.Context, bucket, key, version string) (objects.Object, error) {
	r := c.request("get", bucket, key)
	r.version = version
	return r.openObject(ctx)
}

func (r *request) openObject(ctx context.Context) (objects.Object, error) {
	res, ref, err := r.object(ctx, tablet.AskObject{Bytes: true})
	lacksBytes := objects.KindOf(err) == objects.KindDamaged
	if lacksBytes { // the request may need only the metadata
		res, ref, err = r.object(ctx, tablet.AskObject{})
	}
	if err == nil {
		err = r.openKeys(ctx, res.Object.Meta.Envelope, objects.CustomerKeyOf(ctx))
	}
	if err != nil {
		r.reading.end()
		return nil, err
	}
	return &object{req: r, ref: ref, row: res, lacksBytes: lacksBytes}, nil
}

// object is an object that is open for reading.
type object struct {
	req *request
	ref bucketRef
	row *tablet.ObjectResult
	// lacksBytes is set if row was read without AskObject.Bytes, because an inline body is damaged.
	lacksBytes bool
}

// Info implements objects.Object.
func (o *object) Info() objects.Info {
	return o.req.infoOfRead(o.row, &o.ref)
}

// Parts implements objects.Object.
func (o *object) Parts(ctx context.Context) (iter.Seq[objects.PartInfo], error) {
	row, keys := o.row, o.req.keys
	sizes, err := o.partSizes(ctx)
	if err != nil {
		return nil, err
	}
	return func(yield func(objects.PartInfo) bool) {
		for p := range sizes {
			if !yield(objects.PartInfo{Number: int(p.Number), Size: p.Size, Checksum: keys.partChecksum(&row.Object, &p)}) {
				return
			}
		}
	}, nil
}

func (o *object) partSizes(ctx context.Context) (iter.Seq[tablet.PartSize], error) {
	if o.lacksBytes && o.row.Object.Parts <= tablet.MaxRowParts {
		return slices.Values(o.row.Object.PartSizes), nil
	}
	if err := o.loadBytes(ctx); err != nil {
		return nil, err
	}
	list, err := o.req.partList(ctx, o.ref, o.row)
	return list.All(), err
}

// partList returns all parts of an object that r.reading protects.
func (r *request) partList(ctx context.Context, ref bucketRef, row *tablet.ObjectResult) (tablet.PartList, error) {
	list := row.Parts
	if l := &row.Object.Layout; l.Kind == tablet.LayoutUpload && row.Object.Parts > tablet.MaxRowParts {
		res, _, err := r.queryIn(ctx, ref, tablet.Query{Key: r.key, Ask: tablet.AskPartList{Upload: l.Upload}})
		switch {
		case err != nil:
			return tablet.PartList{}, err
		case res.PartList == nil:
			return tablet.PartList{}, r.fail(objects.KindUnavailable, "", errRowGone)
		}
		list = *res.PartList
	}
	if err := list.Check(&row.Object); err != nil { // the tail of an older release does not check
		return tablet.PartList{}, r.fail(objects.KindInternal, "", err)
	}
	return list, nil
}

// Close implements objects.Object.
func (o *object) Close() error {
	o.req.reading.end()
	return nil
}

// Range implements objects.Object. It reads the first piece, so that errors are known before a
// response is started.
func (o *object) Range(ctx context.Context, off, n int64) (io.ReadCloser, error) {
	if off < 0 || n < 0 || off > o.row.Object.Size-n {
		return nil, o.req.fail(objects.KindInvalidRange, "", nil)
	}
	if err := o.loadBytes(ctx); err != nil {
		return nil, err
	}
	if err := o.req.keys.usable(); err != nil {
		return nil, err
	}
	b, err := o.inlineBytes()
	if err != nil {
		return nil, err
	}
	if off+n <= int64(len(b)) {
		return inlineReader{bytes.NewBuffer(b[off : off+n])}, nil
	}
	if err := o.checkLost(ctx, off, n); err != nil {
		return nil, err
	}
	if err := o.probeDamaged(ctx, off, n); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	rd := &reader{o: o, ctx: ctx, cancel: cancel, pos: off, end: off + n}
	rd.content = partsOf(o.req, o.ref, o.row, off)
	o.req.c.reads.readers.Add(1)
	if n > 0 {
		if err := rd.advance(); err != nil {
			rd.Close()
			return nil, err
		}
	}
	return rd, nil
}

// inlineReader reads bytes that came with the row.
type inlineReader struct{ buf *bytes.Buffer }

func (r inlineReader) Read(p []byte) (int, error) { return r.buf.Read(p) }
func (inlineReader) Close() error                 { return nil }

// ImmutableBytes implements objects.InMemory.
func (r inlineReader) ImmutableBytes() []byte { return r.buf.Bytes() }

// ReadMemory returns how much of Config.ReadBudget is in use.
func (c *Cluster) ReadMemory() int64 { return c.cfg.ReadBudget - c.reads.left() }
