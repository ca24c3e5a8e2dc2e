package counts

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"

	"github.com/cockroachdb/pebble/v2"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/store/internal/rows"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/space"
	"catena/objectd/store/internal/storeerr"
)

// Prefix is the first byte of each count's key. The second is its kind.
const Prefix = 0x06

const (
	kindDigest  = 'd'
	kindReplica = 'r'
	kindSegment = 's'
	kindShared  = 'x'
)

// ErrMalformed is the error for a row that is no count.
var ErrMalformed = errors.New("a count of chunks is malformed")

// key identifies a count. Its row has the numbers in big-endian order.
type key struct {
	kind    byte
	numbers [3]uint64
}

const keyBytes = 2 + 3*8

func digestKey(k storeerr.Key, r data.Range) key {
	return key{kindDigest, [3]uint64{uint64(k.Chain), k.Incarnation, uint64(r)}}
}

func replicaKey(k storeerr.Key) key {
	return key{kindReplica, [3]uint64{uint64(k.Chain), k.Incarnation}}
}

func segmentKey(u segment.Use) key { return key{kindSegment, [3]uint64{u.UseNum, uint64(u.FileNum)}} }

func sharedKey(e space.ExtentID) key {
	return key{kindShared, [3]uint64{e.UseNum, uint64(e.FileNum), uint64(e.Off)}}
}

func (k key) encode() []byte {
	b := append(make([]byte, 0, keyBytes), Prefix, k.kind)
	for _, n := range k.numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

func decodeKey(b []byte) (k key, err error) {
	if len(b) != keyBytes {
		return k, ErrMalformed
	}
	k.kind = b[1]
	for i := range k.numbers {
		k.numbers[i] = binary.BigEndian.Uint64(b[2+8*i:])
	}
	return k, nil
}

// value has sums that wrap around. A count whose sums are all zero has no row.
type value [4]uint64

func (v value) encode() (b []byte) {
	for _, n := range v {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func decodeValue(b []byte) (v value, err error) {
	for i := range v {
		var length int
		v[i], length = binary.Uvarint(b)
		if length <= 0 {
			return v, ErrMalformed
		}
		b = b[length:]
	}
	return v, nil
}

func segmentValue(s space.Sum) value { return value{s.Extents, s.Hash, s.Bytes, s.Padded} }

// get returns a count, or zero. Many counts do not exist, such as that of an extent without clones.
func get(r pebble.Reader, k key) (v value, err error) {
	err = rows.GetUnlikely(r, k.encode(), func(stored []byte) error {
		v, _ = decodeValue(stored) // a malformed count is a wrong one, and must not stop the writes
		return nil
	})
	return v, err
}

// each visits the counts from one key up to another.
func each(r pebble.Reader, from, to key, visit func(key, value)) error {
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: from.encode(), UpperBound: to.encode()})
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; ok = it.NextPrefix() { // a count has many old values, and NextPrefix seeks past them
		k, keyErr := decodeKey(it.Key())
		v, valueErr := decodeValue(it.Value())
		err = errors.Join(keyErr, valueErr)
		if err == nil {
			visit(k, v)
		}
	}
	return errors.Join(err, it.Error(), it.Close())
}

// Tally counts the sealed chunks of a replica.
type Tally struct {
	Chunks, Bytes int64
	// Written is the part of Bytes in chunks that are not clones.
	Written int64
}

// Add adds a change to t.
func (t *Tally) Add(change Tally) {
	t.Chunks += change.Chunks
	t.Bytes += change.Bytes
	t.Written += change.Written
}

// String describes a tally for people.
func (t Tally) String() string {
	return fmt.Sprintf("%d chunks with %d bytes (%d without clones)", t.Chunks, t.Bytes, t.Written)
}

// tally decodes the count of a replica.
func (v value) tally() Tally { return Tally{int64(v[0]), int64(v[1]), int64(v[2])} }

// Summary has the counts that a store keeps in memory.
type Summary struct {
	space.Counts
	Replicas map[storeerr.Key]Tally
}

func newSummary() Summary { return Summary{space.NewCounts(), map[storeerr.Key]Tally{}} }

func (s *Summary) add(k key, v value) {
	n := k.numbers
	switch k.kind {
	case kindReplica:
		s.Replicas[storeerr.Key{Chain: chain.ChainID(n[0]), Incarnation: n[1]}] = v.tally()
	case kindSegment:
		s.Segments[segment.Use{UseNum: n[0], FileNum: uint32(n[1])}] = space.Sum{Extents: v[0], Hash: v[1], Bytes: v[2], Padded: v[3]}
	case kindShared:
		s.Shared[space.ExtentID{UseNum: n[0], FileNum: uint32(n[1]), Off: int64(n[2])}] = int(v[0])
	}
}

// ReadSummary reads all counts but the digests.
func ReadSummary(r pebble.Reader) (Summary, error) {
	s := newSummary()
	return s, each(r, key{kind: kindReplica}, key{kind: kindShared + 1}, s.add)
}

// ReadDigests reads the digests of a replica. They are nil if there are too many.
func ReadDigests(r pebble.Reader, of storeerr.Key) (*data.Digests, error) {
	d := &data.Digests{}
	next := storeerr.Key{Chain: of.Chain, Incarnation: of.Incarnation + 1}
	err := each(r, digestKey(of, 0), digestKey(next, 0), func(k key, v value) {
		d.Ranges = append(d.Ranges, data.Digest{Range: data.Range(k.numbers[2]), Chunks: v[0], Clones: v[1], Headers: v[2], Contents: v[3]})
	})
	if err != nil || len(d.Ranges) > data.MaxDigests {
		return nil, err
	}
	return d, nil
}

// CountWrong returns the number of counts in the rows that differ from a complete table, or that either lacks.
func CountWrong(r pebble.Reader, want Table) (wrong int, err error) {
	left := maps.Clone(want)
	err = each(r, key{}, key{kind: 0xff}, func(k key, v value) {
		if left[k] != v {
			wrong++
		}
		delete(left, k)
	})
	if errors.Is(err, ErrMalformed) {
		return wrong + len(left) + 1, nil
	}
	return wrong + len(left), err
}
