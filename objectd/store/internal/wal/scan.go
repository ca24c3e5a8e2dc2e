package wal

import "catena/objectd/store/internal/format"

// batch is a verified batch. Its records alias the scanner's buffer and are valid until the
// next call of next.
type batch struct {
	h       BatchHeader
	off     int64
	records []Record
}

// scanner reads the batches of a record segment in order.
type scanner struct {
	g   *logSegment
	off int64
	buf []byte
	at  int64 // offset of buf in the file
	// synced is the number of a record that is known to have been synced, or 0.
	synced uint64
	// examined is the end of the bytes on which the last result of next depends.
	examined int64
}

func newScanner(g *logSegment, off int64) *scanner { return &scanner{g: g, off: off} }

const scanBuffer = 1 << 20

// window returns the bytes [off, off+n) of the file, or fewer at its end.
func (sc *scanner) window(off, n int64) ([]byte, error) {
	n = min(n, sc.g.Length()-off)
	if n <= 0 {
		return nil, nil
	}
	if off < sc.at || off+n > sc.at+int64(len(sc.buf)) {
		b, err := sc.g.readSkippingErrors(off, max(n, scanBuffer))
		if err != nil {
			return nil, err
		}
		sc.buf, sc.at = b, off
	}
	return sc.buf[off-sc.at : off-sc.at+n], nil
}

// next returns the next batch, or nil if there is no valid one. A batch with a damaged payload is valid if it
// is known to have been synced, or a later one shows that. Otherwise its write was interrupted.
func (sc *scanner) next() (*batch, error) {
	sc.examined = sc.off + BatchHeaderSize
	b, err := sc.window(sc.off, BatchHeaderSize)
	if err != nil {
		return nil, err
	}
	h, ok, err := ReadBatchHeader(b, sc.g.UseNum, sc.off)
	if err != nil || !ok {
		return nil, err
	}
	sc.examined += int64(h.Length)
	b, err = sc.window(sc.off, BatchHeaderSize+int64(h.Length))
	if err != nil {
		return nil, err
	}
	if int64(len(b)) < BatchHeaderSize+int64(h.Length) {
		return nil, nil
	}
	out := &batch{h: h, off: sc.off}
	pos, damaged := int64(BatchHeaderSize), false
	for i := range h.Count {
		r, n := ReadRecord(b[pos:], h.First+uint64(i), sc.g.UseNum, sc.off+pos)
		if n == 0 {
			return nil, nil
		}
		r.At.FileNum = sc.g.FileNum
		out.records = append(out.records, r)
		pos, damaged = pos+int64(n), damaged || r.Damaged
	}
	if h.Mark {
		if !markOK(b[BatchHeaderSize:], sc.g.UseNum, sc.off) {
			return nil, nil
		}
	} else if pos != int64(len(b)) || h.Count == 0 {
		return nil, nil
	}
	end := sc.off + format.Align(int64(len(b)))
	if damaged && sc.synced < h.First { // a sync covers whole batches
		if synced, _, err := findSynced(sc.g, end); err != nil || synced < h.First+uint64(h.Count)-1 {
			return nil, err
		}
	}
	sc.off = end
	return out, nil
}
