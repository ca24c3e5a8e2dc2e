package tablet

import "catena/chain/codec"

// QuerySchema is the encoding of a query for the network. An unknown Ask is decoded as nil, which Run
// refuses.
func QuerySchema(v *codec.Visitor, q *Query) {
	codec.Uint(v, 1, &q.Tablet)
	codec.Uint(v, 2, &q.Generation)
	v.ID(3, &q.Bucket)
	codec.Uint(v, 4, &q.BucketGen)
	v.String(5, &q.Key)
	codec.Case(v, 16, &q.Ask, codec.NoFields[AskTime])
	codec.Case(v, 17, &q.Ask, codec.NoFields[AskBucket])
	codec.Case(v, 18, &q.Ask, askObjectSchema)
	codec.Case(v, 19, &q.Ask, askPartsSchema)
	codec.Case(v, 20, &q.Ask, askPartListSchema)
	codec.Case(v, 21, &q.Ask, askUploadSchema)
	codec.Case(v, 22, &q.Ask, askListSchema)
	codec.Case(v, 23, &q.Ask, askUploadsSchema)
	codec.Case(v, 24, &q.Ask, codec.NoFields[AskRecord])
	codec.Case(v, 25, &q.Ask, askRecordsSchema)
	codec.Case(v, 26, &q.Ask, askReleasesSchema)
	codec.Case(v, 27, &q.Ask, askReleaseSchema)
	codec.Case(v, 28, &q.Ask, askUnreferencedSchema)
	codec.Case(v, 29, &q.Ask, askVersionsSchema)
	codec.Case(v, 30, &q.Ask, codec.NoFields[AskUsage])
	codec.Case(v, 31, &q.Ask, askSettingSchema)
	codec.Case(v, 32, &q.Ask, askExpiredSchema)
	codec.Case(v, 33, &q.Ask, askIdentitiesSchema)
	codec.Case(v, 34, &q.Ask, askHoldSchema)
	codec.Case(v, 35, &q.Ask, askMarkDamagedSchema)
	codec.Case(v, 36, &q.Ask, askUnconvertedSchema)
	codec.Case(v, 37, &q.Ask, askUnfinishedSchema)
	codec.Case(v, 38, &q.Ask, askBucketsSchema)
	codec.Case(v, 39, &q.Ask, askChangesSchema)
	codec.Case(v, 40, &q.Ask, askChangeListSchema)
	codec.Case(v, 41, &q.Ask, askActivitySchema)
	codec.Case(v, 42, &q.Ask, askBacklogsSchema)
	codec.Case(v, 43, &q.Ask, askKeptSchema)
	codec.Case(v, 44, &q.Ask, askCodeUsersSchema)
}

func askObjectSchema(v *codec.Visitor, a *AskObject) {
	v.Bool(1, &a.Bytes)
	v.String(2, &a.Version)
	v.ID(3, &a.Upload)
	codec.Uint(v, 4, &a.Kept.Rev)
	codec.Uint(v, 5, &a.Kept.Updates)
}

func askPartsSchema(v *codec.Visitor, a *AskParts) {
	v.ID(1, &a.Upload)
	codec.Int(v, 2, &a.Offset)
	v.Bool(3, &a.OmitsBytes)
}

func askPartListSchema(v *codec.Visitor, a *AskPartList) { v.ID(1, &a.Upload) }

func askUploadSchema(v *codec.Visitor, a *AskUpload) {
	v.ID(1, &a.Upload)
	codec.Uint(v, 2, &a.After)
	codec.Int(v, 3, &a.Max)
}

func askListSchema(v *codec.Visitor, a *AskList) {
	v.String(1, &a.Prefix)
	v.String(2, &a.Delimiter)
	v.String(3, &a.After)
	codec.Int(v, 4, &a.Max)
	codec.Int(v, 5, &a.MaxSteps)
	v.Bool(6, &a.Meta)
}

func askVersionsSchema(v *codec.Visitor, a *AskVersions) {
	v.String(1, &a.Prefix)
	v.String(2, &a.Delimiter)
	v.String(3, &a.AfterKey)
	v.String(4, &a.AfterVersion)
	codec.Int(v, 5, &a.Max)
	codec.Int(v, 6, &a.MaxSteps)
	v.Bool(7, &a.Rows)
	v.Bool(8, &a.Meta)
}

func askSettingSchema(v *codec.Visitor, a *AskSetting) { v.String(1, &a.Name) }

func askUploadsSchema(v *codec.Visitor, a *AskUploads) {
	v.String(1, &a.Prefix)
	v.String(2, &a.Delimiter)
	v.String(3, &a.AfterKey)
	v.ID(4, &a.AfterID)
	codec.Int(v, 5, &a.Max)
	codec.Int(v, 6, &a.MaxSteps)
}

func askRecordsSchema(v *codec.Visitor, a *AskRecords) {
	v.String(1, &a.Owner)
	v.String(2, &a.Prefix)
	v.String(3, &a.After)
	codec.Int(v, 4, &a.Max)
	v.String(5, &a.Setting)
}

func askReleasesSchema(v *codec.Visitor, a *AskReleases) {
	v.Bytes(1, &a.After)
	codec.Int(v, 2, &a.Before)
	codec.Int(v, 3, &a.Max)
	codec.Int(v, 4, &a.HoldMs)
}

func askHoldSchema(v *codec.Visitor, a *AskHold) { v.ID(1, &a.Content) }

func askMarkDamagedSchema(v *codec.Visitor, a *AskMarkDamaged) {
	codec.Nested(v, 1, &a.Chunk, codec.ChunkID)
}

func askReleaseSchema(v *codec.Visitor, a *AskRelease) { v.Bytes(1, &a.Release) }

func askUnreferencedSchema(v *codec.Visitor, a *AskUnreferenced) {
	codec.List(v, 1, &a.Chunks, codec.ChunkID)
	codec.Int(v, 2, &a.Stamp)
	v.Bool(3, &a.RowsOnly)
}
