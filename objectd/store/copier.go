package store

import (
	"errors"
	"slices"
	"time"
)

// maxCopyRows and Config.copyBytes limit a group of live records that is copied forward. All other writes wait while
// the log checks, writes and syncs the group.
const maxCopyRows = 128

// maxExaminedRows limits the search for a group. The rows of old segments may lie together, behind most of the others.
const maxExaminedRows = 1 << 16

// copier builds the records that copy live rows and chunks to the end of the log. Each is checked again just before the log writes
// it, so a copy never replaces a newer row. The caller of collect holds maintenance.mu.
type copier struct {
	cfg        *Config
	rows       *rowDB
	replicas   *replicaTable
	segReader  *segmentReader
	quarantine *quarantine
	// unread is the use number of the newest segment that was kept because the disk could not read a live
	// payload in it. unreadAt is when that happened last.
	unread   uint64
	unreadAt time.Time
}

// collect returns copies of the next group of live records, and advances p.
func (cp *copier) collect(p *copying) ([]Record, error) {
	c := collector{copier: cp, reread: p.reread, room: cp.cfg.copyBytes, versions: map[*replica]uint64{}}
	for _, r := range cp.replicas.list() {
		c.versions[r] = r.version.Load()
	}
	next := p.next
	p.next = nil
	examined := 0
	err := cp.rows.eachPointer(cp.rows, next, func(key, v []byte, useNum uint64, size int64) (bool, error) {
		if examined++; useNum > p.until && examined < maxExaminedRows {
			return true, nil
		}
		if examined >= maxExaminedRows || c.rows == maxCopyRows || c.rows > 0 && c.room < size+recordOverhead {
			p.next = slices.Clone(key)
			return false, nil
		}
		c.rows++
		c.room -= size + recordOverhead
		p.left.bytes -= size
		p.left.rows -= int64(len(key) + len(v))
		p.left.count--
		return true, c.add(key, v, useNum)
	})
	return c.recs, err
}

// collector copies live records.
type collector struct {
	copier *copier
	recs   []Record
	// reread is that of copying.
	reread uint64
	// rows is the number of rows and chunks in recs. room is the size of those that still fit.
	rows int
	room int64
	// versions holds the version of each replica before the rows were read.
	versions map[*replica]uint64
	// page is the last record with rows, of the replica pageKey.
	page    *pageRecord
	pageKey Key
}

// add copies the record of a row or chunk, which is in the segment with the number useNum.
func (c *collector) add(key, v []byte, useNum uint64) error {
	cp := c.copier
	k, sub, rest, ok := cp.replicas.parseOwnedKey(key)
	if !ok {
		q, err := parseQuarantineRow(key, v)
		c.recs = append(c.recs, Record{key: q.Key, content: &quarantineRecord{q.Header.ID, q.quarantined}, origin: q.No, finalize: cp.quarantine.checkCopy})
		return err
	}
	rep := cp.replicas.get(k)
	version, ok := c.versions[rep]
	if !ok {
		return nil // the replica was dropped
	}
	if sub == subChunks {
		chunk, _, origin, err := parseChunkRow(v)
		c.recs = append(c.recs, Record{key: k, rep: rep, content: &chunkRecord{chunk: chunk}, origin: origin, finalize: func(r *Record) {
			if rep.version.Load() != version {
				cp.checkChunkCopy(r)
			}
		}})
		return err
	}
	row, err := cp.copyRow(k, rest, v)
	if err != nil && cp.cfg.rereadsAtOnce {
		row, err = cp.copyRow(k, rest, v)
	}
	switch {
	case err == nil:
	case !errors.Is(err, ErrDamaged):
		return err
	default:
		cp.cfg.OnDamage(k, err)
		if !errors.Is(err, errChecksum) && useNum > c.reread && !cp.cfg.rereadsAtOnce {
			cp.unread, cp.unreadAt = max(cp.unread, useNum), time.Now()
			return nil
		}
	}
	c.addRow(rep, version, row)
	return nil
}

// addRow adds a row to the last page, or to a new one if that is of another replica.
func (c *collector) addRow(rep *replica, version uint64, row pageRow) {
	if c.page == nil || c.pageKey != rep.key {
		c.page, c.pageKey = &pageRecord{}, rep.key
		c.recs = append(c.recs, Record{key: rep.key, rep: rep, content: c.page, origin: row.origin, finalize: func(r *Record) {
			c.copier.omitPendingRows(r)
			if rep.version.Load() != version || rep.share.Load() != nil { // a shared row may have had another owner when it was read
				c.copier.omitReplacedRows(r)
			}
		}})
	}
	c.page.rows = append(c.page.rows, row)
}

// copyRow returns a copy of a row. If its payload is damaged, it returns the copy with the damage together with the
// error.
func (cp *copier) copyRow(k Key, key, v []byte) (pageRow, error) {
	h, rest, err := parseRowHead(v)
	row := pageRow{key: slices.Clone(key), rev: h.rev, origin: h.origin, useNum: h.useNum}
	if err != nil {
		return row, err
	}
	if h.tag == tagValue {
		row.value = slices.Clone(rest)
		return row, nil
	}
	row.hasPayload = true
	row.payload, row.crcDiff, err = cp.segReader.payload(k, key, h, slices.Clone(rest))
	return row, err
}

// checkRowCopies finalizes a page of rows that are copied forward. It removes those that are no
// longer current. It runs in the writer, when all earlier records are published.
func (cp *copier) checkRowCopies(r *Record) {
	cp.omitPendingRows(r)
	cp.omitReplacedRows(r)
}

// omitPendingRows removes the rows that pending entries change. An entry that is applied meanwhile has changed the
// replica's version.
func (cp *copier) omitPendingRows(r *Record) {
	page := r.content.(*pageRecord)
	pending, ok := r.rep.pendingRows(cp.cfg.DecodeRows)
	if !ok {
		page.rows = nil
	}
	page.rows = slices.DeleteFunc(page.rows, func(p pageRow) bool { return pending[string(p.key)] })
}

// omitReplacedRows removes the rows that have changed, or have passed to a child.
func (cp *copier) omitReplacedRows(r *Record) {
	page := r.content.(*pageRecord)
	page.rows = slices.DeleteFunc(page.rows, func(p pageRow) bool {
		key := r.rep.rowKey(p.key)
		if owner, _, _, _ := cp.replicas.parseOwnedKey(key); owner != r.key {
			return true
		}
		same, err := cp.rows.sameRow(key, rowHead{useNum: p.useNum, rev: p.rev, origin: p.origin})
		return err != nil || !same
	})
}

// checkChunkCopy finalizes a chunk record that is copied forward. If the chunk was removed or
// replaced meanwhile, it replaces the record by an empty one. A removal that is still pending comes
// later in the log.
func (cp *copier) checkChunkCopy(r *Record) {
	same, err := cp.rows.sameChunk(chunkRowKey(r.key, r.content.(*chunkRecord).chunk.header.ID), r.origin)
	if err != nil || !same {
		r.content = &pageRecord{}
	}
}
