package tablet

import (
	"catena/chain"
	"catena/chain/codec"
	"catena/chain/index"
)

// A tablet that was given up starts with an empty log, whose first entry sets its range. The system tablet then awaits the
// records of the buckets, which a gateway derives from the bucket rows of the other tablets. ../../master/LOSS.md has the rules.
//
// Invariant: while it awaits them, it answers nothing about buckets. Otherwise a client could see a bucket as missing, and take its name.

// RecoveredName returns the name of a bucket whose own name is lost or taken.
func RecoveredName(id chain.BucketID) string { return "recovered-" + id.String() }

// RestoreRecord adds the record Command.Key to a system tablet that awaits its records, unless it exists. Without a Record, it ends
// the wait. The status is CompareFailed if the wait has ended.
type RestoreRecord struct{ Record *Record }

func (*RestoreRecord) isAction() {}

func (a *RestoreRecord) check() string { return (&SetRecord{New: a.Record}).check() }

func (a *RestoreRecord) fields(e *enc) {
	if a.Record != nil {
		e.msg(1, a.Record.fields)
	}
}

func (a *RestoreRecord) field(f codec.Field) error {
	if f.Num != 1 {
		return nil
	}
	a.Record = &Record{}
	return f.Fields(a.Record.field)
}

func (x *eval) restoreRecord(a *RestoreRecord) Answer {
	key := recordKey(x.c.Key)
	switch {
	case !x.m.keys.AwaitsRecords:
		x.dependsOn = max(x.dependsOn, x.m.lastPending())
		return Answer{Status: CompareFailed}
	case a.Record == nil:
		since := index.Applied{Seq: x.at.Seq, Rev: x.rev, Time: x.time}
		x.put(rangeKey(), encRange(&Range{Tablet: x.m.keys.Tablet, Since: since, Fences: x.m.keys.Fences}))
	case x.get(key) == nil:
		x.put(key, encRecord(a.Record))
	}
	return Answer{Status: StatusOK}
}

// needsRecords reports whether an action must wait while the tablet awaits its records.
func needsRecords(a Action) bool {
	switch a.(type) {
	case *SetRecord, *SetSetting:
		return true
	}
	return false
}

// asksRecords is like needsRecords for a query.
func asksRecords(a Ask) bool {
	switch a.(type) {
	case AskRecord, AskRecords, AskSetting:
		return true
	}
	return false
}

// LacksRecords reports whether the rows of the system tablet at a position may lack records. The range may be newer than the rows.
func (r *Range) LacksRecords(rows index.Applied) bool {
	return r.AwaitsRecords || rows.Seq < r.Since.Seq
}

// AskBuckets requests a page of the rows of all buckets with keys in the tablet, in Result.Buckets. It needs chain.FeatureRecovery.
type AskBuckets struct {
	// After is exclusive.
	After chain.BucketID
}

func (AskBuckets) isAsk() {}

// BucketsResult is a page of bucket rows, ordered by id.
type BucketsResult struct {
	Items []BucketItem
	More  bool
	// LacksRecords is View.LacksRecords.
	LacksRecords bool
}

// BucketItem is a bucket row with the id of its bucket.
type BucketItem struct {
	ID  chain.BucketID
	Row BucketRow
}

// buckets answers AskBuckets. After a split, a tablet also has rows of buckets beyond its range. Nobody updates these.
func (x *queryRun) buckets(a AskBuckets) {
	out := &BucketsResult{LacksRecords: x.v.LacksRecords}
	x.res.Buckets = out
	var bad error
	size := 0
	err := x.r.Scan(append(bucketKey(a.After), 0), []byte{byte(kindBucket) + 1}, func(key, value []byte) bool {
		var k rowKey
		if k, bad = parseRowKey(key); bad != nil {
			return false
		}
		if _, hasKeys := x.v.Tablet.FirstKeyOf(k.bucket); !hasKeys {
			return true
		}
		out.More = len(out.Items) == MaxPage || size >= maxPageValues
		if out.More {
			return false
		}
		size += len(value)
		var row *BucketRow
		if row, bad = decBucketRow(value); bad != nil {
			return false
		}
		out.Items = append(out.Items, BucketItem{ID: k.bucket, Row: *row})
		return true
	})
	x.fail(err, bad)
}

func askBucketsSchema(v *codec.Visitor, a *AskBuckets) { v.ID(1, &a.After) }

func bucketsResultSchema(v *codec.Visitor, r *BucketsResult) {
	codec.List(v, 1, &r.Items, bucketItemSchema)
	v.Bool(2, &r.More)
	v.Bool(3, &r.LacksRecords)
}

func bucketItemSchema(v *codec.Visitor, r *BucketItem) {
	v.ID(1, &r.ID)
	visitRow(v, 2, &r.Row)
}

// Record returns the record of an active bucket of which r is the row. It reverses Record.Row.
func (r *BucketRow) Record(id chain.BucketID) Record {
	return Record{
		ID: id, State: RecordActive, Generation: r.Generation, Name: r.Name, Owner: r.Owner, Created: r.Created, Region: r.Region,
		Versioning: r.Versioning, Lock: r.Lock, Settings: r.Settings, Coding: r.Coding, Migration: r.Migration, Subscribers: r.Subscribers,
		Leniency: r.Leniency,
	}
}
