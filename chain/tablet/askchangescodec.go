package tablet

import (
	"catena/chain"
	"catena/chain/codec"
)

func logPositionSchema(v *codec.Visitor, p *LogPosition) {
	codec.Uint(v, 1, &p.Tablet)
	codec.Uint(v, 2, &p.Generation)
	codec.Uint(v, 3, &p.Epoch.Recovery)
	codec.Uint(v, 4, &p.Epoch.N)
	codec.Uint(v, 5, &p.Rev)
}

func changeCursorSchema(v *codec.Visitor, c *ChangeCursor) {
	codec.Nested(v, 1, &c.At, logPositionSchema)
	v.Bool(2, &c.IsScanning)
	v.Bytes(3, &c.After)
	codec.Int(v, 4, &c.ScanBegan)
	v.Bool(5, &c.HasGap)
	codec.Int(v, 6, &c.Seen)
}

func changeIDSchema(v *codec.Visitor, id *ChangeID) {
	v.String(1, &id.Key)
	v.ID(2, (*chain.ID128)(&id.Sequencer))
}

func askChangesSchema(v *codec.Visitor, a *AskChanges) {
	codec.Uint(v, 1, &a.Slot)
	codec.Nested(v, 2, &a.Cursor, changeCursorSchema)
	codec.Int(v, 3, &a.Max)
}

func askChangeListSchema(v *codec.Visitor, a *AskChangeList) {
	codec.Uint(v, 1, &a.Slot)
	v.Bool(2, &a.Aside)
	codec.Nested(v, 3, &a.After, changeIDSchema)
	v.Bool(4, &a.OneKey)
	codec.Int(v, 5, &a.Max)
}

func changesResultSchema(v *codec.Visitor, r *ChangesResult) {
	codec.Optional(v, 1, &r.Feed, feedSchema)
	codec.List(v, 2, &r.Changes, changeSchema)
	codec.List(v, 3, &r.Stale, changeIDSchema)
	v.Bool(4, &r.More)
	codec.Nested(v, 5, &r.Cursor, changeCursorSchema)
	codec.Nested(v, 6, &r.Next, changeIDSchema)
}

func changeSchema(v *codec.Visitor, c *Change) {
	codec.Nested(v, 1, &c.ChangeID, changeIDSchema)
	visitRow(v, 2, c)
}

func feedSchema(v *codec.Visitor, f *Feed) {
	v.ID(1, &f.Bucket)
	v.String(2, &f.BucketName)
	v.String(3, &f.Owner)
	v.String(4, &f.Region)
	v.Bool(5, &f.IsDeleted)
	visitRow(v, 6, &f.Subscriber)
}

func askActivitySchema(v *codec.Visitor, a *AskActivity) {
	codec.Nested(v, 1, &a.Since, logPositionSchema)
	codec.Int(v, 2, &a.WaitMs)
}

func activityResultSchema(v *codec.Visitor, r *ActivityResult) {
	codec.List(v, 1, &r.Slots, activeSlotSchema)
	codec.Nested(v, 2, &r.At, logPositionSchema)
}

func activeSlotSchema(v *codec.Visitor, s *ActiveSlot) {
	v.ID(1, &s.Bucket)
	codec.Uint(v, 2, &s.Slot)
	v.Bool(3, &s.IsChanged)
}

func askBacklogsSchema(v *codec.Visitor, a *AskBacklogs) { v.Bool(1, &a.All) }

func backlogsResultSchema(v *codec.Visitor, r *BacklogsResult) {
	codec.List(v, 1, &r.Items, backlogItemSchema)
	v.Bool(2, &r.More)
	v.ID(3, &r.Next)
}

func backlogItemSchema(v *codec.Visitor, r *BacklogItem) {
	codec.Nested(v, 1, &r.Feed, feedSchema)
	visitRow(v, 2, &r.Backlog)
	v.Bool(3, &r.IsPartial)
	codec.Int(v, 4, &r.SpaceBound)
	v.Bool(5, &r.LacksSpace)
}
