package tablet

import "catena/chain/codec"

// ResultSchema is the encoding of a result for the network. Rows have the same encoding as on disk.
func ResultSchema(v *codec.Visitor, r *Result) {
	codec.Uint(v, 1, &r.Status)
	codec.Nested(v, 2, &r.ResponseHeader, responseHeaderSchema)
	visitOptionalRow(v, 3, &r.Bucket)
	codec.Optional(v, 4, &r.Object, objectResultSchema)
	visitOptionalRow(v, 5, &r.Upload)
	codec.List(v, 6, &r.Parts, partResultSchema)
	codec.Int(v, 7, &r.Start)
	v.Bool(8, &r.More)
	codec.Optional(v, 9, &r.PartList, partListSchema)
	codec.Optional(v, 10, &r.List, listResultSchema)
	codec.Optional(v, 11, &r.Uploads, uploadsResultSchema)
	visitOptionalRow(v, 12, &r.Record)
	codec.Optional(v, 13, &r.Records, recordsResultSchema)
	codec.Optional(v, 14, &r.Releases, releasesResultSchema)
	codec.Optional(v, 15, &r.Work, releaseWorkSchema)
	codec.List(v, 16, &r.Unreferenced, codec.ChunkID)
	v.String(17, &r.Detail)
	codec.Optional(v, 18, &r.Marker, markerSchema)
	codec.Optional(v, 19, &r.Versions, versionsResultSchema)
	visitOptionalRow(v, 20, &r.Usage)
	visitOptionalRow(v, 21, &r.Setting)
	codec.Optional(v, 22, &r.Expired, expiredResultSchema)
	codec.List(v, 23, &r.Identities, namedValueSchema)
	codec.Optional(v, 24, &r.Unconverted, unconvertedResultSchema)
	codec.Optional(v, 25, &r.Unfinished, unfinishedResultSchema)
	codec.Optional(v, 26, &r.Buckets, bucketsResultSchema)
	codec.Optional(v, 27, &r.Changes, changesResultSchema)
	codec.Optional(v, 28, &r.Activity, activityResultSchema)
	codec.Optional(v, 29, &r.Backlogs, backlogsResultSchema)
	codec.List(v, 30, &r.Kept, keptItemSchema)
	codec.Optional(v, 31, &r.CodeUsers, codeUsersResultSchema)
}

func responseHeaderSchema(v *codec.Visitor, r *ResponseHeader) {
	codec.Uint(v, 1, &r.Tablet)
	codec.Uint(v, 2, &r.Generation)
	v.Bytes(3, &r.Start)
	v.Bytes(4, &r.End)
	codec.Int(v, 5, &r.Time)
}

func objectResultSchema(v *codec.Visitor, r *ObjectResult) {
	visitObject(v, 1, &r.Object)
	v.Bytes(2, &r.Bytes)
	codec.Nested(v, 3, &r.Parts, partListSchema)
	visitExtents(v, 4, &r.Extents)
	codec.List(v, 5, &r.Resolved, partResultSchema)
	codec.List(v, 6, &r.Damaged, codec.ChunkID)
	codec.Uint(v, 7, &r.Replication)
}

func partResultSchema(v *codec.Visitor, r *PartResult) {
	visitRow(v, 1, &r.Part)
	v.Bytes(2, &r.Bytes)
	visitExtents(v, 3, &r.Extents)
	v.Bool(4, &r.Damaged)
}

func partListSchema(v *codec.Visitor, r *PartList) {
	codec.List(v, 1, &r.sizes, partSizeSchema)
	v.Bytes(2, &r.group)
	v.Bytes(3, &r.fields)
}

func partSizeSchema(v *codec.Visitor, r *PartSize) {
	codec.Uint(v, 1, &r.Number)
	codec.Int(v, 2, &r.Size)
	v.Bytes(3, &r.Sum)
	v.Bytes(4, &r.Key)
}

func listResultSchema(v *codec.Visitor, r *ListResult) {
	codec.List(v, 1, &r.Items, listItemSchema)
	v.Bool(2, &r.More)
	v.String(3, &r.Next)
	v.Bool(4, &r.Done)
}

func listItemSchema(v *codec.Visitor, r *ListItem) {
	v.String(1, &r.Key)
	codec.Optional(v, 2, &r.Object, listedObjectSchema)
}

func listedObjectSchema(v *codec.Visitor, r *ListedObject) {
	codec.Int(v, 1, &r.Size)
	codec.Int(v, 2, &r.Modified)
	v.String(3, &r.ETag)
	v.String(4, &r.Owner)
	v.String(5, &r.StorageClass)
	codec.Uint(v, 6, &r.Algorithm)
	codec.Uint(v, 7, &r.ChecksumType)
	v.Bool(8, &r.DeleteMarker)
	codec.Optional(v, 9, &r.Meta, listedMetaSchema)
}

func listedMetaSchema(v *codec.Visitor, m *Meta) {
	v.Custom(1,
		func(out *codec.Encoder) { appendWith(out, func(e *enc) { e.msg(1, func(e *enc) { e.meta(m) }) }) },
		func(f codec.Field) error { return f.Fields(func(f codec.Field) error { return decMeta(m, f) }) })
}

func markerSchema(v *codec.Visitor, r *Marker) {
	v.String(1, &r.VersionID)
	codec.Int(v, 2, &r.Modified)
}

func versionsResultSchema(v *codec.Visitor, r *VersionsResult) {
	codec.List(v, 1, &r.Items, versionItemSchema)
	v.Bool(2, &r.More)
	v.Bool(3, &r.Done)
}

func versionItemSchema(v *codec.Visitor, r *VersionItem) {
	v.String(1, &r.Key)
	codec.Optional(v, 2, &r.Object, listedObjectSchema)
	v.String(3, &r.VersionID)
	v.Bool(4, &r.IsLatest)
	v.String(5, &r.Position)
	codec.Optional(v, 6, &r.Row, func(v *codec.Visitor, o *Object) { visitObject(v, 1, o) })
}

func uploadsResultSchema(v *codec.Visitor, r *UploadsResult) {
	codec.List(v, 1, &r.Items, uploadItemSchema)
	v.Bool(2, &r.More)
	v.String(3, &r.NextKey)
	v.ID(4, &r.NextID)
	v.Bool(5, &r.Done)
}

func uploadItemSchema(v *codec.Visitor, r *UploadItem) {
	v.String(1, &r.Key)
	v.ID(2, &r.ID)
	visitOptionalRow(v, 3, &r.Upload)
}

func recordsResultSchema(v *codec.Visitor, r *RecordsResult) {
	codec.List(v, 1, &r.Records, namedRecordSchema)
	v.Bool(2, &r.More)
	v.String(3, &r.Next)
}

func namedRecordSchema(v *codec.Visitor, r *NamedRecord) {
	v.String(1, &r.Name)
	visitRow(v, 2, &r.Record)
	codec.Uint(v, 3, &r.SettingRev)
}

func releasesResultSchema(v *codec.Visitor, r *ReleasesResult) {
	codec.List(v, 1, &r.Items, releaseItemSchema)
	v.Bool(2, &r.More)
	v.Bytes(3, &r.Next)
	codec.Int(v, 4, &r.Earliest)
}

func releaseItemSchema(v *codec.Visitor, r *ReleaseItem) {
	v.Bytes(1, &r.Row)
	v.ID(2, &r.Bucket)
	v.String(3, &r.Key)
	visitRow(v, 4, &r.Release)
	v.Bool(5, &r.Held)
}

func releaseWorkSchema(v *codec.Visitor, r *ReleaseWork) {
	visitExtents(v, 1, &r.Extents)
	codec.Uint32s(v, 2, &r.Parts)
	v.Bool(3, &r.Last)
}

// rowValue is the value of a row: fields encodes all its fields, and field decodes one.
type rowValue interface {
	fields(*enc)
	field(codec.Field) error
}

func visitRow(v *codec.Visitor, n codec.Number, row rowValue) {
	v.Custom(n,
		func(out *codec.Encoder) { appendWith(out, func(e *enc) { e.msg(n, row.fields) }) },
		func(f codec.Field) error { return f.Fields(row.field) })
}

func visitOptionalRow[T any, P interface {
	*T
	rowValue
}](v *codec.Visitor, n codec.Number, row *P) {
	v.Custom(n, func(*codec.Encoder) {}, func(codec.Field) error { *row = new(T); return nil })
	if *row != nil {
		visitRow(v, n, *row)
	}
}

// visitObject is like visitRow. The encoding of an object omits NullVersion.
func visitObject(v *codec.Visitor, n codec.Number, o *Object) {
	v.Custom(n, func(*codec.Encoder) {}, func(codec.Field) error { o.VersionID = NullVersion; return nil })
	visitRow(v, n, o)
}

func visitExtents(v *codec.Visitor, n codec.Number, list *[]Extent) {
	v.Custom(n,
		func(out *codec.Encoder) { appendWith(out, func(e *enc) { e.extents(n, *list) }) },
		func(f codec.Field) error { return decExtent(list, codec.MaxList, f) })
}

// appendWith lets fn append to out.
func appendWith(out *codec.Encoder, fn func(*enc)) {
	e := enc{Encoder: *out}
	fn(&e)
	*out = e.Encoder
}
