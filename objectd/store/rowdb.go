package store

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"catena/chain"
	"catena/objectd/store/internal/rows"
)

// row calls read with the value of a key, if the key exists. read must not retain the value.
func (db *rowDB) row(key []byte, read func(v []byte) error) (found bool, err error) {
	v, closer, err := db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	err = errors.Join(read(v), closer.Close())
	return err == nil, err
}

// hasRow reports whether a key exists.
func (db *rowDB) hasRow(key []byte) (bool, error) {
	return db.row(key, func([]byte) error { return nil })
}

// sameRow reports whether the row is still the one with rev and origin of h. A repair keeps both, so the row must
// also be in the segment h.useNum, unless that is 0.
func (db *rowDB) sameRow(key []byte, h rowHead) (bool, error) {
	var old rowHead
	found, err := db.row(key, func(v []byte) (err error) { old, _, err = parseRowHead(v); return err })
	return found && old.rev == h.rev && old.origin == h.origin && (h.useNum == 0 || old.useNum == h.useNum), err
}

// sameChunk reports whether the chunk exists and its original record has this number.
func (db *rowDB) sameChunk(key []byte, origin uint64) (bool, error) {
	var now uint64
	found, err := db.row(key, func(v []byte) (err error) { now, err = parseOrigin(v); return err })
	return found && now == origin, err
}

// chunkAt returns the chunk with this key, or nil.
func (db *rowDB) chunkAt(key []byte) (*sealedChunk, error) {
	var c *sealedChunk
	_, err := db.row(key, func(v []byte) (err error) { c, _, _, err = parseChunkRow(v); return err })
	return c, err
}

// unlikelyChunkAt is like chunkAt, but faster for a chunk that is probably absent.
func (db *rowDB) unlikelyChunkAt(key []byte) (c *sealedChunk, err error) {
	err = rows.GetUnlikely(db, key, func(v []byte) (err error) { c, _, _, err = parseChunkRow(v); return err })
	return c, err
}

// isReplaced reports whether a chunk was removed or repaired since its row was read. A slow disk may
// return an error long after that.
func (db *rowDB) isReplaced(k Key, c *sealedChunk) bool {
	now, err := db.chunkAt(chunkRowKey(k, c.header.ID))
	return err == nil && (now == nil || now.extent != c.extent)
}

// eachChunk calls fn for the chunks of a replica, starting at an id, until fn returns false. key
// is the complete key.
func (db *rowDB) eachChunk(k Key, from chain.ChunkID, fn func(key, v []byte) (bool, error)) error {
	return eachRow(db, &pebble.IterOptions{LowerBound: chunkRowKey(k, from), UpperBound: replicaKey(k, subChunks+1)}, fn)
}

// eachRow calls fn for the rows within some bounds, until it returns false or an error.
func eachRow(r pebble.Reader, keys *pebble.IterOptions, fn func(key, v []byte) (more bool, err error)) error {
	it, err := r.NewIter(keys)
	if err != nil {
		return err
	}
	for more := it.First(); more; more = more && err == nil && it.Next() {
		more, err = fn(it.Key(), it.Value())
	}
	return errors.Join(err, it.Error(), it.Close())
}

// quarantinedCopies returns the readable rows of a chunk's copies in quarantine. The rows are ordered by incarnation
// before id, so it seeks once or twice for each incarnation.
func (db *rowDB) quarantinedCopies(on chain.ChainID, id chain.ChunkID) (copies []QuarantinedChunk) {
	it, err := db.NewIter(&pebble.IterOptions{UpperBound: firstQuarantineKey(on + 1)})
	if err != nil {
		return nil
	}
	defer it.Close()
	for ok := it.SeekGE(quarantineKey(Key{Chain: on}, id, 0)); ok; {
		q, err := parseQuarantineRow(it.Key(), it.Value())
		switch order := q.Header.ID.Compare(id); {
		case err != nil:
			ok = it.Next()
		case order == 0:
			copies, ok = append(copies, q), it.Next()
		case order < 0:
			ok = it.SeekGE(quarantineKey(q.Key, id, 0))
		default:
			ok = it.SeekGE(quarantineKey(Key{Chain: on, Incarnation: q.Key.Incarnation + 1}, id, 0))
		}
	}
	return copies
}

// wasCopiedDamaged reports whether a row is marked. Its damage then says nothing about the place that it is in now, which
// may be on a new disk.
func (db *rowDB) wasCopiedDamaged(k Key, row []byte) bool {
	marked, _ := db.hasRow(append(metaKey(k, metaDamaged), row...)) // after an error, the damage counts
	return marked
}

type pointerVisitor func(key, v []byte, useNum uint64, size int64) (more bool, err error)

// eachPointer calls fn for every row and chunk, including quarantined ones, starting at the key from, until fn
// returns false. useNum is the use number of the segment that holds its record, and size the approximate length of the
// record. eachPointer returns an error if the store closes, because it may take long.
func (db *rowDB) eachPointer(r pebble.Reader, from []byte, fn pointerVisitor) error {
	return eachRow(r, &pebble.IterOptions{LowerBound: from, UpperBound: []byte{keyQuarantine + 1}}, func(key, v []byte) (more bool, err error) {
		if db.status.closing.Load() {
			return false, &Error{Kind: ErrClosed, Op: "scan rows"}
		}
		size := int64(len(key) + len(v))
		var useNum uint64
		switch _, sub, _, ok := parseReplicaKey(key); {
		case !ok:
			useNum, err = parseUvarint(v) // a quarantined chunk
		case sub == subRows:
			h, rest, herr := parseRowHead(v)
			err, useNum = herr, h.useNum
			if h.tag == tagPlace && err == nil {
				p, perr := parsePlace(rest, useNum)
				err, size = perr, size+int64(p.N)
			}
		case sub == subChunks:
			useNum, err = parseUvarint(v)
		default:
			return true, nil
		}
		if err != nil {
			return false, err
		}
		return fn(key, v, useNum, size)
	})
}
