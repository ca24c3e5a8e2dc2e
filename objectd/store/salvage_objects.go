package store

import (
	"cmp"
	"errors"
	"slices"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/store/internal/wal"
)

// UncertainPolicy determines what a salvage does with intact objects that a lost record may have deleted or replaced.
type UncertainPolicy uint8

const (
	// ListUncertain begins with a dry run. If that lists any key, Rebuild returns ErrUncertain.
	ListUncertain UncertainPolicy = iota
	// OmitUncertain removes them, and also uncertain settings and identities. Accounts stay, but their keys stop working.
	OmitUncertain
	// KeepUncertain keeps them. Deleted objects may return.
	KeepUncertain
)

// ErrUncertain means that a salvage must be repeated with KeepUncertain or OmitUncertain.
var ErrUncertain = errors.New("the lost records affect the listed objects or settings")

// The problems of an AffectedObject.
const (
	problemUncertain   = "uncertain"
	problemIncomplete  = "incomplete"
	problemUnconfirmed = "unconfirmed"
	problemNoBucket    = "no_bucket"
)

// AffectedObject is a key that a salvage cannot fully restore.
type AffectedObject struct {
	// Bucket is empty unless the store has the bucket's record.
	Bucket   string         `json:"bucket"`
	BucketID chain.BucketID `json:"bucket_id"`
	// Key names a bucket, a setting or an identity if BucketID is zero.
	Key string `json:"key"`
	// Name is the name of an identity, whose Key has only ids.
	Name string `json:"name,omitempty"`
	// Problem is uncertain, incomplete, unconfirmed or no_bucket. docs/reference/recovery.md#salvage-a-store explains them.
	Problem string `json:"problem"`
}

// rowVersion identifies a row and its original record.
type rowVersion struct {
	row    string
	origin uint64
}

// boundOf returns the bound of an index replica, and reports whether it may lack rows or entries.
func (v *salvager) boundOf(r *replica) (b lossBound, isAffected bool) {
	if v.progress(r.key).stopped {
		return noneCertain, true
	}
	b, isAffected = v.bounds[r.key.String()]
	return b, isAffected
}

// findCopies sets v.copied.
func (v *salvager) findCopies() error {
	v.copied = map[rowVersion]bool{}
	_, err := wal.Walk(v.s.segs, 0, decoding(func(r *Record) error {
		page, ok := r.content.(*pageRecord)
		if !ok {
			return nil
		}
		if b := v.bounds[r.key.String()]; r.no >= b.Record && r.at.UseNum == b.Segment {
			for p := range r.placedRows(page) {
				v.copied[rowVersion{string(p.key), p.head.origin}] = true
			}
		}
		return nil
	}))
	return err
}

// isCertain reports whether a record at or after the bound wrote or copied a row. Compaction copies only current rows.
func (v *salvager) isCertain(b lossBound, row []byte, h rowHead) bool {
	return h.origin >= b.Record || h.useNum > b.Segment || h.useNum == b.Segment && v.copied[rowVersion{string(row), h.origin}]
}

// eachIndexReplica calls fn with a snapshot of each index replica.
func (v *salvager) eachIndexReplica(fn func(*replica, *Reader) error) error {
	for _, r := range v.s.replicas.list() {
		if r.kind != chain.KindIndex {
			continue
		}
		rd, err := v.s.Reader(r.key)
		if err != nil {
			return err
		}
		if err := errors.Join(fn(r, rd), rd.Close()); err != nil {
			return err
		}
	}
	return nil
}

func (r *replica) ownerRange() chain.Tablet {
	return chain.Tablet{Start: r.shareOrAll().start, End: r.shareOrAll().end}
}

// eachCorrection plans the salvage of each index replica. One that has lost nothing gets empty corrections, because its keys
// may have lost their bucket.
func (v *salvager) eachCorrection(visit func(*Reader, tablet.Correction) error) error {
	return v.eachIndexReplica(func(r *replica, rd *Reader) error {
		bound, isAffected := v.boundOf(r)
		if isOrphanKey(r.key) || v.in.dropped[r.key] {
			return nil
		}
		var readErr error
		keep := v.opts.Uncertain != OmitUncertain
		plan := tablet.Salvage{
			Rows: rd, Tablet: r.ownerRange(),
			KeepUncertain: keep, KeepSettings: keep || v.opts.KeepSettings, NowMs: v.s.cfg.Now().UnixMilli(),
			IsCertain: func(row []byte) bool {
				h, _, _, err := rd.getRow(row)
				readErr = cmp.Or(readErr, err)
				return v.isCertain(bound, row, h)
			},
		}
		return plan.Plan(func(c tablet.Correction) error {
			if readErr != nil {
				return readErr
			}
			if !isAffected {
				c = tablet.Correction{Bucket: c.Bucket, Key: c.Key}
			}
			return visit(rd, c)
		})
	})
}

// listObjects sets Report.Objects. It precedes the first removal of a row.
func (v *salvager) listObjects() error {
	if v.opts.SkipList && v.opts.Uncertain != ListUncertain {
		return nil
	}
	existing := map[chain.BucketID]string{}
	if err := v.eachIndexReplica(func(_ *replica, rd *Reader) error { return tablet.AddBucketNames(existing, rd) }); err != nil {
		return err
	}
	err := v.eachCorrection(func(_ *Reader, c tablet.Correction) error {
		if isObject := !c.Bucket.IsZero(); isObject && existing[c.Bucket] == "" {
			v.list(c, problemNoBucket)
		}
		if c.Incomplete {
			v.list(c, problemIncomplete)
		}
		if c.Uncertain {
			v.list(c, problemUncertain)
		}
		return nil
	})
	v.listWithoutRows()
	slices.SortFunc(v.in.Objects, compareAffected)
	v.in.Objects = slices.Compact(v.in.Objects)
	if err == nil && v.opts.Uncertain == ListUncertain && len(v.in.Objects) > 0 {
		return ErrUncertain
	}
	return err
}

// listWithoutRows lists the keys that only the log may still name.
func (v *salvager) listWithoutRows() {
	add := func(owner, problem string) {
		bucket, key := chain.ParseOwnerKey([]byte(owner))
		v.list(tablet.Correction{Bucket: bucket, Key: key}, problem)
	}
	for owner := range v.orphaned {
		add(owner, problemIncomplete)
	}
	for k, e := range v.in.losses.replicas {
		for _, d := range e.unconfirmed {
			if !v.in.dropped[k] {
				add(d.owner, problemUnconfirmed)
			}
		}
	}
}

func (v *salvager) list(c tablet.Correction, problem string) {
	v.in.Objects = append(v.in.Objects, AffectedObject{v.in.buckets.Name(c.Bucket), c.Bucket, c.Key, c.Name, problem})
}

func compareAffected(a, b AffectedObject) int {
	return cmp.Or(slices.Compare(a.BucketID[:], b.BucketID[:]), cmp.Compare(a.Key, b.Key), cmp.Compare(a.Problem, b.Problem))
}

// correctObjects changes only the rows. Compaction then copies the remaining ones, and frees the records of the others.
func (v *salvager) correctObjects() error {
	if err := v.eachCorrection(v.correct); err != nil {
		return err
	}
	if err := v.batch.commit(); err != nil {
		return err
	}
	return v.eachIndexReplica(v.summarize)
}

func (v *salvager) summarize(r *replica, rd *Reader) (err error) {
	p := v.progress(r.key)
	bound, isAffected := v.boundOf(r)
	mayLackCopies := isAffected && v.in.survey.First != 1 // compaction has freed their originals
	p.MayLackRows = bound.Record != 0 || mayLackCopies
	p.Versions, err = tablet.CountVersions(rd, new(r.ownerRange()))
	return err
}

func (v *salvager) correct(rd *Reader, c tablet.Correction) error {
	if !c.Bucket.IsZero() && (c.Incomplete || c.Uncertain && v.opts.Uncertain == OmitUncertain) {
		v.in.RemovedKeys++
	}
	for _, row := range c.Deletes {
		if err := v.removeRow(rd, row); err != nil {
			return err
		}
	}
	for _, p := range c.Puts {
		h, _, _, err := rd.getRow(c.Row) // its head names an old segment, so compaction writes the new row to the log
		if err != nil {
			return err
		}
		h.tag = tagValue
		if err := v.batch.Set(rd.share.appendRowKey(nil, rd.key, p.Key), append(appendRowHead(nil, h), p.Value...), nil); err != nil {
			return err
		}
	}
	return v.batch.commitIfFull()
}

// removeRow deletes a row. A payload becomes an orphan row, because the copies on other stores may be damaged.
func (v *salvager) removeRow(rd *Reader, row []byte) error {
	h, value, _, err := rd.getRow(row)
	if err == nil && h.tag != tagValue {
		h.rev = 0 // a rebuild omits rows above the position of their replica
		err = v.setOrphanRow(rd.key.Chain, row, append(appendRowHead(nil, h), value...))
	}
	if err != nil {
		return err
	}
	return v.batch.Delete(rd.share.appendRowKey(nil, rd.key, row), nil)
}
