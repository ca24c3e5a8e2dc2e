package tablet

import (
	"bytes"
	"cmp"
	"fmt"

	"catena/chain"
	"catena/chain/codec"
)

// Run answers a query from committed rows. The driver must check the read lease afterwards. An
// error means damage or an I/O error, never an invalid query. It is a *RowError if a row is malformed.
func Run(q *Query, v View, r Reader) (Result, error) {
	res, err := run(q, v, r)
	if err != nil {
		return res, locate(err, q, v, r)
	}
	return res, nil
}

func run(q *Query, v View, r Reader) (Result, error) {
	res := Result{Status: StatusOK, ResponseHeader: ResponseHeader{
		Tablet: v.Tablet.ID, Generation: v.Tablet.Generation, Start: v.Tablet.Start, End: v.Tablet.End, Time: v.Applied.Time,
	}}
	_, asksBucket := q.Ask.(AskBucket)
	if !accepts(&v.Tablet, q.Tablet, q.Generation, q.Owner()) || asksBucket && v.Splitting || v.LacksRecords && asksRecords(q.Ask) {
		res.Status = RefusedTablet
		return res, nil
	}
	x := &queryRun{q: q, v: &v, r: r, res: &res}
	if x.needsBucket() && !x.checkBucket() {
		return res, x.err
	}
	x.ask()
	return res, x.err
}

// queryRun is the state of a query that is being answered.
type queryRun struct {
	q   *Query
	v   *View
	r   Reader
	res *Result
	err error
	// bucket is the bucket row, if the query needs it.
	bucket *BucketRow
}

// needsBucket reports whether the query depends on the bucket generation. That is the case for
// queries of gateways about keys.
func (x *queryRun) needsBucket() bool {
	switch x.q.Ask.(type) {
	case AskObject, AskParts, AskPartList, AskUpload, AskList, AskVersions, AskUploads, AskUsage, AskUnconverted, AskKept:
		return true
	}
	return false
}

func (x *queryRun) checkBucket() bool {
	if x.v.AnyBucket {
		x.bucket = &BucketRow{Versioning: VersioningEnabled, Migration: Migration{State: MigrationFinished}}
		return true
	}
	row := load(x, bucketKey(x.q.Bucket), decBucketRow)
	if x.err != nil {
		return false
	}
	if row == nil || row.Closed || row.Generation != x.q.BucketGen {
		x.res.Status, x.res.Bucket = RefusedBucket, row
		return false
	}
	x.bucket = row
	return true
}

func (x *queryRun) ask() {
	switch a := x.q.Ask.(type) {
	case AskTime, AskHold, AskMarkDamaged:
	case AskBucket:
		x.res.Bucket = load(x, bucketKey(x.q.Bucket), decBucketRow)
	case AskBuckets:
		x.buckets(a)
	case AskObject:
		x.object(a)
	case AskParts:
		x.partsAt(a)
	case AskPartList:
		x.res.PartList = orNotFound(x, x.partList(a.Upload))
	case AskUpload:
		x.upload(a)
	case AskList:
		x.list(a)
	case AskVersions:
		x.versions(a)
	case AskKept:
		x.kept(a)
	case AskExpired:
		x.expired(a)
	case AskUnfinished:
		x.unfinished(a)
	case AskUsage:
		x.usage()
	case AskUnconverted:
		x.unconverted(a)
	case AskCodeUsers:
		x.codeUsers(a)
	case AskIdentities:
		x.identities(a)
	case AskSetting:
		x.res.Record = orNotFound(x, load(x, recordKey(x.q.Key), decRecord))
		x.res.Setting = load(x, settingKey(x.q.Key, a.Name), decSetting)
	case AskUploads:
		x.uploads(a)
	case AskRecord:
		x.res.Record = orNotFound(x, load(x, recordKey(x.q.Key), decRecord))
	case AskRecords:
		x.records(a)
	case AskReleases:
		x.releases(a)
	case AskRelease:
		x.release(a)
	case AskUnreferenced:
		x.unreferenced(a)
	case AskChanges:
		x.changes(a)
	case AskChangeList:
		x.changeList(a)
	case AskActivity:
		x.activity(a)
	case AskBacklogs:
		x.backlogs(a)
	default:
		x.refuse(fmt.Sprintf("unknown query %T", a))
	}
}

func (x *queryRun) refuse(detail string) { x.res.Status, x.res.Detail = RefusedInvalid, detail }

func (x *queryRun) fail(errs ...error) {
	for _, err := range errs {
		if x.err == nil {
			x.err = err
		}
	}
}

// failRow records the error, if any, of a row that contradicts its manifest.
func (x *queryRun) failRow(row []byte, err error) {
	if err != nil {
		x.fail(&RowError{bytes.Clone(row), err})
	}
}

// orNotFound sets the status to NotFound if a row is missing.
func orNotFound[T any](x *queryRun, t *T) *T {
	if t == nil && x.err == nil {
		x.res.Status = NotFound
	}
	return t
}

// get implements rowSource.
func (x *queryRun) get(key []byte) []byte {
	if x.err != nil {
		return nil
	}
	v, ok, err := x.r.Get(key)
	if err != nil || !ok {
		x.fail(err)
		return nil
	}
	return present(v)
}

// owner returns the owner key of a user key in the query's bucket.
func (x *queryRun) owner(key string) []byte { return chain.OwnerKey(x.q.Bucket, key) }

func (x *queryRun) payload(l *Layout) []byte {
	if x.err != nil {
		return nil
	}
	b, ok, err := x.r.Payload(bodyKey(x.q.Bucket, x.q.Key, l.Blob))
	if err == nil && !ok {
		err = codec.Errorf("body row", "%s of %q is missing", l.Blob, x.q.Key)
	}
	x.fail(err)
	return b
}

// manifest reads a manifest row, which must exist.
func manifest[T any](x *queryRun, id chain.ID128, dec func([]byte) (*T, error)) *T {
	m := load(x, manifestKey(x.q.Bucket, x.q.Key, id), dec)
	if m == nil && x.err == nil {
		x.fail(codec.Errorf("manifest row", "%s of %q is missing", id, x.q.Key))
	}
	return m
}

func (x *queryRun) object(a AskObject) {
	switch o := x.version(a); {
	case o == nil:
		x.res.Status = NotFound
	case o.DeleteMarker:
		x.res.Status, x.res.Marker = NotFound, &Marker{VersionID: o.VersionID, Modified: o.Modified}
	default:
		x.res.Object = &ObjectResult{Object: *o, Replication: x.replication(o.VersionID)}
		if a.Bytes {
			x.bytes(x.res.Object)
		}
	}
}

// version returns the version that a query names, or nil.
func (x *queryRun) version(a AskObject) *Object {
	if o := x.keptVersion(a.Version); o != nil {
		return o
	}
	switch {
	case a.Kept != KeptID{}:
		return findKept(x, x.q.Bucket, x.q.Key, a.Kept)
	case a.Version != "":
		return findVersion(x, x.q.Bucket, x.q.Key, a.Version).Object
	case !a.Upload.IsZero():
		return findVersion(x, x.q.Bucket, x.q.Key, uploadName(a.Upload)).Object
	}
	o := load(x, currentKey(x.q.Bucket, x.q.Key), decObject)
	if o == nil && x.bucket.Versioning != Unversioned {
		return x.newestVersionRow(x.q.Key)
	}
	return o
}

// bytes adds the parts and the data that a reader needs to access the object's bytes.
func (x *queryRun) bytes(out *ObjectResult) {
	l, many := &out.Object.Layout, out.Object.Parts > MaxRowParts
	out.Parts = PartList{sizes: out.Object.PartSizes}
	switch l.Kind {
	case LayoutInline:
		out.Bytes = x.payload(l)
	case LayoutExtents:
		out.Extents = l.Extents
	case LayoutManifest:
		if m := manifest(x, l.Blob, decManifest); m != nil {
			out.Extents = m.Extents
			if many {
				out.Parts = PartList{sizes: m.Parts}
			}
		}
	case LayoutUpload:
		out.Resolved = x.readParts(l.Upload, out.Object.PartSizes)
	}
}

// partList returns the parts of a completed upload, or nil if it has no manifest. They agree with the upload's version, if that
// still exists.
func (x *queryRun) partList(upload chain.ID128) *PartList {
	list := load(x, manifestKey(x.q.Bucket, x.q.Key, upload), decPartList)
	v := findVersion(x, x.q.Bucket, x.q.Key, uploadName(upload))
	if v.Object != nil {
		x.failRow(v.row(x.q.Bucket, x.q.Key), cmp.Or(list, &PartList{}).Check(v.Object))
	}
	return list
}

// partsAt reads the parts at an offset of the object. It does not copy the manifest, which can have
// 800 KB.
func (x *queryRun) partsAt(a AskParts) {
	w := &partWindow{}
	var bad error
	key := manifestKey(x.q.Bucket, x.q.Key, a.Upload)
	err := x.r.Scan(key, prefixEnd(key), func(_, value []byte) bool {
		w, bad = partsFrom(a.Offset, MaxAskParts)(value)
		return false
	})
	x.fail(err, bad)
	if v := findVersion(x, x.q.Bucket, x.q.Key, uploadName(a.Upload)); v.Object != nil {
		x.failRow(v.row(x.q.Bucket, x.q.Key), checkTotal(manifestRow, w.total, v.Size))
	}
	x.res.Start, x.res.Parts = w.start, x.readParts(a.Upload, w.parts)
}

// readParts reads parts with their bytes or extents. It stops at a missing one, and after MaxAskExtents
// extents, because a reader may need only the first part.
func (x *queryRun) readParts(upload chain.ID128, listed []PartSize) (out []PartResult) {
	extents := 0
	for _, l := range listed {
		if extents >= MaxAskExtents {
			break
		}
		p := load(x, partKey(x.q.Bucket, x.q.Key, upload, l.Number), decPart)
		if p == nil {
			break
		}
		p.Number = l.Number
		part := x.resolve(p)
		out, extents = append(out, part), extents+len(part.Extents)
	}
	return out
}

func (x *queryRun) resolve(p *Part) PartResult {
	r := PartResult{Part: *p}
	switch p.Layout.Kind {
	case LayoutInline:
		if a, _ := x.q.Ask.(AskParts); !a.OmitsBytes {
			r.Bytes = x.payload(&p.Layout)
		}
	case LayoutExtents:
		r.Extents = p.Layout.Extents
	case LayoutManifest:
		if m := manifest(x, p.Layout.Blob, decManifest); m != nil {
			r.Extents = m.Extents
		}
	}
	return r
}

func (x *queryRun) upload(a AskUpload) {
	x.res.Upload = load(x, uploadKey(x.q.Bucket, x.q.Key, a.Upload), decUpload)
	if x.res.Upload == nil {
		x.res.Status = NoSuchUpload
		return
	}
	max := min(a.Max, MaxParts)
	from := partKey(x.q.Bucket, x.q.Key, a.Upload, a.After+1)
	x.scanParts(a.Upload, from, func(p *Part) bool {
		if len(x.res.Parts) >= max {
			x.res.More = true
			return false
		}
		x.res.Parts = append(x.res.Parts, PartResult{Part: *p})
		return true
	})
}

// scanParts calls fn for the parts of an upload, starting at a key.
func (x *queryRun) scanParts(upload chain.ID128, from []byte, fn func(*Part) bool) {
	if x.err != nil {
		return
	}
	var bad error
	err := x.r.Scan(from, prefixEnd(partPrefix(x.q.Bucket, x.q.Key, upload)), func(key, value []byte) bool {
		var p *Part
		var k rowKey
		if k, bad = parseRowKey(key); bad != nil {
			return false
		}
		if p, bad = decPart(value); bad != nil {
			return false
		}
		p.Number = k.number
		return fn(p)
	})
	x.fail(err, bad)
}
