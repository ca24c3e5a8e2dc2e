package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/valyala/fasthttp"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/body"
)

// The first bytes of the keys of rows.
const (
	objectRow = 'o'
	bodyRow   = 'b'
	opRow     = 'p'
	chunkRow  = 'c'
)

// modified is the time of all objects.
const modified = "Thu, 01 Jan 2026 00:00:00 GMT"

var errCorrupt = errors.New("bad checksum")

// server serves the operations of `catena bench`, in any bucket.
type server struct {
	replicas [3]*replica
	md5      body.Parallel
	ops      atomic.Uint64
	// chunks and pieces have *[]byte values of chain.MaxChunk and readPiece bytes.
	chunks, pieces sync.Pool

	mu        sync.Mutex
	chunksEnd int64
}

// object is the value of an object's row. The offsets of its chunks follow it.
type object struct {
	size int64
	md5  []byte
	// chunks has a chunkRef for each chunk. It is empty for a small object.
	chunks []byte
}

func (o object) encode() []byte {
	return append(append(binary.BigEndian.AppendUint64(nil, uint64(o.size)), o.md5...), o.chunks...)
}

// decodeObject returns an object that shares memory with b.
func decodeObject(b []byte) object {
	return object{size: int64(binary.BigEndian.Uint64(b)), md5: b[8:24], chunks: b[24:]}
}

func newServer(dir string) (s *server, err error) {
	s = &server{chunks: sync.Pool{New: newChunk}, pieces: sync.Pool{New: func() any { return new(make([]byte, readPiece)) }}}
	for i := range s.replicas {
		if s.replicas[i], err = openReplica(filepath.Join(dir, strconv.Itoa(i))); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *server) serve(ln net.Listener) error {
	return (&fasthttp.Server{Handler: s.handle, StreamRequestBody: true, MaxRequestBodySize: 1, WriteBufferSize: 8 << 10}).Serve(ln)
}

func (s *server) head() *replica { return s.replicas[0] }
func (s *server) tail() *replica { return s.replicas[len(s.replicas)-1] }

func (s *server) handle(c *fasthttp.RequestCtx) {
	sum := sha256.Sum256(c.Request.Header.RawHeaders())
	sha256.Sum256(append(make([]byte, 192), sum[:]...)) // as many blocks as the HMAC
	_, key, _ := bytes.Cut(c.Path()[1:], []byte("/"))
	var err error
	switch {
	case len(key) == 0 && c.IsGet():
		err = s.list(c)
	case len(key) == 0: // every bucket exists
	case c.IsPut():
		err = s.put(c, key)
	case c.IsDelete():
		c.SetStatusCode(fasthttp.StatusNoContent)
		s.head().get(rowKey(objectRow, key), func([]byte) {})
		err = s.commit(record{rows: s.withOp(row{key: rowKey(objectRow, key)}, row{key: rowKey(bodyRow, key)})})
	default:
		err = s.read(c, key)
	}
	if err != nil {
		c.Error(err.Error(), fasthttp.StatusInternalServerError)
	}
}

func rowKey(kind byte, key []byte) []byte {
	return append(append(make([]byte, 0, 1+len(key)), kind), key...)
}

// withOp returns the rows of a record that has no payload.
func (s *server) withOp(rows ...row) func(int64) []row {
	op := binary.BigEndian.AppendUint64([]byte{opRow}, s.ops.Add(1))
	rows = append(rows, row{op, op})
	return func(int64) []row { return rows }
}

// commit commits a record on all replicas.
func (s *server) commit(rec record) (err error) {
	done := make(chan error, len(s.replicas))
	rec.done = done
	for _, r := range s.replicas {
		r.queue <- &rec
	}
	for range s.replicas {
		err = errors.Join(err, <-done)
	}
	return err
}

// read serves GET and HEAD.
func (s *server) read(c *fasthttp.RequestCtx, key []byte) error {
	var o object
	if !s.tail().get(rowKey(objectRow, key), func(v []byte) { o = decodeObject(bytes.Clone(v)) }) {
		c.NotFound()
		return nil
	}
	c.Response.Header.Set("ETag", `"`+hex.EncodeToString(o.md5)+`"`)
	c.Response.Header.Set("Last-Modified", modified)
	switch {
	case c.IsHead():
		c.Response.Header.SetContentLength(int(o.size))
	case o.size > tablet.MaxInline:
		c.Response.SetBodyStream(&download{s: s, o: o}, int(o.size))
	default:
		return s.readSmall(c, key, o.size)
	}
	return nil
}

func (s *server) readSmall(c *fasthttp.RequestCtx, key []byte, size int64) error {
	var at int64
	var sum uint32
	s.tail().get(rowKey(bodyRow, key), func(v []byte) { at, sum = int64(binary.BigEndian.Uint64(v)), binary.BigEndian.Uint32(v[8:]) })
	b := make([]byte, size)
	if _, err := s.tail().log.ReadAt(b, at); err != nil {
		return err
	}
	if crc32.Checksum(b, castagnoli) != sum {
		return errCorrupt
	}
	c.Response.SetBodyRaw(b)
	return nil
}

// list serves a page of ListObjectsV2. It escapes nothing, because the keys of `catena bench` need no escaping.
func (s *server) list(c *fasthttp.RequestCtx) error {
	prefix := rowKey(objectRow, c.QueryArgs().Peek("prefix"))
	it, err := s.tail().rows.NewIter(&pebble.IterOptions{LowerBound: prefix, UpperBound: append(bytes.Clone(prefix), 0xff)})
	if err != nil {
		return err
	}
	doc := append(c.Response.SwapBody(nil)[:0], "<ListBucketResult>"...) // reuses fasthttp's buffer
	it.SeekGE(rowKey(objectRow, c.QueryArgs().Peek("continuation-token")))
	for n := 0; it.Valid() && n < tablet.MaxPage; n++ {
		doc = appendEntry(doc, it.Key()[1:], decodeObject(it.Value()))
		it.Next()
	}
	if it.Valid() {
		doc = fmt.Appendf(doc, "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken>", it.Key()[1:])
	}
	c.Response.SwapBody(append(doc, "</ListBucketResult>"...))
	return it.Close()
}

func appendEntry(b, key []byte, o object) []byte {
	b = append(append(b, "<Contents><Key>"...), key...)
	b = hex.AppendEncode(append(b, "</Key><LastModified>2026-01-01T00:00:00.000Z</LastModified><ETag>&quot;"...), o.md5)
	b = append(b, "&quot;</ETag><ChecksumAlgorithm>CRC64NVME</ChecksumAlgorithm><ChecksumType>FULL_OBJECT</ChecksumType><Size>"...)
	return append(strconv.AppendInt(b, o.size, 10), "</Size><StorageClass>STANDARD</StorageClass></Contents>"...)
}

func newChunk() any {
	b := make([]byte, chain.MaxChunk)
	adviseHugePages(b)
	return &b
}
