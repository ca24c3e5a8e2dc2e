package store

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain/index"
	"catena/objectd/store/internal/wal"
)

const (
	// regionBytes is the size of the parts of a segment whose payloads share one read.
	regionBytes = 256 << 10
	// pageReaders is the number of concurrent reads for a page.
	pageReaders = 8
	// denseRegions is the number of regions that a page of adjacent payloads may span.
	denseRegions = 18
)

// ReadPage returns a page of a snapshot: committed rows of an index replica with their
// payloads, starting at key from. A nil from means the first row. A page has at most maxRows
// rows and about maxBytes bytes, but at least one row if there is any. Damaged payloads are marked in the
// page. Other damage is an error, because rows could be missing.
func (s *Store) ReadPage(k Key, from []byte, maxRows, maxBytes int) (index.Page, error) {
	return s.ReadPageBefore(k, from, 0, maxRows, maxBytes)
}

// ReadPageBefore is like ReadPage. Unless rev is 0, it omits the rows that entries with at least this revision have written
// since Open. They count towards maxRows, so a page may be empty without being the last.
func (s *Store) ReadPageBefore(k Key, from []byte, rev uint64, maxRows, maxBytes int) (index.Page, error) {
	p := pageReader{s: s, key: k}
	err := p.read(from, rev, maxRows, maxBytes)
	return p.page, err
}

// pageReader collects the rows of a page, and then reads their payloads in the order of the log.
type pageReader struct {
	s   *Store
	key Key
	// wasSent selects payloads that the page omits. It may be nil.
	wasSent func(row []byte, at Location) bool
	// timeLimit, unless it is 0, limits the time for scattered payloads. If it ends, hasGivenUp is set, and the page ends before them.
	timeLimit  time.Duration
	hasGivenUp bool

	page    index.Page
	size    int
	regions map[region][]rowPlace
}

func (p *pageReader) read(from []byte, rev uint64, maxRows, maxBytes int) error {
	r, err := p.s.Reader(p.key)
	if err != nil {
		return err
	}
	p.regions = map[region][]rowPlace{}
	err = r.scan(from, nil, func(key []byte, h rowHead, v []byte) (bool, error) {
		if maxRows--; maxRows < 0 || p.size >= maxBytes && len(p.page.Rows) > 0 || len(p.regions) >= maxReads {
			p.page.Next = slices.Clone(key)
			return false, nil
		}
		if rev != 0 && h.rev >= rev && h.origin > p.s.positions.replayed { // a salvage may have written older rows
			return true, nil
		}
		return true, p.add(key, h, v)
	})
	if err == nil {
		err = p.readPayloads()
	}
	return errors.Join(err, r.Close())
}

// region is the nth part of the segment with a use number.
type region struct {
	useNum uint64
	n      int64
}

// rowPlace is the location of the payload of a page's row.
type rowPlace struct {
	wal.Place
	row int
}

func (p *pageReader) add(key []byte, h rowHead, v []byte) (err error) {
	row, size := index.Row{Key: slices.Clone(key)}, len(v)
	switch h.tag {
	case tagValue:
		row.Value = slices.Clone(v)
	case tagPlace:
		at, err := parsePlace(v, h.useNum)
		if err != nil || p.wasSent != nil && p.wasSent(key, Location{at.UseNum, at.Off}) {
			return err
		}
		in := region{at.UseNum, at.Off / regionBytes}
		p.regions[in], size = append(p.regions[in], rowPlace{at, len(p.page.Rows)}), int(at.N)
	default:
		row.Payload, _, err = p.s.segReader.payload(p.key, key, h, append([]byte{}, v...))
	}
	p.size += len(key) + size
	p.page.Rows = append(p.page.Rows, row)
	return err
}

func (p *pageReader) readPayloads() error {
	order := slices.SortedFunc(maps.Keys(p.regions), func(a, b region) int {
		return cmp.Or(cmp.Compare(a.useNum, b.useNum), cmp.Compare(a.n, b.n))
	})
	var readers sync.WaitGroup
	var hasGivenUp atomic.Bool
	began := time.Now()
	for first := range min(pageReaders, len(order)) {
		readers.Go(func() {
			var buf []byte
			for i := first; i < len(order); i += pageReaders {
				if p.timeLimit != 0 && len(order)-i > denseRegions && time.Since(began) > p.timeLimit {
					hasGivenUp.Store(true)
					return
				}
				buf = p.readRegion(p.regions[order[i]], buf)
			}
		})
	}
	readers.Wait()
	if p.hasGivenUp = hasGivenUp.Load(); p.hasGivenUp {
		n := len(p.page.Rows)
		for _, places := range p.regions {
			n = min(n, places[0].row)
		}
		p.page.Rows, p.page.Next = p.page.Rows[:n], p.page.Rows[n].Key
	}
	return p.s.Failed()
}

// readRegion reads payloads through a buffer, which it returns for reuse. A payload that does not verify is read again alone.
func (p *pageReader) readRegion(places []rowPlace, buf []byte) []byte {
	start, end := places[0].Off, int64(0)
	for _, at := range places {
		start, end = min(start, at.Off), max(end, at.Off+int64(at.N))
	}
	isRead := false
	if g := p.s.segs.Get(places[0].FileNum, places[0].UseNum); g != nil && len(places) > 1 {
		buf = slices.Grow(buf[:0], int(end-start))[:end-start]
		_, err := g.ReadAt(buf, start)
		isRead = err == nil
	}
	for _, at := range places {
		row := &p.page.Rows[at.row]
		if isRead {
			row.Payload = slices.Clone(buf[at.Off-start:][:at.N])
		}
		if !isRead || at.CRCDiff(row.Payload) != 0 {
			row.Payload, row.Flaw, row.Damage = p.s.segReader.readPlace(p.key, row.Key, at.Place)
		}
	}
	return buf
}
