package store

import (
	"catena/objectd/store/internal/space"
)

// dropLostChunks lists the damaged chunks, and deletes those of which nothing is left. It keeps the others, because an intact
// or unreadable block may be the last good copy.
func (v *salvager) dropLostChunks() error {
	kept := map[uint32]map[string]space.Extent{} // by file number and row key
	check := func(key []byte, c *sealedChunk) error {
		blocks, err := v.s.segReader.countBlocks(c)
		if err != nil {
			return err
		}
		v.reportChunk(key, c, blocks)
		if !blocks.isDamaged() {
			return nil
		}
		if blocks.intact+blocks.unreadable == 0 {
			return v.batch.Delete(key, nil)
		}
		if kept[c.extent.FileNum] == nil {
			kept[c.extent.FileNum] = map[string]space.Extent{}
		}
		kept[c.extent.FileNum][string(key)] = c.extent
		return nil
	}
	err := v.s.locator.verifyInBulk(v.s.segs, v.s.cfg.SortBytes, func(l *Located, isIntact bool) error {
		switch {
		case l.chunk == nil:
		case isIntact:
			v.reportChunk(l.rowKey, l.chunk, blockCounts{})
		default:
			return check(l.rowKey, l.chunk)
		}
		return nil
	})
	if err == nil {
		err = v.eachChunk(keyQuarantine, check)
	}
	if err != nil || len(kept) == 0 {
		return err
	}
	return v.eachChunk(keyReplica, func(_ []byte, c *sealedChunk) error { return v.dropOverwritten(kept[c.extent.FileNum], c.extent) })
}

// dropOverwritten deletes the damaged chunks that overlap another extent of their segment. The record that removed them is
// lost, and their space was reused. Removing them later would punch a hole into the other chunk.
func (v *salvager) dropOverwritten(damaged map[string]space.Extent, other space.Extent) error {
	for key, e := range damaged {
		if e != other && e.Off < other.Off+int64(other.N) && other.Off < e.Off+int64(e.N) {
			if err := v.batch.Delete([]byte(key), nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// reportChunk adds a chunk to the report, unless it is quarantined or its replica was dropped.
func (v *salvager) reportChunk(key []byte, c *sealedChunk, blocks blockCounts) {
	k, _, _, ok := parseReplicaKey(key)
	if !ok || v.in.dropped[k] {
		return
	}
	if blocks.isDamaged() {
		v.in.addContent(chunkFinding(k, c))
	} else {
		v.progress(k).Chunks++
	}
}

// eachChunk calls fn for each sealed or quarantined chunk from a kind of key on, and then commits the batch.
func (v *salvager) eachChunk(from byte, fn func(key []byte, c *sealedChunk) error) error {
	err := v.s.rows.eachPointer(v.s.rows, []byte{from}, func(key, value []byte, _ uint64, _ int64) (bool, error) {
		c, err := parseAnyChunk(key, value)
		if c == nil || err != nil {
			return true, err
		}
		return true, fn(key, c)
	})
	if err != nil {
		return err
	}
	return v.batch.commit()
}

// parseAnyChunk returns the sealed or quarantined chunk in a row, or nil for another row.
func parseAnyChunk(key, value []byte) (*sealedChunk, error) {
	switch _, sub, _, ok := parseReplicaKey(key); {
	case sub == subChunks:
		c, _, _, err := parseChunkRow(value)
		return c, err
	case ok:
		return nil, nil
	}
	q, err := parseQuarantineRow(key, value)
	if err != nil {
		return nil, err
	}
	return q.quarantined.chunk, nil
}
