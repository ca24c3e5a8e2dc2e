package store

import (
	"cmp"
	"iter"

	"catena/chain/tablet"
	"catena/objectd/store/internal/wal"
)

// rowEncoder encodes the values of the rows of index replicas. It decides which payloads are stored in their rows.
type rowEncoder struct {
	// maxPayload is Config.RowPayloadBytes.
	maxPayload int
}

// appendPut encodes the value of a row that an entry sets. payload is the entry's, at its location.
func (e rowEncoder) appendPut(b []byte, h rowHead, p *tablet.Put, payload []byte, at wal.Place) []byte {
	if p.Payload {
		return e.appendPayload(b, h, payload, at)
	}
	return append(appendRowHead(b, h), p.Value...)
}

// encodePageRow encodes the value of a row of a page.
func (e rowEncoder) encodePageRow(p placedRow) []byte {
	if p.hasPayload {
		return e.appendPayload(nil, p.head, p.payload, p.at)
	}
	return append(appendRowHead(nil, p.head), p.value...)
}

// appendPayload encodes the value of a row with a payload. It stores short payloads in the row.
// For others it stores the location in the log, to keep object data out of Pebble. It does the same for
// damaged ones, because a payload in the row has no checksum.
func (e rowEncoder) appendPayload(b []byte, h rowHead, payload []byte, at wal.Place) []byte {
	if len(payload) <= e.maxPayload && at.CRCDiff(payload) == 0 {
		h.tag = tagPayload
		return append(appendRowHead(b, h), payload...)
	}
	h.tag = tagPlace
	return appendPlace(appendRowHead(b, h), at)
}

// placedRow is a row of a page record, with the header of its value and the location of its
// payload.
type placedRow struct {
	*pageRow
	head rowHead
	at   wal.Place
}

// placedRows returns the rows of page, which is the content of a record in the log.
func (r *Record) placedRows(page *pageRecord) iter.Seq[placedRow] {
	return func(yield func(placedRow) bool) {
		off := r.at.Off
		for i := range page.rows {
			p := &page.rows[i]
			h := rowHead{useNum: r.at.UseNum, rev: p.rev, origin: cmp.Or(p.origin, r.originNo())}
			at := wal.Place{FileNum: r.at.FileNum, UseNum: r.at.UseNum, Off: off, N: uint32(len(p.payload)), CRC: p.crc}
			off += int64(len(p.payload))
			if !yield(placedRow{p, h, at}) {
				return
			}
		}
	}
}
