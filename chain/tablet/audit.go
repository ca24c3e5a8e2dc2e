package tablet

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"catena/chain"
)

// Every entry leaves the rows consistent with each other. Concurrent writes therefore cause no false positives.
// Audit checks these invariants in one snapshot:
//
//   - Every row can be decoded.
//   - A version, also a kept one, has its bucket row, and the body, manifest and part rows of its layout. The manifest lists all its parts.
//   - A noncurrent version has its lookup rows. Unless it is a delete marker, the key has a newer version.
//   - Every lookup, body, manifest and part row belongs to a version, an upload or a release.
//   - A usage row equals the sum of the versions it covers, and a backlog row that of its change rows.
//
// It costs one scan and a few point reads per row. Nodes exchange the results as JSON, so the tags must not change.

// DefectKind classifies a Defect.
type DefectKind string

// The kinds of defects.
const (
	// MissingRow means that a row depends on one that does not exist.
	MissingRow DefectKind = "missing_row"
	// ExtraRow means that a row belongs to no object, upload or release.
	ExtraRow     DefectKind = "extra_row"
	MalformedRow DefectKind = "malformed_row"
	// WrongUsage means that a usage or backlog row differs from the rows that it counts.
	WrongUsage DefectKind = "wrong_usage"
)

// Defect is a row that contradicts the others.
type Defect struct {
	Kind   DefectKind `json:"Kind"`
	Row    []byte     `json:"Row"`
	Detail string     `json:"Detail"`
}

// Reference lists the extents of an object, a part or a release.
type Reference struct {
	Owner   []byte   `json:"Owner"`
	Extents []Extent `json:"Extents"`
}

// AuditPage is the result of Audit.
type AuditPage struct {
	Defects    []Defect    `json:"Defects"`
	References []Reference `json:"References"`
	// Usage counts the versions in the page.
	Usage Usage `json:"Usage"`
	// Buckets has the row of a version for each bucket with versions in the page. Older releases leave it empty.
	Buckets [][]byte `json:"Buckets,omitempty"`
	// Bytes is the size of the rows in the page. Older releases leave it zero.
	Bytes int64 `json:"Bytes,omitempty"`
	// Next is the first row of the next page, or nil.
	Next []byte `json:"Next"`
}

// Audit checks the rows of a tablet against each other, starting at a row key. It stops after about limit rows and extents. Checking
// a usage row ignores limit and reads all versions of that bucket in the tablet.
func Audit(r Reader, t *chain.Tablet, from []byte, limit int) (AuditPage, error) {
	x := &auditor{rowFinder: rowFinder{r: r}, tablet: t, budget: limit}
	for _, s := range SpansWithin(t, Span{From: from, To: []byte{byte(endOfChanges)}}) {
		if len(s.From) > 0 && rowKind(s.From[0]) == kindOp {
			continue
		}
		x.scan(s.From, s.To, func(row, value []byte) bool {
			if x.budget <= 0 {
				x.page.Next = bytes.Clone(row)
				return false
			}
			x.budget--
			x.row = bytes.Clone(row)
			x.page.Bytes += int64(len(row) + len(value))
			if err := x.check(value); err != nil {
				x.report(x.row, MalformedRow, "%v", err)
			}
			return true
		})
		if x.page.Next != nil {
			break
		}
	}
	x.checkDependents()
	return x.page, x.err
}

// SpansWithin returns the tablet's key spans, clipped to bounds, in order. An empty bounds.To means no upper bound.
func SpansWithin(t *chain.Tablet, bounds Span) (spans []Span) {
	for _, s := range Spans(t.Start, t.End) {
		s.From = laterKey(s.From, bounds.From)
		if len(bounds.To) > 0 && bytes.Compare(bounds.To, s.To) < 0 {
			s.To = bounds.To
		}
		if bytes.Compare(s.From, s.To) < 0 {
			spans = append(spans, s)
		}
	}
	return spans
}

// RowKindName returns the kind of a row in words, such as "body row".
func RowKindName(row []byte) string {
	k, _, _ := splitRowKey(row)
	return k.kind.String()
}

// auditor is the state of Audit.
type auditor struct {
	rowFinder
	tablet *chain.Tablet
	page   AuditPage
	budget int
	// row is the row that is being checked.
	row []byte
	// foundBucket is the last bucket whose row exists, or nil.
	foundBucket *chain.BucketID
	// dependents is the set of body and manifest rows of the current key not yet known to be referenced. One scan
	// resolves them all, which matters for a key with many versions.
	dependents map[string]bool
}

func (x *auditor) report(row []byte, kind DefectKind, format string, args ...any) {
	x.page.Defects = append(x.page.Defects, Defect{kind, row, fmt.Sprintf(format, args...)})
}

// require reports a defect unless a row exists.
func (x *auditor) require(row []byte) (exists bool) {
	if exists = x.has(row); !exists {
		x.report(x.row, MissingRow, "the %s has no %s", RowKindName(x.row), RowKindName(row))
	}
	return exists
}

// requireBucket reads a bucket row once for all its versions, so that the other lookups have ascending keys.
func (x *auditor) requireBucket() {
	if (x.foundBucket == nil || *x.foundBucket != x.bucket) && x.require(bucketKey(x.bucket)) {
		x.foundBucket = new(x.bucket)
		x.page.Buckets = append(x.page.Buckets, x.row)
	}
}

// check checks x.row. It returns an error if the row is malformed.
func (x *auditor) check(value []byte) error {
	k, err := parseRowKey(x.row)
	if err != nil {
		return err
	}
	if k.bucket != x.bucket || k.key != x.key {
		x.checkDependents()
		x.moveTo(k.bucket, k.key)
	}
	switch k.kind {
	case kindUsage:
		return x.checkUsage(value)
	case kindBacklog:
		return x.checkBacklog(uint8(k.number), value)
	case kindCurrent, kindVersion, kindKept:
		return x.checkVersion(k, value)
	case kindLookup:
		return x.checkLookup(value)
	case kindPart, kindRelease:
		return x.checkPartOrRelease(k, value)
	case kindBody, kindManifest:
		x.addDependent()
	}
	return checkRow(x.row, value)
}

func (x *auditor) checkVersion(k rowKey, value []byte) error {
	o, err := decObject(value)
	if err != nil {
		return err
	}
	if k.kind != kindKept {
		x.page.Usage.Add(usageOf(version{o, k.kind == kindCurrent}, 1))
	}
	x.requireBucket()
	x.checkLayout(&o.Layout, o.Size)
	if o.Layout.Kind == LayoutUpload {
		x.checkParts(o)
	}
	if k.kind != kindVersion {
		return nil
	}
	for _, name := range o.lookupNames() {
		x.require(lookupKey(x.bucket, x.key, name))
	}
	if !o.DeleteMarker && !x.has(currentKey(x.bucket, x.key)) && !x.hasAny(versionPrefix(x.bucket, x.key), x.row) {
		x.report(x.row, MissingRow, "the version row has neither a current row nor a newer delete marker")
	}
	return nil
}

// checkParts checks the rows of a completed upload.
func (x *auditor) checkParts(o *Object) {
	upload := o.Layout.Upload
	row := manifestKey(x.bucket, x.key, upload)
	x.require(row)
	m := load(x, row, decManifest)
	if m == nil {
		return
	}
	x.budget -= len(m.Parts)
	if err := (PartList{sizes: m.Parts}).Check(o); err != nil {
		x.report(x.row, MalformedRow, "%v", err)
	}
	// No reader needs the row of an empty part. Release 0.2 removes it if it is the only part in a manifest without groups.
	missing := slices.DeleteFunc(m.Parts, func(p PartSize) bool { return p.Size == 0 || x.has(partKey(x.bucket, x.key, upload, p.Number)) })
	if len(missing) > 0 {
		x.report(x.row, MissingRow, "the %s lacks %d part rows, starting with part %d", RowKindName(x.row), len(missing), missing[0].Number)
	}
}

func (x *auditor) checkLookup(value []byte) error {
	l, err := decLookup(value)
	if err == nil && !x.has(versionKey(x.bucket, x.key, l.rev)) {
		x.report(x.row, ExtraRow, "the lookup row has no version row")
	}
	return err
}

func (x *auditor) checkPartOrRelease(k rowKey, value []byte) error {
	l, size, err := layoutOf(k.kind, value)
	switch {
	case err != nil:
		return err
	case x.claimOf(k) == ClaimNone:
		x.report(x.row, ExtraRow, "the row of part %d belongs to no upload, object or release", k.number)
	default:
		x.checkLayout(l, size)
	}
	return nil
}

func (x *auditor) checkLayout(l *Layout, size int64) {
	if err := checkManifest(x, x.bucket, x.key, l, size); err != nil {
		x.report(x.row, MalformedRow, "%v", err)
	}
	if l.Kind == LayoutInline || l.Kind == LayoutManifest {
		x.require(x.dependentOf(l))
	}
	if es := x.extents(l); len(es) > 0 {
		x.budget -= len(es)
		x.page.References = append(x.page.References, Reference{chain.OwnerKey(x.bucket, x.key), es})
	}
}

func (x *auditor) addDependent() {
	if x.dependents == nil {
		x.dependents = map[string]bool{}
	}
	x.dependents[string(x.row)] = true
}

// checkDependents reports the dependents that no layout references, and clears the set.
func (x *auditor) checkDependents() {
	if len(x.dependents) == 0 {
		return
	}
	x.eachLayout(func(_ rowKey, l *Layout) bool {
		delete(x.dependents, string(x.dependentOf(l)))
		return len(x.dependents) > 0
	})
	for _, key := range slices.Sorted(maps.Keys(x.dependents)) {
		row := []byte(key)
		x.report(row, ExtraRow, "the %s belongs to no object, part or release", RowKindName(row))
	}
	clear(x.dependents)
}

// checkBacklog checks that a backlog row equals the sum of the change rows it covers.
func (x *auditor) checkBacklog(slot uint8, value []byte) error {
	b, err := decBacklogRow(value)
	if err != nil || !bytes.Equal(x.row, backlogKey(x.tablet, x.bucket, slot)) || !bytes.Equal(b.end, endWithin(x.tablet, x.bucket)) {
		return err
	}
	if s := load(x, bucketKey(x.bucket), decBucketRow).subscriberAt(slot); s == nil || s.ID != b.subscriber {
		return nil // the rows of a former subscriber are removed without counting
	}
	sum := backlogRow{subscriber: b.subscriber, next: b.next}
	lo, hi := changeSpan(x.tablet, x.bucket, slot)
	x.scan(lo, hi, func(row, value []byte) bool {
		x.budget--
		if c, err := decChangeRow(row, value); err == nil {
			sum.account(row, value, c, 1)
		}
		return true
	})
	hasCounts := sum.Rows == b.Rows && sum.Bytes == b.Bytes && sum.Aside == b.Aside && sum.AsideBytes == b.AsideBytes
	if !hasCounts || sum.Oldest < b.Oldest || sum.AsideSince < b.AsideSince {
		x.report(x.row, WrongUsage, "the backlog row has %+v, but the rows add up to %+v", b.Backlog, sum.Backlog)
	}
	return nil
}

// checkUsage checks that a usage row equals the sum of the versions it covers.
func (x *auditor) checkUsage(value []byte) error {
	u, err := decUsageRow(value)
	if err != nil || u.tablet != x.tablet.ID || u.generation != x.tablet.Generation {
		return err
	}
	var sum Usage
	var dec listDecoder
	from, to := bucketSpan(x.bucket)
	for _, kind := range []rowKind{kindCurrent, kindVersion} {
		lo, hi := span(kind, x.tablet, from, to)
		if u.next != nil && bytes.Compare(u.next, hi) < 0 {
			hi = u.next
		}
		x.scan(lo, hi, func(_, value []byte) bool {
			x.budget--
			if _, err := dec.decode(value); err == nil {
				sum.Add(usageOf(version{&dec.last, kind == kindCurrent}, 1))
			}
			return true
		})
	}
	if sum != u.Usage {
		x.report(x.row, WrongUsage, "the usage row has %+v, but the rows add up to %+v", u.Usage, sum)
	}
	return nil
}
