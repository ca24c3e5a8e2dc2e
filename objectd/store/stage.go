package store

import (
	"encoding/binary"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"catena/chain"
	"catena/objectd/store/internal/counts"
	"catena/objectd/store/internal/space"
)

// stager collects the changes that a group of records makes to the rows in one batch.
type stager struct {
	rows     *rowDB
	replicas *replicaTable
	status   *status
	free     *diskSpace
	// isReplay is set if the rows may already reflect some of the records.
	isReplay bool

	b *pebble.Batch
	// chunks holds the sealed and quarantined chunks that this batch sets, by key, and nil for those it deletes.
	chunks map[string]*sealedChunk
	// newest is the number of the last staged record of each replica.
	newest map[Key]uint64
	// counts has what this batch adds to the counts of chunks.
	counts counts.Table
}

// batch returns the batch for a record of a replica, and marks the record as reflected. It does
// not mark a record that was copied forward after its replica was dropped.
func (st *stager) batch(r *Record) *pebble.Batch {
	b := st.begin()
	if r.rep == nil || !r.rep.dropPublished {
		st.newest[r.key] = r.no
	}
	return b
}

func (st *stager) begin() *pebble.Batch {
	if st.b == nil {
		st.b = st.rows.NewBatch()
		st.chunks, st.newest, st.counts = map[string]*sealedChunk{}, map[Key]uint64{}, counts.Table{}
	}
	return st.b
}

func (st *stager) commit() error {
	if st.b == nil {
		return nil
	}
	defer st.b.Close()
	for k, no := range st.newest {
		if err := st.b.Set(metaKey(k, metaReflects), binary.AppendUvarint(nil, no), nil); err != nil {
			return st.status.Fail("stage rows", err)
		}
	}
	if st.rows.HasCounts() {
		if err := st.counts.AddTo(st.rows, st.b); err != nil {
			return st.status.Fail("count chunks", err)
		}
	}
	return st.rows.Commit(st.b, nil)
}

// count adds a chunk to the replica of a record if sign is 1, and removes it if sign is -1.
func (st *stager) count(r *Record, c *sealedChunk, sign int) {
	change := st.counts.CountChunk(r.key, c.counted(), sign)
	r.change.Add(change)
}

// release removes the reference of a chunk to its extent.
func (st *stager) release(r *Record, e space.Extent) error {
	r.freed = append(r.freed, e)
	if !st.rows.HasCounts() {
		return nil
	}
	return st.counts.Release(st.rows, e)
}

// discard counts the removal of a sealed chunk.
func (st *stager) discard(r *Record, key []byte, c *sealedChunk) error {
	st.count(r, c, -1)
	st.chunks[string(key)] = nil
	return st.release(r, c.extent)
}

func (st *stager) stage(r *Record) error {
	k := r.key
	if r.replacesRows() {
		r.rep.cache.invalidate()
	}
	switch c := r.content.(type) {
	case *createRecord:
		return st.batch(r).Set(metaKey(k, metaKind), []byte{byte(c.of)}, nil)
	case *stateRecord:
		return st.batch(r).Set(metaKey(k, metaState), c.state, nil)
	case *truncateRecord:
		if !c.beginsInstall() {
			return nil
		}
		return errors.Join(
			st.batch(r).DeleteRange(replicaKey(k, subRows), replicaKey(k, subRows+1), nil),
			st.batch(r).Set(metaKey(k, metaApplied), nil, nil))
	case *pageRecord:
		return st.page(r, c)
	case *endInstallRecord:
		return st.batch(r).Set(metaKey(k, metaApplied), appendApplied(nil, c.applied), nil)
	case *chunkRecord:
		return st.chunk(r, c)
	case *removeRecord:
		return st.remove(r, c)
	case *quarantineRecord:
		return st.quarantine(r, c.copy)
	case *dropQuarantineRecord:
		return st.dropQuarantined(r, c)
	case *shortenRecord:
		return st.shorten(r, c)
	case *dropRecord:
		return st.drop(r, c)
	}
	return nil // Apply writes the rows of an entry, and the rows already contain an image
}

// beginsInstall reports whether BeginInstall created the record.
func (c *truncateRecord) beginsInstall() bool { return c.rev == 0 }

// replacesRows reports whether a record drops its replica, or is part of the installation of a snapshot.
func (r *Record) replacesRows() bool {
	switch c := r.content.(type) {
	case *truncateRecord:
		return c.beginsInstall()
	case *pageRecord:
		return r.origin == 0
	case *endInstallRecord, *dropRecord:
		return true
	}
	return false
}

// isCopy reports whether a record was copied forward.
func (r *Record) isCopy() bool { return r.origin != 0 }

// isReplayedCopy reports whether a record was copied forward and is now replayed. It replaces only the row
// that it was made from. finalize has already checked this for a copy that was just written: no pending entry
// changes the row, and the other changes are made by the goroutine that writes the log.
func (r *Record) isReplayedCopy() bool { return r.origin != 0 && r.finalize == nil }

// page stages the rows of a snapshot, or rows that were copied forward.
func (st *stager) page(r *Record, c *pageRecord) error {
	b := st.batch(r)
	for p := range r.placedRows(c) {
		key := r.rep.rowKey(p.key)
		if r.isReplayedCopy() {
			same, err := st.rows.sameRow(key, rowHead{rev: p.head.rev, origin: p.head.origin})
			if err != nil {
				return err
			}
			if !same {
				continue
			}
		}
		value := st.rows.encoder.encodePageRow(p)
		if r.origin == 0 { // not a copy
			st.free.reserveForRow(key, value)
		}
		if err := errors.Join(b.Set(key, value, nil), markDamagedRow(b, r.key, p)); err != nil {
			return err
		}
	}
	return nil
}

// chunk stages a sealed chunk, and the quarantine of the chunk that it replaces.
func (st *stager) chunk(r *Record, c *chunkRecord) error {
	b := st.batch(r)
	key := chunkRowKey(r.key, c.chunk.header.ID)
	if r.isReplayedCopy() {
		if same, err := st.rows.sameChunk(key, r.origin); err != nil || !same {
			return err
		}
	}
	if c.replaced != nil {
		if err := st.quarantine(r, c.replaced); err != nil {
			return err
		}
	}
	if r.origin == 0 {
		st.count(r, c.chunk, 1)
		st.counts.Refer(c.chunk.extent, c.chunk.clone)
	}
	st.chunks[string(key)] = c.chunk
	return b.Set(key, encodeChunkRow(r, c.chunk), nil)
}

func (st *stager) remove(r *Record, c *removeRecord) error {
	b := st.batch(r)
	for _, id := range c.ids {
		key := chunkRowKey(r.key, id)
		old, err := st.chunkAt(key)
		if err != nil {
			return err
		}
		if old == nil {
			continue
		}
		if err := errors.Join(st.discard(r, key, old), b.Delete(key, nil)); err != nil {
			return err
		}
	}
	return nil
}

// quarantine moves a chunk from its replica to the quarantine. A record that was copied
// forward replaces only the row that it was made from, because the id may belong to another chunk
// by now.
func (st *stager) quarantine(r *Record, q *quarantinedCopy) error {
	if q == nil {
		st.batch(r)
		return nil
	}
	id := q.chunk.header.ID
	row := quarantineKey(r.key, id, r.originNo())
	if r.origin != 0 {
		if found, err := st.rows.hasRow(row); err != nil || !found {
			return err
		}
		return st.begin().Set(row, encodeQuarantineRow(r, q), nil)
	}
	b := st.batch(r)
	key := chunkRowKey(r.key, id)
	st.chunks[string(key)] = nil
	st.chunks[string(row)] = q.chunk
	st.count(r, q.chunk, -1)
	return errors.Join(st.checkNotQuarantined(row), b.Delete(key, nil), b.Set(row, encodeQuarantineRow(r, q), nil))
}

// checkNotQuarantined marks the counts as invalid if a replay quarantines a copy again, because they would include it twice. That happens if the rows reflect
// the whole life of a replica, but a pending entry has kept their position before it.
func (st *stager) checkNotQuarantined(row []byte) error {
	if !st.isReplay {
		return nil
	}
	found, err := st.rows.hasRow(row)
	if found {
		st.rows.SetHasCounts(false)
	}
	return err
}

// dropQuarantined drops quarantined copies. Their replica may no longer exist. Two records of
// a batch may name the same copy, but its extent must be released only once.
func (st *stager) dropQuarantined(r *Record, c *dropQuarantineRecord) error {
	b := st.begin()
	for _, id := range c.ids {
		row := quarantineKey(r.key, id, c.no)
		chunk, err := st.chunkAt(row)
		if err != nil {
			return err
		}
		if chunk == nil {
			continue
		}
		st.chunks[string(row)] = nil
		c.bytes += int64(chunk.header.Size)
		if err := errors.Join(st.release(r, chunk.extent), b.Delete(row, nil)); err != nil {
			return err
		}
	}
	return nil
}

// chunkAt returns the sealed or quarantined chunk that a key has after the staged changes, or nil.
func (st *stager) chunkAt(key []byte) (c *sealedChunk, err error) {
	if c, isStaged := st.chunks[string(key)]; isStaged {
		return c, nil
	}
	_, err = st.rows.row(key, func(v []byte) (err error) { c, err = parseAnyChunk(key, v); return err })
	return c, err
}

// drop stages the removal of a replica. Its chunks are in the rows, except for those that this
// batch adds: they are in st.chunks.
func (st *stager) drop(r *Record, c *dropRecord) error {
	b := st.batch(r)
	if c.of == chain.KindData {
		prefix := string(replicaKey(r.key, subChunks))
		seen := map[string]bool{}
		for key, c := range st.chunks {
			if len(key) <= prefixLen || key[:prefixLen] != prefix {
				continue
			}
			seen[key] = true
			if c == nil {
				continue
			}
			if err := st.discard(r, []byte(key), c); err != nil {
				return err
			}
		}
		err := st.rows.eachChunk(r.key, chain.ChunkID{}, func(key []byte, v []byte) (bool, error) {
			if seen[string(key)] {
				return true, nil
			}
			c, _, _, err := parseChunkRow(v)
			if err != nil {
				return false, err
			}
			return true, st.discard(r, key, c)
		})
		if err != nil {
			return err
		}
	}
	delete(st.newest, r.key)
	if sh := r.rep.share.Load(); sh != nil {
		return st.dropShare(r, sh)
	}
	return b.DeleteRange(replicaKey(r.key, subMeta), replicaKey(r.key, subEnd), nil)
}
