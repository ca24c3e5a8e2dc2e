package store

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"catena/chain/data"
	"catena/chain/tablet"
	"catena/objectd/disksort"
	"catena/objectd/store/internal/wal"
)

const (
	// sortDir has the scratch files of sorts. Open removes it.
	sortDir = "sort"
	// rowsForEachIterator bounds how long a scan keeps Pebble from deleting tables.
	rowsForEachIterator = 1 << 16
	// placeBytes is the size of the segment's use number and the offset, with which each sorted record begins.
	placeBytes = 16
)

// Located is a chunk, or the payload of a row, as a DiskOrder found it. It may have been removed or moved since.
//
// It has all that is needed to read and verify the bytes. That matters on a large hard disk, whose rows fit no cache: there, a
// lookup of each row in this order would cost the seek that the order saves.
type Located struct {
	// Key is the replica that owns it.
	Key Key
	// Segment is the use number of its segment. Offset and Size are the range in that segment that a read must verify.
	Segment uint64
	Offset  int64
	Size    uint32
	// Header is that of a chunk. Row is the key of a payload's row, and nil for a chunk.
	Header data.Header
	Row    []byte
	// Mark is the argument with which InDiskOrder continues after this one, also after a restart.
	Mark []byte

	// rowKey is the complete key of its row.
	rowKey []byte
	// chunk is nil for a payload.
	chunk *sealedChunk
	place wal.Place
}

// DiskOrder lists chunks and payloads by their position. Segments follow each other in the order in which they were filled,
// so this is also the order of writing. It is not safe for concurrent use.
//
// It holds no snapshot and no pin. So it may miss what is written, or moved by compaction, after its first Next.
type DiskOrder struct {
	locator *locator
	sorter  *disksort.Sorter
	// found is the number of chunks and payloads at the last scan of InDiskOrder.
	found int
}

// locator finds where the bytes of the rows and chunks are on the disk. It reads only rows.
type locator struct {
	rows     *rowDB
	replicas *replicaTable
	status   *status
}

// InDiskOrder returns the chunks of the given data replicas, and the payloads that the given index replicas have in the log.
// after is nil, or a Located.Mark. The caller must close the result before the store.
//
// The first Next reads all rows of these replicas, which ctx can interrupt.
func (s *Store) InDiskOrder(ctx context.Context, replicas []Key, after []byte) *DiskOrder {
	cfg := s.SortConfig()
	if cfg.Memory == 0 { // A store may sort for many others at once, each of which needs few of its replicas.
		cfg.Memory = disksort.DefaultMemory / 8 * min(len(replicas), 8)
	}
	return s.locator.inDiskOrder(ctx, cfg, replicas, after)
}

func (lc *locator) inDiskOrder(ctx context.Context, cfg disksort.Config, replicas []Key, after []byte) *DiskOrder {
	o := &DiskOrder{locator: lc}
	o.sorter = disksort.New(cfg, func(add func([]byte)) error {
		o.found = 0
		return lc.scanPlaces(ctx, replicas, func(record []byte) { o.found++; add(record) })
	}, after)
	return o
}

// allInDiskOrder is InDiskOrder for all rows, also those that a split passes on meanwhile. pace may be nil: see Cursor.Pace.
func (lc *locator) allInDiskOrder(cfg disksort.Config, after []byte, pace func(bytes int64) error) *DiskOrder {
	pause := func(bytes int64) error {
		if err := lc.status.usable(); err != nil || pace == nil || bytes == 0 {
			return err
		}
		return pace(bytes)
	}
	keys := tablet.Span{From: []byte{keyReplica}, To: []byte{keyReplica + 1}}
	scan := func(add func([]byte)) error { return lc.scanPlacesIn(keys, func(Key) bool { return true }, add, pause) }
	return &DiskOrder{locator: lc, sorter: disksort.New(cfg, scan, after)}
}

// SortConfig returns the configuration for a sort on this disk. Its scratch file leaves clients their headroom.
// A fuller disk still gives it half of what is free, because a sort without a file would scan the rows hundreds of times.
func (s *Store) SortConfig() disksort.Config {
	cfg := disksort.Config{Memory: s.cfg.SortBytes}
	if !s.cfg.readOnly {
		cfg.FS, cfg.Dir = s.dir.FS, s.dir.Join(sortDir)
		kept := max(min(s.Headroom(), s.LastFree()/2), s.cfg.SegmentSize)
		cfg.HasRoom = func(bytes int64) bool { return s.free.read(0)-bytes > kept }
	}
	return cfg
}

// Next returns the next chunk or payload, or io.EOF.
func (o *DiskOrder) Next() (Located, error) {
	record, err := o.sorter.Next()
	if err != nil {
		return Located{}, err
	}
	record = slices.Clone(record)
	keyEnd := placeBytes + 2 + int(binary.BigEndian.Uint16(record[placeBytes:]))
	l, _, err := o.locator.locate(record[placeBytes+2:keyEnd], record[keyEnd:])
	l.Mark, l.rowKey = record, record[placeBytes+2:keyEnd]
	return l, err
}

// Close removes the scratch file.
func (o *DiskOrder) Close() { o.sorter.Close() }

// locate describes the row with a complete key. ok is false if the row names no bytes in a segment.
func (lc *locator) locate(key, value []byte) (l Located, ok bool, err error) {
	k, sub, row, _ := lc.replicas.parseOwnedKey(key)
	switch sub {
	case subChunks:
		c, _, _, err := parseChunkRow(value)
		if err != nil {
			return l, false, err
		}
		return c.located(k), true, nil
	case subRows:
		p, ok, err := parseRowPlace(value)
		return Located{Key: k, Segment: p.UseNum, Offset: p.Off, Size: p.N, Row: row, place: p}, ok, err
	}
	return l, false, nil
}

// locateAgain is like locate, for the row that a result of DiskOrder.Next has now.
func (lc *locator) locateAgain(was *Located) (l Located, ok bool, err error) {
	_, err = lc.rows.row(was.rowKey, func(value []byte) (err error) { l, ok, err = lc.locate(was.rowKey, value); return err })
	return l, ok, err
}

func (c *sealedChunk) located(k Key) Located {
	b := c.blocks()
	return Located{Key: k, Segment: c.extent.UseNum, Offset: c.extent.Off + int64(b.from), Size: b.to - b.from, Header: c.header, chunk: c}
}

// scanPlaces adds a record for each chunk and payload of the replicas: its position, and then its whole row.
func (lc *locator) scanPlaces(ctx context.Context, replicas []Key, add func(record []byte)) error {
	wanted := map[Key]bool{}
	var homes []Key
	for _, k := range replicas {
		wanted[k] = true
		homes = append(homes, k)
		if r := lc.replicas.get(k); r != nil {
			homes = append(homes, r.shareOrAll().root)
		}
	}
	slices.SortFunc(homes, Key.Compare)
	var spans []tablet.Span
	for _, home := range slices.Compact(homes) {
		spans = append(spans, tablet.Span{From: replicaKey(home, subRows), To: replicaKey(home, subEnd)})
	}
	if len(replicas) == 1 { // the relatives of a tablet have most of the rows under their root
		if r := lc.replicas.get(replicas[0]); r != nil && r.share.Load() != nil {
			sh := r.share.Load()
			spans = []tablet.Span{sh.locate(r.key, tablet.BodySpan(sh.start, sh.end))}
		}
	}
	for _, keys := range spans {
		var stopped error
		err := lc.scanPlacesIn(keys, func(k Key) bool { return wanted[k] }, add, func(int64) error {
			stopped = errors.Join(ctx.Err(), lc.status.usable())
			return stopped
		})
		if err != nil && stopped == nil {
			return lc.status.readError("list in disk order", Key{}, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// scanPlacesIn is scanPlaces for a range of complete keys. Before each iterator, it calls pause with the size of the previous
// one's rows.
func (lc *locator) scanPlacesIn(keys tablet.Span, isWanted func(Key) bool, add func(record []byte), pause func(bytes int64) error) (err error) {
	var record []byte
	var bytes int64
	visit := func(key, value []byte) error {
		bytes += int64(len(key) + len(value))
		l, ok, err := lc.locate(key, value)
		if ok && isWanted(l.Key) {
			record = appendPosition(record[:0], l.Segment, l.Offset)
			record = binary.BigEndian.AppendUint16(record, uint16(len(key)))
			record = append(append(record, key...), value...)
			add(record)
		}
		return err
	}
	for from := keys.From; from != nil && err == nil; {
		if err := pause(bytes); err != nil {
			return err
		}
		bytes = 0
		from, err = lc.rows.visitSome(from, keys.To, visit)
	}
	return err
}

// appendPosition appends the beginning of a sorted record. As a mark, it precedes everything at that position.
func appendPosition(b []byte, segment uint64, offset int64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, segment), uint64(offset))
}

// visitSome visits the first rows of a range. It returns the key at which the range continues, or nil at its end.
func (db *rowDB) visitSome(from, to []byte, visit func(key, value []byte) error) (next []byte, err error) {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return nil, err
	}
	more := it.First()
	for n := 0; more && err == nil && n < rowsForEachIterator; n++ {
		err = visit(it.Key(), it.Value())
		more = it.NextPrefix()
	}
	if more {
		next = slices.Clone(it.Key())
	}
	return next, errors.Join(err, it.Error(), it.Close())
}
