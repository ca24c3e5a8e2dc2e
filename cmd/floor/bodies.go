package main

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"io"
	"slices"

	"github.com/valyala/fasthttp"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/vfs"
	"catena/s3api/body"
	"catena/s3api/checksum"
)

// readPiece is how much of a chunk a GET reads, verifies and sends at once.
const readPiece = chain.MaxFrame

func (s *server) put(c *fasthttp.RequestCtx, key []byte) (err error) {
	o := object{size: int64(c.Request.Header.ContentLength())}
	r := body.New(c.RequestBodyStream(), body.Spec{Length: o.size, MaxLength: o.size})
	defer r.Close()
	r.WantChecksum(checksum.CRC64NVME)
	var rec record
	if o.size > tablet.MaxInline {
		o.chunks, err = s.writeChunks(r)
	} else {
		rec.payload = make([]byte, o.size)
		_, err = io.ReadFull(r, rec.payload)
	}
	digests, finishErr := r.Finish()
	if err = errors.Join(err, finishErr); err != nil {
		return err
	}
	o.md5 = digests.MD5[:]
	c.Response.Header.Set("ETag", `"`+hex.EncodeToString(o.md5)+`"`)
	s.head().get(rowKey(objectRow, key), func([]byte) {})
	rec.rows = s.withOp(row{rowKey(objectRow, key), o.encode()})
	if o.size <= tablet.MaxInline {
		rec.rows = withBody(rec.rows(0), rowKey(bodyRow, key), crc32.Checksum(rec.payload, castagnoli))
	}
	return s.commit(rec)
}

// withBody returns the rows of a record whose payload has this checksum.
func withBody(rows []row, key []byte, sum uint32) func(int64) []row {
	return func(at int64) []row {
		place := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, uint64(at)), sum)
		return append(slices.Clip(rows), row{key, place})
	}
}

// writeChunks stores a body. For each chunk, it returns the offset followed by the checksum of each piece.
func (s *server) writeChunks(r *body.Reader) (refs []byte, err error) {
	r.HashWith(&s.md5)
	release := r.Retain()
	buf := s.chunks.Get().(*[]byte)
	defer s.chunks.Put(buf)
	for done := int64(0); done < r.Length(); {
		chunk := (*buf)[:min(r.Length()-done, chain.MaxChunk)]
		at, err := s.reserve(chunk)
		if err != nil {
			return nil, err
		}
		if refs, err = s.receive(r, chunk, binary.BigEndian.AppendUint64(refs, uint64(at))); err != nil {
			return nil, err
		}
		if err := s.writeChunk(chunk, at); err != nil {
			return nil, err
		}
		done += int64(len(chunk))
		release(done)
	}
	return refs, nil
}

// receive fills a chunk and appends its checksums. It computes each for the gateway and for all replicas while the piece is in
// the processor's cache.
func (s *server) receive(r io.Reader, chunk, sums []byte) ([]byte, error) {
	for piece := range slices.Chunk(chunk, readPiece) {
		if _, err := io.ReadFull(r, piece); err != nil {
			return nil, err
		}
		sums = binary.BigEndian.AppendUint32(sums, crc32.Checksum(piece, castagnoli))
		for range s.replicas {
			crc32.Checksum(piece, castagnoli)
		}
	}
	return sums, nil
}

// padded returns a chunk with the rest of its last block.
func padded(chunk []byte) []byte { return chunk[:len(chunk)+-len(chunk)&(vfs.BlockSize-1)] }

// reserve returns the offset for a chunk.
func (s *server) reserve(chunk []byte) (at int64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, n := s.chunksEnd, int64(len(padded(chunk)))
	for _, r := range s.replicas {
		err = errors.Join(err, grow(r.chunks, at, n))
	}
	s.chunksEnd += n
	return at, err
}

// writeChunk makes a chunk and its record durable on all replicas.
func (s *server) writeChunk(chunk []byte, at int64) (err error) {
	done := make(chan error, len(s.replicas))
	key := binary.BigEndian.AppendUint64([]byte{chunkRow}, uint64(at))
	rec := &record{afterChunks: true, done: done, rows: func(int64) []row { return []row{{key, key}} }}
	for _, r := range s.replicas {
		go func() {
			if err := r.chunks.WriteDirect([][]byte{padded(chunk)}, at); err != nil {
				done <- err
				return
			}
			r.queue <- rec
		}()
	}
	for range s.replicas {
		err = errors.Join(err, <-done)
	}
	return err
}

// download is the body of the response to a GET of a large object.
type download struct {
	io.Reader // never used, because fasthttp prefers WriteTo
	s         *server
	o         object
}

// SupportsBodyWriteTo makes fasthttp send whole pieces without copying them.
func (d *download) SupportsBodyWriteTo() bool { return true }

// WriteTo implements io.WriterTo.
func (d *download) WriteTo(w io.Writer) (sent int64, err error) {
	buf := d.s.pieces.Get().(*[]byte)
	defer d.s.pieces.Put(buf)
	for refs, at := d.o.chunks, int64(0); sent < d.o.size; refs = refs[4:] {
		if sent%chain.MaxChunk == 0 {
			at, refs = int64(binary.BigEndian.Uint64(refs)), refs[8:]
		}
		piece := (*buf)[:min(d.o.size-sent, readPiece)]
		if _, err := d.s.tail().chunks.ReadAt(piece, at+sent%chain.MaxChunk); err != nil {
			return sent, err
		}
		if crc32.Checksum(piece, castagnoli) != binary.BigEndian.Uint32(refs) {
			return sent, errCorrupt
		}
		if _, err := w.Write(piece); err != nil {
			return sent, err
		}
		sent += int64(len(piece))
	}
	return sent, nil
}
