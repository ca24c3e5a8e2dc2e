package wal

import (
	"fmt"

	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
)

// Run is a sequence of durable records in one segment.
type Run struct {
	FileNum uint32
	UseNum  uint64
	// First is the number of the record at offset Start. The last record ends at End.
	First      uint64
	Start, End int64
}

// RunOf returns the run of one record, given its number and the place of its payload.
func RunOf(no uint64, payload Place) Run {
	return Run{FileNum: payload.FileNum, UseNum: payload.UseNum, First: no, Start: payload.Off - int64(payload.Head), End: payload.Off + int64(payload.N)}
}

// Visit calls visit for each record in b, which has the bytes from Start to End.
func (r Run) Visit(b []byte, visit func(Record) error) error {
	for no, off := r.First, r.Start; off < r.End; no++ {
		read := func() (Record, int) { return ReadRecord(b[min(off-r.Start, int64(len(b))):], no, r.UseNum, off) }
		rec, n := read()
		if n == 0 { // the record may begin the next batch
			off = format.Align(off) + BatchHeaderSize
			rec, n = read()
		}
		if n == 0 {
			return fmt.Errorf("%s: invalid record %d", segment.Name(r.FileNum), no)
		}
		if err := visit(rec); err != nil {
			return err
		}
		off += int64(n)
	}
	return nil
}
