package store

import (
	"encoding/binary"
	"slices"
	"time"

	"catena/chain"
	"catena/objectd/store/internal/wal"
)

// Keys of the rows. All keys of a replica have the same prefix, so that it can be dropped as
// one range. share.go describes the exception.
//
//	01                                replay position
//	02 chain(8) incarnation(8) 00 x   metadata of a replica: kind, state, applied, reflected, share
//	02 chain(8) incarnation(8) 00 'x' k  mark of row k, which was copied with a damaged payload
//	02 chain(8) incarnation(8) 01 k   row k of an index replica
//	02 chain(8) incarnation(8) 02 id  chunk of a data replica
//	03 chain(8) incarnation(8) id no  quarantined chunk
//	04                                end of the log at the newest rebuild
//	05                                record up to which a replay must not create index replicas
//	06 ...                            counts of chunks: see package counts
//	07                                result of the last scan
const (
	keyReplica   = 0x02
	keyDropped   = 0x05
	keyLastScan  = 0x07
	subMeta      = 0x00
	subRows      = 0x01
	subChunks    = 0x02
	subEnd       = 0x03
	metaKind     = 'k'
	metaState    = 's'
	metaApplied  = 'a'
	metaReflects = 'r'
	metaShare    = 'p'
	metaDamaged  = 'x' // after the others, because replicaTable.load stops at longer keys
	prefixLen    = 18
)

func replicaKey(k Key, sub byte) []byte {
	return appendReplicaKey(make([]byte, 0, prefixLen+64), k, sub)
}

func appendReplicaKey(b []byte, k Key, sub byte) []byte {
	b = binary.BigEndian.AppendUint64(append(b, keyReplica), uint64(k.Chain))
	return append(binary.BigEndian.AppendUint64(b, k.Incarnation), sub)
}

func metaKey(k Key, m byte) []byte { return append(replicaKey(k, subMeta), m) }

func chunkRowKey(k Key, id chain.ChunkID) []byte {
	return append(replicaKey(k, subChunks), chunkKey(id)...)
}

func parseReplicaKey(b []byte) (k Key, sub byte, rest []byte, ok bool) {
	if len(b) < prefixLen || b[0] != keyReplica {
		return k, 0, nil, false
	}
	k = Key{Chain: chain.ChainID(binary.BigEndian.Uint64(b[1:])), Incarnation: binary.BigEndian.Uint64(b[9:])}
	return k, b[17], b[prefixLen:], true
}

// Keys of the quarantine: 03 chain(8) incarnation(8) id(20) number(8).
const (
	keyQuarantine    = 0x03
	quarantineKeyLen = 1 + 16 + 20 + 8
)

func quarantineKey(k Key, id chain.ChunkID, no uint64) []byte {
	b := replicaKey(k, 0)[:prefixLen-1]
	b[0] = keyQuarantine
	return binary.BigEndian.AppendUint64(append(b, chunkKey(id)...), no)
}

// firstQuarantineKey returns the lower bound of a chain's copies in quarantine.
func firstQuarantineKey(on chain.ChainID) []byte {
	return quarantineKey(Key{Chain: on}, chain.ChunkID{}, 0)
}

func parseQuarantineKey(b []byte) (k Key, id chain.ChunkID, no uint64, err error) {
	if len(b) != quarantineKeyLen || b[0] != keyQuarantine {
		return k, id, 0, errRow
	}
	k = Key{Chain: chain.ChainID(binary.BigEndian.Uint64(b[1:])), Incarnation: binary.BigEndian.Uint64(b[9:])}
	id, err = parseChunkKey(b[17:37])
	return k, id, binary.BigEndian.Uint64(b[37:]), err
}

// rowTag is the kind of a row's value.
type rowTag byte

const (
	tagValue     rowTag = 0 // a value
	tagPlace     rowTag = 1 // the location of a payload in a record segment
	tagPayload   rowTag = 2 // a short payload
	tagTombstone rowTag = 3 // a deleted row; used only during a rebuild
)

// rowHead is the header of every row value. useNum is the use number of the segment that holds
// the row's record, which keeps that segment from being freed. rev and origin order the versions
// of a row in a rebuild.
type rowHead struct {
	tag                 rowTag
	useNum, rev, origin uint64
}

func appendRowHead(b []byte, h rowHead) []byte {
	b = append(b, byte(h.tag))
	b = binary.AppendUvarint(b, h.useNum)
	b = binary.AppendUvarint(b, h.rev)
	return binary.AppendUvarint(b, h.origin)
}

var errRow = &Error{Kind: ErrDamaged, Op: "decode row"}

func parseRowHead(b []byte) (h rowHead, rest []byte, err error) {
	if len(b) == 0 || b[0] > byte(tagTombstone) {
		return h, nil, errRow
	}
	h.tag = rowTag(b[0])
	b = b[1:]
	for _, v := range []*uint64{&h.useNum, &h.rev, &h.origin} {
		n := 0
		if *v, n = binary.Uvarint(b); n <= 0 {
			return h, nil, errRow
		}
		b = b[n:]
	}
	return h, b, nil
}

func appendPlace(b []byte, p wal.Place) []byte {
	b = binary.AppendUvarint(b, uint64(p.FileNum))
	b = binary.AppendUvarint(b, uint64(p.Off))
	b = binary.AppendUvarint(b, uint64(p.N))
	return binary.LittleEndian.AppendUint32(b, p.CRC)
}

func parsePlace(b []byte, useNum uint64) (p wal.Place, err error) {
	var v [3]uint64
	for i := range v {
		n := 0
		if v[i], n = binary.Uvarint(b); n <= 0 {
			return p, errRow
		}
		b = b[n:]
	}
	if len(b) != 4 {
		return p, errRow
	}
	return wal.Place{FileNum: uint32(v[0]), UseNum: useNum, Off: int64(v[1]), N: uint32(v[2]), CRC: binary.LittleEndian.Uint32(b)}, nil
}

func encodeChunkRow(r *Record, c *sealedChunk) []byte {
	b := binary.AppendUvarint(nil, r.at.UseNum)
	return appendChunk(binary.AppendUvarint(b, r.originNo()), c)
}

// parseChunkRow returns the chunk, the use number of the segment that holds its record, and the
// number of the original record.
func parseChunkRow(b []byte) (c *sealedChunk, useNum, origin uint64, err error) {
	var n int
	if useNum, n = binary.Uvarint(b); n <= 0 {
		return nil, 0, 0, errRow
	}
	b = b[n:]
	if origin, n = binary.Uvarint(b); n <= 0 {
		return nil, 0, 0, errRow
	}
	c, err = decodeChunk(slices.Clone(b[n:]))
	return c, useNum, origin, err
}

// parseOrigin returns only the number of the original record of a chunk row.
func parseOrigin(b []byte) (uint64, error) {
	_, n := binary.Uvarint(b)
	if n <= 0 {
		return 0, errRow
	}
	return parseUvarint(b[n:])
}

// encodeQuarantineRow encodes the value of a quarantine row. It begins like that of a chunk row.
func encodeQuarantineRow(r *Record, q *quarantinedCopy) []byte {
	b := binary.AppendUvarint(nil, r.at.UseNum)
	return appendQuarantine(binary.AppendUvarint(b, r.originNo()), q)
}

func parseQuarantineRow(key, v []byte) (q QuarantinedChunk, err error) {
	if q.Key, _, q.No, err = parseQuarantineKey(key); err != nil {
		return q, err
	}
	if v, err = skipRecord(v); err != nil {
		return q, err
	}
	a, err := decodeQuarantine(append([]byte{}, v...))
	if err != nil {
		return q, err
	}
	q.Header, q.Why, q.Since, q.quarantined = a.chunk.header, a.why, time.UnixMilli(a.since), a
	return q, nil
}

// skipRecord skips the start of a chunk or quarantine row: the use number of the segment that holds
// its record, and the record's number.
func skipRecord(v []byte) ([]byte, error) {
	for range 2 {
		_, n := binary.Uvarint(v)
		if n <= 0 {
			return nil, errRow
		}
		v = v[n:]
	}
	return v, nil
}

func parseUvarint(b []byte) (uint64, error) {
	v, n := binary.Uvarint(b)
	if n <= 0 {
		return 0, errRow
	}
	return v, nil
}
