package tablet

import (
	"bytes"

	"catena/chain"
	"catena/chain/codec"
)

// This file measures unfinished uploads, and aborts those without activity. An earlier release refuses the query and the command,
// and the entry is that of an Abort. So they need no feature level.

// AskUnfinished requests a page of the uploads from Query.Bucket and Query.Key to the end of the tablet, in Result.Unfinished.
// It crosses buckets, so its cost does not depend on their number.
type AskUnfinished struct {
	// After is exclusive within Query.Key. If it is zero, the page starts with the first upload of that key.
	After chain.ID128
	// OneBucket ends the scan with Query.Bucket.
	OneBucket bool
	// HoldMs is how long a sign of a part in progress lasts, at most MaxHoldMs: see UnfinishedUpload.Receiving.
	HoldMs int64
	// MaxSteps is as in AskList. Parts count as rows, but a page never ends within an upload.
	MaxSteps int
}

func (AskUnfinished) isAsk() {}

// UnfinishedResult is a page of uploads. If More is set, the next page starts after the last one.
type UnfinishedResult struct {
	Uploads []UnfinishedUpload
	More    bool
}

// UnfinishedUpload is an upload with the sum of its parts.
type UnfinishedUpload struct {
	Bucket chain.BucketID
	Key    string
	ID     chain.ID128
	// Bytes is the size of its parts.
	Bytes int64
	// IdleMs is the time since its start or its newest part, by the tail's clock. It is never negative.
	IdleMs int64
	// BucketGen is the generation in the tablet's row of the bucket. Migrating is set if a migration owns the bucket's uploads.
	BucketGen uint64
	Migrating bool
	// Receiving is set by the driver if a part may have been in progress within AskUnfinished.HoldMs.
	Receiving bool
}

// AbortIdle is like Abort, but the status is NotDue if the upload began or got a part within the last IdleMs.
type AbortIdle struct {
	Upload chain.ID128
	IdleMs int64
}

func (*AbortIdle) isAction() {}

func (a *AbortIdle) check() string {
	if a.IdleMs < 0 {
		return "negative time"
	}
	return checkID(a.Upload)
}

// unfinished answers AskUnfinished.
func (x *queryRun) unfinished(a AskUnfinished) {
	out := &UnfinishedResult{}
	x.res.Unfinished = out
	var end []byte
	if a.OneBucket {
		_, end = bucketSpan(x.q.Bucket)
	}
	lo, hi := span(kindUpload, &x.v.Tablet, x.q.Owner(), end)
	if !a.After.IsZero() {
		lo = laterKey(lo, append(uploadKey(x.q.Bucket, x.q.Key, a.After), 0))
	}
	if bytes.Compare(lo, hi) >= 0 {
		return
	}
	left := newRoom(MaxPage)
	var initiated []int64
	x.fail(x.r.Scan(lo, hi, func(row, value []byte) bool {
		k, badKey := parseRowKey(row)
		u, badValue := decUpload(value)
		x.fail(badKey, badValue)
		if x.err != nil {
			return false
		}
		out.More = !left.take(k.key)
		if out.More {
			return false
		}
		out.Uploads, initiated = append(out.Uploads, UnfinishedUpload{Bucket: k.bucket, Key: k.key, ID: k.id}), append(initiated, u.Initiated)
		return true
	}))
	steps := x.budget(a.MaxSteps)
	for i := range out.Uploads {
		isSpent := x.measureUpload(&out.Uploads[i], initiated[i], &steps)
		if isSpent || x.err != nil {
			out.Uploads, out.More = out.Uploads[:i+1], true
			return
		}
	}
}

// measureUpload reads all parts of an upload, and reports whether that has used up the budget.
func (x *queryRun) measureUpload(item *UnfinishedUpload, initiated int64, steps *budget) (isSpent bool) {
	if row := load(x, bucketKey(item.Bucket), decBucketRow); row != nil {
		item.BucketGen, item.Migrating = row.Generation, row.Migration.IsUnfinished()
	}
	active, prefix := initiated, partPrefix(item.Bucket, item.Key, item.ID)
	isSpent = steps.spend()
	x.fail(x.r.Scan(prefix, prefixEnd(prefix), func(_, value []byte) bool {
		p, err := decPart(value)
		if err != nil {
			x.fail(err)
			return false
		}
		item.Bytes, active = item.Bytes+p.Size, max(active, p.Modified)
		isSpent = isSpent || steps.spend()
		return true
	}))
	item.IdleMs = max(0, x.v.WallMs-active)
	return isSpent
}

// readAllParts is like readParts for every part of an upload.
func (x *gatherer) readAllParts(c *Command, upload chain.ID128) {
	all := make([]uint32, MaxParts)
	for i := range all {
		all[i] = uint32(i + 1)
	}
	x.readParts(c, upload, all, anyPart)
}

// abortIdle judges by the committed and the pending parts, so an acknowledged part always protects its upload.
func (x *eval) abortIdle(a *AbortIdle) Answer {
	u := load(x, uploadKey(x.c.Bucket, x.c.Key, a.Upload), decUpload)
	if u == nil {
		return Answer{Status: NoSuchUpload}
	}
	active := u.Initiated
	for _, p := range x.parts(a.Upload) {
		active = max(active, p.Modified)
	}
	if max(0, x.agreedTime()-active) < a.IdleMs {
		return Answer{Status: NotDue}
	}
	return x.abort(&Abort{Upload: a.Upload})
}

func (a *AbortIdle) fields(e *enc) {
	e.ID(1, a.Upload)
	e.Sint(2, a.IdleMs)
}

func (a *AbortIdle) field(f codec.Field) error {
	switch f.Num {
	case 1:
		return f.ID(&a.Upload)
	case 2:
		return f.Sint(&a.IdleMs)
	}
	return nil
}

func askUnfinishedSchema(v *codec.Visitor, a *AskUnfinished) {
	v.ID(1, &a.After)
	v.Bool(2, &a.OneBucket)
	codec.Int(v, 3, &a.HoldMs)
	codec.Int(v, 4, &a.MaxSteps)
}

func unfinishedResultSchema(v *codec.Visitor, r *UnfinishedResult) {
	codec.List(v, 1, &r.Uploads, unfinishedUploadSchema)
	v.Bool(2, &r.More)
}

func unfinishedUploadSchema(v *codec.Visitor, u *UnfinishedUpload) {
	v.ID(1, &u.Bucket)
	v.String(2, &u.Key)
	v.ID(3, &u.ID)
	codec.Int(v, 4, &u.Bytes)
	codec.Int(v, 5, &u.IdleMs)
	codec.Uint(v, 6, &u.BucketGen)
	v.Bool(7, &u.Migrating)
	v.Bool(8, &u.Receiving)
}
