package tablet

import (
	"catena/chain"
	"catena/chain/codec"
)

// The encodings of the fields and actions for storage classes and conversion. A release without erasure coding would drop the fields
// when it rewrites a row, so each of them sets flagCoded.

// code appends a code unless it is zero.
func (e *enc) code(n codec.Number, c chain.Code) {
	if !c.IsZero() {
		e.require(flagCoded)
		e.msg(n, func(e *enc) { e.Uint(1, uint64(c.K)); e.Uint(2, uint64(c.M)) })
	}
}

func decCode(c *chain.Code, f codec.Field) error {
	return f.Fields(func(f codec.Field) error {
		switch f.Num {
		case 1:
			return f.Uint8(&c.K)
		case 2:
			return f.Uint8(&c.M)
		}
		return nil
	})
}

// bound appends a bound unless it is zero.
func (e *enc) bound(n codec.Number, b chain.Bound) {
	if b != 0 {
		e.require(flagCapacity)
		e.Sint(n, int64(b))
	}
}

func decBound(b *chain.Bound, f codec.Field) error { return f.Size((*int64)(b)) }

// requireCodedIf sets flagCoded if a field that needs it is set.
func (e *enc) requireCodedIf(isSet bool) {
	if isSet {
		e.require(flagCoded)
	}
}

func (e *enc) bucketCoding(n codec.Number, b BucketCoding) {
	if b != (BucketCoding{}) {
		e.require(flagCoded)
		e.msg(n, func(e *enc) { e.code(1, b.Code); e.Uint(2, uint64(b.Default)) })
	}
}

func (b *BucketCoding) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return decCode(&b.Code, f)
	case 2:
		return f.Uint8((*uint8)(&b.Default))
	}
	return nil
}

// fields appends two fields for each tally, starting at 1.
func (u *CodingUsage) fields(e *enc) {
	e.require(flagCoded)
	for i, t := range u.tallies() {
		e.Sint(codec.Number(2*i+1), t.Objects)
		e.Sint(codec.Number(2*i+2), t.Bytes)
	}
}

func (u *CodingUsage) field(f codec.Field) error {
	for i, t := range u.tallies() {
		switch int(f.Num) {
		case 2*i + 1:
			return f.Sint(&t.Objects)
		case 2*i + 2:
			return f.Sint(&t.Bytes)
		}
	}
	return nil
}

func (a *SetCode) fields(e *enc) {
	e.require(flagCoded)
	e.String(1, a.Version)
	e.Uint(2, a.IfRev)
	e.code(3, a.Code)
	e.bound(4, a.MinCoded)
	e.Uint(5, a.Kept.Rev)
	e.Uint(6, a.Kept.Updates)
}

func (a *SetCode) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.String(&a.Version, maxName)
	case 2:
		return f.Uint(&a.IfRev)
	case 3:
		return decCode(&a.Code, f)
	case 4:
		return decBound(&a.MinCoded, f)
	case 5:
		return f.Uint(&a.Kept.Rev)
	case 6:
		return f.Uint(&a.Kept.Updates)
	}
	return nil
}

func (a *Convert) fields(e *enc) {
	e.require(flagCoded)
	e.String(1, a.Version)
	e.Uint(2, a.Rev)
	e.Uint(3, a.LayoutGen)
	e.Uint(4, uint64(a.Part))
	e.Sint(5, a.Size)
	e.layout(6, &a.Layout)
	e.manifest(7, a.Manifest)
	e.envelope(8, a.Envelope)
	e.Bytes(9, a.Bytes)
	e.Bool(10, a.IsRepair)
	e.Sint(11, a.Offset)
	e.Uint(12, a.Kept.Rev)
	e.Uint(13, a.Kept.Updates)
}

func (a *Convert) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.String(&a.Version, maxName)
	case 2:
		return f.Uint(&a.Rev)
	case 3:
		return f.Uint(&a.LayoutGen)
	case 4:
		return f.Uint32(&a.Part)
	case 5:
		return f.Size(&a.Size)
	case 6:
		return decLayout(&a.Layout, f)
	case 7:
		return decManifestField(&a.Manifest, f)
	case 8:
		a.Envelope = &Envelope{}
		return f.Fields(a.Envelope.field)
	case 9:
		return f.Raw(&a.Bytes, maxStoredInline)
	case 10:
		return f.Bool(&a.IsRepair)
	case 11:
		return f.Size(&a.Offset)
	case 12:
		return f.Uint(&a.Kept.Rev)
	case 13:
		return f.Uint(&a.Kept.Updates)
	}
	return nil
}

func askUnconvertedSchema(v *codec.Visitor, a *AskUnconverted) {
	v.Bytes(1, &a.From)
	v.Bool(2, &a.OnlyToReplicate)
	codec.Int(v, 3, &a.Max)
	codec.Int(v, 4, &a.MaxSteps)
	v.Bool(5, &a.Kept)
}

func unconvertedResultSchema(v *codec.Visitor, r *UnconvertedResult) {
	codec.List(v, 1, &r.Versions, NamedVersionSchema)
	v.Bytes(2, &r.Next)
}

// NamedVersionSchema is the codec.Schema of a NamedVersion.
func NamedVersionSchema(v *codec.Visitor, n *NamedVersion) {
	v.String(1, &n.Key)
	v.String(2, &n.VersionID)
	codec.Uint(v, 3, &n.Rev)
	codec.Uint(v, 4, &n.Kept.Rev)
	codec.Uint(v, 5, &n.Kept.Updates)
	codec.Int(v, 6, &n.Size)
	codec.Int(v, 7, &n.Written)
}
