package store

import "catena/chain/tablet"

// Middle describes the rows of an index replica for which tablet.CountsForSplit holds.
type Middle struct {
	// Unscanned is set, and the other fields are zero, until the store has scanned its rows.
	Unscanned bool
	Bytes     int64
	// Key is an owner key that halves Bytes, or nil if there is none.
	Key []byte
}

// Middle returns the result of the last scan for a replica. A drop or a split invalidates it.
func (s *Store) Middle(k Key) Middle {
	if !s.sizes.isMeasured() {
		return Middle{Unscanned: true}
	}
	return s.sizes.last.Load().middles[k]
}

// maxSample is the size at which a rowSampler drops every other key.
const maxSample = 256

// rowSampler samples the owners of rows by their size, without knowing the total in advance.
// Invariant: keys[i] owns the byte at offset i<<shift.
type rowSampler struct {
	bytes int64
	shift int
	keys  tablet.Sample
}

func (s *rowSampler) add(row []byte, size int64) {
	for s.bytes += size; int64(len(s.keys))<<s.shift < s.bytes; {
		owner, ok, _ := tablet.RowOwner(row) // the reader of a malformed row reports it
		if !ok {
			return
		}
		if s.keys = append(s.keys, owner); len(s.keys) == maxSample {
			for i := range maxSample / 2 {
				s.keys[i] = s.keys[2*i]
			}
			s.keys, s.shift = s.keys[:maxSample/2], s.shift+1
		}
	}
}
