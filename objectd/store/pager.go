package store

import (
	"bytes"
	"errors"
	"time"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
)

// PageQuery asks a Pager for a page.
type PageQuery struct {
	// From is nil, or the Next of a page from any replica of the chain. OmitFrom and the limits are as in ReadPageBefore.
	From              []byte
	OmitFrom          uint64
	MaxRows, MaxBytes int
	// LogScanAfter is how long the scattered payloads of a page may take before a log scan begins. 0 means that none begins.
	LogScanAfter time.Duration
	// Boot is the number of the replica's present start, and PreviousBoot that of the one before.
	Boot, PreviousBoot uint64
	// Urgency ranks the pagers of a store. Lower values go first.
	Urgency int
	// Turn waits until the disk may be used for this many bytes. end is called after the read.
	Turn func(bytes int) (end func())
}

// Pager reads the snapshot of an index replica. It begins in the order of the keys. If that costs a seek for each payload, it takes the
// remaining payloads from the store's log scan, and then continues with the other rows. It holds no snapshot of the rows between pages.
type Pager struct {
	s   *Store
	key Key
	// token serializes Read, and guards the fields below.
	token chan struct{}
	// cursor is nil outside of a log scan. next is the bookmark at which it continues.
	cursor *cursor
	next   []byte
}

// NewPager returns a Pager for an index replica. It needs no closing.
func (s *Store) NewPager(k Key) *Pager { return &Pager{s: s, key: k, token: make(chan struct{}, 1)} }

// Read returns a page, as ReadPageBefore does. Its rows may have any order, and may repeat those of earlier pages.
// During a log scan, it returns after pageWithin, even without rows.
func (p *Pager) Read(q PageQuery) (page index.Page, err error) {
	p.token <- struct{}{}
	defer func() { <-p.token }()
	rep, err := p.s.replicas.find("read", p.key, chain.KindIndex)
	if err != nil {
		return page, err
	}
	if !bytes.Equal(q.From, p.next) {
		p.dropCursor()
	}
	m := parseBookmark(q.From)
	if !p.trusts(m, q) {
		m.bookmarkHead = bookmarkHead{}
	}
	read := p.readByKey
	if m.Until != 0 {
		read = p.readScanned
	}
	if page.Rows, err = read(rep, &m, q); err != nil || m.Until == 0 {
		p.dropCursor()
	}
	if m.key != nil {
		m.Store, m.Incarnation, m.Boot, m.Record = p.s.cfg.StoreID, p.key.Incarnation, q.Boot, p.s.positions.completed.Load()
		m.Page++
		page.Next = m.encode()
	}
	p.next = page.Next
	return page, err
}

// trusts reports whether the head of a bookmark describes this log. In an older image of the disk, or in rebuilt rows, a row may be
// back at a position that the log scan has passed. So a bookmark outlasts only one restart, which must have lost no record.
func (p *Pager) trusts(m bookmark, q PageQuery) bool {
	if m.Store != p.s.cfg.StoreID || m.Incarnation != p.key.Incarnation {
		return false
	}
	if m.Boot == q.Boot {
		return true
	}
	rebuilt, err := p.s.rows.ReadRebuilt()
	return err == nil && m.Boot == q.PreviousBoot && rebuilt <= m.Record && m.Record <= p.s.positions.replayed
}

func (p *Pager) dropCursor() {
	if p.cursor != nil {
		p.s.logScan.leave(p.cursor)
		p.cursor = nil
	}
}

// readByKey reads the rows at the bookmark's key, and advances it. The key is nil after the last row.
func (p *Pager) readByKey(rep *replica, m *bookmark, q PageQuery) ([]index.Row, error) {
	defer q.Turn(q.MaxBytes)()
	r := pageReader{s: p.s, key: p.key}
	var until uint64
	if m.hasHead() {
		covers := coveredByLogScan(rep)
		r.wasSent = func(row []byte, at Location) bool { return at.compare(m.Sent) < 0 && covers(row) }
	} else if q.LogScanAfter != 0 {
		// No replay changes the rows of these segments, and none of their entries is pending.
		if ended := p.s.log.Ended(p.s.positions.floor.Load()); len(ended) > 0 {
			until, r.timeLimit = ended[len(ended)-1].UseNum, q.LogScanAfter
		}
	}
	if err := r.read(m.key, q.OmitFrom, q.MaxRows, q.MaxBytes); err != nil {
		return nil, err
	}
	if m.key = r.page.Next; r.hasGivenUp {
		m.Version, m.Until = bookmarkVersion, until
	}
	return r.page.Rows, nil
}

// coveredByLogScan returns a function that reports whether log scans include a row. They omit the rows that the replica has passed to a
// child, which changes them unnoticed. A share only shrinks, so a row that is included now always was.
func coveredByLogScan(rep *replica) func(row []byte) bool {
	sh := rep.shareOrAll()
	owned := tablet.BodySpan(sh.start, sh.end)
	return func(row []byte) bool { return bytes.Compare(owned.From, row) <= 0 && bytes.Compare(row, owned.To) < 0 }
}

// pageWithin limits the wait for a log scan. New entries wait for the page too, and the joiner must hear from its source.
const pageWithin = 2 * time.Second

// readScanned takes payloads from the log scan, and advances the bookmark's position.
func (p *Pager) readScanned(rep *replica, m *bookmark, q PageQuery) (rows []index.Row, err error) {
	if p.cursor == nil {
		p.cursor = p.s.logScan.join(rep, m, q)
	}
	got := p.s.logScan.take(p.cursor, q)
	if got.err != nil {
		return nil, got.err
	}
	covers := coveredByLogScan(rep)
	var doubtful [][]byte
	for _, l := range got.payloads {
		switch {
		case !covers(l.Row):
		case l.bytes == nil:
			doubtful = append(doubtful, l.Row)
		default:
			rows = append(rows, index.Row{Key: l.Row, Payload: l.bytes})
		}
	}
	if len(doubtful) > 0 {
		defer q.Turn(q.MaxBytes)()
		rows, err = p.appendCurrent(rows, doubtful, m.Until)
	}
	if m.Sent = got.sent; got.isLast {
		m.Until = 0
	}
	if got.isOutdated {
		p.dropCursor()
	}
	return rows, err
}

// appendCurrent looks up rows, and appends those that are still in the segments up to until. The others are gone, or follow by key.
func (p *Pager) appendCurrent(rows []index.Row, keys [][]byte, until uint64) ([]index.Row, error) {
	rd, err := p.s.Reader(p.key)
	if err != nil {
		return nil, err
	}
	for _, key := range keys {
		h, v, ok, err := rd.getRow(key)
		if err != nil {
			return nil, errors.Join(err, rd.Close())
		}
		if ok && h.useNum <= until {
			row := index.Row{Key: key}
			if row.Payload, row.Flaw, row.Damage = p.s.segReader.payload(p.key, key, h, v); row.Payload == nil {
				return nil, errors.Join(row.Damage, rd.Close())
			}
			rows = append(rows, row)
		}
	}
	return rows, rd.Close()
}
