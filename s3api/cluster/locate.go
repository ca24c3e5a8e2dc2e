package cluster

import (
	"context"

	"catena/chain"
	"catena/chain/tablet"
)

// Place is a range of an object's bytes. They are in the body row Row or, if that is nil, in Extent. If they are encrypted, a
// package can extend into the next place.
type Place struct {
	Offset, Size int64
	Extent       tablet.Extent
	Row          []byte
}

// Location describes where a version of an object is stored.
type Location struct {
	Object tablet.Object
	// Owner is the key that selects the tablet. Row is the key of the object's row there.
	Owner, Row []byte
	Places     []Place
}

// Locate returns the location of a version, with up to limit places from an offset on.
func (c *Cluster) Locate(ctx context.Context, bucket, key, version string, off int64, limit int) (Location, error) {
	r := c.request("locate", bucket, key)
	r.version = version
	defer r.reading.end()
	row, ref, err := r.object(ctx, tablet.AskObject{}) // without the inline body, which may be damaged
	if err == nil && row.Object.Layout.Kind == tablet.LayoutManifest {
		row, ref, err = r.object(ctx, tablet.AskObject{Bytes: true})
	} else if err == nil {
		row.Extents = row.Object.Layout.Extents
	}
	if err != nil {
		return Location{}, err
	}
	o := &object{req: r, ref: ref, row: row}
	out := Location{Object: row.Object, Owner: chain.OwnerKey(ref.id, key)}
	if out.Row, err = o.rowKey(ctx); err != nil {
		return Location{}, err
	}
	err = o.eachPlace(ctx, off, func(p Place) bool {
		out.Places = append(out.Places, p)
		return len(out.Places) < limit
	})
	return out, err
}

// rowKey returns the key of the object's row, which depends on whether the version is current.
func (o *object) rowKey(ctx context.Context) ([]byte, error) {
	res, _, err := o.req.queryIn(ctx, o.ref, tablet.Query{Key: o.req.key, Ask: tablet.AskObject{}})
	isCurrent := res.Object != nil && res.Object.Object.Rev == o.row.Object.Rev
	return tablet.ObjectRowKey(o.ref.id, o.req.key, o.row.Object.Rev, isCurrent), err
}

// eachPlace calls visit for the places that end after off, in order, until visit returns false.
func (o *object) eachPlace(ctx context.Context, off int64, visit func(Place) bool) error {
	obj := &o.row.Object
	parts := partsOf(o.req, o.ref, o.row, off)
	for parts.pos < obj.Size {
		part, skip, err := parts.part(ctx)
		if err != nil {
			return o.req.readError(err)
		}
		for _, p := range o.placesOf(part, parts.start) {
			if p.Offset+p.Size > off && !visit(p) {
				return nil
			}
		}
		parts.advance(part.Part.Size - skip)
	}
	return nil
}

// placesOf returns the places of a part that begins at off.
func (o *object) placesOf(part *tablet.PartResult, off int64) (places []Place) {
	if l := &part.Part.Layout; l.Kind == tablet.LayoutInline {
		return []Place{{Offset: off, Size: part.Part.Size, Row: l.BodyRowKey(o.ref.id, o.req.key)}}
	}
	var stored, from int64
	for _, e := range part.Extents {
		stored += int64(e.Length)
		to := min(formOf(part.Part.Layout.Ciphertext).plainSize(stored), part.Part.Size)
		places, from = append(places, Place{Offset: off + from, Size: to - from, Extent: e}), to
	}
	return places
}
