package tablet

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"strings"

	"catena/chain"
	"catena/chain/codec"
)

// rowKind is the first byte of a row's key.
type rowKind byte

// The kinds. The numbers are stored and must never be changed. An unknown kind is an error that
// stops the replica.
const (
	kindRange    rowKind = 0x08 // nothing else
	kindBucket   rowKind = 0x10 // bucketID
	kindUsage    rowKind = 0x14 // bucketID
	kindRecord   rowKind = 0x18 // bucketID 0, system key
	kindCurrent  rowKind = 0x20 // bucketID, key (unescaped, so that LIST is a plain scan)
	kindVersion  rowKind = 0x28 // bucketID, escaped key, ^rev
	kindKept     rowKind = 0x2A // bucketID, escaped key, rev, updates
	kindLookup   rowKind = 0x2C // bucketID, escaped key, name
	kindBody     rowKind = 0x30 // bucketID, escaped key, blobID
	kindUpload   rowKind = 0x40 // bucketID, escaped key, uploadID
	kindPart     rowKind = 0x48 // bucketID, escaped key, uploadID, number
	kindManifest rowKind = 0x50 // bucketID, escaped key, uploadID or blobID
	kindRelease  rowKind = 0x58 // bucketID, escaped key, rev, index
	kindSetting  rowKind = 0x5C // bucketID 0, escaped system key, name
	kindBacklog  rowKind = 0x63 // bucketID, escaped first key of the tablet, slot
	kindOp       rowKind = 0x70 // time, opID
	kindChange   rowKind = 0x80 // plus the slot: bucketID, escaped key, sequencer
	// Reserved: intent 0x60, snapshot pin 0x61, time index 0x62.

	// endOfChanges follows the kind of the last slot.
	endOfChanges = kindChange + MaxSubscribers
)

// kindNames has the name of each kind that this release supports, except those of change rows.
var kindNames = [256]string{
	kindBucket: "bucket row", kindUsage: "usage row", kindRecord: "record row", kindCurrent: "current row", kindVersion: "version row",
	kindLookup: "lookup row", kindBody: "body row", kindUpload: "upload row", kindPart: "part row", kindManifest: "manifest row",
	kindRelease: "release row", kindSetting: "setting row", kindOp: "op row", kindRange: "range row", kindBacklog: "backlog row",
	kindKept: "kept row",
}

func (k rowKind) String() string {
	if k.isChange() {
		return "change row"
	}
	return cmp.Or(kindNames[k], "row of unknown kind")
}

// isChange reports whether the kind is that of the change rows of a slot.
func (k rowKind) isChange() bool { return k >= kindChange && k < endOfChanges }

// isKnown reports whether this release supports the kind.
func (k rowKind) isKnown() bool { return kindNames[k] != "" || k.isChange() }

// escaped reports whether keys of this kind contain the user key in escaped form, because something
// follows it.
func (k rowKind) escaped() bool { return k >= kindVersion && k <= kindBacklog || k.isChange() }

// appendEscaped appends a user key in an encoding that preserves the order and in which no key is a
// prefix of another: 0x00 becomes 0x00 0xFF, and 0x00 0x01 terminates the key.
func appendEscaped(b []byte, key string) []byte { return append(appendOpen(b, key), 0, 1) }

// appendOpen is like appendEscaped without the terminator. The result is the lowest key with that
// prefix.
func appendOpen(b []byte, key string) []byte {
	for {
		before, after, found := strings.Cut(key, "\x00")
		b = append(b, before...)
		if !found {
			return b
		}
		b, key = append(b, 0, 0xFF), after
	}
}

// unescape returns the user key and the bytes that follow it. Both may alias b.
func unescape(b []byte) (key, rest []byte, ok bool) {
	if i := bytes.IndexByte(b, 0); i >= 0 && i+1 < len(b) && b[i+1] == 1 {
		return b[:i], b[i+2:], true
	}
	var out []byte
	for i := 0; i < len(b); i++ {
		if b[i] != 0 {
			out = append(out, b[i])
			continue
		}
		if i+1 >= len(b) {
			return nil, nil, false
		}
		switch i++; b[i] {
		case 0xFF:
			out = append(out, 0)
		case 1:
			return out, b[i+1:], true
		default:
			return nil, nil, false
		}
	}
	return nil, nil, false
}

func ownerPrefix(k rowKind, bucket chain.BucketID, key string, extra int) []byte {
	b := make([]byte, 0, 1+16+len(key)+2+extra)
	b = append(b, byte(k))
	b = append(b, bucket[:]...)
	if !k.escaped() {
		return append(b, key...)
	}
	return appendEscaped(b, key)
}

func bucketKey(bucket chain.BucketID) []byte            { return ownerPrefix(kindBucket, bucket, "", 0) }
func recordKey(key string) []byte                       { return ownerPrefix(kindRecord, chain.BucketID{}, key, 0) }
func currentKey(b chain.BucketID, key string) []byte    { return ownerPrefix(kindCurrent, b, key, 0) }
func versionPrefix(b chain.BucketID, key string) []byte { return ownerPrefix(kindVersion, b, key, 8) }

func usageKey(bucket chain.BucketID) []byte { return ownerPrefix(kindUsage, bucket, "", 0) }

// versionKey inverts the rev, so that the newest version comes first.
func versionKey(b chain.BucketID, key string, rev uint64) []byte {
	return binary.BigEndian.AppendUint64(versionPrefix(b, key), ^rev)
}

// belowVersion returns the start bound of a key's version rows that are older than rev.
func belowVersion(b chain.BucketID, key string, rev uint64) []byte {
	return append(versionKey(b, key, rev), 0)
}

// revOfRow returns the rev at the end of a version row's key.
func revOfRow(row []byte) uint64 { return ^binary.BigEndian.Uint64(row[len(row)-8:]) }

func lookupKey(b chain.BucketID, key, name string) []byte {
	return append(ownerPrefix(kindLookup, b, key, len(name)), name...)
}

// settingKey returns the key of a setting. Its owner is that of the record, so that both are always in the same tablet.
func settingKey(record, name string) []byte {
	return append(ownerPrefix(kindSetting, chain.BucketID{}, record, len(name)), name...)
}

func idKey(k rowKind, b chain.BucketID, key string, id chain.ID128) []byte {
	return append(ownerPrefix(k, b, key, 20), id[:]...)
}

func bodyKey(b chain.BucketID, key string, blob chain.BlobID) []byte {
	return idKey(kindBody, b, key, blob)
}

// BodyRowKey returns the key of the row with the bytes of an inline layout.
func (l *Layout) BodyRowKey(b chain.BucketID, key string) []byte { return bodyKey(b, key, l.Blob) }

// ObjectRowKey returns the key of the row of a version.
func ObjectRowKey(b chain.BucketID, key string, rev uint64, isCurrent bool) []byte {
	if isCurrent {
		return currentKey(b, key)
	}
	return versionKey(b, key, rev)
}

func uploadKey(b chain.BucketID, key string, upload chain.ID128) []byte {
	return idKey(kindUpload, b, key, upload)
}

func manifestKey(b chain.BucketID, key string, id chain.ID128) []byte {
	return idKey(kindManifest, b, key, id)
}

func partPrefix(b chain.BucketID, key string, upload chain.ID128) []byte {
	return idKey(kindPart, b, key, upload)
}

func partKey(b chain.BucketID, key string, upload chain.ID128, number uint32) []byte {
	return binary.BigEndian.AppendUint32(partPrefix(b, key, upload), number)
}

func releaseKey(b chain.BucketID, key string, rev uint64, index uint16) []byte {
	k := binary.BigEndian.AppendUint64(ownerPrefix(kindRelease, b, key, 10), rev)
	return binary.BigEndian.AppendUint16(k, index)
}

func opKey(time int64, op chain.OpID) []byte {
	b := make([]byte, 0, 25)
	b = append(b, byte(kindOp))
	b = binary.BigEndian.AppendUint64(b, uint64(time))
	return append(b, op[:]...)
}

// rowKey is a parsed key.
type rowKey struct {
	kind   rowKind
	bucket chain.BucketID
	key    string
	id     chain.ID128 // blob, upload or op id, or sequencer
	number uint32      // part number, index of a release, or slot of a backlog row
	rev    uint64      // of a version or release
	time   int64       // of an op
}

func parseRowKey(row []byte) (rowKey, error) {
	k, user, ok := splitRowKey(row)
	k.key = string(user)
	if !ok {
		return k, rowKeyError(row)
	}
	return k, nil
}

// checkRowKey returns the error that parseRowKey would, without copying the user key.
func checkRowKey(row []byte) error {
	if _, _, ok := splitRowKey(row); !ok {
		return rowKeyError(row)
	}
	return nil
}

func rowKeyError(row []byte) error {
	if len(row) > 0 && !rowKind(row[0]).isKnown() {
		return codec.Errorf("row key", "unknown kind %#x", row[0])
	}
	return codec.Errorf("row key", "%q is malformed", row)
}

// splitRowKey parses a key, but leaves k.key empty. It returns the user key separately, which may alias row.
func splitRowKey(row []byte) (k rowKey, user []byte, ok bool) {
	if len(row) == 0 {
		return k, nil, false
	}
	k.kind = rowKind(row[0])
	rest := row[1:]
	if k.kind == kindRange {
		return k, nil, len(rest) == 0
	}
	if k.kind == kindOp {
		if len(rest) != 24 {
			return k, nil, false
		}
		k.time = int64(binary.BigEndian.Uint64(rest))
		copy(k.id[:], rest[8:])
		return k, nil, true
	}
	if !k.kind.isKnown() || len(rest) < 16 {
		return k, nil, false
	}
	copy(k.bucket[:], rest)
	rest = rest[16:]
	if !k.kind.escaped() {
		return k, rest, (k.kind >= kindRecord || len(rest) == 0) && len(rest) <= MaxKey+len(BucketRecordPrefix)
	}
	if user, rest, ok = unescape(rest); !ok {
		return k, nil, false
	}
	ok = k.tail(rest)
	return k, user, ok
}

// tail parses the bytes after an escaped key.
func (k *rowKey) tail(b []byte) bool {
	switch k.kind {
	case kindVersion:
		if len(b) != 8 {
			return false
		}
		k.rev = revOfRow(b)
		return true
	case kindLookup, kindSetting:
		return len(b) > 0 && len(b) <= maxName
	case kindBacklog:
		if len(b) != 1 {
			return false
		}
		k.number = uint32(b[0])
		return b[0] < MaxSubscribers
	case kindRelease:
		if len(b) != 10 {
			return false
		}
		k.rev, k.number = binary.BigEndian.Uint64(b), uint32(binary.BigEndian.Uint16(b[8:]))
		return true
	case kindPart:
		if len(b) != 20 {
			return false
		}
		k.number = binary.BigEndian.Uint32(b[16:])
	default:
		if len(b) != 16 {
			return false
		}
	}
	copy(k.id[:], b)
	return true
}

// IsBucketRow reports whether a key is that of a bucket row. Every command and query about an object reads one, and
// they seldom change.
func IsBucketRow(key []byte) bool { return len(key) > 0 && rowKind(key[0]) == kindBucket }

// BodySpan returns the body rows whose owners are in [start, end). An empty end means no upper bound. Only these rows have payloads.
func BodySpan(start, end []byte) Span {
	from, to := span(kindBody, &chain.Tablet{}, start, end)
	return Span{from, to}
}

// RowOwner returns the owner key (bucketID, user key) of a row. ok is false for op rows and the
// range row, which have no owner. An unknown kind is an error.
func RowOwner(row []byte) (owner []byte, ok bool, err error) {
	k, err := parseRowKey(row)
	if err != nil || k.kind == kindOp || k.kind == kindRange {
		return nil, false, err
	}
	return chain.OwnerKey(k.bucket, k.key), true, nil
}

// successor returns the lowest string that is greater than all strings with the prefix s; empty if
// there is none.
func successor(s string) string {
	for i := len(s) - 1; i >= 0; i-- {
		if s[i] != 0xFF {
			return s[:i] + string([]byte{s[i] + 1})
		}
	}
	return ""
}

// prefixEnd is successor for row keys. It never returns an empty key, because kinds are below 0xFF.
func prefixEnd(row []byte) []byte { return []byte(successor(string(row))) }

// laterKey returns the greater of two row keys.
func laterKey(a, b []byte) []byte {
	if bytes.Compare(a, b) > 0 {
		return a
	}
	return b
}

// bound returns the lowest key of a kind whose owner is at or after the given owner key.
func bound(k rowKind, owner []byte) []byte {
	b := append(make([]byte, 0, len(owner)+9), byte(k))
	if !k.escaped() || len(owner) <= 16 {
		return append(b, owner...)
	}
	return appendOpen(append(b, owner[:16]...), string(owner[16:]))
}

// span returns the range of a kind's rows whose owners are in [from, to) and in the tablet.
func span(k rowKind, t *chain.Tablet, from, to []byte) (lo, hi []byte) {
	if bytes.Compare(t.Start, from) > 0 {
		from = t.Start
	}
	if len(t.End) > 0 && (len(to) == 0 || bytes.Compare(t.End, to) < 0) {
		to = t.End
	}
	lo, hi = bound(k, from), []byte{byte(k) + 1}
	if len(to) > 0 {
		hi = bound(k, to)
	}
	return lo, hi
}

// bucketSpan returns the owner range of a bucket. to is empty for the last possible bucket.
func bucketSpan(bucket chain.BucketID) (from, to []byte) {
	return bucket[:], []byte(successor(string(bucket[:])))
}
