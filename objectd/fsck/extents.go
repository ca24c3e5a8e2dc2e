package fsck

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/cespare/xxhash/v2"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/disksort"
)

// Tablets keep their rows by key, and stores by chain and chunk id. If the rows exceed the cache, a look-up from one order into the
// other costs a hard disk a seek. So the checker sorts the extents of all rows into the order of the stores.
//
// Each extent has two records, one for each phase. Both continue with its chain or group, and its chunk id.
const (
	// referenceRecord ends with the code, the size that the row needs of each copy or shard, and the owner key.
	referenceRecord byte = iota
	// claimRecord ends with a hash of the owner key.
	claimRecord
)

// chunkBytes is the size of a chain and a chunk id in a record.
const chunkBytes = 8 + len(chain.BlobID{}) + 4

func appendChunk(b []byte, on chain.ChainID, id chain.ChunkID) []byte {
	b = append(binary.BigEndian.AppendUint64(b, uint64(on)), id.Blob[:]...)
	return binary.BigEndian.AppendUint32(b, id.Ordinal)
}

func parseChunk(b []byte) (chain.ChainID, chain.ChunkID) {
	return chain.ChainID(binary.BigEndian.Uint64(b)), chain.ChunkID{Blob: chain.BlobID(b[8:]), Ordinal: binary.BigEndian.Uint32(b[chunkBytes-4:])}
}

func encodeReference(owner []byte, e tablet.Extent) []byte {
	size := e.ShardSize
	if e.Code.IsZero() {
		size = e.Offset + e.Length
	}
	b := append(appendChunk([]byte{referenceRecord}, e.Chain, e.Chunk), e.Code.K, e.Code.M)
	return append(binary.BigEndian.AppendUint32(b, size), owner...)
}

// parseReferences returns the replicated and the coded extents in some results of encodeReference.
func parseReferences(records [][]byte) (refs []reference, stripes []*stripe) {
	for _, record := range records {
		on, id := parseChunk(record[1:])
		rest := record[1+chunkBytes:]
		code, size, chunk := chain.Code{K: rest[0], M: rest[1]}, binary.BigEndian.Uint32(rest[2:]), Chunk{id, rest[6:]}
		if code.IsZero() {
			refs = append(refs, reference{Chunk: chunk, chain: on, end: size})
		} else {
			stripes = append(stripes, &stripe{Chunk: chunk, extent: tablet.Extent{Chain: on, Chunk: id, Code: code, ShardSize: size}})
		}
	}
	return refs, stripes
}

func encodeClaim(on chain.ChainID, chunk Chunk) []byte {
	return binary.BigEndian.AppendUint64(appendChunk([]byte{claimRecord}, on, chunk.ID), xxhash.Sum64(chunk.Owner))
}

var errNoRoom = errors.New("no room to sort")

// sortOnce returns a Sorter that fails instead of scanning again, because each scan reads the whole cluster. So equal records do no harm.
func sortOnce(cfg disksort.Config, scan func(add func([]byte))) *disksort.Sorter {
	hasScanned := false
	return disksort.New(cfg, func(add func([]byte)) error {
		if hasScanned {
			return errNoRoom
		}
		hasScanned = true
		scan(add)
		return nil
	}, nil)
}

// sortedExtents is a position in the sorted records of all extents.
type sortedExtents struct {
	sorter *disksort.Sorter
	// record is the first one that is left, unless err is set. That is io.EOF after the last one.
	record []byte
	err    error
}

func (s *sortedExtents) advance() { s.record, s.err = s.sorter.Next() }

// takeReferences returns up to limit of the next reference records.
func (s *sortedExtents) takeReferences(limit int) (records [][]byte) {
	for ; s.err == nil && s.record[0] == referenceRecord && len(records) < limit; s.advance() {
		records = append(records, bytes.Clone(s.record))
	}
	return records
}

// wasClaimed reports whether the sort has a row that named a chunk. The calls must ascend by chain and chunk id.
// False proves nothing: the row may be newer, or the sort may have failed.
func (s *sortedExtents) wasClaimed(on chain.ChainID, chunk Chunk) bool {
	claim := encodeClaim(on, chunk)
	for s.err == nil && bytes.Compare(s.record, claim) < 0 {
		s.advance()
	}
	return s.err == nil && bytes.Equal(s.record, claim)
}
