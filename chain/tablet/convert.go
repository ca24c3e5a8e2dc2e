package tablet

import (
	"bytes"
	"cmp"

	"catena/chain"
)

// This file changes how a version is stored. The version keeps its rev and all that a client sees, except for its storage class and
// its encryption. See "Conversion" in ../CODING.md.

type (
	// SetCode changes the code that a version should have. It moves no bytes, but makes the version wait for conversion.
	SetCode struct {
		// Version is the id of the version; empty for the current one.
		Version string
		// IfRev is the required rev of the version; 0 for any.
		IfRev uint64
		// Code is zero for replication.
		Code chain.Code
		// MinCoded is the cluster's bound. A version that may have coded bytes keeps its own if that is lower.
		MinCoded chain.Bound
		// Kept is as in NamedVersion.
		Kept KeptID `json:",omitzero"`
	}
	// Convert replaces the layout of the first blob in Object.Unconverted, and releases the old one. The status is CompareFailed
	// unless the version still has Rev and LayoutGen.
	Convert struct {
		Version        string
		Rev, LayoutGen uint64
		// Part is the number of the part if the version has an upload layout, and otherwise 0.
		Part uint32
		// Size is the size of the blob.
		Size int64
		// Layout, Manifest and Bytes are as in PutObject. If Layout is empty, the blob conforms already and stays.
		Layout   Layout
		Manifest *Manifest
		Bytes    []byte
		// Envelope is set to replace the first blob in Object.Unencrypted instead, with an encrypted one. A version that has an
		// envelope keeps its own.
		Envelope *Envelope
		// IsRepair replaces the blob at Offset instead, whose bytes the gateway could not read. The new one may have any code, and
		// then waits for conversion. It needs chain.FeatureSwitch.
		IsRepair bool
		Offset   int64
		// Kept is as in NamedVersion.
		Kept KeptID `json:",omitzero"`
	}
)

// damagedReleaseAge backdates the release of a damaged blob beyond the usual grace, in milliseconds. No read of the whole blob could
// finish anyway, and stores report its damage until its chunks are removed.
const damagedReleaseAge = 30 * 60 * 1000

func (*SetCode) isAction() {}
func (*Convert) isAction() {}

func (a *Convert) check(c *Command) string {
	switch {
	case a.Version == "" || a.Size < 0 || a.Size == 0 && a.Envelope == nil || a.Part > MaxParts:
		return "invalid conversion"
	case a.IsRepair && (a.Envelope != nil || a.Layout.Kind == LayoutEmpty), a.Offset < 0, a.Offset > 0 && (!a.IsRepair || a.Part == 0):
		return "invalid repair"
	case a.Layout.Kind == LayoutEmpty && a.Envelope == nil:
		return first(checkVersionID(a.Version), c.checkData(&a.Layout, 0, a.Manifest, a.Bytes))
	}
	return first(checkVersionID(a.Version), a.Envelope.check(), c.checkData(&a.Layout, a.Size, a.Manifest, a.Bytes))
}

// readForUpdate reads the rows needed to update a version in place.
func (x *gatherer) readForUpdate(c *Command, id string) {
	x.get(usageKey(c.Bucket))
	x.get(currentKey(c.Bucket, c.Key))
	if id != "" {
		x.readVersion(c.Bucket, c.Key, id)
	}
}

// readStored is like readForUpdate, but also reads a kept version. It returns the version, or nil.
func (x *gatherer) readStored(c *Command, id string, kept KeptID) *Object {
	if kept != (KeptID{}) {
		return findKept(x, c.Bucket, c.Key, kept)
	}
	x.readForUpdate(c, id)
	return findVersion(x, c.Bucket, c.Key, id).Object
}

// findKept returns a kept version that has its bytes, or nil.
func findKept(rows rowSource, bucket chain.BucketID, key string, id KeptID) *Object {
	if o := load(rows, keptKey(bucket, key, id), decObject); o != nil && !o.Trace.IsNote && !o.DeleteMarker {
		return o
	}
	return nil
}

// storedVersion is like versionToUpdate, but also finds a kept version.
func (x *eval) storedVersion(id string, kept KeptID) (version, *Answer) {
	if kept == (KeptID{}) {
		return x.versionToUpdate(id)
	}
	if o := findKept(x, x.c.Bucket, x.c.Key, kept); o != nil {
		return version{Object: o}, nil
	}
	return version{}, &Answer{Status: NotFound}
}

// readForConvert also reads the rows that describe the blob.
func (x *gatherer) readForConvert(c *Command, a *Convert) {
	o := x.readStored(c, a.Version, a.Kept)
	if o == nil {
		return
	}
	l := &o.Layout
	if l.Kind == LayoutUpload {
		x.get(manifestKey(c.Bucket, c.Key, l.Upload))
		if p := load(x, partKey(c.Bucket, c.Key, l.Upload, a.Part), decPart); p != nil {
			l = &p.Layout
		}
	}
	if l.Kind == LayoutManifest {
		x.get(manifestKey(c.Bucket, c.Key, l.Blob))
	}
}

// setCode raises LayoutGen, so that a conversion to the former code fails.
func (x *eval) setCode(a *SetCode) Answer {
	v, absent := x.storedVersion(a.Version, a.Kept)
	switch {
	case absent != nil:
		return *absent
	case a.IfRev != 0 && a.IfRev != v.Rev:
		return Answer{Status: CompareFailed}
	}
	next := *v.Object
	next.Meta.Code, next.Meta.MinCoded = a.Code, a.boundFor(v.Object)
	if v.Meta.Code == a.Code && codesSameBlobs(v.Object, next.Meta.MinCoded) {
		return Answer{Status: StatusOK, Existed: true}
	}
	if next.Size >= next.Meta.MinCoded.Bytes() {
		next.Unconverted = next.Size
	}
	x.changeStorage(v, a.Kept, &next)
	return Answer{Status: StatusOK}
}

// boundFor returns the bound that a version gets. It never rises while bytes may be coded, because a version below its bound counts as
// replicated, and no later SetCode would convert it.
func (a *SetCode) boundFor(o *Object) chain.Bound {
	mayBeCoded := !o.Meta.Code.IsZero() || o.Unconverted > 0
	if a.Code.IsZero() || mayBeCoded && o.Meta.MinCoded.Bytes() <= a.MinCoded.Bytes() {
		return o.Meta.MinCoded
	}
	return a.MinCoded
}

// codesSameBlobs reports whether another bound would change nothing for the last blob of a version, which is the only one that can be small.
// It does not see the last of more than MaxRowParts parts, which is about a hundredth of the version at most.
func codesSameBlobs(o *Object, bound chain.Bound) bool {
	last := o.Size
	if n := len(o.PartSizes); n > 0 {
		last = o.PartSizes[n-1].Size
	}
	return (last < bound.Bytes()) == (last < o.Meta.MinCoded.Bytes())
}

func (x *eval) convert(a *Convert) Answer {
	v, absent := x.storedVersion(a.Version, a.Kept)
	switch {
	case absent != nil:
		return *absent
	case v.Rev != a.Rev || v.LayoutGen != a.LayoutGen, a.Envelope == nil && !a.IsRepair && v.Unconverted == 0, a.Envelope != nil && v.Meta.IsEncrypted():
		return Answer{Status: CompareFailed}
	}
	next := *v.Object
	left := &next.Unconverted
	if a.IsRepair { // it does not advance a conversion
		left = new(next.Size - a.Offset)
	}
	if a.Envelope != nil {
		envelope := *cmp.Or(v.Meta.Envelope, a.Envelope)
		envelope.Unencrypted = v.Unencrypted()
		next.Meta.Envelope, left = &envelope, &envelope.Unencrypted
	}
	var detail string
	switch {
	case next.Size == 0 && a.Size == 0: // only the envelope changes
	case next.Layout.Kind == LayoutUpload:
		detail = x.convertPart(a, &next, next.Size-*left)
	case a.Part != 0 || a.Size != next.Size:
		detail = "not the blob of the version"
	default:
		detail = x.replaceBlob(a, &next, &next.Layout)
	}
	if detail != "" {
		return Answer{Status: RefusedInvalid, Detail: detail}
	}
	*left -= a.Size
	x.changeStorage(v, a.Kept, &next)
	if a.Envelope != nil && *left == 0 { // the copies at replicas must be encrypted too
		x.record(ChangeMarked, x.c.Key, &next)
	}
	return Answer{Status: StatusOK}
}

// convertPart converts the part of o at an offset. It returns what is wrong with the command, or "".
func (x *eval) convertPart(a *Convert, o *Object, offset int64) string {
	row := partKey(x.c.Bucket, x.c.Key, o.Layout.Upload, a.Part)
	p, next := load(x, row, decPart), load(x, manifestKey(x.c.Bucket, x.c.Key, o.Layout.Upload), partsFrom(offset, 1))
	if p == nil || next == nil {
		return "no such part"
	}
	if len(next.parts) == 0 || next.start != offset || next.parts[0].Number != a.Part || next.parts[0].Size != a.Size {
		return "not the next part"
	}
	detail := x.replaceBlob(a, o, &p.Layout)
	p.Unconverted = false
	x.put(row, encPart(p))
	return detail
}

// replaceBlob replaces l, which is the layout of o or of one of its parts. It returns what is wrong with the command, or "".
func (x *eval) replaceBlob(a *Convert, o *Object, l *Layout) string {
	parts, wantParts := o.PartSizes, int(o.Parts)
	if o.Layout.Kind == LayoutUpload {
		parts, wantParts = nil, 0
	}
	result, m := &a.Layout, a.Manifest
	if a.Layout.Kind == LayoutEmpty {
		if result = l; l.Kind == LayoutManifest {
			m = load(x, manifestKey(x.c.Bucket, x.c.Key, l.Blob), decManifest)
		}
	}
	conforms := blobConforms(&o.Meta, result, m, parts)
	switch {
	case countParts(parts, m) != wantParts:
		return "wrong number of parts"
	case !conforms && !a.IsRepair:
		return "the blob is not stored in the code of the version"
	case (result.Ciphertext != nil) != (l.Ciphertext != nil || a.Envelope != nil):
		return "the blob is not encrypted like the version"
	case result == l:
		return ""
	case result.Content() == l.Content():
		return "the new blob has the id of the old one"
	}
	if !conforms {
		o.Unconverted = max(o.Unconverted, o.Size-a.Offset)
	}
	if l.Kind == LayoutInline {
		x.drop(x.c.Key, l)
	} else {
		released := &Release{Layout: *l, PartOf: o.Layout.Upload}
		if a.IsRepair {
			released.Time = x.time - damagedReleaseAge
		}
		x.release(x.c.Key, released)
	}
	x.writeBytes(result, m, a.Bytes)
	*l = *result
	return ""
}

// AskUnconverted requests a page of the versions of a bucket that wait for conversion in this tablet, in Result.Unconverted. It scans
// no rows if the usage row counts none. The status is NotFound as for AskUsage.
type AskUnconverted struct {
	// From is UnconvertedResult.Next of the previous page, or nil.
	From []byte
	// OnlyToReplicate leaves out the versions that wait to be coded.
	OnlyToReplicate bool
	// Max and MaxSteps are as in AskList.
	Max, MaxSteps int
	// Kept adds the kept versions. No usage row counts them, so their rows are always scanned.
	Kept bool `json:",omitempty"`
}

func (AskUnconverted) isAsk() {}

// wants reports whether u counts a version that the query asks for.
func (a *AskUnconverted) wants(u CodingUsage) bool {
	return u.ToReplicate.Objects > 0 || u.ToCode.Objects > 0 && !a.OnlyToReplicate
}

// UnconvertedResult is a page of versions. It may be empty although there is more. Next is nil after the last page.
type UnconvertedResult struct {
	Versions []NamedVersion
	Next     []byte
}

// NamedVersion identifies a version in a bucket.
type NamedVersion struct {
	Key, VersionID string
	Rev            uint64
	// Kept is zero unless the version is in a kept row. Only conversions name one, and that needs chain.FeatureLayouts.
	Kept KeptID `json:",omitzero"`
	// Size and Written are those of the version, and its time of writing in milliseconds. Only AskUnconverted sets them, and an older
	// release does not. They are hints for the order of the work.
	Size, Written int64 `json:",omitempty"`
}

// namedVersion identifies the version in a row of a kind.
func namedVersion(kind rowKind, key string, o *Object) NamedVersion {
	v := NamedVersion{Key: key, VersionID: o.VersionID, Rev: o.Rev}
	if kind == kindKept {
		v.Kept = o.KeptID()
	}
	return v
}

// unconverted answers AskUnconverted. It scans all current rows and then all version rows, so it can miss a version that moves
// between them. The usage row still counts that one.
func (x *queryRun) unconverted(a AskUnconverted) {
	if x.usage(); x.res.Usage == nil {
		return
	}
	out := &UnconvertedResult{}
	x.res.Unconverted = out
	var kinds []rowKind
	if a.wants(x.res.Usage.Coding) {
		kinds = append(kinds, kindCurrent, kindVersion)
	}
	if a.Kept {
		kinds = append(kinds, kindKept)
	}
	left, steps := newRoom(a.Max), x.budget(a.MaxSteps)
	var dec listDecoder
	visit := func(row, value []byte) bool {
		_, _, err := dec.decodeVersion(value)
		if x.fail(err); a.wants(codingUsageOf(&dec.last, 1)) {
			k, badKey := parseRowKey(row)
			o, badValue := decObject(value)
			x.fail(badKey, badValue)
			left.take(k.key)
			v := namedVersion(k.kind, k.key, o)
			v.Size, v.Written = o.Size, max(o.Modified, o.Trace.Arrived)
			out.Versions = append(out.Versions, v)
		}
		if steps.spend() || left.items <= 0 || left.bytes <= 0 {
			out.Next = append(bytes.Clone(row), 0)
		}
		return out.Next == nil && x.err == nil
	}
	for _, kind := range kinds {
		lo, hi, _ := x.keySpan(kind, "", "")
		if lo = laterKey(lo, a.From); out.Next == nil && bytes.Compare(lo, hi) < 0 {
			x.fail(x.r.Scan(lo, hi, visit))
		}
	}
}
