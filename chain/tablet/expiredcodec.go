package tablet

import "catena/chain/codec"

func askExpiredSchema(v *codec.Visitor, a *AskExpired) {
	v.Bytes(1, &a.Rules)
	codec.Int(v, 2, &a.Day)
	codec.Int(v, 3, &a.NotBefore)
	codec.Nested(v, 4, &a.From, expiryCursorSchema)
	codec.Int(v, 5, &a.Max)
	codec.Int(v, 6, &a.MaxSteps)
	codec.Int(v, 7, &a.MinCoded)
}

func expiryCursorSchema(v *codec.Visitor, c *ExpiryCursor) {
	v.Bool(1, &c.InUploads)
	v.String(2, &c.Key)
	codec.Uint(v, 3, &c.Rev)
	codec.Int(v, 4, &c.Modified)
	codec.Int(v, 5, &c.Kept)
	v.ID(6, &c.Upload)
}

func expiredResultSchema(v *codec.Visitor, r *ExpiredResult) {
	codec.List(v, 1, &r.Deletes, func(v *codec.Visitor, d *DeleteKey) { visitRow(v, 1, d) })
	codec.List(v, 2, &r.Uploads, expiredUploadSchema)
	codec.Int(v, 3, &r.Scanned)
	codec.Int(v, 4, &r.Locked)
	v.Bool(5, &r.More)
	codec.Nested(v, 6, &r.Next, expiryCursorSchema)
	codec.List(v, 7, &r.Transitions, NamedVersionSchema)
}

func expiredUploadSchema(v *codec.Visitor, u *ExpiredUpload) {
	v.String(1, &u.Key)
	v.ID(2, &u.ID)
}
