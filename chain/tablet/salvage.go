package tablet

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"catena/chain"
)

// Salvage restores the invariants of Audit after a replica has lost rows or entries. It only plans the changes.
//
// It never removes the record of a bucket or an account, because that would make certain objects unreachable.
type Salvage struct {
	Rows   Reader
	Tablet chain.Tablet
	// IsCertain reports whether no lost entry can have changed or deleted a row.
	IsCertain func(row []byte) bool
	// KeepUncertain keeps the versions that a lost entry may have deleted. KeepSettings does the same for settings and identities.
	KeepUncertain, KeepSettings bool
	// NowMs is the time of new delete markers.
	NowMs int64
}

// Correction has the changes to the rows of one owner. Deletes come before Puts.
type Correction struct {
	Bucket chain.BucketID
	// Key is a user key. If Bucket is zero, it is a system key with the name of a setting, or empty for a usage or backlog row.
	Key string
	// Name is the name of an identity.
	Name string
	// Row is one of the owner's existing rows.
	Row     []byte
	Deletes [][]byte
	Puts    []Put
	// Uncertain is set if a lost entry may have deleted or replaced a version. Incomplete is set if a version or upload is lost.
	Uncertain, Incomplete bool
}

// objectKinds are the kinds of rows that belong to a user key, in order.
var objectKinds = []rowKind{kindCurrent, kindVersion, kindKept, kindLookup, kindBody, kindUpload, kindPart, kindManifest, kindRelease}

// Plan calls visit for each usage and backlog row, each uncertain system row, a stale identity sequence number and each user key. Rows must not change meanwhile.
func (s *Salvage) Plan(visit func(Correction) error) (err error) {
	x := &rowFinder{r: s.Rows}
	x.scan([]byte{byte(kindUsage)}, []byte{byte(kindUsage) + 1}, func(row, _ []byte) bool {
		err = visit(Correction{Row: row, Deletes: [][]byte{row}}) // the bucket is counted again
		return err == nil
	})
	if err == nil {
		err = s.planBacklogs(x, visit)
	}
	if err == nil {
		err = s.planSystemRows(x, visit)
	}
	for i := 0; i < len(objectKinds) && err == nil; i++ {
		from, to := span(objectKinds[i], &s.Tablet, nil, nil)
		x.scan(from, to, func(row, _ []byte) bool {
			k, parseErr := parseRowKey(row)
			if parseErr != nil || k.bucket == x.bucket && k.key == x.key {
				return true
			}
			x.moveTo(k.bucket, k.key)
			if slices.ContainsFunc(objectKinds[:i], x.hasKind) {
				return true
			}
			if c := s.correctKey(x, row); x.err == nil {
				err = visit(c)
			}
			return err == nil
		})
	}
	return cmp.Or(err, x.err)
}

// planBacklogs makes the tablet count its change rows again, and keeps the numbers of dropped changes. All change rows stay:
// each stands for a write that has happened, and at worst it is delivered again.
func (s *Salvage) planBacklogs(x *rowFinder, visit func(Correction) error) (err error) {
	from, to := span(kindBacklog, &s.Tablet, nil, nil)
	x.scan(from, to, func(row, value []byte) bool {
		c := Correction{Row: bytes.Clone(row)}
		if b, bad := decBacklogRow(value); bad != nil {
			c.Deletes = [][]byte{c.Row}
		} else {
			b.restart(b.end)
			c.Puts = []Put{{Key: c.Row, Value: encBacklogRow(b)}}
		}
		err = visit(c)
		return err == nil
	})
	return err
}

// planSystemRows visits the uncertain buckets, settings and identities.
func (s *Salvage) planSystemRows(x *rowFinder, visit func(Correction) error) (err error) {
	for _, kind := range []rowKind{kindRecord, kindSetting} {
		from, to := span(kind, &s.Tablet, nil, nil)
		x.scan(from, to, func(row, value []byte) bool {
			k, parseErr := parseRowKey(row)
			if parseErr != nil || s.IsCertain(row) {
				return true
			}
			c := Correction{Key: k.key, Row: row, Uncertain: true}
			if kind == kindSetting {
				s.correctSetting(&c, k.key, value)
			}
			err = visit(c)
			return err == nil
		})
		if err != nil {
			return err
		}
	}
	return s.planIdentitySeq(x, visit)
}

// correctSetting plans the salvage of an uncertain setting of a system key.
func (s *Salvage) correctSetting(c *Correction, owner string, value []byte) {
	name := string(c.Row[len(settingKey(owner, "")):])
	c.Key += "/" + name
	if !s.KeepSettings {
		c.Deletes = [][]byte{c.Row}
	}
	if record, err := decSetting(value); err == nil && owner == IdentitiesKey {
		s.correctIdentity(c, name, record)
	}
}

// spanOf returns the range of the key's rows of one kind.
func (x *rowFinder) spanOf(kind rowKind) (from, to []byte) {
	from = ownerPrefix(kind, x.bucket, x.key, 0)
	if kind.escaped() {
		return from, prefixEnd(from)
	}
	return from, append(bytes.Clone(from), 0)
}

func (x *rowFinder) hasKind(kind rowKind) bool { return x.hasAny(x.spanOf(kind)) }

// eachRow calls fn with a copy of each row of the key that has one of the kinds.
func (x *rowFinder) eachRow(fn func(row, value []byte), kinds ...rowKind) {
	for _, kind := range kinds {
		from, to := x.spanOf(kind)
		x.scan(from, to, func(row, value []byte) bool { fn(bytes.Clone(row), bytes.Clone(value)); return true })
	}
}

// AddBucketNames adds the buckets whose records are in r to names.
func AddBucketNames(names map[chain.BucketID]string, r Reader) error {
	prefix := recordKey(BucketRecordPrefix)
	return r.Scan(prefix, prefixEnd(prefix), func(row, value []byte) bool {
		if rec, err := decRecord(value); err == nil {
			names[rec.ID] = strings.TrimPrefix(string(row), string(prefix))
		}
		return true
	})
}

// CountVersions returns the number of versions in a tablet, including delete markers.
func CountVersions(r Reader, t *chain.Tablet) (n int, err error) {
	x := &rowFinder{r: r}
	for _, kind := range []rowKind{kindCurrent, kindVersion} {
		from, to := span(kind, t, nil, nil)
		x.scan(from, to, func(_, _ []byte) bool { n++; return true })
	}
	return n, x.err
}

// VersionOwner returns the owner key of a row that holds a version, or nil for any other row.
func VersionOwner(row []byte) []byte {
	k, key, ok := splitRowKey(row)
	if !ok || k.kind != kindCurrent && k.kind != kindVersion && k.kind != kindKept {
		return nil
	}
	return chain.OwnerKey(k.bucket, string(key))
}
