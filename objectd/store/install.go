package store

import "catena/chain/index"

// InstallPage writes the rows of a snapshot page to an index replica, after BeginInstall.
// It calls done as Append does. The rows are then readable.
func (s *Store) InstallPage(k Key, page index.Page, done func(error)) {
	s.Append(done, pageRecords(k, page.Rows, s.cfg.SegmentSize)...)
}

// pageRecords returns at least one record with the rows of a page.
func pageRecords(k Key, page []index.Row, segmentSize int64) (recs []Record) {
	limit := segmentSize / 4
	var rows []pageRow
	size := int64(0)
	flush := func() {
		if len(rows) > 0 {
			recs = append(recs, Record{key: k, content: &pageRecord{rows}})
			rows, size = nil, 0
		}
	}
	for _, r := range page {
		n := int64(len(r.Key) + len(r.Value) + len(r.Payload) + 64)
		if size+n > limit {
			flush()
		}
		rows = append(rows, pageRow{key: r.Key, value: r.Value, payload: r.Payload, hasPayload: r.Payload != nil, crcDiff: r.Flaw})
		size += n
	}
	flush()
	if len(recs) == 0 {
		recs = []Record{{key: k, content: &pageRecord{}}}
	}
	return recs
}

// EndInstall sets the position of the rows to the start of their snapshot, before any entry is applied. Further pages
// may follow, but no row in them may be older than an earlier entry. EndInstall returns when the position is durable.
func (s *Store) EndInstall(k Key, applied index.Applied) error {
	return s.appender.appendAndWait(Record{key: k, content: &endInstallRecord{applied}})
}
