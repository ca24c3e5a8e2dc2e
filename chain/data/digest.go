package data

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"catena/chain"
)

// A disk has too many chunks to list them after each start. So a store keeps a digest for each range of ids, and changes it together
// with the chunks. Replicas compare these first, and list only the ranges that differ.

// Range identifies a range of chunk ids by the first eight bytes of its lowest id. Stores keep it, so RangeOf never changes.
type Range uint64

// RangeOf returns the range of an id. Ids that begin with their time share a range for 4.5 hours. Random ones, which releases up
// to 0.4 created, are spread over 4,096 ranges.
func RangeOf(id chain.ChunkID) Range {
	bits := 12
	if chain.HasTime(id.Blob) {
		bits = 34
	}
	return Range(binary.BigEndian.Uint64(id.Blob[:]) >> (64 - bits) << (64 - bits))
}

// lastBefore returns the highest id below a range. For the range 0, it wraps around to the highest of all ids.
func (r Range) lastBefore() (id chain.ChunkID) {
	binary.BigEndian.PutUint64(id.Blob[:], uint64(r)-1)
	binary.BigEndian.PutUint64(id.Blob[8:], math.MaxUint64)
	id.Ordinal = math.MaxUint32
	return id
}

// Digest describes the sealed chunks of a replica in one range. All fields but Range are sums over these chunks.
type Digest struct {
	Range          Range
	Chunks, Clones uint64
	// Headers covers the headers, which the positions of a coding group share. Contents also covers the checksums.
	Headers, Contents uint64
}

// DigestOf returns the digest of a single chunk. sums are those of the bytes that it shares, and offset is its place in these.
// Stores keep the result, so it never changes.
func DigestOf(h *Header, sums Sums, offset uint32, isClone bool) Digest {
	b := append(make([]byte, 0, 256), h.ID.Blob[:]...)
	b = append(append(b, h.Bucket[:]...), h.Key...)
	b = binary.BigEndian.AppendUint32(b, h.ID.Ordinal)
	b = binary.BigEndian.AppendUint64(b, uint64(h.Stamp))
	b = binary.BigEndian.AppendUint32(b, h.Size)
	d := Digest{Range: RangeOf(h.ID), Chunks: 1, Headers: xxhash.Sum64(b)}
	b = binary.BigEndian.AppendUint64(b[:0], d.Headers)
	b = binary.BigEndian.AppendUint32(b, offset)
	for _, sum := range sums {
		b = binary.BigEndian.AppendUint32(b, sum)
	}
	d.Contents = xxhash.Sum64(b)
	if isClone {
		d.Clones = 1
	}
	return d
}

// Digests describes all sealed chunks of a replica at one time. A nil *Digests is unknown.
type Digests struct {
	// Ranges has the ranges with chunks, in order.
	Ranges []Digest
}

// MaxDigests limits Digests.Ranges, so that they fit in a message. A replica with more has unknown digests. That takes 15 years of writes.
const MaxDigests = 1 << 15

// Differences has the ranges in which some replicas may differ. A nil *Differences has all ranges.
type Differences struct {
	ranges []Range
	// equalChunks is the number of chunks in the other ranges.
	equalChunks int
}

// DifferentHeaders returns the ranges in which the replicas do not all have the same headers.
func DifferentHeaders(replicas ...*Digests) *Differences {
	return differ(replicas, func(d *Digest) uint64 { return d.Headers })
}

// differentContents returns the ranges that a replica must compare with its source. If the source has clones in these, it returns
// all. The replica needs the lists to learn which of its chunks it can clone, and copies might not fit.
func differentContents(own, source *Digests) *Differences {
	d := differ([]*Digests{own, source}, func(d *Digest) uint64 { return d.Contents })
	if d != nil && slices.ContainsFunc(source.Ranges, func(r Digest) bool { return r.Clones > 0 && d.has(r.Range) }) {
		return nil
	}
	return d
}

func differ(replicas []*Digests, hashOf func(*Digest) uint64) *Differences {
	if slices.Contains(replicas, nil) {
		return nil
	}
	type content struct {
		of           Range
		chunks, hash uint64
	}
	holders := map[content]int{}
	for _, replica := range replicas {
		for _, r := range replica.Ranges {
			holders[content{r.Range, r.Chunks, hashOf(&r)}]++
		}
	}
	d := &Differences{}
	for c, n := range holders {
		if n == len(replicas) {
			d.equalChunks += int(c.chunks)
		} else {
			d.ranges = append(d.ranges, c.of)
		}
	}
	slices.Sort(d.ranges)
	d.ranges = slices.Compact(d.ranges)
	return d
}

func (d *Differences) has(r Range) bool {
	_, found := slices.BinarySearch(d.ranges, r)
	return found
}

// add adds the ranges of some chunks.
func (d *Differences) add(chunks []Header) {
	for _, h := range chunks {
		if i, found := slices.BinarySearch(d.ranges, RangeOf(h.ID)); !found {
			d.ranges = slices.Insert(d.ranges, i, RangeOf(h.ID))
		}
	}
}

// Skip returns the id after which a comparison continues, once it has covered the ids up to after. If nothing further differs,
// that is the highest of all ids, and isLeft is false.
func (d *Differences) Skip(after chain.ChunkID) (next chain.ChunkID, isLeft bool) {
	if d == nil {
		return after, true
	}
	i, isWithin := slices.BinarySearch(d.ranges, RangeOf(after))
	switch {
	case isWithin:
		return after, true
	case i == len(d.ranges):
		return Range(0).lastBefore(), false
	}
	return d.ranges[i].lastBefore(), true
}
