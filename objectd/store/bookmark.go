package store

import (
	"encoding/binary"

	"catena/chain"
)

// bookmark says where a snapshot continues. It is the Next of a page, which the joiner stores and sends back without reading it.
//
// Invariant: the joiner has all rows before key, and the payloads that the source owns before Sent. Rows only move to the end of
// the log, so no row that it lacks ever gets there. Any other source ignores the head, and continues at key.
type bookmark struct {
	bookmarkHead
	key []byte
}

// bookmarkHead is zero until a log scan begins. Its fields are stored in this order, big-endian.
type bookmarkHead struct {
	// Tag is 0, which precedes all keys. So a source that takes a bookmark for a key repeats rows, but omits none.
	Tag, Version uint8
	// Store, Incarnation and Boot name the source and its start. Record is the end of its log when it read the page.
	Store                     chain.StoreID
	Incarnation, Boot, Record uint64
	// Page counts the pages since the log scan began, so that an empty page has a new bookmark too.
	Page uint64
	Sent Location
	// Until is the use number of the last segment of the log scan, or 0 after the log scan.
	Until uint64
}

const bookmarkVersion = 1

// parseBookmark accepts any bytes. What it cannot read means the first row.
func parseBookmark(b []byte) (m bookmark) {
	if len(b) == 0 || b[0] != 0 {
		return bookmark{key: b}
	}
	n, err := binary.Decode(b, binary.BigEndian, &m.bookmarkHead)
	if err != nil || m.Version != bookmarkVersion {
		return bookmark{}
	}
	m.key = b[n:]
	return m
}

func (m bookmark) hasHead() bool { return m.Version != 0 }

func (m bookmark) encode() []byte {
	if !m.hasHead() {
		return m.key
	}
	b, _ := binary.Append(nil, binary.BigEndian, m.bookmarkHead) // all fields have a fixed size
	return append(b, m.key...)
}
